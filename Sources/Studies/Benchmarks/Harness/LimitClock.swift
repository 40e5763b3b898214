// Keeps the time that counts towards a benchmark's limit. Only one thread at a time measures errors.

import Platform

/// A clock that pauses while the codecs' errors are measured, unless `countsErrors` is set. Errors are measured only
/// once, and must not cost rounds of timing.
final class LimitClock: Sendable {
    private let read: @Sendable () -> UInt64
    private let countsErrors: Bool
    private let pausedNanoseconds = Locked<UInt64>(0)

    init(on machine: BenchMachine = BenchMachine(), countsErrors: Bool = true) {
        read = machine.now
        self.countsErrors = countsErrors
    }

    /// The time in nanoseconds, without the pauses.
    var now: UInt64 { read() - pausedNanoseconds.withLock { $0 } }

    func measuringErrors<Value>(_ body: () throws -> Value) rethrows -> Value {
        if countsErrors { return try body() }
        let start = read()
        defer { pausedNanoseconds.withLock { $0 += read() - start } }
        return try body()
    }
}
