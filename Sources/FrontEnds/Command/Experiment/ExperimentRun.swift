// Runs the experiment of `train` or `staleness`, shows its progress and delivers its results. The main thread uses this
// code.

import CommandOptions
import Experiments
import Glibc
import Measurement
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import Training

/// One execution of an `Experiment` by the command, from planning to the files and the exit code.
final class ExperimentRun {
    let experiment: Experiment
    /// One series for each configuration. Its runs differ only in their seeds.
    private let series: [ExperimentPlan.Series]
    /// The notes that were printed.
    private var notes: Set<Note> = []
    private let stop: StopRequest
    private let grid: OptionGrid
    private let output: OutputPlan
    private let host = console.host
    private let environment: RunEnvironment
    /// Arranges the records, grouped by series, for the file of --json.
    private let arrangeForFile: ([[RunRecord]]) -> RunRecords
    private var progressLine: ProgressLine
    /// The number of runs that this command has executed.
    private var executedCount = 0
    /// The number of runs that it reused from a resumed record.
    private let resumedCount: Int
    /// The lock on the record file, which is held as long as this instance exists.
    private let claim: FileClaim?

    /// The errors of files that could not be written. The other files and the tables are written anyway.
    private var failures: [any Error] = []
    /// Whether a stop request has left work undone. A request that comes after all work lets the job succeed, because a
    /// retry would train a saved model on its file twice.
    private(set) var wasCutShort = false

    /// Reads the data and plans the runs. The other processes of MPI join these runs, and then get nil.
    static func plan(_ requests: [VariantRequest], _ output: OutputPlan) throws -> ExperimentPlan? {
        let plan = try Stage.preparing.time {
            try ExperimentPlan(requests, resuming: output.resumedRecord() ?? output.given.defaultsOf)
        }
        console.host?.begin(plan.series.flatMap(\.runs))
        guard Processes.isFollower else { return plan }
        try plan.follow(stop: console.stopRequest())
        return nil
    }

    /// Whether a terminal shows the progress of the runs. A host program shows its own.
    static func showsProgress(_ output: OutputPlan) -> Bool {
        ProgressLine(isQuiet: output.isQuiet || console.host != nil).isShown
    }

    /// Throws if there are too many runs, or if the record cannot be resumed. All series have equally many seeds.
    init(
        _ grid: OptionGrid, _ planned: ExperimentPlan, _ output: OutputPlan, environment: RunEnvironment,
        file: @escaping ([[RunRecord]]) -> RunRecords
    ) throws {
        let given = grid.given
        let series = planned.series
        let seeds = series[0].runs.count
        let unrecorded = [Options.run.jobs.facts, Options.output.resume.facts, Options.tools.defaultsOf.facts]
        let experiment = planned.experiment { grid.given(of: $0).texts(without: unrecorded) }
        try OptionGrid.check(runs: Double(experiment.runs.count))
        let asksForParallelRuns = (given.jobs ?? 1) > 1
        if asksForParallelRuns && !experiment.runs.contains(where: \.options.clock.kind.isVirtual) {
            throw InputError(
                at: "\(Options.run.jobs)",
                "needs \(Options.clock.clock) virtual: runs on real clocks would disturb each other's times")
        }
        // Only one command at a time may write a record that is being resumed, or one would drop the other's runs.
        claim = try output.recordFile.map { try FileClaim($0, isExclusive: given.resume != nil) }
        stop = console.stopRequest()
        let budgetWarning = try planned.study.flatMap { [stop] in try experiment.begin($0, stop: stop) }
        let runs = experiment.runs
        // Finished runs can come from a host program (one that embeds the command), or from the record of --resume.
        var resumedCount = try host?.plan(experiment, seeds: seeds, overrun: budgetWarning) ?? 0
        if let path = try output.resumedRecord() {
            resumedCount = try experiment.resume(RunRecords.runs(in: path), of: path)
        }
        if resumedCount == runs.count, let option = given.fileOptions.first,
            series[0].loaded.request.purpose == .training
        {
            throw InputError(at: "\(option)", "needs a run, but \(Options.output.resume) has found it finished")
        }
        if resumedCount > 0 && host == nil {
            output.note("resuming: the record has \(resumedCount) of \(Quantity.plural(runs.count, "run"))")
        }
        progressLine = ProgressLine(isQuiet: !Self.showsProgress(output))
        self.experiment = experiment
        self.series = series
        self.grid = grid
        self.output = output
        self.environment = environment
        arrangeForFile = file
        self.resumedCount = resumedCount
        // Print the notices on placement only for runs that will execute here. A resumed run may have run on another
        // machine.
        let missing = runs.indices.filter { experiment.records[$0] == nil }
        let currentNotices = missing.flatMap { runs[$0].placement.notices }
        let obsoleteNotices = Set(runs.flatMap(\.placement.notices)).subtracting(currentNotices)
        let currentNotes = experiment.notes.filter { !obsoleteNotices.contains($0.text) }
        say((grid.compared?.notes ?? []).map { Note($0) } + currentNotes)
    }

