// Stores the measurements of one collective at one size.

package import Collectives
import Measurement
import Messaging
package import Platform
import Reporting
import SwitchModel
import Training

/// The measurements of one collective at one size, in one round. Each round has its own threads and memory.
package struct CollectiveRound: Sendable {
    let bytes: Int
    /// For each iteration, the time until the slowest rank has finished.
    var done: [Double]
    /// The mean bytes that all ranks together sent in an iteration.
    let sentBytes: Double
    /// For each iteration, the mean of the ranks' times; nil on modelled clocks.
    var seconds: [Double]?
    /// The median time of each rank; empty if the exchange was only predicted.
    var rankSeconds: [Double] = []
    /// See `CollectiveRow.lateSeconds`.
    var lateSeconds: [Double] = []
    /// The median time of the slowest rank's memcpy; NaN on modelled clocks.
    var copySeconds = Double.nan
    /// The part of an iteration's time that is the measured time of a codec.
    var codingSeconds = 0.0
    /// The seconds per megabyte that a prediction has charged for the codec; nil if the exchange really ran.
    var pricedCodingSeconds: Double?
    /// The number of wrong elements; nil if the round was not checked.
    var wrong: Int?
    var relativeSquaredError: Double?
    var compressionRatio: Double?
    /// The time of a cache line between two cores, before and after the round; nil if it was not measured.
    var span: LineSpan?
}

