internal import Platform

/// A histogram of one worker's sampled waits for a lock, with the staleness of the updates that waited.
///
/// Bin k has the waits of 2^k to 2^(k + 1) clock ticks.
@_documentation(visibility: internal)
public struct LockWaits: Sendable {
    /// One update in this many is timed. The number is prime, so that the sample does not keep step with a regular
    /// pattern of the workers.
    ///
    /// Sampling more often costs throughput: before the processor reads the clock, it completes all pending
    /// instructions, and other workers wait for the lock meanwhile. Timing one update in 61 reduced the throughput by 1
    /// percent.
    public static let period = 251

    private var counts = [UInt64](repeating: 0, count: 64)
    private var sums = [UInt64](repeating: 0, count: 64)
    /// Statistics on how many updates other workers made during each sampled wait: the number of waits, the sum, and
    /// the sum of squares.
    private var missed = (count: 0.0, sum: 0.0, squares: 0.0)

    public init() {}

    /// Adds a wait of `ticks` by an update of staleness `tau`.
    public mutating func record(ticks: UInt64, tau: UInt64) {
        let place = 63 - min(ticks, 1 << 62).leadingZeroBitCount
        counts[max(0, place)] += 1
        sums[max(0, place)] &+= tau
    }

    /// Adds a wait during which other workers made `updates` updates.
    package mutating func record(missed updates: UInt64) {
        let value = Double(updates)
        missed = (missed.count + 1, missed.sum + value, missed.squares + value * value)
    }

    /// The part of the mean tau that arose while workers waited for the lock; nil with fewer than two samples.
    package static func meanMissed(of waits: [LockWaits]) -> StalenessParts.Mean? {
        let count = waits.reduce(0) { $0 + $1.missed.count }
        guard count > 1 else { return nil }
        let mean = waits.reduce(0) { $0 + $1.missed.sum } / count
        let variance = max(0, waits.reduce(0) { $0 + $1.missed.squares } - count * mean * mean) / (count - 1)
        return StalenessParts.Mean(mean, standardError: (variance / count).squareRoot())
    }

    /// The waits of all workers, the shortest first. Waits that are too short to measure count as 0 seconds.
    public static func summary(of waits: [LockWaits]) -> [StalenessSummary.LockWait] {
        let tick = 1 / StampClock.best.ticksPerSecond
        return (0..<64).compactMap { place in
            let count = waits.reduce(0) { $0 + $1.counts[place] }
            let sum = waits.reduce(0) { $0 &+ $1.sums[place] }
            guard count > 0 else { return nil }
            return StalenessSummary.LockWait(
                atLeastSeconds: place == 0 ? 0 : Double(UInt64(1) << UInt64(place)) * tick, count: count,
                meanStaleness: Double(sum) / Double(count))
        }
    }
}
