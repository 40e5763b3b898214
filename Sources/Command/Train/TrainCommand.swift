// `relaxed train` trains a model with one algorithm, or compares several on the same data. It runs on the main thread.

import ArgumentParser
import CommandOptions
import Datasets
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
            --help-hidden shows all options. Ctrl-C ends a run early and keeps its results.
            """)

    @Argument(
        help: .init(
            "LIBSVM, CSV, IDX, NPY, NPZ. Default: bundled flights.",
            valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let experiment = try arguments.experiment()
        let plans = try TrainingPlan.all(of: experiment, data: data, isSweep: false)
        let (output, seeds) = (plans[0].output, plans[0].seeds)
        let first = try Workers(given)
        let team = try WorkerTeam(placement: experiment.isPlain ? first.placement : given.place(workers: nil).placement)
        let environment = console.environment(seed: seeds[0])
        var rows = ExperimentData(team: team)
        var runs: [PlannedRun] = []
        var notes = Notes(output)
        var processLine = ""
        for (variant, plan) in zip(experiment.variants, plans) {
            var workers = runs.isEmpty ? first : try Workers(plan.given)
            let session = try rows.session(plan, workers: workers.count)
            if Processes.isFollower { return try session.follow(team: team) }
            runs += try workers.runs(of: variant, in: session, &notes)
            processLine = session.processLine(workers: workers.count)
        }
        let isList = runs.count > 1 || !experiment.swept.isEmpty
        let making = try ExperimentRun(experiment, runs, team: team, environment: environment) { groups in
            let summary = seeds.count > 1 ? groups.compactMap(RunSummary.init(of:)) : nil
            return RunRecords(groups.flatMap(\.self), summary: summary, isList: isList)
        }
        notes.show()
        let display = TrainingDisplay(output.running(), experiment, runs, isDetailed: output.isDetailed)
        display.begin(runs[0].session.rows, team.placement, processLine)

        // If a file cannot be written, the record and the other files are still written.
        var failures: [any Error] = []
        try making.run(
            evaluated: display.evaluations(of: runs[0].job, runs[0].session.rows),
            trained: { failures += $0.write(output) },
            show: { run, record in
                notes.add(run.notes(on: record))
                notes.show()
                display.show(run, record)
            })
        try making.handOver(making.records)
        do { try making.save() } catch { failures.append(error) }
        do { try output.writeCSV(PointRow.all(of: making.records)) } catch { failures.append(error) }
        // This comes after the files are written, because it ends the process if the reader of the tables has closed
        // the pipe.
        let groups = making.groups
        display.end(groups)
        if let note = groups.lazy.compactMap({ $0.run.session.restartNote($0.run.job, $0.records[0]) }).first {
            output.note(note)
        }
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
    init(_ given: GivenOptions, needed: Int? = nil) throws {
        let asked = try given.workerCount() ?? needed
        let (placement, notices) = try given.place(workers: given.workersRunElsewhere ? nil : asked)
        (self.asked, self.placement, self.notices) = (asked, placement, notices)
        count = asked ?? given.processes?.capacity ?? placement.workers.count
    }

    /// The checked runs. By default they have as many workers as the processes and the rows allow.
    mutating func runs(
        of variant: Experiment.Variant, in session: TrainingSession, _ notes: inout Notes
    ) throws -> [PlannedRun] {
        let given = variant.given
        if let groups = session.groups { self = try Workers(given, needed: groups.count) }
        if asked == nil, let layout = given.processes { count = try session.mostWorkers(in: layout) }
        let fitting = asked == nil && given.processes == nil ? try session.workersThatFit(cores: count) : count
        let jobs = try session.jobs(
            workers: fitting, evaluators: fitting < count ? fitting : placement.workers.count,
            choosesWorkers: session.plan.choosesWorkers())
        if fitting < count && !session.algorithms.allSatisfy(\.facts.isSerial) {
            notes.add(["the data have too few rows for \(count) workers, so the default is \(fitting)"])
        }
        notes.add(notices + session.notes(on: jobs, withRows: notes.isNew(session.rows)))
        return try jobs.map { job in
            PlannedRun(
                variant: variant, session: session, job: job,
                placement: job.workers == count ? placement : try given.place(workers: job.workers).placement)
        }
    }
}

extension PlannedRun {
    /// What the user should know after the run.
    fileprivate func notes(on record: RunRecord) -> [String] {
        var notes: [String] = []
        for (worker, cpu) in zip(placement.workers, record.settings.cpus)
        where cpu == nil && !job.given.workersRunElsewhere {
            if let lost = worker.cpu {
                notes.append("CPU \(lost) went offline, so worker \(worker.rank) ran on any CPU")
            }
        }
        if job.given.measureCost != nil && record.staleness.counts == .mergeDelay {
            notes.append(
                "\(Options.run.measureCost) has no effect: replicas count updates when they merge, "
                    + "which costs nothing; use layout=shared")
        }
        return notes
    }
}
