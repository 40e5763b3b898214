// `relaxed staleness` measures staleness by algorithm and number of workers. It runs on the main thread.

import ArgumentParser
import CommandOptions
import Measurement
import Platform
import Reporting
import Training

struct StalenessCommand: VerbCommand {
    static let verb = Verb.staleness
    static let configuration = described(
        "Measure how stale gradients are, by algorithm and number of workers.", usage: "[DATA] [OPTIONS]",
        more: """
            --help-hidden shows all options. With too few cores, workers take turns.
            """)

    @Argument(help: .init("Data file, as for `relaxed train`. Default: flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        if let log = given.log { return try show(log: log) }
        let plan = try TrainingPlan(given, data: data, isSweep: true)
        let output = plan.output
        if given.staleness == "off" {
            throw InputError(at: "\(Options.run.staleness)", found: "off", expected: "sampled or exact")
        }
        if plan.data.hasOwnFile, try given.workerCounts()?.count != 1 {
            throw InputError(
                at: data ?? "", "needs one number of \(Options.run.workers): fewer workers would read fewer files")
        }
        let all = try given.place(workers: nil)
        var counts = try given.workerCounts() ?? Self.usualCounts(of: all.placement.workers.count)
        // In virtual time and across processes, these threads only evaluate.
        let workersRunElsewhere = given.clockKind == .virtual || given.clockKind == .mpi
        var places = try counts.map { count throws(InputError) in
            workersRunElsewhere ? all : try given.place(workers: count)
        }

        let environment = console.environment(seed: plan.seeds[0])
        var session = try TrainingSession(plan, team: WorkerTeam(placement: all.placement), workers: counts[0])
        if Processes.isFollower { return try session.follow(team: WorkerTeam(placement: all.placement)) }
        if let layout = given.processes, given.workers == nil {
            let most = try session.mostWorkers(in: layout)
            counts = Self.usualCounts(of: most).filter { $0 <= most }
            places = counts.map { _ in all }
        }
        if given.clockKind == .native { session.sweep = (counts.max() ?? 1, all.placement.workers.count) }
        // If the largest run is impossible, this says so before the smaller ones run.
        let isSerial = session.algorithms.allSatisfy(\.facts.isSerial)
        let largest = isSerial ? 0 : counts.indices.max { counts[$0] < counts[$1] } ?? 0
        let largestJobs = try session.jobs(
            workers: counts[largest], evaluators: places[largest].placement.workers.count)
        output.note(plan.leftOut)
        let stop = console.stopRequest()
        var notices: Set<String> = []
        session.note(places.flatMap(\.notices).filter { notices.insert($0).inserted }, largestJobs)
        if given.clockKind == .native, let most = counts.max(), most > 1, session.rows.rowCount < 1_000 * most {
            output.note("with under 1,000 rows each, workers may barely overlap, which lowers tau")
        }
        let display = StalenessDisplay(
            output, session, workers: counts,
            marksTurns: given.clockKind == .native && places.contains { $0.placement.oversubscription > 1 })

        var records: [RunRecord] = []
        for (index, algorithm) in session.algorithms.enumerated() {
            // A serial algorithm runs only once, because its result does not depend on the number of workers.
            for (workers, place) in zip(counts, places).prefix(algorithm.facts.isSerial ? 1 : counts.count)
            where records.isEmpty || !stop.isRequested {
                let team = try WorkerTeam(placement: place.placement)
                let first = index * plan.seeds.count
                let jobs = try session.jobs(workers: workers, evaluators: team.count)[first..<first + plan.seeds.count]
                var runs: [RunRecord] = []
                for job in jobs where records.isEmpty || !stop.isRequested {
                    let checkpoint = session.checkpoint(environment, after: records, isList: true)
                    runs.append(
                        try job.run(in: session, team: team, stop: stop, after: records, checkpoint: checkpoint).record)
                    records.append(runs[runs.count - 1])
                }
                display.show(runs)
            }
        }

        records = StalenessSpeedUps(records).runs
        // In the files, runs are sorted by the number of workers.
        let sorted = records.indices.sorted { (records[$0].settings.workers, $0) < (records[$1].settings.workers, $1) }
            .map { records[$0] }
        if let json = given.json { try RunRecords(sorted, isList: true).write(environment, to: console.file(json)) }
        try output.writeCSV(StalenessRow.all(of: sorted))
        if let path = given.stalenessOut { try StalenessFile.write(sorted, to: path) }
        // This comes last, because it ends the process if the reader of standard output has closed it.
        display.end(records)
        try Interruption.endOfRuns(records, stop: stop)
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
        if let json = given.json {
            try RunRecords([record], isList: true).write(console.environment(seed: nil), to: console.file(json))
        }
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
    /// Whether some worker counts exceed the cores.
    private let marksTurns: Bool
    private var table: StalenessTable?
    private var algorithm = ""

    init(_ output: OutputPlan, _ session: TrainingSession, workers: [Int], marksTurns: Bool) {
        self.marksTurns = marksTurns
        running = output.running()
        isDetailed = output.isDetailed
        rows = session.rows
        self.workers = workers
    }

    /// Shows the runs of one algorithm with one number of workers. There is one run for each seed.
    func show(_ runs: [RunRecord]) {
        guard let running, let first = runs.first else { return }
        let name = first.settings.algorithm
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
        if name != algorithm { running.show("\(name), batch size \(first.settings.batchSize)\(epochs(of: first))\n") }
        algorithm = name
        running.show(table?.line(runs) ?? "")
    }

    /// Names the number of epochs if the command has chosen it.
    private func epochs(of run: RunRecord) -> String {
        run.settings.options?[Options.run.epochs.facts.name] == nil ? ", \(run.settings.epochs) epochs" : ""
    }

    /// Shows remarks and the plot after all runs.
    func end(_ records: [RunRecord]) {
        guard let running, let first = records.first else { return }
        if isDetailed { running.show("\n" + ComparisonTable(.shared, first: first).rendered(records)) }
        running.show(StalenessSpeedUps(records).table)
        running.show(TrainingTables.remarks(on: records.filter { $0.staleness.counts == .mergeDelay }).wrapped())
        running.show((StalenessRemarks.text(on: records) + StalenessRemarks.stepSizes(of: records)).wrapped())
        var curves: [(name: String, values: [Int: Double])] = []
        for name in records.map(\.settings.algorithm) where !curves.contains(where: { $0.name == name }) {
            let runs = records.filter { $0.settings.algorithm == name && $0.staleness.counts == .staleness }
            let means = Dictionary(grouping: runs, by: \.settings.workers).mapValues { runs in
                Double.mean(of: runs.map(\.staleness.all.mean))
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