/// The measurements of one collective at one size, combined over all rounds.
///
/// The distance of two cores is the time that a cache line takes between them. The host of a virtual machine can change
/// it, so only the rounds at the usual (most frequent) distance count.
package struct CollectiveRow: Sendable {
    package let algorithm: SweptCollective
    package let workers: Int
    /// The number of groups, if the collective is the hierarchical AllReduce.
    package let groups: Int?
    /// How fast the graph mixes, if the collective is gossip.
    package let mixing: GraphMixing?
    package let bytes: Int
    package let iterations: Int
    /// The times until the slowest rank has finished, of the iterations of all rounds. Tables and answers use these.
    package let done: Samples
    /// On real clocks, the mean of the ranks' times. Otherwise the same as `done`.
    package let seconds: Samples
    /// The mean bytes that all ranks together sent in an iteration; nil if the collective sends no messages of ours.
    package let sentBytes: Double?
    /// The median of `seconds` in each round at the usual distance; nil if only one round ran.
    package let roundSeconds: [Double]?
    /// The median of `done` while the cores had another distance; nil if they never had.
    package let otherDistanceSeconds: Double?
    /// Whether the rounds that count ran at the usual distance, so that the row can be compared with others.
    package let isComparable: Bool
    /// The ranks with the smallest and the largest median time; nil if the exchange was only predicted.
    package let fastest: (rank: Int, seconds: Double)?
    package let slowest: (rank: Int, seconds: Double)?
    /// For each iteration, the longest time by which a wait overshot its deadline. Empty unless the clock is `wall`.
    package let lateSeconds: [Double]
    /// The number of wrong elements in a separate verification run; nil if there was no such run.
    package let wrong: Int?
    /// `compressionRatio` says how many times smaller the codec makes the messages. `relativeSquaredError` is
    /// |result - mean|^2 / |mean|^2 in the verification run. Both are nil without a codec.
    package let compressionRatio: Double?
    package let relativeSquaredError: Double?
    /// `relativeSquaredError`, but 0 if there is no codec, or if the error comes only from rounding.
    package let codecError: Double?
    /// Nil unless the collective is an AllReduce with a codec.
    package let exchange: CompressedExchange?
    /// Whether the input already has the codec's 16-bit format, so that coding takes no time.
    package let sendsInputAsStored: Bool
    /// The time that a modelled clock has charged for the codec; nil on other clocks.
    package let codecTime: CodecTime?
    /// Whether the codec's error is within the limit; nil if it was not measured.
    package let isWithinErrorLimit: Bool?
    /// The memcpy rate of the slowest worker while all workers copy vectors of this size; nil on modelled clocks and
    /// for size 0.
    package let copyBytesPerSecond: Double?
    /// The median time that the switch model predicts. Modelled clocks only.
    package let predictedSeconds: Double?
    /// The cores on which the ranks ran; nil unless the benchmark compares several placements.
    package let compared: Placement?
    /// The network's bandwidth, if the benchmark names a winner for each bandwidth.
    package let bitsPerSecond: Double?
    /// The network's latency, if the benchmark compares several.
    package let latencySeconds: Double?
    /// Independent samples of `done`, by which rows are compared.
    let samples: [Double]
    /// The share of the median of `done` that is subject to noise, from 0 to 1. The rest is modelled exactly.
    let measuredShare: Double

    /// Combines the rounds at the usual distance. `all` must not be empty. Its first round has the verification.
    package init(_ all: [CollectiveRound], of part: CollectivePart, predictedSeconds: Double?) {
        let sorted = part.distanceLog.sorted(all, by: \.span)
        let rounds = sorted.kept
        otherDistanceSeconds = sorted.other.isEmpty ? nil : Samples(sorted.other.flatMap(\.done)).p50Seconds
        isComparable = sorted.isComparable
        let sweep = part.sweep
        algorithm = sweep.collective
        workers = sweep.workers
        mixing = sweep.gossip?.figures
        groups = sweep.hierarchy?.groups.count
        bytes = rounds[0].bytes
        self.predictedSeconds = predictedSeconds
        compared = part.comparesPlacements ? part.placement : nil
        bitsPerSecond = part.bitsPerSecond
        latencySeconds = part.latencySeconds
        iterations = rounds.reduce(0) { $0 + $1.done.count }
        done = Samples(rounds.flatMap(\.done))
        seconds = Samples(rounds.flatMap { $0.seconds ?? $0.done })
        let sent = rounds.reduce(0) { $0 + $1.sentBytes * Double($1.done.count) }
        sentBytes = sent > 0 ? sent / Double(iterations) : nil
        roundSeconds = all.count > 1 ? rounds.map { Samples($0.seconds ?? $0.done).p50Seconds } : nil
        let ranks = rounds[0].rankSeconds.indices.map { rank in
            (rank: rank, seconds: Samples(rounds.map { $0.rankSeconds[rank] }).p50Seconds)
        }
        fastest = ranks.min { $0.seconds < $1.seconds }
        slowest = ranks.max { $0.seconds < $1.seconds }
        lateSeconds = rounds.flatMap(\.lateSeconds)
        wrong = all[0].wrong
        relativeSquaredError = all[0].relativeSquaredError
        exchange = sweep.exchange
        sendsInputAsStored = sweep.sendsInputAsStored
        codecTime = sweep.clock.isModel ? Self.chargedCodecTime(of: sweep, in: rounds) : nil
        let measuredError = all[0].relativeSquaredError.map { sweep.isLossless || $0 <= ErrorLimit.rounding ? 0 : $0 }
        codecError = sweep.collective.codec == nil ? 0 : measuredError
        isWithinErrorLimit = measuredError.map { part.errorLimit.allows($0, isUnbiased: !sweep.hasFeedback) }
        compressionRatio = rounds[0].compressionRatio
        let copy = Samples(rounds.map(\.copySeconds)).p50Seconds
        copyBytesPerSecond = bytes > 0 && copy > 0 ? Double(bytes) / copy : nil

        // Every round draws the same stragglers, so only its iterations differ.
        let hasVirtualSparseLists = sweep.clock.isVirtual && sweep.collective.density != nil
        let differsByIteration = sweep.straggler.isDrawn || hasVirtualSparseLists
        samples = differsByIteration ? rounds[0].done : rounds.map { Samples($0.done).p50Seconds }
        // On the virtual clock, only a codec's time is measured. On `wall`, only the deviation from the model is.
        let noisySeconds =
            if sweep.straggler.isDrawn || !sweep.clock.isModel {
                done.p50Seconds
            } else if sweep.clock.isVirtual {
                rounds[0].codingSeconds
            } else {
                abs(done.p50Seconds - (predictedSeconds ?? 0))
            }
        measuredShare = done.p50Seconds > 0 ? min(1, max(0, noisySeconds / done.p50Seconds)) : 1
    }

    /// The sweep's codec time. If predictions have measured it, this is the median of their seconds per megabyte.
    private static func chargedCodecTime(of sweep: CollectiveSweep, in rounds: [CollectiveRound]) -> CodecTime {
        let secondsPerMegabyte = rounds.compactMap(\.pricedCodingSeconds)
        guard sweep.codecTime == .measured, !secondsPerMegabyte.isEmpty else { return sweep.codecTime }
        return .perMegabyte(seconds: Samples(secondsPerMegabyte).p50Seconds)
    }

    /// The words that tell the row's network from the others; nil if the benchmark names none.
    package var network: String? {
        let parts = [bitsPerSecond.map(Quantity.bitRate), latencySeconds.map(Quantity.seconds)].compactMap(\.self)
        return parts.isEmpty ? nil : parts.joined(separator: ", ")
    }

    /// The exchanges that reduce the workers' disagreement tenfold; nil if the collective does not, or if a codec slows
    /// the mixing of gossip by an unknown amount.
    var exchangesToTenth: Int? {
        if algorithm.isAllReduce { return 1 }
        return algorithm.codec == nil ? mixing?.roundsToTenth : nil
    }

    /// The time that `exchangesToTenth` exchanges take.
    package var secondsToTenth: Double? { exchangesToTenth.map { Double($0) * done.p50Seconds } }
}
