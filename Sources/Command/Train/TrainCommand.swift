// `relaxed train` trains a model with one algorithm, or compares several on the same data. It runs on the main thread.

import ArgumentParser
import CommandOptions
import Datasets
import Experiments
import Measurement
import Messaging
import Platform
import Reporting
import Training

struct TrainCommand: VerbCommand {
    static let verb = Verb.train
    static let configuration = described(
        "Train a model, and measure how stale the gradients were.", usage: "[DATA] [OPTIONS] [@FILE of options]",
        more: """
            relaxed train houses.csv --label price --hold-out 5 --model-out model
            relaxed train --algorithm asgd,dsgd --workers 16 --clock virtual --compute 1ms

            --help-hidden shows all options. Ctrl-C ends a run early and keeps its results.
            """)

    @Argument(
        help: .init(
            "LIBSVM, CSV, IDX, NPY, NPZ. Default: bundled flights.",
            valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let grid = try arguments.grid()
        let plans = try CheckedVariant.all(of: grid, data: data, variesWorkers: false)
        let (output, seeds) = (plans[0].output, plans[0].seeds)
        let machine = try Topology.ofThisMachine()
        let first = try Workers(given, on: machine)
        let team = try WorkerTeam(
            placement: grid.isPlain ? first.placement : given.place(workers: nil, on: machine).placement)
        let environment = console.environment(seed: seeds[0])
        var rows = ExperimentData(on: machine, team: team)
        if Processes.isFollower {
            return try rows.follow(plans, team: team) { try Workers(plans[$0].given, on: machine).count }
        }
        var series: [ExperimentRun.Series] = []
        var notes = Notes(output)
        var processLine = ""
        for plan in plans {
            var workers = series.isEmpty ? first : try Workers(plan.given, on: machine)
            let loaded = try rows.load(plan, workers: workers.count)
            series += try workers.series(of: loaded, &notes).map { (loaded, $0) }
            processLine = loaded.processLine(workers: workers.count)
        }
        series.removeRepetitions(&notes)
        let isList = series.count > 1 || seeds.count > 1 || !grid.swept.isEmpty
        let making = try ExperimentRun(grid, series, team: team, environment: environment) { groups in
            let summary = seeds.count > 1 ? groups.compactMap(RunSummary.init(of:)) : nil
            var records = RunRecords(groups.flatMap(\.self), summary: summary, isList: isList)
            records.verdict = RunVerdict(of: groups)
            return records
        }
        notes.show()
        let display = TrainingDisplay(output.running(), grid, series.map(\.runs), isDetailed: output.isDetailed)
        display.begin(series[0].loaded.rows, team.placement, processLine)

        // If a file cannot be written, the record and the other files are still written.
        var failures: [any Error] = []
        try making.run(
            evaluated: display.evaluations(of: series[0].runs[0], series[0].loaded.rows),
            trained: { failures += $0.write(output) },
            show: { loaded, run, record in
                notes.add(run.notes(on: record, loaded.plan.given))
                notes.show()
                display.show(record)
            })
        try making.handOver(making.records)
        do { try making.save() } catch { failures.append(error) }
        do { try output.writeCSV(PointRow.all(of: making.records)) } catch { failures.append(error) }
        // This comes after the files are written, because it ends the process if the reader of the tables has closed
        // the pipe.
        display.end(making.experiment)
        let restarts = making.experiment.series.lazy.compactMap { index, records in
            series[index].loaded.restartNote(series[index].runs[0], records[0])
        }
        if let note = restarts.first { output.note(note) }
        for error in failures.dropLast() { Relaxed.say(error) }
        if let last = failures.last { throw last }
        try making.end()
    }
}

/// The workers that the options of one variant ask for.
private struct Workers {
    private let asked: Int?
    let placement: Placement
    private let notices: [String]
    private(set) var count: Int

    /// `needed` is the default number of workers if the data determine it.
    init(_ given: GivenOptions, on machine: Topology, needed: Int? = nil) throws {
        let asked = try given.workerCount() ?? needed
        let (placement, notices) = try given.place(workers: given.workersRunElsewhere ? nil : asked, on: machine)
        (self.asked, self.placement, self.notices) = (asked, placement, notices)
        count = asked ?? given.processes?.capacity ?? placement.workers.count
    }

    /// The checked runs, by algorithm and seed. By default they have as many workers as the processes and the rows allow.
    mutating func series(of loaded: LoadedVariant, _ notes: inout Notes) throws -> [[PreparedRun]] {
        let (given, machine) = (loaded.plan.given, loaded.machine)
        if let groups = loaded.groups { self = try Workers(given, on: machine, needed: groups.count) }
        if asked == nil, let layout = given.processes { count = try loaded.mostWorkers(in: layout) }
        let fitting = asked == nil && given.processes == nil ? try loaded.workersThatFit(cores: count) : count
        let series = try loaded.series(
            workers: fitting, team: fitting < count ? given.place(workers: fitting, on: machine).placement : placement,
            choosesWorkers: loaded.plan.choosesWorkers())
        if fitting < count && !loaded.algorithms.allSatisfy(\.facts.isSerial) {
            notes.add(["the data have too few rows for \(count) workers, so the default is \(fitting)"])
        }
        notes.add(notices + loaded.notes(on: series.map { $0[0] }, withRows: notes.isNew(loaded.rows)))
        return series
    }
}

extension PreparedRun {
    /// What the user should know after the run.
    fileprivate func notes(on record: RunRecord, _ given: GivenOptions) -> [String] {
        var notes: [String] = []
        for (worker, cpu) in zip(placement.workers, record.settings.cpus)
        where cpu == nil && !given.workersRunElsewhere {
            if let lost = worker.cpu {
                notes.append("CPU \(lost) went offline, so worker \(worker.rank) ran on any CPU")
            }
        }
        if given.measureCost != nil && record.staleness.counts == .mergeDelay {
            notes.append(
                "\(Options.run.measureCost) has no effect: replicas count updates when they merge, "
                    + "which costs nothing; use layout=shared")
        }
        return notes
    }
}