    /// Prints each note once. Warnings are skipped, because they are printed with the tables.
    private func say(_ all: [Note]) { output.note(all.filter { !$0.isWarning && notes.insert($0).inserted }) }

    var records: [RunRecord] { experiment.records.compactMap(\.self) }

    /// Executes the runs that have no record yet. `show` gets all records in the order of the runs, each as early as
    /// possible. `preview` is shown below the progress line meanwhile. `evaluated` gets each evaluation of a run.
    /// `trained` gets each new model, and returns the errors from writing its files.
    func run(
        preview: String? = nil, evaluated: ((TrainingPoint) -> Void)? = nil,
        trained: @escaping (TrainedModel) -> [any Error] = { _ in [] },
        show: @escaping (RunRecord) -> Void
    ) throws {
        if let preview { progressLine.setPreview(preview) }
        var shownCount = 0
        func rowsForSaving(_ index: Int) -> any TrainingRows {
            let ownSeries = series[index / series[0].runs.count]
            return ownSeries.loaded.rows(saving: ownSeries.runs[0])
        }
        // Shows the records that follow those already shown. It stops at an unfinished run, unless `skipsMissing`.
        func showFinishedRecords(skipsMissing: Bool) {
            progressLine.clear()
            while shownCount < experiment.runs.count, skipsMissing || experiment.records[shownCount] != nil {
                if let record = experiment.records[shownCount] {
                    // A study changes the notes of finished runs until it ends. Only a study has a budget.
                    if experiment.shareOfBudget == nil { say(record.notes) }
                    show(record)
                }
                shownCount += 1
            }
        }
        var observer = ExperimentObserver()
        var runningIndex: Int?
        observer.progress = { [self] current in
            runningIndex = current?.index
            if let (index, progress) = current, let point = progress.point {
                host?.show(point, of: experiment.runs[index], index)
            }
            if let evaluated, let point = current?.progress.point {
                progressLine.clear()
                evaluated(point)
            }
            let state = state(current)
            progressLine.update(state)
            host?.show(state)
        }
        observer.finished = { [self] index, result, team in
            let rows = rowsForSaving(index)
            host?.keep(index, result.parameters)
            host?.write(index, result, of: rows)
            host?.show(finished: result, index)
            executedCount += 1
            showFinishedRecords(skipsMissing: false)
            if team != nil { failures += trained(TrainedModel(result, rows: rows)) }
        }
        if resumedCount == 1, let evaluated { records.first?.points.forEach(evaluated) }
        let saved = output.recordFile.map { RecordFile($0, environment, arrange: arrangeForFile) }
        saved?.onFailure = { [self] error in
            progressLine.clear()
            console.note(
                Note(warning: "\(Relaxed.line(of: error)); the runs go on, and are saved once that is possible"))
        }
        do { try experiment.run(savingTo: saved, stop: stop, observer) } catch {
            progressLine.clear()
            // Give a host program the finished runs anyway, and the cancelled one if the host expects it.
            if let result = (error as? AbandonedRun)?.result, let running = runningIndex,
                host?.keepsAbandonedRun == true
            {
                host?.keep(running, result.parameters)
                host?.write(running, result, of: rowsForSaving(running))
                try? handOver(self.records, abandoned: (running, experiment.runs[running].labelled(result.record)))
            } else {
                try? handOver(self.records)
            }
            throw error
        }
        // The records of a study do not show whether its trials and repeats are complete.
        let isStudy = series[0].loaded.request.purpose == .staleness
        let hasUnfinishedRun = experiment.records.contains { $0 == nil || $0?.status == .interrupted }
        wasCutShort = stop.isRequested && (isStudy || hasUnfinishedRun)
        showFinishedRecords(skipsMissing: true)
        say(records.flatMap(\.notes))
    }

