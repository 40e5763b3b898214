// Measures how long a reading of the clock takes.

/// The cost of `monotonicNanoseconds`. It is about 25 ns if the kernel's clock source is the time-stamp counter, and
/// over a microsecond with `hpet` or `acpi_pm`.
package enum ClockCost {
    /// From this cost on, the clock takes about as long as the shortest operations that are timed.
    private static let slowNanoseconds: UInt64 = 200

    /// Whether this machine's clock advances in steps that would round the time of a short operation.
    package static let isCoarse = isCoarse(reading: monotonicNanoseconds)

    /// Whether the clock `now` is coarse: some successive readings are equal, and all others differ by 50 ns or more.
    package static func isCoarse(reading now: () -> UInt64) -> Bool {
        let times = (0...256).map { _ in now() }
        let steps = zip(times.dropFirst(), times).map(-)
        return steps.contains(0) && steps.allSatisfy { $0 == 0 || $0 >= 50 }
    }

    /// A warning if this machine's clock is slow; otherwise nil.
    package static let warning = warning(reading: monotonicNanoseconds)

    /// A warning if the clock `now` is slow. The cost is the fastest of several readings, so that load does not count.
    package static func warning(reading now: () -> UInt64) -> String? {
        let times = (0...64).map { _ in now() }
        let cost = zip(times.dropFirst(), times).map(-).min() ?? 0
        guard cost >= slowNanoseconds else { return nil }
        return "a reading of the clock takes \(cost) ns, because the kernel's clock source is slow. "
            + "Short times include that, and measuring tau slows the workers"
    }
}
