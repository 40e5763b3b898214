// Estimates varsigma^2 from some rows of each worker. The coordinator's thread uses this code.

internal import DataRows
internal import Kernels

/// An unbiased estimate of (1/N) sum_n norm(f_n'(x) - f'(x))^2, for gradients that are too slow for a full pass.
///
/// Sampling noise would inflate the estimate. So each worker's sample is split into two halves, whose difference
/// measures the noise that has to be subtracted.
struct SampledSpread {
    /// For each worker: two halves of its sample, or all its rows as one part.
    private let samples: [[[Int]]]
    private let partitions: RowPartitions

    /// Samples about `rows` rows in total, and at least four from each worker. Returns nil if that would be all rows.
    init?(_ partitions: RowPartitions, rows: Int, seed: UInt64) {
        let counts = partitions.counts
        let half = max(2, rows / partitions.counts.count / 2)
        guard counts.reduce(0, +) > rows, counts.contains(where: { $0 > 2 * half }) else { return nil }
        self.partitions = partitions
        var stream = RandomStream(seed: seed)
        samples = counts.indices.map { worker in
            var shuffled = partitions.rows(of: worker).map { Int($0) }
            if shuffled.count <= 2 * half { return [shuffled] }
            // The first steps of a Fisher-Yates shuffle draw the sample.
            for i in 0..<2 * half { shuffled.swapAt(i, i + Int(stream.next(upperBound: UInt64(shuffled.count - i)))) }
            return [Array(shuffled[..<half]), Array(shuffled[half..<2 * half])]
        }
    }

    var rowCount: Int { samples.joined().reduce(0) { $0 + $1.count } }

    /// The estimate of varsigma^2 at x. A negative estimate is raised to 0.
    ///
    /// It is the mean of norm(g_n)^2 minus norm(mean of g_n)^2, for the samples' gradients g_n. Noise of variance v in
    /// g_n adds v/N to the first term and v/N^2 to the second. So (1 - 1/N) v/N is subtracted.
    func varsigmaSquared(at x: [Float], by source: any MinibatchGradients) -> Double {
        let oneOverN = 1 / Double(samples.count)
        var mean = [Double](repeating: 0, count: x.count)
        var squares = 0.0
        for (worker, parts) in samples.enumerated() {
            let gradients = parts.map { rows in
                var gradient = [Float](repeating: 0, count: x.count)
                var span = gradient.mutableSpan
                _ = source.gradient(at: x.span, chosen: rows.span, into: &span)
                return gradient
            }
            // The gradients of the two halves. With all rows in one part, a equals b and there is no noise.
            let a = gradients[0]
            let b = gradients[parts.count - 1]
            let weight = partitions.relativeSize(of: worker)
            // For halves of h rows, drawn from n without replacement, v = E norm(a - b)^2 (1 - 2h/n) / 4.
            let noise = 0.25 - 0.5 * Double(parts[0].count) / Double(partitions.counts[worker])
            for i in mean.indices {
                let sampleMean = weight * Double(a[i] + b[i]) / 2
                let difference = weight * Double(a[i] - b[i])
                mean[i] += oneOverN * sampleMean
                squares += oneOverN * (sampleMean * sampleMean - (1 - oneOverN) * noise * difference * difference)
            }
        }
        let estimate = squares - mean.reduce(0) { $0 + $1 * $1 }
        return estimate < 0 ? 0 : estimate
    }
}
