// `relaxed staleness` measures staleness by algorithm and number of workers. It runs on the main thread.

import ArgumentParser
import CommandOptions
import Experiments
import Measurement
import Platform
import Preparation
import Reporting
import Training

struct StalenessCommand: VerbCommand {
    static let verb = Verb.staleness
    static let configuration = described(
        "Measure how stale gradients are, by algorithm and number of workers.",
        usage: "[DATA] [OPTIONS] [@FILE of options]",
        more: """
            --help-hidden shows all options. With too few cores, workers take turns.
            """)

    @Argument(help: .init("Data file, as for `relaxed train`. Default: flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        if let log = given.log { return try show(log: log) }
        let grid = try arguments.grid()
        let plans = try CheckedVariant.all(of: grid, data: data, variesWorkers: true)
        let (output, seeds) = (plans[0].output, plans[0].seeds)
        let machine = try Topology.ofThisMachine()
        var ranges = try plans.map { try WorkerRange($0, on: machine) }
        let environment = console.environment(seed: seeds[0])
        let team = try WorkerTeam(placement: ranges[0].cores)
        var rows = ExperimentData(on: machine, team: team)
        if Processes.isFollower { return try rows.follow(plans, team: team) { ranges[$0].counts[0] } }
        var series: [ExperimentRun.Series] = []
        var notes = Notes(output)
        for (index, plan) in plans.enumerated() {
            let loaded = try rows.load(plan, workers: ranges[index].counts[0])
            series += try ranges[index].series(of: loaded, &notes).map { (loaded, $0) }
        }
        series.removeRepetitions(&notes)
        let making = try ExperimentRun(grid, series, team: team, environment: environment) { groups in
            let summary = seeds.count > 1 ? groups.compactMap(RunSummary.init(of:)) : nil
            let runs = StalenessSpeedUps(groups.flatMap(\.self)).runs
            return RunRecords(byWorkers: runs, summary: summary)
        }
        notes.show()
        let display = StalenessDisplay(
            output, series[0].loaded, workers: Set(ranges.flatMap(\.counts)).sorted(),
            marksTurns: ranges.contains(where: \.takesTurns))
        try making.run { _, _, record in display.show(record) }

        let records = StalenessSpeedUps(making.records).runs
        let sorted = RunRecords(byWorkers: records)
        try making.handOver(records)
        try making.save()
        try output.writeCSV(StalenessRow.all(of: sorted.runs))
        if let path = given.stalenessOut { try StalenessFile.write(sorted, to: path) }
        // This comes last, because it ends the process if the reader of standard output has closed it.
        display.end(records)
        try making.end()
    }

    /// The default worker counts: 1, 2, the other powers of two below the number of cores, and all cores.
    static func usualCounts(of cores: Int) -> [Int] {
        Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < max(2, cores) }) + [max(2, cores)]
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
        let record = RunRecord(log: log, staleness)
        if output.showsTables {
            var table = StalenessTable(first: nil, workers: [record.settings.workers])
            output.show(table.header + table.line(workers: record.settings.workers, [staleness]))
            if output.isDetailed { output.show("\n" + TrainingTables.staleness(of: record)) }
        }
        try output.writeCSV(StalenessRow.all(of: [record]))
        let (file, environment) = (RunRecords([record], isList: true), console.environment(seed: nil))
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

/// A table with a section for each algorithm and a line for each number of workers, then a plot of mean tau.
private final class StalenessDisplay {
    private let running: RunningOutput?
    private let isDetailed: Bool
    private let rows: any TrainingRows
    private let workers: [Int]
    /// The number of runs in a line.
    private let seeds: Int
    /// Whether some worker counts exceed the cores.
    private let marksTurns: Bool
    private var table: StalenessTable?
    private var algorithm = ""
    /// The seeds that have not been shown yet.
    private var pending: [RunRecord] = []

    init(_ output: OutputPlan, _ loaded: LoadedVariant, workers: [Int], marksTurns: Bool) {
        self.marksTurns = marksTurns
        running = output.running()
        isDetailed = output.isDetailed
        (rows, seeds) = (loaded.rows, loaded.plan.seeds.count)
        self.workers = workers
    }

    /// Call this after each run. A line is shown when all its seeds have ended.
    func show(_ record: RunRecord) {
        if pending.last?.identity?.series != record.identity?.series { showPending() }
        pending.append(record)
        if pending.count == seeds { showPending() }
    }

    /// Shows the runs of one algorithm with one number of workers. There is one run for each seed.
    private func showPending() {
        let runs = pending
        pending = []
        guard let running, let first = runs.first else { return }
        let name = first.variantName
        if table == nil {
            let made = StalenessTable(first: first, workers: workers, marksTurns: marksTurns)
            table = made
            let size = "\(baseName(rows.name).printable): \(Quantity.grouped(rows.rowCount)) rows"
            running.show("\(size). tau: updates that a gradient missed".wrapped() + "\n")
            if !isDetailed { running.show(made.header) }
        }
        if isDetailed {
            for run in runs {
                running.show("\n\(name), N = \(first.settings.workers), seed \(run.settings.seed)\n")
                running.show(TrainingTables.staleness(of: run))
            }
            return
        }
        let batch = first.varied?[Setting.batchSize.name] == nil ? ", batch size \(first.settings.batchSize)" : ""
        if name != algorithm { running.show("\(name)\(batch)\(epochs(of: first))\n") }
        algorithm = name
        running.show(table?.line(runs) ?? "")
    }

    /// Names the number of epochs if the command has chosen it.
    private func epochs(of run: RunRecord) -> String {
        run.settings.options?[Options.run.epochs.facts.name] == nil ? ", \(run.settings.epochs) epochs" : ""
    }

    /// Shows remarks and the plot after all runs.
    func end(_ records: [RunRecord]) {
        showPending()
        guard let running, let first = records.first else { return }
        if isDetailed { running.show("\n" + ComparisonTable(.shared, first: first).rendered(records)) }
        running.show(StalenessSpeedUps(records).table + TrainingTables.warning(on: records))
        running.show(TrainingTables.remarks(on: records.filter { $0.staleness.counts == .mergeDelay }).wrapped())
        running.show((StalenessRemarks.text(on: records) + StalenessRemarks.stepSizes(of: records)).wrapped())
        running.show(StalenessRemarks.tunedStepSizes(of: records).wrapped())
        var curves: [(name: String, values: [Int: Double])] = []
        for name in records.map(\.variantName) where !curves.contains(where: { $0.name == name }) {
            let runs = records.filter { $0.variantName == name && $0.staleness.counts == .staleness }
            let means = Dictionary(grouping: runs, by: \.settings.workers).mapValues { runs in
                RunSummary(of: runs)?.meanStaleness?.mean ?? Double.mean(of: runs.map(\.staleness.all.mean))
            }
            curves.append((name, means))
        }
        if workers.count > 1 {
            curves.append(("N - 1", Dictionary(uniqueKeysWithValues: Set(workers).map { ($0, Double($0 - 1)) })))
        }
        var drawing = TerminalPlot(curves)
        drawing.marked = Set(records.filter(\.workersTookTurns).map(\.settings.workers))
        // The tables of 256 cores leave less room on the screen.
        let plot = drawing.rendered("mean tau", height: workers.count > 8 ? 4 : 6)
        if !plot.isEmpty { running.show("\n" + plot) }
        if !isDetailed {
            running.show(
                "\(Options.output.details) shows distributions and who delayed whom; "
                    + "\(Options.output.json) saves all results\n")
        }
        running.end()
    }
}
