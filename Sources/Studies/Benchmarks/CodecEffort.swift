// Chooses how often `relaxed bench codecs` repeats each measurement.

/// How often one codec is measured on one vector or tensor.
package struct CodecEffort: Sendable {
    /// The number of samples, each of which times a batch of calls. These are not the rounds of the benchmark. If nil,
    /// samples are taken until `seconds` have passed: at least `leastRounds`, and at most 5,000.
    package var rounds: Int?
    package var warmups = 5
    /// The number of independent encodings from which errors are estimated. It must be even.
    package var draws: Int
    /// Whether to check that the codec's results are consistent.
    package var isChecked = true
    /// The least number of samples if `rounds` is nil.
    var leastRounds = 5
    /// The time for all samples.
    var seconds = 0.25
    /// After this time, no further pair of draws begins, and the bound is left out.
    package var errorSeconds = Double.infinity
    /// Whether to compute the codec's bound on the error, which takes longer than many encodings.
    var findsBound = true
    /// Whether a codec that remembers earlier vectors is reset before each draw.
    var startsAnew = false

    /// The default effort for a vector of `count` floats: 8 to 1,024 pairs of draws, fewer for longer vectors.
    package init(vectorOf count: Int) {
        // Within these limits, all draws together encode 2^25 floats.
        let pairs = min(max((1 << 24) / count, 8), 1_024)
        draws = 2 * pairs
    }

    /// Makes the samples take at most about `limit` seconds.
    package mutating func shorten(to limit: Double) {
        if limit < seconds {
            seconds = limit
            leastRounds = min(3, leastRounds)
            warmups = min(1, warmups)
        }
    }

    /// Makes this the effort for one of the benchmark's `count` rounds. A given number of samples applies to each.
    mutating func divide(among count: Int, isFirst: Bool) {
        seconds /= Double(count)
        leastRounds = (leastRounds + count - 1) / count
        if !isFirst { warmups = min(1, warmups) }
    }

    /// The default effort for each tensor of a file. `counts` has the number of elements of each tensor.
    ///
    /// All tensors together get as much time as one vector. In real use a tensor is encoded only once, so the codec is
    /// reset before each draw. A large file gets few repetitions, because totals over many elements hardly vary.
    package static func ofTensors(_ counts: [Int]) -> [CodecEffort] {
        // Each tensor's share of the time is proportional to its size. Small tensors count as 4,096 floats, because
        // below that size the overhead of a call dominates.
        let weights = counts.map { max($0, 4_096) }
        let total = weights.reduce(0, +)
        let isLargeFile = total > 4 << 20
        return weights.map { weight in
            var effort = CodecEffort(vectorOf: total)
            effort.seconds *= Double(weight) / Double(total)
            effort.startsAnew = true
            if isLargeFile {
                effort.draws = 2
                effort.warmups = 0
                effort.leastRounds = 3
                effort.findsBound = false
            }
            return effort
        }
    }
}
