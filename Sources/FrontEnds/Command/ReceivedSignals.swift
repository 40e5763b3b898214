// Distinguishes a second Ctrl-C from a duplicate of the first signal. Signal handlers use it, on any thread.

import Synchronization

/// The first signal that a process has received, and its time.
struct ReceivedSignals: ~Copyable, Sendable {
    /// An `echo` follows the first signal within `echoNanoseconds`. A `later` signal is a new request.
    enum Arrival { case first, echo, later }

    /// A second signal within this time counts as a duplicate, because `timeout` sends every signal twice: to its
    /// command and to the process group.
    private static var echoNanoseconds: UInt64 { 500_000_000 }

    private let firstSignal = Atomic<Int32>(0)
    /// The time of the first signal; 0 until it is recorded. A recorded time is at least 1.
    private let firstNanoseconds = Atomic<UInt64>(0)

    /// The first signal, or 0.
    var first: Int32 { firstSignal.load(ordering: .sequentiallyConsistent) }

    /// Records a signal. It is async-signal-safe.
    func take(_ signal: Int32, atNanoseconds now: UInt64) -> Arrival {
        let isFirst = firstSignal.compareExchange(expected: 0, desired: signal, ordering: .sequentiallyConsistent)
            .exchanged
        // Relaxed ordering suffices, because the time publishes no other data.
        let earlierTime = firstNanoseconds.compareExchange(expected: 0, desired: max(1, now), ordering: .relaxed)
            .original
        if isFirst { return .first }
        // If no time was recorded yet, the first signal's handler is still running, so this signal is an echo.
        return earlierTime != 0 && now > earlierTime + Self.echoNanoseconds ? .later : .echo
    }
}
