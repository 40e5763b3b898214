// The part of `train` and `staleness` that only runs with `--clock mpi`. The main thread of each process uses it.

import CommandOptions
import Datasets
import Experiments
import Measurement
import Messaging
import Platform
import Preparation
import Reporting
import Training

extension LoadedVariant {
    /// Throws on all processes unless their rows fit together. Returns each process's rows if it has a file of its own.
    static func compare(_ rows: any TrainingRows, _ groups: RowGroups?, _ plan: DataPlan) throws(InputError)
        -> [ProblemSummary.Rows]?
    {
        guard let group = plan.processes else { return nil }
        let (problem, train) = (rows.problem, rows.problem.summary.train)
        let model = (
            "model", "a model of \(Quantity.plural(problem.parameterCount, "parameter")) (\(problem.summary.objective))"
        )
        guard plan.hasOwnFile else {
            let checksum = String(problem.dataChecksum &+ (groups?.checksum ?? 0), radix: 16)
            let data = "data with \(Quantity.plural(train.rows, "row")) and the checksum \(checksum)"
            try Processes.requireSame([("data", data), model])
            return nil
        }
        try Processes.requireSame([model])
        return try group.share(ControlMessage((train.rows, train.nonzeros))).map {
            let (rows, nonzeros) = $0.first((Int, Int).self)
            return ProblemSummary.Rows(name: train.name, rows: rows, features: train.features, nonzeros: nonzeros)
        }
    }

    /// The default number of workers: as many as fit into the processes next to the servers of the algorithms.
    func mostWorkers(in layout: RankLayout) throws -> Int {
        func ranks(workers: Int) throws -> Int {
            try plan.runOptions(on: format, workers: workers).map {
                try TrainingRun.rankCount(problem: rows.problem, workers: workers, options: $0) ?? workers
            }.max() ?? workers
        }
        let all = layout.capacity
        // Some algorithms refuse N = `all` but accept N - 1, which they need anyway because of their server.
        if all > 1, (try? ranks(workers: all - 1)) == all { return all - 1 }
        return max(1, all - max(0, try ranks(workers: all) - all))
    }

    /// Notes for process 0 about runs with up to `workers` workers.
    func processNotes(workers: Int) -> [String] {
        guard let layout = plan.given.processes else { return [] }
        var notes = console.host == nil ? [layout.bindingNote].compactMap(\.self) : []
        let used = layout.process(of: workers - 1) + 1
        if files != nil, used < layout.group.count {
            let last = layout.group.count - 1
            notes.append(
                "no worker runs in "
                    + (used == last
                        ? "process \(last), so its file is" : "processes \(used) to \(last), so their files are")
                    + " not used")
        }
        return notes
    }

    /// A line on the processes, for the head of the output.
    func processLine(workers: Int) -> String {
        guard let layout = plan.given.processes else { return "" }
        let count = layout.group.count
        let all = files.map { $0.prefix(layout.process(of: workers - 1) + 1).reduce(0) { $0 + $1.rows } }
        return "mpi    \(Quantity.plural(workers, "worker")) in \(count) process\(count == 1 ? "" : "es")"
            + (all.map { "; their files have \(Quantity.grouped($0)) rows in all" } ?? "") + "\n"
    }
}

extension ExperimentData {
    /// Takes part in each run that process 0 begins, until it has no more. Only for the other processes.
    mutating func follow(_ plans: [CheckedVariant], team: WorkerTeam, workers: (_ plan: Int) throws -> Int) throws {
        let variants = try plans.indices.map { try load(plans[$0], workers: workers($0)) }
        let stop = console.stopRequest()
        var known: [PreparedRun] = []
        var key = (0, 0)
        // If this fails, process 0 has ended, or it reports the error.
        while let next = (try? Processes.group?.receive(from: 0))?.first(PreparedRun.Place?.self) {
            if key != (next.variant, next.workers) {
                key = (next.variant, next.workers)
                known = try variants[next.variant].series(workers: next.workers, team: team.placement).flatMap(\.self)
            }
            try known[next.number].follow(team: team, stop: stop)
        }
    }
}
