// Runs one algorithm with all its options for the command, and writes the result to its files. Any one thread may
// make a run; the main thread writes.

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
struct TrainingJob: Sendable {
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
    /// The bytes that the run takes in addition to the rows.
    var memoryBytes = 0
    /// With `--tune`, until the step size is known: the options of the first seed, with which the search is made.
    var searchOptions: TrainingOptions?
    /// The search that has found the step size.
    var tuning: StepSizeTuning?

    var needsTuning: Bool { searchOptions != nil }

    mutating func use(_ tuning: StepSizeTuning) {
        (self.tuning, searchOptions, options.stepSize.start) = (tuning, nil, tuning.stepSize)
    }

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

    /// Searches for the step size if that is still to do, then trains. `searching` and `progress` are called from time to
    /// time during the one and the other.
    ///
    /// The threads of `team` evaluate. For algorithms in shared memory they are also the workers. Algorithms that
    /// exchange messages get threads of their own. Under the virtual clock one thread runs all ranks.
    func run(
        on problem: any MinibatchProblem, team: WorkerTeam, stop: StopRequest, checkpoint: ((RunRecord) -> Void)? = nil,
        searching: () -> Void = {}, progress: (TrainingProgress) -> Void = { _ in }
    ) throws -> TrainingResult {
        var job = self
        if let searchOptions { try job.tune(from: searchOptions, on: problem, team: team, stop: stop, searching) }
        let wasSearchStopped = needsTuning && stop.isRequested
        // The other processes wait for this in `TrainingSession.follow`.
        try given.processes?.group.broadcast(ControlMessage((workers, index)))
        let training = try job.prepared(on: problem, team: team, stop: stop)
        let figures = [workerChoice?.figure, job.tuning?.figure].compactMap(\.self)
        func completed(_ record: RunRecord) -> RunRecord {
            var record = record
            record.theory = theory
            for figure in figures { record.add(figure) }
            if wasSearchStopped { record.status = .interrupted }
            return record
        }
        if let checkpoint { training.checkpoint = { checkpoint(completed($0)) } }
        var result = try training.run(progress: progress)
        result.record = completed(result.record)
        return result
    }

    private mutating func tune(
        from first: TrainingOptions, on problem: any MinibatchProblem, team: WorkerTeam, stop: StopRequest,
        _ searching: () -> Void
    ) throws {
        var trial = self
        let tuning = try StepSizeTuning(first, stop: stop) { tried in
            // A time for a minibatch that was measured once holds for all trials, and for the run itself.
            trial.options = tried
            trial.options.clock.computeSeconds = options.clock.computeSeconds
            let record = try trial.prepared(on: problem, team: team, stop: stop).run { _ in searching() }.record
            if let exchange = record.exchange, exchange.computeWasMeasured {
                (options.clock.computeSeconds, options.clock.computeWasMeasured) = (exchange.computeSeconds, true)
            }
            return record
        }
        use(tuning)
    }

    /// The run, ready to start.
    func prepared(on problem: any MinibatchProblem, team: WorkerTeam, stop: StopRequest) throws -> TrainingRun {
        let count = try TrainingRun.rankCount(problem: problem, workers: workers, options: options)
        return try TrainingRun(
            problem: problem, workers: workers, team: team, ranks: try count.flatMap(given.team),
            options: options, stop: stop)
    }
}

/// The result of a run.
struct TrainedModel {
    private let result: TrainingResult
    private let rows: any TrainingRows
    private let team: WorkerTeam
    private var record: RunRecord { result.record }

    init(_ result: TrainingResult, rows: any TrainingRows, team: WorkerTeam) {
        (self.result, self.rows, self.team) = (result, rows, team)
    }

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
