// Records which updates of a rank the operating system interrupted, and how stale they were. The rank's thread writes
// the record, and the coordinator reads it while the run pauses.

/// Counts the updates that became stale because the operating system had taken this rank off its core.
///
/// In shared memory, an update also reads the model for the next one. So a gradient is always in flight, and every
/// interruption makes one stale. After an unusually stale update, the rank asks the system whether it had a context
/// switch.
struct InterruptedUpdates {
    /// The range of `excess`. Stragglers and long rows also make updates stale, without any context switch. So the
    /// threshold doubles after each false alarm, which keeps system calls rare.
    private static let excesses: ClosedRange<UInt64> = 2...256

    private(set) var count: UInt64 = 0
    /// The sum of the staleness of the interrupted updates.
    private(set) var sum: UInt64 = 0
    /// Whether this rank checks for interruptions, so that `count` and `sum` are meaningful.
    private(set) var isKnown = false

    /// The usual tau of N workers that update in turn: N - 1.
    private let usualTau: UInt64
    /// By how much tau must exceed `usualTau` before the rank checks for a context switch.
    private var excess = Self.excesses.lowerBound
    /// Returns how often the calling thread has left its core.
    private let switches: () -> UInt64
    private var switchesSeen: UInt64 = 0
    /// Whether the current update was interrupted, if the model is in several windows.
    private var isInterrupted = false

    init(workers: Int, switches: @escaping () -> UInt64) {
        usualTau = UInt64(workers - 1)
        self.switches = switches
    }

    /// The results that one process reports to another.
    var counts: (count: UInt64, sum: UInt64, isKnown: Bool) {
        get { (count, sum, isKnown) }
        set { (count, sum, isKnown) = newValue }
    }

    /// Call this on the rank's thread, before its first update.
    mutating func begin() {
        isKnown = true
        switchesSeen = switches()
    }

    /// Call this after an update has been applied with staleness `tau`. If the model is in several windows, call it
    /// once per window, and set `isLastPart` only for the last window.
    @inline(__always) mutating func record(_ tau: UInt64, isLastPart: Bool = true) {
        if _slowPath(tau >= usualTau &+ excess || isInterrupted) { recordSuspect(tau, isLastPart) }
    }

    @inline(never) private mutating func recordSuspect(_ tau: UInt64, _ isLastPart: Bool) {
        if !isInterrupted {
            let before = switchesSeen
            switchesSeen = switches()
            guard switchesSeen > before else {
                excess = min(2 * excess, Self.excesses.upperBound)
                return
            }
        }
        count += 1
        sum &+= tau
        isInterrupted = !isLastPart
    }
}
