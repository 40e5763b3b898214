internal import Platform

/// A histogram of one worker's sampled waits for a lock, with the staleness of the updates that waited.
///
/// Bin k has the waits of 2^k to 2^(k + 1) clock ticks.
package struct LockWaits: Sendable {
    /// One update in this many is timed. The number is prime, so that the sample does not keep step with a regular
    /// pattern of the workers.
    ///
    /// Sampling more often costs throughput: before the processor reads the clock, it completes all pending
    /// instructions, and other workers wait for the lock meanwhile. Timing one update in 61 reduced the throughput by 1
    /// percent.
    package static let period = 251

    /// For each bin, the number of waits, and the sum of the staleness of their updates.
    private var counts = [UInt64](repeating: 0, count: 64)
    private var tauSums = [UInt64](repeating: 0, count: 64)
    /// Sums over the sampled updates. `missed` counts the updates of others during the wait, and `products` sums
    /// missed * tau.
    private var sampled = (count: 0.0, missed: 0.0, tau: 0.0, missedSquares: 0.0, products: 0.0, tauSquares: 0.0)

    package init() {}

    /// Adds a wait of `ticks` by an update of staleness `tau`.
    package mutating func record(ticks: UInt64, tau: UInt64) {
        let log2Ticks = 63 - min(ticks, 1 << 62).leadingZeroBitCount  // -1 for 0 ticks
        let bin = max(0, log2Ticks)
        counts[bin] += 1
        tauSums[bin] &+= tau
    }

    /// Adds a wait during which other workers made `updates` updates, by an update of staleness `staleness`.
    package mutating func record(missed updates: UInt64, of staleness: UInt64) {
        let missed = Double(updates)
        let tau = Double(staleness)
        sampled.count += 1
        sampled.missed += missed
        sampled.tau += tau
        sampled.missedSquares += missed * missed
        sampled.products += missed * tau
        sampled.tauSquares += tau * tau
    }

    /// The part of `meanTau` that arose while workers waited for the lock; nil with fewer than two samples.
    ///
    /// A sampled update reads the clock, so it tends to wait longer than others. The sample is therefore used only
    /// for the ratio of missed updates to tau, which is then applied to `meanTau`.
    package static func meanMissed(of waits: [LockWaits], meanTau: Double) -> StalenessParts.Mean? {
        func total(_ part: (LockWaits) -> Double) -> Double { waits.reduce(0) { $0 + part($1) } }
        let count = total(\.sampled.count)
        let tau = total(\.sampled.tau)
        guard count > 1, tau > 0 else { return nil }
        let share = total(\.sampled.missed) / tau
        // The standard error of a ratio of sums follows from the sum of (missed - share * tau)^2, expanded here.
        let squaredResiduals =
            total(\.sampled.missedSquares) - 2 * share * total(\.sampled.products)
            + share * share * total(\.sampled.tauSquares)
        let error = (max(0, squaredResiduals) * count / (count - 1)).squareRoot() / tau
        return StalenessParts.Mean(share * meanTau, standardError: error * meanTau)
    }

    /// The waits of all workers, the shortest first. Waits that are too short to measure count as 0 seconds.
    package static func summary(of waits: [LockWaits]) -> [StalenessSummary.LockWait] {
        let secondsPerTick = 1 / StampClock.best.ticksPerSecond
        return (0..<64).compactMap { bin in
            let count = waits.reduce(0) { $0 + $1.counts[bin] }
            let sum = waits.reduce(0) { $0 &+ $1.tauSums[bin] }
            guard count > 0 else { return nil }
            return StalenessSummary.LockWait(
                atLeastSeconds: bin == 0 ? 0 : Double(UInt64(1) << UInt64(bin)) * secondsPerTick, count: count,
                meanStaleness: Double(sum) / Double(count))
        }
    }
}
