// Checks one run of an experiment, and makes it. The main thread prepares it, and any one thread may make it.

internal import Collectives
public import Measurement
internal import Messaging
package import Platform
internal import Theory
public import Training

/// A run that has passed all checks. It knows its identity, length, ranks and memory.
public struct PreparedRun: Sendable {
    /// What a front end knows about a run, for its record.
    package struct Origin: Sendable {
        /// The options as if the run had been typed alone.
        package var options: [String: String]?
        /// The path of the saved model that the run continues.
        package var modelIn: String?
        package var network: RunRecord.Network?
        /// Replaces the name of the training rows.
        package var dataName: String?
    }

    public let problem: any MinibatchProblem
    /// `epochs` is the length of the run, even if that was given in rounds.
    public internal(set) var options: TrainingOptions
    /// N, the number of workers.
    public private(set) var workers: Int
    public let identity: RunIdentity
    /// The name of the run's series in tables.
    public let label: String
    /// The number of workers and servers.
    public var ranks: Int { needs.ranks }
    /// The bytes that the run takes in addition to its problem.
    public var memoryBytes: Int { needs.bytes }

    package let needs: RunNeeds
    package let swept: [String: String]
    package let isTuned: Bool
    /// The threads that evaluate. For algorithms in shared memory they are also the workers.
    package private(set) var placement: Placement
    /// How the number of workers was chosen; nil if it was given, or is one for each core.
    package private(set) var workerChoice: RunRecord.WorkerChoice?
    package var origin = Origin()
    /// What other processes find a run by. `number` counts the runs of the variant with N workers.
    package typealias Place = (variant: Int, workers: Int, number: Int)
    package var place: Place?

    private let varied: [String: String]
    /// The threads of this process's ranks; nil if they need none.
    private let rankPlacement: Placement?
    /// The theorem that determined the step size.
    private var theory: RunRecord.Theory?
    /// The search for the step size, before its first trial; nil once the step size is known.
    private(set) var tuner: StepSizeTuner?
    /// The search that has found the step size.
    private var tuning: StepSizeTuning?

    // MARK: Preparing

    /// The runs of `request`, one for each seed. Throws if one of them cannot work, or if `stop` is requested.
    package static func all(of request: RunRequest, on machine: Topology, stop: StopRequest? = nil) throws
        -> [PreparedRun]
    {
        guard let first = request.seeds.first else { throw InputError(at: .seeds, found: "none", expected: "a seed") }
        func place(_ count: Int?) throws(InputError) -> Placement {
            try Placement(request.placement, workers: count, on: machine)
        }
        guard request.workers >= 1 else {
            throw InputError(at: .workers, found: "\(request.workers)", expected: "at least 1")
        }
        guard request.tuningTrials ?? 1 >= 1 else { throw InputError(at: Setting("tune"), "needs at least one trial") }
        // All seeds have the same number of workers.
        let choice =
            request.choosesWorkers
            ? try WorkerCountTrial.choose(
                for: request.problem, options: request.options(seed: first), cores: request.workers, place: place) : nil
        let workers = choice?.workers ?? request.workers
        let given = workers == request.workers ? request.team : nil
        var team = try given ?? place(request.options.clock.kind.isVirtual ? nil : workers)
        if request.options.algorithm.facts.isSerial && !request.options.clock.kind.isModel {
            team = try team.startingAtFreeCPU(on: machine)
        }
        let identity = request.identity(hasChosenWorkers: choice != nil)
        var runs: [PreparedRun] = []
        for seed in request.seeds {
            // To check thousands of runs takes seconds.
            if stop?.isRequested == true { throw CancellationError() }
            var run = try PreparedRun(request, seed: seed, workers: workers, identity, team: team, place: place)
            run.workerChoice = choice
            if request.tunesStepSize { run.tuner = runs.first?.tuner ?? run.makeTuner(for: request) }
            runs.append(run)
        }
        return runs
    }

    private init(
        _ request: RunRequest, seed: UInt64, workers: Int, _ series: RunIdentity, team: Placement,
        place: (Int?) throws(InputError) -> Placement
    ) throws {
        let problem = request.problem
        var options = request.options(seed: seed)
        if let survey = request.survey {
            options.epochs = try TrainingRun.epochs(problem: problem, workers: workers, options: options)
            let theory = try survey.forecast(options, workers: workers).record
            options.stepSize = try StepSize(nil).resolved(automatic: theory.stepSize, for: problem.summary.train.name)
            self.theory = theory
        }
        let needs = try RunNeeds(problem: problem, workers: workers, evaluators: team.workers.count, options: options)
        options.epochs = needs.epochs
        if let count = needs.rankThreads {
            rankPlacement = if let own = request.placeOwnRanks { try own(count) } else { try place(count) }
        } else {
            rankPlacement = nil
        }
        var identity = series
        identity[.seed] = "\(seed)"
        (self.problem, self.options, self.workers, self.identity) = (problem, options, workers, identity)
        (self.needs, placement, isTuned) = (needs, team, request.tunesStepSize)
        label = request.label ?? options.algorithm.description
        (swept, varied) = (request.swept, request.swept.merging(request.ownOptions) { swept, _ in swept })
    }

