// Estimates varsigma^2 from some rows of each worker. The coordinator's thread uses this code.

internal import DataRows
internal import Kernels

/// An unbiased estimate of (1/N) sum_n norm(f_n'(x) - f'(x))^2, for gradients that are too slow for a pass over all
/// rows.
///
/// Sampling noise would inflate the estimate. So each worker's sample is split into two halves, whose difference
/// measures the noise that has to be subtracted.
struct SampledSpread {
    /// For each worker: two halves of its sample, or all its rows as one part.
    private let samples: [[[Int]]]
    private let partitions: RowPartitions

    /// Samples about `rows` rows in total, and at least four from each worker. Returns nil if the sample would contain
    /// all rows.
    init?(_ partitions: RowPartitions, rows: Int, seed: UInt64) {
        let counts = partitions.counts
        let half = max(2, rows / partitions.counts.count / 2)
        guard counts.reduce(0, +) > rows, counts.contains(where: { $0 > 2 * half }) else { return nil }
        self.partitions = partitions
        var stream = RandomStream(seed: seed)
        samples = counts.indices.map { worker in
            var shuffled = partitions.rows(of: worker).map { Int($0) }
            if shuffled.count <= 2 * half { return [shuffled] }
            for i in 0..<2 * half { shuffled.swapAt(i, i + Int(stream.next(upperBound: UInt64(shuffled.count - i)))) }
            return [Array(shuffled[..<half]), Array(shuffled[half..<2 * half])]
        }
    }

    var rowCount: Int { samples.joined().reduce(0) { $0 + $1.count } }

    /// The estimate of varsigma^2 at x. A negative estimate is raised to 0.
    func varsigmaSquared(at x: [Float], by source: any MinibatchGradients) -> Double {
        let share = 1 / Double(samples.count)
        var mean = [Double](repeating: 0, count: x.count)
        var squares = 0.0
        for (worker, parts) in samples.enumerated() {
            let gradients = parts.map { rows in
                var gradient = [Float](repeating: 0, count: x.count)
                var span = gradient.mutableSpan
                _ = source.gradient(at: x.span, chosen: rows.span, into: &span)
                return gradient
            }
            let a = gradients[0]
            let b = gradients[parts.count - 1]
            let weight = partitions.relativeSize(of: worker)
            // The variance of the sample's mean gradient is `noise` times E norm(a - b)^2, because rows are drawn
            // without replacement.
            let noise = 0.25 - 0.5 * Double(parts[0].count) / Double(partitions.counts[worker])
            for i in mean.indices {
                let sampleMean = weight * Double(a[i] + b[i]) / 2
                let difference = weight * Double(a[i] - b[i])
                mean[i] += share * sampleMean
                squares += share * (sampleMean * sampleMean - (1 - share) * noise * difference * difference)
            }
        }
        let estimate = squares - mean.reduce(0) { $0 + $1 * $1 }
        return estimate < 0 ? 0 : estimate
    }
}
