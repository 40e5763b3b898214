// Measures how much the staleness of an update says about that of the same worker's next one.

/// Sums over the pairs of successive delays of one worker.
@usableFromInline package struct SuccessiveDelays: Sendable, BitwiseCopyable {
    /// Larger delays count as this one. Otherwise a few interrupted updates would decide the correlation.
    @usableFromInline let largest: UInt64
    /// The last delay; negative if the next one has no predecessor.
    @usableFromInline var last = -1.0
    @usableFromInline var pairs = 0.0
    /// Sums over the pairs (a, b): of a + b, of a^2 + b^2, and of a b.
    @usableFromInline var sum = 0.0
    @usableFromInline var squares = 0.0
    @usableFromInline var products = 0.0

    package init(workers: Int) { largest = 8 * UInt64(max(1, workers)) }

    /// For delays that do not depend on a number of workers.
    package init() { largest = 1 << 20 }

    @inlinable @inline(__always) package mutating func record(_ tau: UInt64) {
        let next = Double(Int(truncatingIfNeeded: min(tau, largest)))
        if last >= 0 {
            pairs += 1
            sum += last + next
            squares += last * last + next * next
            products += last * next
        }
        last = next
    }

    /// Notes that the delays of some updates are unknown, so the next one does not follow the last.
    package mutating func interrupt() { last = -1 }

    /// Pearson's correlation over the pairs of all workers; nil if the delays never vary.
    package static func correlation(of workers: [SuccessiveDelays]) -> Double? {
        func total(_ part: (SuccessiveDelays) -> Double) -> Double { workers.reduce(0) { $0 + part($1) } }
        let pairs = total(\.pairs)
        guard pairs > 1 else { return nil }
        let mean = total(\.sum) / (2 * pairs)
        let variance = total(\.squares) / (2 * pairs) - mean * mean
        // A smaller variance is only a rounding error.
        guard variance > 1e-12 * mean * mean else { return nil }
        let covariance = total(\.products) / pairs - mean * mean
        return covariance / variance
    }
}
