// Runs an experiment for `train` and `staleness`: resumes it, shows its progress and saves its record. The main thread
// uses it.

import CommandOptions
import Glibc
import Measurement
import Platform
import Reporting
import Training

final class ExperimentRun {
    let stop: StopRequest
    private let experiment: Experiment
    private let output: OutputPlan
    private let host = console.host
    private let scheduler: RunScheduler
    private let environment: RunEnvironment
    /// Arranges the groups of seeds as the file of --json has them.
    private let file: ([[RunRecord]]) -> RunRecords
    private var line: ProgressLine
    private let started = monotonicNanoseconds()
    private var savingNanoseconds: UInt64 = 0
    private var isSaved = true
    /// The runs that this command has made, and those that it took from the record.
    private var made = 0
    private let kept: Int

    /// Throws if there are too many runs, or if the record cannot be resumed.
    init(
        _ experiment: Experiment, _ runs: [PlannedRun], team: WorkerTeam, environment: RunEnvironment,
        file: @escaping ([[RunRecord]]) -> RunRecords
    ) throws {
        try Experiment.check(runs: Double(runs.count))
        let given = experiment.given
        let output = runs[0].session.plan.output
        if given.jobs ?? 1 > 1 && runs.allSatisfy({ $0.job.given.clockKind != .virtual }) {
            throw InputError(
                at: "\(Options.run.jobs)",
                "needs \(Options.clock.clock) virtual: runs on real clocks would disturb each other's times")
        }
        var (runs, records) = (runs, [RunRecord?](repeating: nil, count: runs.count))
        if given.resume != nil {
            guard let path = output.recordFile else {
                throw InputError(at: "\(Options.output.resume)", "needs \(Options.output.json) with an ordinary file")
            }
            if unsafe access(path, F_OK) == 0 {
                records = try FinishedRuns.match(RunRecords.runs(in: path), to: runs, path: path)
                try Self.keepWorkerChoices(of: records, in: &runs)
            }
        }
        let kept = records.count { $0 != nil }
        if kept == runs.count, let option = TrainingPlan.fileOptions(given).first, !runs[0].session.plan.isSweep {
            throw InputError(at: "\(option)", "needs a run, but \(Options.output.resume) has found it finished")
        }
        if kept > 0 { output.note("resuming: the record has \(kept) of \(Quantity.plural(runs.count, "run"))") }
        let stop = console.stopRequest()
        // A host's model may have state, such as that of batch normalisation, so its runs never overlap.
        let mostAtOnce = host?.problem == nil ? given.jobs ?? team.count : 1
        scheduler = RunScheduler(runs, records: records, team: team, mostAtOnce: mostAtOnce, stop: stop)
        line = ProgressLine(isQuiet: output.isQuiet || host != nil)
        host?.begin(runs)
        if let host { scheduler.kept = host.keep }
        (self.experiment, self.output, self.environment) = (experiment, output, environment)
        (self.file, self.stop, self.kept) = (file, stop, kept)
    }

    /// Gives the missing seeds the number of workers that a trial has chosen for the finished ones.
    private static func keepWorkerChoices(of records: [RunRecord?], in runs: inout [PlannedRun]) throws {
        for index in runs.indices where runs[index].job.workerChoice != nil {
            let first = index - runs[index].seedIndex
            let seeds = records[first..<first + runs[index].session.plan.seeds.count]
            guard let choice: RunRecord.WorkerChoice = seeds.first(where: { $0 != nil })??.figures["workerChoice"]
            else { continue }
            (runs[index].job.workers, runs[index].job.workerChoice) = (choice.workers, choice)
            runs[index].placement = try runs[index].job.given.place(workers: choice.workers).placement
        }
    }

    /// The records so far, in groups that differ only in their seeds, each with its first run.
    var groups: [(run: PlannedRun, records: [RunRecord])] {
        let (runs, seeds) = (scheduler.runs, scheduler.runs[0].session.plan.seeds.count)
        return stride(from: 0, to: runs.count, by: seeds).map { first in
            (runs[first], scheduler.records[first..<first + seeds].compactMap(\.self))
        }.filter { !$0.1.isEmpty }
    }

