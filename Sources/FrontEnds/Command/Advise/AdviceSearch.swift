// Finds how soon each candidate of `relaxed advise` reaches a target on the user's data. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import Experiments
import Measurement
import Planning
import Platform
import Preparation
import Reporting
import SwitchModel
import Theory
import Training

/// Takes the rows needed from the search of a study.
struct AdviceSearch {
    /// The searches end after this time, which leaves some of a minute for the printed commands.
    private static let budgetSeconds = 50.0

    let given: GivenOptions
    let rows: any TrainingRows
    let team: WorkerTeam
    let batchSize: Int
    private(set) var target: Double?
    /// The time to the target of one worker, which sends no message.
    private(set) var singleSeconds: Double?
    /// The rows needed, by N and candidate. The network hardly changes them.
    private var known: [String: RowsToTarget] = [:]
    /// The algorithms without a result, by the reason.
    private var omitted: [String: [String]] = [:]
    private let end = realClock() + budgetSeconds

    init(_ given: GivenOptions, rows: any TrainingRows, team: WorkerTeam, batchSize: Int) {
        self.given = given
        self.rows = rows
        self.team = team
        self.batchSize = batchSize
    }

    var notes: [String] { omitted.sorted { $0.key < $1.key }.map { "no result for \($1.distinct.abridged): \($0)" } }

    /// Gives each line its rows needed. The search may take this `share` of the time that is left.
    mutating func complete(
        _ lines: inout [AdviceRecord.Line], _ header: AdviceHeader, over cost: NetworkCost, share: Double,
        progress: (ProgressLine.State) -> Void
    ) throws {
        let workers = lines[0].workers
        func key(_ line: AdviceRecord.Line) -> String {
            "\(workers) \(line.algorithm) " + (line.row.candidate.codec == nil ? "" : line.row.candidate.wholeExchange)
        }
        for index in lines.indices { lines[index].needed = known[key(lines[index])] }
        // The others are compared with the synchronous line. Of these, the quick ones come first, to end the rest early.
        let open = lines.indices.filter { lines[$0].predictedSeconds == nil }.sorted {
            (lines[$0].isSynchronous ? 0 : lines[$0].roundSeconds)
                < (lines[$1].isSynchronous ? 0 : lines[$1].roundSeconds)
        }
        if open.isEmpty { return }
        let machine = try Topology.ofThisMachine()
        func run(_ line: AdviceRecord.Line?) throws -> PreparedRun {
            var options = RunOptions(given, header, line)
            options.set(Options.run.epochs, "\(given.epochs ?? 2)")
            options.set(Options.run.targetLoss, (target ?? given.targetLoss).map { "\($0)" })
            if given.hasSeveralBandwidths { options.set(Options.clock.bandwidth, "\(cost.bitsPerSecond)bps") }
            let request = try VariantRequest(options.given(for: .staleness), data: rows.name, purpose: .staleness)
            return try VariantData(request, on: machine, rows: rows).series(
                workers: line?.workers ?? 1, team: team.placement)[0][0]
        }
        let contest = try TargetContest(
            open.map { index in
                let line = lines[index]
                return TargetContest.Contestant(try run(line), leastRows: line.needed?.meanRows ?? 0) {
                    line.row.seconds(ofUpdates: line.updates(ofRows: $0))
                }
            }, single: run(nil), knownSeconds: lines.compactMap(\.predictedSeconds).min() ?? .infinity,
            budget: max(1, share * (end - realClock())), on: machine, team: team, stop: StopRequest()
        ) { progress(.init(label: lines[open[$0]].title, fraction: Double($0) / Double(open.count))) }
        target = contest.target.loss
        singleSeconds = contest.singleRows.map { $0 / Double(batchSize) * header.computeSeconds }
        for (position, index) in open.enumerated() {
            lines[index].needed = contest.rows[position]
            known[key(lines[index])] = contest.rows[position]
            if let reason = contest.omissions[position] { omitted[reason, default: []].append(lines[index].algorithm) }
        }
    }
}