    /// Gives the run the number of workers that an earlier trial has chosen.
    mutating func use(_ choice: RunRecord.WorkerChoice, on machine: Topology) throws(InputError) {
        (workers, workerChoice) = (choice.workers, choice)
        placement = try Placement(placement.policy, workers: choice.workers, on: machine)
    }

    private func makeTuner(for request: RunRequest) -> StepSizeTuner {
        var (own, annealed) = (options.stepSize, options)
        (own.start, annealed.stepSize) = (nil, StepSize(needs.stepSize, annealing: .cosine()))
        let other = try? RunNeeds(
            problem: problem, workers: workers, evaluators: placement.workers.count, options: annealed)
        // Some algorithms leave shared memory to follow a schedule, and may then need threads that this run does not have.
        let takesCosine = other.map { [needs.rankThreads, placement.workers.count].contains($0.rankThreads) } ?? false
        let falling = takesCosine ? StepSize(nil, annealing: .cosine()) : own
        return StepSizeTuner(
            schedules: request.keepsSchedule || falling == StepSize(nil) ? [own] : [StepSize(nil), falling],
            near: needs.stepSize, seeds: request.seeds, budget: request.tuningTrials)
    }

    /// The run as a trial of the search.
    func trial(with stepSize: StepSize) -> PreparedRun {
        var trial = self
        (trial.options, trial.tuner) = (options.watchingAllTheWay(on: problem), nil)
        trial.options.stepSize = stepSize
        return trial
    }

    mutating func use(_ tuning: StepSizeTuning) {
        options.stepSize = tuner?.schedules.first { $0.description == tuning.schedule } ?? options.stepSize
        (self.tuning, tuner, options.stepSize.start) = (tuning, nil, tuning.stepSize)
    }

    /// Whether other runs on the machine change nothing in the results: the clock is virtual, and measures no times.
    var isIndependentOfLoad: Bool {
        let clock = options.clock
        return clock.kind.isVirtual && (clock.computeSeconds != nil || clock.straggler.isTrace)
            && clock.codecTime != .measured
    }

    // MARK: Making

    /// Trains. `progress` is called from time to time. A run whose search was stopped counts as interrupted.
    ///
    /// The threads of `team` evaluate. For algorithms in shared memory they are also the workers. Algorithms that
    /// exchange messages get threads of their own. Under the virtual clock one thread runs all ranks.
    package func make(
        team: WorkerTeam, stop: StopRequest, checkpoint: ((RunRecord) -> Void)? = nil,
        progress: (TrainingProgress) -> Void = { _ in }
    ) throws -> TrainingResult {
        // The other processes wait for this, and then call `follow`.
        try options.clock.processes?.group.broadcast(ControlMessage(place))
        let training = try training(team: team, stop: stop)
        let figures = [workerChoice?.figure, tuning?.figure].compactMap(\.self)
        func completed(_ record: RunRecord) -> RunRecord {
            var record = labelled(record)
            record.theory = theory
            for figure in figures { record.add(figure) }
            if tuner != nil { record.status = .interrupted }
            return record
        }
        if let checkpoint { training.checkpoint = { checkpoint(completed($0)) } }
        var result = try training.run(progress: progress)
        result.record = completed(result.record)
        return result
    }

    /// Takes part in the run that process 0 makes. Only for the other processes.
    package func follow(team: WorkerTeam, stop: StopRequest) throws {
        try training(team: team, stop: stop).follow()
    }

    /// `record` with the run's place in its experiment.
    package func labelled(_ record: RunRecord) -> RunRecord {
        var record = record
        (record.identity, record.varied) = (identity, varied.isEmpty ? nil : varied)
        (record.settings.options, record.modelIn, record.network) = (origin.options, origin.modelIn, origin.network)
        if let name = origin.dataName { record.train.name = name }
        return record
    }

    private func training(team: WorkerTeam, stop: StopRequest) throws -> TrainingRun {
        try TrainingRun(
            problem: problem, workers: workers, team: team, ranks: rankPlacement.map { try WorkerTeam(placement: $0) },
            options: options, stop: stop)
    }
}