    /// The content of the progress line. `current` is the run in progress, if only one runs at a time.
    private func state(_ current: (index: Int, progress: TrainingProgress)?) -> ProgressLine.State {
        let count = experiment.runs.count
        let done = count > 1 ? "\(resumedCount + executedCount) of \(count) runs done" : nil
        let trials = experiment.trialCount > 0 ? Quantity.plural(experiment.trialCount, "trial") : nil
        var label = [trials.map { "tuning: " + $0 }, done].compactMap(\.self).joined(separator: ", ")
        var shareOfCurrentRun = 0.0
        if let (index, progress) = current {
            let run = experiment.runs[index]
            label = (done.map { $0 + ", " } ?? "") + run.label
            // The run ends at its last epoch or at its time limit, so the nearer end counts.
            shareOfCurrentRun = max(
                progress.epoch / Double(max(1, progress.epochs)),
                run.options.maxSeconds.map { progress.seconds / $0 } ?? 0)
        }
        let progress = current?.progress
        let shareOfAllRuns =
            count > resumedCount ? (Double(executedCount) + shareOfCurrentRun) / Double(count - resumedCount) : 1
        return ProgressLine.State(
            label: label, fraction: min(shareOfAllRuns, experiment.shareOfBudget ?? 1), loss: progress?.loss,
            updatesPerSecond: progress.flatMap { $0.seconds > 0 ? Double($0.updates) / $0.seconds : nil })
    }

    /// Passes the results to the host program, if there is one. `completed` has the finished records, including
    /// anything that the verb has added to them.
    func handOver(_ completed: [RunRecord], abandoned: (index: Int, record: RunRecord)? = nil) throws {
        guard let host, !completed.isEmpty || abandoned != nil else { return }
        let indices = experiment.records.indices.filter { experiment.records[$0] != nil }
        var runs = Array(zip(indices, completed))
        var groups = experiment.series.map(\.records)
        if let abandoned {
            runs.append((abandoned.index, abandoned.record))
            groups.append([abandoned.record])
        }
        try host.finish(runs, file: arrangeForFile(groups), environment)
    }

    /// Calls `write`, and keeps its error for `end`. So a full disk loses neither the other files nor the tables.
    func attempt(_ write: () throws -> Void) { do { try write() } catch { failures.append(error) } }

    /// Writes the record to --json.
    func save() {
        guard let json = grid.given.json else { return }
        attempt { try arrangeForFile(experiment.series.map(\.records)).write(environment, to: console.file(json)) }
    }

    /// Throws if a file could not be written, or else the exit code if the command has failed. A sweep fails only if
    /// all its runs do, because finding values that fail is part of its purpose.
    func end() throws {
        for error in failures.dropLast() { Relaxed.say(error) }
        if let last = failures.last { throw last }
        if wasCutShort { throw Interruption.exitCode }
        let records = records.filter { !$0.isOnlyTimed }
        let usable = records.filter { $0.status != .diverged && $0.status != .unchanged }
        try Interruption.endOfRuns(grid.swept.isEmpty || usable.isEmpty ? records : usable)
    }
}

extension OutputPlan {
    /// The file that `--resume` continues; nil without that option, and if there is no such file yet.
    func resumedRecord() throws(InputError) -> String? {
        guard given.resume != nil, !Processes.isFollower else { return nil }
        guard let path = recordFile else {
            throw InputError(at: "\(Options.output.resume)", "needs \(Options.output.json) with an ordinary file")
        }
        return unsafe access(path, F_OK) == 0 ? path : nil
    }
}
