// Chooses how often `relaxed bench codecs` repeats each measurement.

/// How often one codec is measured on one vector or tensor.
package struct CodecEffort: Sendable {
    /// The number of timed rounds. If nil, rounds are repeated until `seconds` have passed. There are then at least
    /// `leastRounds` rounds and at most 5,000.
    package var rounds: Int?
    package var warmups = 5
    /// The number of independent encodings from which errors are estimated. It must be even.
    package var draws: Int
    package var isChecked = true
    var leastRounds = 5
    /// The time for all timed rounds.
    var seconds = 0.25
    /// After this time, no further pair of draws begins, and the bound is left out.
    package var errorSeconds = Double.infinity
    /// Whether to compute the codec's bound on the error, which takes longer than many encodings.
    var findsBound = true
    /// Whether a codec that remembers earlier vectors is reset before each draw.
    var startsAnew = false

    /// The default effort for a vector of `count` floats: 8 to 1,024 pairs of draws, fewer for longer vectors.
    package init(vectorOf count: Int) { draws = min(max((1 << 24) / count, 8), 1_024) * 2 }

    /// Makes the timed rounds take at most about `limit` seconds.
    package mutating func shorten(to limit: Double) {
        if limit < seconds {
            seconds = limit
            leastRounds = min(3, leastRounds)
            warmups = min(1, warmups)
        }
    }

    /// Makes this the effort for one of the benchmark's rounds. A given number of timed rounds applies to each of them.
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
        return weights.map { weight in
            var effort = CodecEffort(vectorOf: total)
            effort.seconds *= Double(weight) / Double(total)
            effort.startsAnew = true
            if total > 4 << 20 {
                effort.draws = 2
                effort.warmups = 0
                effort.leastRounds = 3
                effort.findsBound = false
            }
            return effort
        }
    }
}
