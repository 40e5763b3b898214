// Checks, tunes, schedules, saves and resumes many runs. Prints nothing. One thread uses an experiment.

internal import Glibc
public import Measurement
internal import Messaging
package import Platform
public import Reporting
public import Training

/// Several series of training runs, such as the points of a sweep with three seeds each.
///
/// ```swift
/// let experiment = try Experiment(requests)
/// try experiment.resume(from: "runs.json")
/// try experiment.run(savingTo: "runs.json")
/// print(experiment.table())
/// ```
public final class Experiment {
    /// The maximum number of runs in virtual time that execute concurrently, if memory allows. Default: one per core.
    /// Runs on real clocks always execute one at a time.
    package var mostAtOnce: Int
    let scheduler: RunScheduler
    /// Set if the runs are the configurations of a staleness study.
    var studyState: (plan: StudyPlan, study: Study, trials: TrainedStudy)?

    /// Checks all runs, and starts none. Throws if one of them cannot work.
    public convenience init(_ requests: [RunRequest]) throws {
        guard !requests.isEmpty else { throw InputError(at: "the experiment", found: "no runs", expected: "a request") }
        let machine = try Topology.ofThisMachine()
        var requests = requests
        if requests.contains(where: \.options.lacksCodecTime) {
            for index in requests.indices { requests[index].options.waiveDeclaredCodecTime() }
        }
        try self.init(
            requests.map { try PreparedRun.all(of: $0, on: machine) }, on: machine,
            team: WorkerTeam(
                placement: Placement(
                    .physicalFirst, workers: machine.threads(evaluating: requests[0].problem), on: machine)))
    }

    /// Each element of `series` holds the runs of one request, one per seed. Runs with the same placement as `team`
    /// reuse its threads.
    package init(_ series: [[PreparedRun]], on machine: Topology, team: WorkerTeam) {
        scheduler = RunScheduler(series, on: machine, team: team)
        mostAtOnce = machine.defaultWorkerCount
    }

    /// All runs, by request and seed.
    public var runs: [PreparedRun] { scheduler.runs }
    /// The record of each of `runs`. An element is nil if that run has not been executed yet.
    public var records: [RunRecord?] { scheduler.records }

    /// The number of runs that the searches for step sizes have made so far. With more cores, a study makes more.
    package var trialCount: Int { scheduler.trialCount }

    /// A summary of each series. A series is left out unless at least one of its runs has ended without being
    /// interrupted.
    public var summaries: [RunSummary] { series.compactMap { RunSummary(of: $0.records) } }

    /// The notes on the plan, without duplicates.
    package var notes: [Note] { runs.flatMap(\.origin.notes).distinct }

    /// The series that have records so far, each with the index of its request.
    package var series: [(index: Int, records: [RunRecord])] {
        scheduler.series.enumerated().map { (index: $0, records: scheduler.records[$1].compactMap(\.self)) }
            .filter { !$0.records.isEmpty }
    }

    // MARK: Resuming

    /// Loads the finished runs from the record file at `path`, if the file exists. Returns the number of runs loaded.
    ///
    /// Throws if the file has a finished run that is not part of this experiment, because saving would lose that run.
    @discardableResult public func resume(from path: String) throws -> Int {
        unsafe access(path, F_OK) == 0 ? try resume(RunRecords.runs(in: path), of: path) : 0
    }

    package func resume(_ stored: [RunRecord], of path: String) throws -> Int {
        let matched = try FinishedRuns.match(stored, to: runs, path: path)
        try scheduler.take(matched)
        studyState?.trials.storedTables = stored.filter { $0.status == .interrupted }.flatMap(\.lossTables)
        return matched.count { $0 != nil }
    }

    /// Adopts earlier results: `finished` has a record or nil for each run. The runs whose indices are in `skipping`
    /// will not be executed.
    package func take(_ finished: [RunRecord?], skipping: Set<Int>) throws(InputError) {
        try scheduler.take(finished)
        scheduler.skipped = skipping
    }

    // MARK: Running

    /// Executes the runs that have no record yet. `finished` is called after each run, on the calling thread.
    ///
    /// The file at `path` is replaced atomically after each run, or after several short runs. It has the format that
    /// `relaxed train --json` writes. When `stop` is requested, the current runs end early, and no others start.
    public func run(
        savingTo path: String? = nil, stop: StopRequest = StopRequest(),
        finished: @escaping (PreparedRun, TrainingResult) -> Void = { _, _ in }
    ) throws {
        let file = try path.map { path in
            try AtomicFile.check(path, option: "\(Setting.json)")
            return RecordFile(path, RunEnvironment(seed: runs[0].options.seed)) { series in
                RunRecords(series.flatMap(\.self), summary: series.compactMap(RunSummary.init(of:)), isList: true)
            }
        }
        var observer = ExperimentObserver()
        observer.finished = { index, result, _ in finished(self.runs[index], result) }
        try run(savingTo: file, stop: stop, observer)
        try file?.save(series.map(\.records))
    }

    /// Executes the runs. Saves to `file` periodically, and when a run fails. The caller must do the final save.
    package func run(savingTo file: RecordFile?, stop: StopRequest, _ observer: ExperimentObserver) throws {
        var isSaved = true
        var missingRuns = records.count { $0 == nil || $0?.status == .interrupted }
        func saveSoFar() {
            // After the last run the caller saves, but a study goes on to add results to its records.
            let hasWorkLeft = missingRuns > 0 || studyState != nil
            if let file, !isSaved, hasWorkLeft { isSaved = file.saveIfCheap(series.map(\.records)) }
        }
        var savingObserver = observer
        savingObserver.progress = { alone in
            observer.progress(alone)
            saveSoFar()
        }
        savingObserver.amended = { isSaved = false }
        savingObserver.finished = { index, result, team in
            isSaved = false
            missingRuns -= 1
            saveSoFar()
            observer.finished(index, result, team)
        }
        // With MPI, one failed process kills all others at once, so the record is saved after each evaluation.
        let isAcrossProcesses = runs[0].options.clock.processes != nil
        var checkpoint: ((RunRecord) -> Void)?
        if isAcrossProcesses, let file {
            checkpoint = { record in _ = file.saveIfCheap(self.series.map(\.records) + [[record]]) }
        }
        do {
            try make(
                RunScheduler.Call(mostAtOnce: mostAtOnce, stop: stop, checkpoint: checkpoint, observer: savingObserver))
        } catch {
            if !isSaved && !isAcrossProcesses { try? file?.save(series.map(\.records)) }
            throw error
        }
    }

    // MARK: Results

    /// A table with a line for each series that has records. Without `isDetailed`, the table fits into 80 columns.
    public func table(isDetailed: Bool = false) -> String {
        table(swept: Set(runs.flatMap(\.swept.keys)).sorted())?.rendered(isDetailed: isDetailed) ?? "nothing was run\n"
    }

    /// The table of results; nil if there are no records. `swept` names the swept options in the order of their
    /// columns.
    package func table(swept: [String]) -> ExperimentTable? {
        let rows = series.map { index, records in
            let run = runs[scheduler.series[index].lowerBound]
            return ExperimentTable.Row(run.label, swept: run.swept, isTuned: run.isTuned, runs: records)
        }
        if rows.isEmpty { return nil }
        let showsExchange = runs.allSatisfy(\.options.algorithm.facts.isDataParallel)
        return ExperimentTable(rows, swept: swept, showsExchange: showsExchange)
    }
}