    var records: [RunRecord] { scheduler.records.compactMap(\.self) }

    /// Makes the missing runs. `show` gets all records in the order of the runs, each as early as possible.
    func run(
        evaluated: ((TrainingPoint) -> Void)? = nil, trained: @escaping (TrainedModel) -> Void = { _ in },
        show: @escaping (PlannedRun, RunRecord) -> Void
    ) throws {
        var shown = 0
        func showNext(skipsMissing: Bool) {
            line.clear()
            while shown < scheduler.runs.count, skipsMissing || scheduler.records[shown] != nil {
                if let record = scheduler.records[shown] { show(scheduler.runs[shown], record) }
                shown += 1
            }
        }
        scheduler.progress = { [unowned self] alone in
            if let evaluated, let point = alone?.progress.point {
                line.clear()
                evaluated(point)
            }
            let state = state(alone)
            line.update(state)
            host?.show(state)
            saveSoFar()
        }
        scheduler.finished = { [unowned self] _, model in
            (made, isSaved) = (made + 1, false)
            saveSoFar()
            showNext(skipsMissing: false)
            if let model { trained(model) }
        }
        scheduler.checkpoint = { [unowned self] run in
            guard run.job.given.processes != nil else { return nil }
            let isList = scheduler.runs.count > 1 || run.session.plan.isSweep
            return run.session.checkpoint(environment, after: records, isList: isList).map { save in
                { save(run.completed($0)) }
            }
        }
        defer { scheduler.finished = { _, _ in } }
        if kept == 1, let evaluated { records[0].points.forEach(evaluated) }
        do { try scheduler.run() } catch {
            line.clear()
            if !isSaved && output.recordFile != nil && experiment.given.processes == nil { try? save() }
            try? handOver(self.records)
            throw error
        }
        showNext(skipsMissing: true)
    }

    private func state(_ alone: (run: PlannedRun, progress: TrainingProgress)?) -> ProgressLine.State {
        let count = scheduler.runs.count
        let done = count > 1 ? "\(kept + made) of \(count) runs done" : nil
        var (label, share) = (done ?? "tuning the step size", 0.0)
        if let (run, progress) = alone {
            label = (done.map { $0 + ", " } ?? "") + run.label
            share = max(
                progress.epoch / Double(max(1, progress.epochs)),
                run.job.options.maxSeconds.map { progress.seconds / $0 } ?? 0)
        }
        let progress = alone?.progress
        return ProgressLine.State(
            label: label, fraction: (Double(made) + share) / Double(count - kept), loss: progress?.loss,
            updatesPerSecond: progress.flatMap { $0.seconds > 0 ? Double($0.updates) / $0.seconds : nil })
    }

    /// Gives the results to the host program, if there is one. `completed` are `records`, with what the verb has added.
    func handOver(_ completed: [RunRecord]) throws {
        guard let host, !completed.isEmpty else { return }
        let indices = scheduler.records.indices.filter { scheduler.records[$0] != nil }
        try host.finish(Array(zip(indices, completed)), file: file(groups.map(\.records)), environment)
    }

    /// Writes the record to --json.
    func save() throws {
        guard let json = experiment.given.json else { return }
        try file(groups.map(\.records)).write(environment, to: console.file(json))
    }

    /// Saves the finished runs, so that they survive the process. Each write has all of them, so writing may take at
    /// most 0.5 s plus a tenth of the time. Beyond that, several runs are saved together.
    private func saveSoFar() {
        let now = monotonicNanoseconds()
        guard !isSaved, kept + made < scheduler.runs.count, savingNanoseconds <= 500_000_000 + (now - started) / 10
        else { return }
        // If this fails, so does the last write, which reports the error.
        if output.recordFile != nil { try? save() }
        isSaved = true
        savingNanoseconds += monotonicNanoseconds() - now
    }

    /// Throws the exit code if the command has failed. A sweep looks for the values that fail, so it only fails if all
    /// its runs do.
    func end() throws {
        let usable = records.filter { $0.status != .diverged && $0.status != .unchanged }
        try Interruption.endOfRuns(experiment.swept.isEmpty || usable.isEmpty ? records : usable, stop: stop)
    }
}
