// Stores the measurements of one collective at one size.

package import Platform
package import SwitchModel
import Training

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
    /// The bytes that all ranks sent in all iterations.
    var sentBytes = 0
}

/// The measurements of one collective at one size, combined over all rounds.
package struct CollectiveRow: Sendable {
    package let algorithm: SweptCollective
    package let workers: Int
    /// The number of groups, if the collective is the hierarchical AllReduce.
    package let groups: Int?
    /// The figures of the graph, if the collective is gossip.
    package let mixing: GraphMixing?
    package let bytes: Int
    package let iterations: Int
    /// The times of the iterations of all rounds.
    package let seconds: Samples
    /// The mean bytes that all ranks together sent in an iteration; nil if the collective sends no messages of ours.
    package let sentBytes: Double?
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
    /// The memcpy rate of the slowest worker while all workers copy vectors of this size; nil on modelled clocks and
    /// for size 0.
    package let copyBytesPerSecond: Double?
    /// The median time that the switch model predicts. Modelled clocks only.
    package let predictedSeconds: Double?
    /// The cores on which the ranks ran; nil unless the benchmark compares several placements.
    package var compared: Placement?

    /// Combines `rounds`, which must not be empty. The result of the verification is taken from the first round.
    package init(_ rounds: [CollectiveRound], of sweep: CollectiveSweep, bytes: Int, predictedSeconds: Double?) {
        algorithm = sweep.collective
        workers = sweep.workers
        mixing = sweep.gossip?.figures
        groups = sweep.hierarchy?.groups.count
        self.bytes = bytes
        self.predictedSeconds = predictedSeconds
        let times = rounds.flatMap(\.seconds)
        iterations = times.count
        seconds = Samples(times)
        let sent = rounds.reduce(0) { $0 + $1.sentBytes }
        sentBytes = sent > 0 ? Double(sent) / Double(times.count) : nil
        roundSeconds = rounds.map { Samples($0.seconds).p50Seconds }
        let ranks = rounds[0].rankSeconds.indices.map { rank in
            (rank: rank, seconds: Samples(rounds.map { $0.rankSeconds[rank] }).p50Seconds)
        }
        fastest = ranks.min { $0.seconds < $1.seconds }!
        slowest = ranks.max { $0.seconds < $1.seconds }!
        lateSeconds = rounds.flatMap(\.lateSeconds)
        wrong = rounds[0].check?.wrong
        relativeSquaredError = rounds[0].check?.relativeSquaredError
        compressionRatio = rounds[0].compressionRatio
        let copy = Samples(rounds.map(\.copySeconds)).p50Seconds
        copyBytesPerSecond = bytes > 0 && copy > 0 ? Double(bytes) / copy : nil
    }
}

extension CollectiveRow {
    /// For gossip without a codec: the time of the rounds that reduce the workers' disagreement tenfold.
    package var secondsToTenth: Double? { roundsToTenth.map { Double($0) * seconds.p50Seconds } }

    /// A codec's error slows the mixing by an amount that depends on the algorithm.
    private var roundsToTenth: Int? { algorithm.codec == nil ? mixing?.roundsToTenth : nil }

    /// The lines that name the fastest collective at the largest N. Graphs compete in mixing, all others in one
    /// exchange.
    package static func answer(_ rows: [Self], isExact: Bool) -> [String] {
        let most = rows.map(\.workers).max()
        let place = rows.allSatisfy { $0.workers == most } ? "" : " at N = \(most ?? 0)"
        let rivals = rows.filter { $0.workers == most && $0.algorithm != .barrier && $0.compared == nil }
        func contest(_ rows: [Self], mixing: Bool) -> Contest {
            let entries = rows.map { row in
                let rounds = Double(mixing ? row.roundsToTenth ?? 1 : 1)
                return Contest.Entry(
                    name: row.algorithm.label, bytes: row.bytes, roundSeconds: row.roundSeconds.map { rounds * $0 },
                    seconds: rounds * row.seconds.p50Seconds)
            }
            return Contest(entries, isExact: isExact)
        }
        let graphs = rivals.filter { $0.roundsToTenth != nil }
        guard Set(graphs.map(\.algorithm)).count > 1 else { return contest(rivals, mixing: false).lines(place) }
        return contest(graphs, mixing: true).lines(" in mixing" + place)
    }
}

/// One collective at one worker count and placement.
package struct CollectivePart {
    package var sweep: CollectiveSweep
    /// The placement of this process's ranks; nil if it has no ranks.
    package let placement: Placement?
    /// The predicted median time of each size; nil if there is no prediction.
    let predictedSeconds: [Double]?

    package init(sweep: CollectiveSweep, placement: Placement?, predictedSeconds: [Double]? = nil) {
        self.sweep = sweep
        self.placement = placement
        self.predictedSeconds = predictedSeconds
    }
}

extension BenchHarness {
    /// Measures each part's rows, by size. After a stop request, sizes may be missing. Only process 0 gets rows.
    package mutating func rows(
        of parts: [CollectivePart], on placement: Placement?, timesCacheLine: Bool = false, isChecked: Bool = true,
        timeline show: (Timeline, CollectiveSweep) throws -> Void = { _, _ in }
    ) throws -> [[CollectiveRow]] {
        let stop = stop
        func label(_ part: CollectivePart) -> String { "\(part.sweep.collective.label), N = \(part.sweep.workers)" }
        let found = try measure(parts, on: placement, timesCacheLine: timesCacheLine, label: label) { part, round in
            var sweep = part.sweep
            sweep.stop = stop
            let (times, timeline) = try sweep.run(placement: part.placement, isChecked: isChecked && round == 0)
            if let timeline { try show(timeline, sweep) }
            return times
        }
        return zip(parts, found).map { part, rounds in
            (0..<(rounds.first?.count ?? 0)).map { i in
                CollectiveRow(
                    rounds.filter { i < $0.count }.map { $0[i] }, of: part.sweep, bytes: part.sweep.sizes[i],
                    predictedSeconds: part.predictedSeconds?[i])
            }
        }
    }
}
