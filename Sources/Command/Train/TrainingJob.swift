// Runs one algorithm with all its options for the command, and writes the result to its files. The main thread uses it.

import CommandLoops
import CommandOptions
import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import Reporting
import SwitchModel
import Theory
import Training

/// A run that was requested.
struct TrainingJob {
    var options: TrainingOptions
    /// N, the number of workers.
    var workers: Int
    /// The place of this run among all runs with N workers.
    let index: Int
    /// The command line that asked for the run.
    var given = GivenOptions()
    /// The path of the saved model that the run continues.
    var model: String?
    /// The theorem that determined the step size.
    var theory: RunRecord.Theory?
    /// How the number of workers was chosen; nil if it was given, or is one for each core.
    var workerChoice: RunRecord.WorkerChoice?

    /// Whether this is data-parallel SGD. Tables then show what the workers exchange instead of their staleness.
    var isDataParallel: Bool { options.algorithm.facts.isDataParallel }

    /// The approximate number of evaluations.
    var evaluations: Int { 1 + options.epochs * max(1, options.evaluationsPerEpoch) }

    /// The number of ranks beyond the workers.
    func servers(on problem: any MinibatchProblem) throws -> Int {
        var options = options
        // Without a computation time, the forecast simulates nothing.
        options.clock.computeSeconds = nil
        return try TrainingRun.forecast(problem: problem, workers: workers, options: options).servers
    }

    /// Trains, with progress on the terminal, and calls `show` after every evaluation. `earlier` has the records of the
    /// runs to which this one is compared.
    ///
    /// The threads of `team` evaluate. For algorithms in shared memory they are also the workers. Algorithms that
    /// exchange messages get threads of their own. Under the virtual clock one thread runs all ranks.
    func run(
        in session: TrainingSession, team: WorkerTeam, stop: StopRequest, after earlier: [RunRecord] = [],
        checkpoint: ((RunRecord) -> Void)? = nil, show: ((TrainingPoint) -> Void)? = nil
    ) throws -> TrainedModel {
        let rows = session.rows
        var job = self
        // Reuses an earlier run's measured compute time for this batch size, so that the comparison is fair.
        let alike = earlier.first {
            $0.settings.batchSize == options.batchSize && $0.exchange?.computeWasMeasured == true
        }
        if let alike {
            job.options.clock.computeSeconds = alike.exchange?.computeSeconds
            job.options.clock.computeWasMeasured = true
        }
        let isQuiet = session.plan.output.isQuiet
        // With `--quiet` and without `--json`, nobody would see the measured cost of recording.
        if isQuiet && session.plan.given.json == nil { job.options.recordingCost = .never }
        // The other processes wait for this in `TrainingSession.follow`.
        try given.processes?.group.broadcast(ControlMessage((workers, index)))
        let training = try job.prepared(in: session, team: team, stop: stop)
        func completed(_ record: RunRecord) -> RunRecord {
            var record = record
            (record.modelIn, record.network, record.theory) = (model, rows.networkRecord, theory)
            if let workerChoice { record.add(workerChoice.figure) }
            let texts = given.all.map { ($0.option.name, $0.text) }
            record.settings.options = texts.isEmpty ? nil : Dictionary(uniqueKeysWithValues: texts)
            if session.files != nil, let path = session.plan.data.path { record.train.name = path }
            return record
        }
        if let checkpoint { training.checkpoint = { checkpoint(completed($0)) } }
        var line = ProgressLine(isQuiet: isQuiet)
        let result = try training.run { progress in
            if let show, let point = progress.point {
                line.clear()
                show(point)
            }
            line.update(
                ProgressLine.State(
                    label: options.algorithm.description,
                    fraction: max(
                        progress.epoch / Double(max(1, progress.epochs)),
                        options.maxSeconds.map { progress.seconds / $0 } ?? 0),
                    loss: progress.loss,
                    updatesPerSecond: progress.seconds > 0 ? Double(progress.updates) / progress.seconds : nil))
        }
        line.clear()
        return TrainedModel(record: completed(result.record), result: result, rows: rows, team: team)
    }

    /// The run, ready to start.
    func prepared(in session: TrainingSession, team: WorkerTeam, stop: StopRequest) throws -> TrainingRun {
        let problem = session.rows.problem
        let count = try TrainingRun.rankCount(problem: problem, workers: workers, options: options)
        return try TrainingRun(
            problem: problem, workers: workers, team: team, ranks: try count.flatMap(given.team),
            options: options, stop: stop)
    }
}

/// The result of a run.
struct TrainedModel {
    let record: RunRecord
    fileprivate let result: TrainingResult
    fileprivate let rows: any TrainingRows
    fileprivate let team: WorkerTeam

    /// Writes the requested files. If one cannot be written, the others still are. Returns the errors.
    func write(_ output: OutputPlan) -> [any Error] {
        let (given, names) = (output.given, Options.files)
        func write(_ option: DeclaredOption<String>, _ body: (_ path: String, _ option: String) throws -> Void) throws {
            if let path = given.text(of: option.facts) { try body(console.file(path), "\(option)") }
        }
        let files: [() throws -> Void] = [
            { try write(names.modelOut) { try rows.write(result.parameters, to: $0, option: $1) } },
            {
                try write(names.gradientOut) {
                    try FloatVectorFile.write(try result.gradient(of: rows.problem, team: team), to: $0, option: $1)
                }
            },
            { try write(names.recordOrder) { path, _ in try result.order?.write(to: path) } },
            { try write(names.stalenessOut) { path, _ in try StalenessFile.write(record.staleness, to: path) } },
            { try write(names.updateLog) { try AtomicFile.write(result.updateLogText, to: $0, option: $1) } },
            {
                let settings = record.settings
                try result.timeline.map { try output.write($0, title: settings.algorithm, workers: settings.workers) }
            },
            { try write(names.computeTrace) { path, _ in try writeComputeTrace(to: path, output) } },
        ]
        return files.compactMap { write in
            do {
                try write()
                return nil
            } catch { return error }
        }
    }

    private func writeComputeTrace(to path: String, _ output: OutputPlan) throws {
        let computeTrace = result.computeTrace
        let most = ComputeTrace.mostPerRank(of: computeTrace.count)
        if computeTrace.contains(where: { $0.count == most }) {
            output.note(
                "\(Options.files.computeTrace) \(path) has only the first \(most) computations of each rank, "
                    + "because of the size limit of such files")
        }
        try AtomicFile.write(ComputeTrace.text(of: computeTrace), to: path, option: "\(Options.files.computeTrace)")
    }
}
