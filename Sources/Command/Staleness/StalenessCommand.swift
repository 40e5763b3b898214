// `relaxed staleness` measures staleness by algorithm and number of workers. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Experiments
import Measurement
import Planning
import Platform
import Preparation
import Reporting
import Training

struct StalenessCommand: VerbCommand {
    static let verb = Verb.staleness
    static let configuration = described(
        "Measure how stale gradients are, and what N workers gain and lose.",
        usage: "[DATA] [OPTIONS] [@FILE of options]",
        more: """
            The staleness tau of a gradient is the number of updates that the model received between the worker's read \
            and its write. If there are more workers than cores, they take turns, and tau is not that of N real cores.
            """)

    @Argument(help: .init("Data file, as for `relaxed train`. Default: the bundled flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        if let log = given.log { return try show(log: log) }
        let grid = try arguments.grid()
        let plans = try CheckedVariant.all(of: grid, data: data, purpose: .staleness)
        let output = plans[0].output
        let seeds = plans[0].request.seeds
        let environment = console.environment(seed: seeds[0])
        var requests = plans.map(\.request)
        let keepsDetails = output.isDetailed || output.given.json != nil || console.host != nil
        for index in requests.indices { requests[index].needsGradientError = keepsDetails }
        var plan = try Stage.preparing.time { try ExperimentPlan(requests, resuming: output.resumedRecord()) }
        if Processes.isFollower { return try plan.follow(stop: console.stopRequest()) }
        try plan.noteSmallSteps()
        let making = try ExperimentRun(grid, plans, plan, environment: environment) { groups in
            let summary = seeds.count > 1 ? groups.compactMap(RunSummary.init(of:)) : nil
            let runs = StalenessSpeedUps(groups.flatMap(\.self)).runs
            return RunRecords(byWorkers: runs, summary: summary)
        }
        let display = StalenessDisplay(output)
        try making.run(show: display.show)

        let records = StalenessSpeedUps(making.records).runs
        let sorted = RunRecords(byWorkers: records)
        noteMissingPairs(in: records, of: plans[0])
        try making.handOver(records)
        try making.save()
        try output.writeCSV(StalenessRow.all(of: sorted.runs))
        if let path = given.stalenessOut { try StalenessFile.write(sorted, to: path) }
        // End the display last, because it ends the process if the reader of standard output has closed the pipe.
        display.end(records, notes: making.notes.count)
        try making.end()
    }

    /// A resumed study does not repeat its finished runs, even if they have fewer pairs than it now asks for.
    private func noteMissingPairs(in records: [RunRecord], of plan: CheckedVariant) {
        guard plan.output.given.resume != nil, let wanted = plan.request.pairs else { return }
        let counts = records.map(\.pairs.count).filter { $0 > 0 }
        guard counts.contains(where: { $0 < wanted / plan.request.seeds.count }) else { return }
        plan.output.note("resumed runs keep their repeats; for more, run the study without \(Options.output.resume)")
    }

    /// Shows the staleness of another program's run, from its log of updates.
    private func show(log: String) throws {
        let others = given.all.map(\.option).filter { !Options.output.options.map(\.facts.name).contains($0.name) }
        if let other = data ?? others.first(where: { $0.name != Options.data.log.facts.name })?.description {
            throw InputError(at: "\(Options.data.log)", "cannot be combined with \(other)")
        }
        let output = try OutputPlan(given, inputs: [log])
        var notes: [String] = []
        let staleness = try StalenessSummary(readingDelays: log, notes: &notes)
        output.note(notes)
        var record = RunRecord(log: log, staleness)
        record.notes = notes.map { Note($0) }
        if output.showsTables {
            var table = StalenessTable(first: nil, workers: [record.settings.workers])
            output.show(table.header + table.line(workers: record.settings.workers, [staleness]))
            if output.isDetailed { output.show("\n" + TrainingTables.staleness(of: record)) }
        }
        try output.writeCSV(StalenessRow.all(of: [record]))
        let file = RunRecords([record], isList: true)
        let environment = console.environment(seed: nil)
        try console.host?.finish([(0, record)], file: file, environment)
        if let json = given.json { try file.write(environment, to: console.file(json)) }
    }
}

extension RunRecord {
    /// The record of another program's run, from its log of updates. Only the staleness is known.
    fileprivate init(log: String, _ staleness: StalenessSummary) {
        let updates = staleness.all.count
        self.init(
            settings: Settings(
                algorithm: baseName(log), objective: "unknown", l2: 0, intercept: false,
                workers: staleness.perWorker.count, placement: "unknown", cpus: [], order: "unknown", batchSize: 1,
                stepSize: "unknown", epochs: 0, seed: 0, targetLoss: nil, maxSeconds: nil, patience: nil),
            train: Data(name: log, rows: 0, features: 0, nonzeros: 0), test: nil, variesBy: .threads,
            status: .completed,
            points: [
                TrainingPoint(
                    epoch: 0, updates: updates, seconds: 0, loss: .nan, accuracy: nil, auc: nil, r2: nil,
                    trainLoss: nil, objective: nil, gradientNormSquared: nil)
            ], keptPoint: 0, updates: updates, samples: updates, seconds: 0, orderSeconds: 0, staleness: staleness)
    }
}
