// `relaxed staleness` measures staleness by algorithm and number of workers. It runs on the main thread.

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
        let (output, seeds) = (plans[0].output, plans[0].request.seeds)
        let environment = console.environment(seed: seeds[0])
        var plan = try ExperimentPlan(plans.map(\.request), resuming: output.resumedRecord())
        if Processes.isFollower { return try plan.follow(stop: console.stopRequest()) }
        try plan.noteSmallSteps()
        let making = try ExperimentRun(grid, plans, plan, environment: environment) { groups in
            let summary = seeds.count > 1 ? groups.compactMap(RunSummary.init(of:)) : nil
            let runs = StalenessSpeedUps(groups.flatMap(\.self)).runs
            return RunRecords(byWorkers: runs, summary: summary)
        }
        let display = StalenessDisplay(
            output, plan.series[0].loaded, workers: Set(plan.series.map { $0.runs[0].workers }).sorted(),
            marksTurns: plan.takesTurns)
        try making.run(show: display.show)

        let records = StalenessSpeedUps(making.records).runs
        let sorted = RunRecords(byWorkers: records)
        try making.handOver(records)
        try making.save()
        try output.writeCSV(StalenessRow.all(of: sorted.runs))
        if let path = given.stalenessOut { try StalenessFile.write(sorted, to: path) }
        // This comes last, because it ends the process if the reader of standard output has closed it.
        display.end(records, notes: making.notes.count)
        try making.end()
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
    private static let screenLines = 40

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
        (rows, seeds) = (loaded.rows, loaded.request.seeds.count)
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
        var batch = first.varied?[Setting.batchSize.name] == nil ? ", batch size \(first.settings.batchSize)" : ""
        if first.defaults?.isPlain == true { batch = " as in relaxed train" }
        if name != algorithm { running.show("\(name)\(batch)\(epochs(of: first))\n") }
        algorithm = name
        running.show(table?.line(runs) ?? "")
    }

    /// Names the number of epochs if the command has chosen it.
    private func epochs(of run: RunRecord) -> String {
        run.settings.options?[Options.run.epochs.facts.name] == nil ? ", \(run.settings.epochs) epochs" : ""
    }

    /// Shows remarks and the plot after all runs. `notes` lines of the screen have gone to notes.
    func end(_ records: [RunRecord], notes: Int) {
        showPending()
        guard let running, let first = records.first else { return }
        if isDetailed { running.show("\n" + ComparisonTable(.shared, first: first).rendered(records)) }
        running.show(StalenessSpeedUps(records).table + TrainingTables.warning(on: records))
        running.show(TrainingTables.remarks(on: records.filter { $0.staleness.counts == .mergeDelay }).wrapped())
        running.show((StalenessRemarks.text(on: records) + StalenessRemarks.stepSizes(of: records)).wrapped())
        running.show(
            (StalenessRemarks.batchSizes(of: records) + StalenessRemarks.tunedStepSizes(of: records)).wrapped())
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
        // The plot takes what the tables have left of the screen, unless they need more than a screen anyway.
        let room = Self.screenLines - notes - running.lines - 1
        let plots = (3...6).reversed().map { "\n" + drawing.rendered("mean tau", height: $0) }
        if let plot = plots.first(where: { room < 0 || $0.count(where: \.isNewline) <= room }), plot != "\n" {
            running.show(plot)
        }
        if !isDetailed {
            running.show(
                "\(Options.output.details) shows distributions and who delayed whom; "
                    + "\(Options.output.json) saves all results\n")
        }
        running.end()
    }
}
