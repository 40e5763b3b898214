// Stores the measurements of one collective at one size. Any thread may use it.

package import Platform
import SwitchModel

/// One collective at one size in one round. Each round has threads and memory of its own.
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

/// One collective at one size, over all rounds.
package struct CollectiveRow: Sendable {
    package let algorithm: SweptCollective
    package let workers: Int
    /// The number of groups of `hierarchical`.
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
    /// The largest delay, in each iteration, with which a wait for the wall clock ended. Empty on other clocks.
    package let lateSeconds: [Double]
    /// The number of wrong elements in a separate, checked run; nil if there was none.
    package let wrong: Int?
    /// With a codec: how many times smaller the messages of rank 0 are, and |result - mean|^2 / |mean|^2 in the checked run.
    package let compressionRatio: Double?
    package let relativeSquaredError: Double?
    /// The memcpy rate of the slowest worker while all workers copy vectors of this size; nil on modelled clocks and for
    /// size 0.
    package let copyBytesPerSecond: Double?
    /// The median time that the switch model predicts. Modelled clocks only.
    package let predictedSeconds: Double?
    /// Where its ranks ran; nil unless the benchmark compares distances.
    package var compared: Placement?

    /// `rounds` is not empty. Its first round has the check.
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
