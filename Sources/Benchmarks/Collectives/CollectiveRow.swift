// Stores the measurements of one collective at one size. Any thread may use this code.

package import Platform
import SwitchModel

/// The measurements of one collective at one size, in one round. Each round has its own threads and memory.
package struct CollectiveRound: Sendable {
    /// The time of each iteration. On the native clock it is the mean of the ranks' times. On modelled clocks it is the
    /// time until the last rank has finished.
    let seconds: [Double]
    /// The median time of each rank.
    let rankSeconds: [Double]
    let lateSeconds: [Double]
    /// The median time of the slowest rank's memcpy; NaN on modelled clocks.
    let copySeconds: Double
    let check: CollectiveCheck?
    let compressionRatio: Double?
}

/// The measurements of one collective at one size, combined over all rounds.
package struct CollectiveRow: Sendable {
    package let algorithm: SweptCollective
    package let workers: Int
    /// The number of groups, if the collective is the hierarchical AllReduce.
    package let groups: Int?
    package let bytes: Int
    package let iterations: Int
    /// The times of the iterations of all rounds.
    package let seconds: Samples
    /// The median time of each round.
    package let roundSeconds: [Double]
    /// The ranks with the smallest and the largest median time.
    package let fastest: (rank: Int, seconds: Double)
    package let slowest: (rank: Int, seconds: Double)
    /// For each iteration, the longest time by which a wait overshot its deadline. Empty unless the clock is `wall`.
    package let lateSeconds: [Double]
    /// The number of wrong elements in a separate verification run; nil if there was no such run.
    package let wrong: Int?
    /// `compressionRatio` says how many times smaller the codec makes rank 0's messages. `relativeSquaredError` is
    /// |result - mean|^2 / |mean|^2 in the verification run. Both are nil without a codec.
    package let compressionRatio: Double?
    package let relativeSquaredError: Double?
    /// The memcpy rate of the slowest worker while all workers copy vectors of this size; nil on modelled clocks and for
    /// size 0.
    package let copyBytesPerSecond: Double?
    /// The median time that the switch model predicts. Modelled clocks only.
    package let predictedSeconds: Double?
    /// The cores on which the ranks ran; nil unless the benchmark compares several placements.
    package var compared: Placement?

    /// Combines `rounds`, which must not be empty. The result of the verification is taken from the first round.
    package init(_ rounds: [CollectiveRound], of sweep: CollectiveSweep, bytes: Int, predictedSeconds: Double?) {
        algorithm = sweep.collective
        workers = sweep.workers
        groups = sweep.hierarchy?.groups.count
        (self.bytes, self.predictedSeconds) = (bytes, predictedSeconds)
        let times = rounds.flatMap(\.seconds)
        (iterations, seconds) = (times.count, Samples(times))
        roundSeconds = rounds.map { Samples($0.seconds).p50Seconds }
        let ranks = rounds[0].rankSeconds.indices.map { rank in
            (rank: rank, seconds: Samples(rounds.map { $0.rankSeconds[rank] }).p50Seconds)
        }
        (fastest, slowest) = (ranks.min { $0.seconds < $1.seconds }!, ranks.max { $0.seconds < $1.seconds }!)
        lateSeconds = rounds.flatMap(\.lateSeconds)
        (wrong, relativeSquaredError) = (rounds[0].check?.wrong, rounds[0].check?.relativeSquaredError)
        compressionRatio = rounds[0].compressionRatio
        let copy = Samples(rounds.map(\.copySeconds)).p50Seconds
        copyBytesPerSecond = bytes > 0 && copy > 0 ? Double(bytes) / copy : nil
    }
}
