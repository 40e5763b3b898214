// Controls a training run: its epochs, evaluations and stop rules, the kept model and the record. The coordinator's
// thread runs it; worker threads run the algorithm.

internal import Datasets
public import Measurement
internal import Messaging
internal import Objectives
public import Platform
public import SwitchModel

/// The progress of a run, for display.
public struct TrainingProgress: Sendable {
    public let epoch: Double
    public let epochs: Int
    public let updates: UInt64
    /// Seconds of training so far, without evaluations.
    public let seconds: Double
    /// The loss at the last evaluation.
    public let loss: Double
    /// The evaluation that was just made; nil between evaluations.
    public let point: TrainingPoint?
}

/// The result of a run.
public struct TrainingResult: Sendable {
    public let record: RunRecord
    /// The parameters of the kept model.
    public let parameters: [Float]
    /// One entry per update, in no particular order, if a log was requested and the algorithm keeps one.
    public let updateLog: [UpdateLogEntry]
    /// The order of the updates, if it was requested.
    public let order: RecordedOrder?
    /// The seconds of each minibatch computation, by worker, if they were requested; see `ComputeTrace`.
    public let computeTrace: [[Double]]
    /// The first messages and computations of the ranks in virtual time, up to `TrainingOptions.keptEvents`.
    public let timeline: Timeline?
    /// See `FormerTrainers.swift`.
    var linearModel: LinearModel? = nil
}

/// One run of an algorithm on a problem.
public final class TrainingRun {
    private let plan: RunPlan
    /// Seconds spent moving the rows to a random order; nil if they were not moved.
    private let shuffleSeconds: Double?
    let runner: any Runner
    private let stop: StopRequest
    private let step: ResolvedStepSize
    private let estimatedMemoryBytes: Int
    /// Called with true when training begins or continues, and with false when it pauses for an evaluation or ends.
    var timing: ((_ isTraining: Bool) -> Void)?
    /// Across processes: called after each evaluation with the record that the run would have if it were interrupted there.
    package var checkpoint: ((RunRecord) -> Void)?

    /// Prepares a run of N workers, which `run` starts.
    ///
    /// Throws if the options or settings are invalid, if the codec does not suit the algorithm, if a worker would have no rows, or if the run needs
    /// more memory than there is. All of this is checked before memory is allocated.
    ///
    /// - `team`: the threads that evaluate. For algorithms in shared memory they are also the workers.
    /// - `ranks`: the threads of the ranks, as many as `rankCount` says. If nil, the run starts them on the CPUs of `team`, which must
    ///   then have as many threads. Under the virtual clock one thread runs all ranks.
    public init(
        problem: any MinibatchProblem, workers: Int, team: WorkerTeam, ranks: WorkerTeam? = nil,
        options: TrainingOptions, stop: StopRequest = StopRequest()
    ) throws(InputError) {
        let checked = try RunPlan.checked(problem, workers: workers, options)
        let own = try checked.checkAlgorithm()
        let (asked, stepSize) = try checked.agreeing(on: own.size)
        self.stop = stop
        step = ResolvedStepSize(size: stepSize, limit: own.limit)
        // Moving many rows is slow, so check first that the run fits into memory.
        if asked.movedBytes >= 1 << 26 { _ = try asked.layOut(stepSize, team: team, ranks: ranks, stop: stop) }
        let start = monotonicNanoseconds()
        plan = try asked.movingRows(team: team)
        shuffleSeconds = plan.options.order != plan.order ? Double(monotonicNanoseconds() - start) / 1e9 : nil
        if shuffleSeconds != nil && asked.releasesRows { asked.releaseRows(except: []) }
        (runner, estimatedMemoryBytes) = try plan.layOut(stepSize, team: team, ranks: ranks, stop: stop)
        try runner.fill()
    }

    /// Prepares a run that starts its own threads, placed on physical cores first.
    public convenience init(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions, stop: StopRequest = StopRequest()
    ) throws(InputError) {
        let topology = try Topology.ofThisMachine()
        func team(_ count: Int?) throws(InputError) -> WorkerTeam {
            try WorkerTeam(placement: Placement(.physicalFirst, workers: count, on: topology))
        }
        let ranks = try Self.rankCount(problem: problem, workers: workers, options: options)
        try self.init(
            problem: problem, workers: workers, team: team(options.clock.kind.isVirtual ? nil : workers),
            ranks: ranks.map { count throws(InputError) in try team(count) }, options: options, stop: stop)
    }

    /// The number of threads that the ranks of a run need. Nil for algorithms in shared memory, for replays and under the virtual clock.
    public static func rankCount(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> Int? {
        let plan = try RunPlan.checked(problem, workers: workers, options)
        let algorithm = try plan.makeAlgorithm()
        guard options.replay == nil, plan.inSharedMemory(algorithm) == nil,
            let algorithm = algorithm as? any MessageAlgorithm
        else {
            return nil
        }
        return options.clock.kind.isVirtual ? nil : algorithm.ranks(workers: plan.workers)
    }

    /// Throws if `l2`, the weight of the penalty norm(w)^2 / 2, is negative or not finite.
    public static func check(penalty l2: Double) throws(InputError) {
        guard l2 >= 0, Float(l2).isFinite else {
            throw InputError(
                at: .l2, found: "\(l2)", expected: "a number that is not negative, finite as a float")
        }
    }

    /// Throws what `init` would throw, but takes no memory. Use it to check several runs before the first one starts.
    public static func check(
        problem: any MinibatchProblem, workers: Int, evaluators: Int, options: TrainingOptions
    ) throws(InputError) {
        let plan = try RunPlan.checked(problem, workers: workers, options)
        let stepSize = try plan.checkAlgorithm().size
        let team = try WorkerTeam(placement: .unpinned(workers: evaluators))
        _ = try plan.layOut(stepSize, team: team, ranks: nil, stop: StopRequest())
    }

    /// Trains. `progress` is called on the calling thread from time to time, and after every evaluation.
    ///
    /// Throws if a rank fails. Numbers that are not finite are no such failure: the run then ends with the status `diverged`.
    public func run(progress: (TrainingProgress) -> Void = { _ in }) throws -> TrainingResult {
        let options = plan.options
        func evaluated(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures {
            try runner.figures(wanted, ofKept: ofKept)
        }
        runner.keep()
        var state = try TrainingState(
            options: options, hasHeldOutRows: plan.problem.summary.test != nil, evaluated)
        progress(state.progressWithPoint)
        let segments = runner.segmentsPerEpoch(evaluations: max(1, options.evaluationsPerEpoch))
        saveCheckpoint(state)
        var status = state.hasReachedTarget ? RunStatus.targetReached : nil
        var segment = 0
        while status == nil && segment < options.epochs * segments {
            timing?(true)
            let end = try runner.train(segment: segment, of: segments, &state, progress)
            timing?(false)
            segment += 1
            let seen = state.points.count
            let isLast = segment == options.epochs * segments || end == .over
            status = try state.append(
                finite: end != .notFinite, isModelFinite: { runner.isFinite }, isLast: isLast, stop: stop,
                keep: runner.keep, evaluated)
            progress(state.points.count > seen ? state.progressWithPoint : state.progress)
            if end == .over { status = status ?? .completed }
            if state.points.count > seen { saveCheckpoint(state) }
        }
        let end = try state.status(status ?? .completed, changed: runner.hasChanged, evaluated)
        return try result(state, end, runner.finish(state, end))
    }

    /// Takes part in the run that process 0 makes with `run`. Only for the other processes.
    package func follow() throws {
        guard let runner = runner as? ProcessRunner else { preconditionFailure("the run has only one process") }
        try runner.follow()
    }

    private func saveCheckpoint(_ state: TrainingState) {
        guard let checkpoint, let runner = runner as? ProcessRunner else { return }
        checkpoint(result(state, .interrupted, runner.result(state)).record)
    }

    private func result(_ state: TrainingState, _ status: RunStatus, _ result: RunnerResult) -> TrainingResult {
        let (options, summary, step) = (plan.options, plan.problem.summary, result.step ?? step)
        var settings = RunRecord.Settings(
            algorithm: options.algorithm.description, objective: summary.objective, l2: summary.l2,
            intercept: summary.intercept, workers: result.workers, placement: result.placement.policy,
            cpus: result.placement.cpus, order: options.orderVariant?.rawValue ?? plan.order.rawValue,
            batchSize: result.batchSize,
            stepSize: step.size.description, epochs: options.epochs, seed: options.seed, targetLoss: options.targetLoss,
            maxSeconds: options.maxSeconds, patience: options.patience)
        settings.algorithmSettings = options.algorithm.values
        // If a signal or a real-time limit ended the run, the seed does not determine its length.
        let end: RunRecord.Variation? =
            status == .interrupted ? .signal : status == .timeLimit && !result.hasExactTime ? .clock : nil
        var record = RunRecord(
            settings: settings, train: plan.trainingRows, test: summary.test,
            variesBy: result.variesBy ?? end, status: status, points: state.points,
            keptPoint: state.keptPoint, updates: state.updates, samples: result.samples, seconds: state.seconds,
            orderSeconds: state.orderSeconds, staleness: result.staleness, exchange: result.exchange)
        record.evaluationSeconds = state.evaluationSeconds
        record.epochsPerEvaluation = options.evaluationsPerEpoch == 1 ? options.epochsPerEvaluation : nil
        record.sampledRows = state.sampledRows
        record.shuffleSeconds = shuffleSeconds
        record.partition = result.partition
        record.workerLosses = result.workerLosses
        record.evaluationSeconds += result.evaluationSeconds
        record.staleness.note(result.places, cpuCount: Affinity.processCPUCount)
        for figure in result.figures + [step.limit?.figure].compactMap(\.self) { record.add(figure) }
        if let problem = plan.problem as? ImportanceProblem { record.add(problem.figure) }
        record.estimatedMemoryBytes = estimatedMemoryBytes
        return TrainingResult(
            record: record, parameters: result.parameters, updateLog: result.updateLog, order: result.order,
            computeTrace: result.computeTrace, timeline: result.timeline)
    }
}

extension RunPlan {
    /// Throws if an option is out of range. Options that the algorithm does not support are ignored.
    static func checked(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions
    ) throws(InputError) -> RunPlan {
        try options.check()
        try TrainingRun.check(penalty: problem.summary.l2)
        guard workers >= 1 else {
            throw InputError(at: .workers, found: "\(workers)", expected: "at least 1")
        }
        var options = options
        if options.limitsEvaluation {
            let summary = problem.summary
            // The number of multiplications for each value of a row: 1 in a linear model with one output, more in
            // others.
            let work = max(1, Double(problem.parameterCount) / Double(max(1, summary.train.features)))
            let budget = EvaluationBudget(
                epochs: options.epochs, rows: problem.rowCount, heldOutRows: summary.test?.rows,
                rowWork: Double(summary.train.nonzeros) / Double(problem.rowCount) * work,
                startsAtZero: options.startParameters == nil && problem.startsAtZero)
            options.epochsPerEvaluation = budget.epochsPerEvaluation
            options.trainLoss = budget.trainLoss
            options.samplesTrainingRows = budget.samplesTrainingRows
        }
        return try RunPlan(
            problem: problem, workers: options.algorithm.facts.isSerial ? 1 : workers, options: options
        ).varyingOrder()
    }

    /// Returns the step size. Throws if the algorithm does not support these options.
    func checkAlgorithm() throws(InputError) -> ResolvedStepSize {
        let algorithm = try makeAlgorithm()
        let shared = inSharedMemory(algorithm)
        try refuseComputeTrace(inSharedMemory: shared != nil)
        if shared == nil { try (algorithm as? any MessageAlgorithm)?.checkOrder(options) }
        if options.startParameters != nil { _ = try startParameters() }
        return try resolvedStepSize(of: algorithm)
    }

    func makeAlgorithm() throws(InputError) -> any TrainingAlgorithm {
        try fitting { () throws(InputError) in try options.algorithm.make(for: self) }.made
    }

    /// Makes the buffers of a run without touching them. Also returns the expected peak memory of the process.
    ///
    /// Throws if the run does not fit into memory.
    func layOut(
        _ stepSize: StepSize, team: WorkerTeam, ranks: WorkerTeam?, stop: StopRequest
    ) throws(InputError) -> (runner: any Runner, peakBytes: Int) {
        let (made, bytes) = try fitting { () throws(InputError) -> any Runner in
            try MemoryCount.add(movedBytes)
            let algorithm = try options.algorithm.make(for: self)
            if let shared = inSharedMemory(algorithm) {
                return try SharedRunner(shared, self, stepSize, team: team, stop: stop)
            }
            guard let algorithm = algorithm as? any MessageAlgorithm else {
                preconditionFailure("\(options.algorithm.name) is neither a shared nor a message algorithm")
            }
            if let order = options.replay, let replayed = algorithm as? any ReplayableAlgorithm {
                return try ReplayRunner(replayed, self, order, stepSize, evaluators: team, stop: stop)
            }
            if let layout = options.clock.processes {
                return try ProcessRunner(algorithm, self, layout, stepSize, ranks: ranks, evaluators: team, stop: stop)
            }
            return try FabricRunner(algorithm, self, stepSize, ranks: ranks, evaluators: team, stop: stop)
        }
        return (made, max(residentMemoryBytes() + bytes, peakMemoryBytes()))
    }

    /// Calls `body`, which makes buffers of this run without touching them. Throws if they do not fit into memory.
    private func fitting<Made>(
        _ body: () throws(InputError) -> Made
    ) throws(InputError) -> (made: Made, bytes: Int) {
        let train = problem.summary.train
        let isInPlace = !(options.algorithm.type is any MessageAlgorithm.Type)
        return try MemoryCount.layOut(
            at: train.name,
            isInPlace
                ? "\(train.features) features for \(workers) workers"
                : """
                a model of \(problem.parameterCount) parameters and minibatches of \(options.batchSize) rows for \
                \(workers) workers
                """, body)
    }

    /// The algorithm if it runs in shared memory, otherwise nil. Some algorithms can either share memory or exchange
    /// messages. They exchange messages on dense rows, under modelled clocks, and if steps need vectors of their own,
    /// as with momentum. They also do so with several workers or with `--partition`.
    func inSharedMemory(_ algorithm: any TrainingAlgorithm) -> (any SharedAlgorithm)? {
        guard let shared = algorithm as? any SharedAlgorithm else { return nil }
        if let sharesMemory = shared.sharesMemory { return sharesMemory ? shared : nil }
        let stepsInPlace = (problem as? any InPlaceProblem)?.hasSparseSteps ?? false
        let dividesRows =
            workers > 1 || options.partitioning != nil && options.algorithm.facts.options.contains(.partition)
        let needsMessages = dividesRows || !stepsInPlace || options.clock.sendsMessages || !options.stepRule.isPlain
        return needsMessages && algorithm is any MessageAlgorithm ? nil : shared
    }

    /// Throws if computation times are requested of steps that are too short to be timed one by one.
    func refuseComputeTrace(inSharedMemory: Bool) throws(InputError) {
        let isOfWindow = options.algorithm.facts.evaluates == .window && problem is LinearProblem
        guard options.keepsComputeTrace, inSharedMemory || isOfWindow else { return }
        throw InputError(
            at: .computeTrace,
            found: "\(options.algorithm.name) on " + (inSharedMemory ? "a model in shared memory" : "sparse rows"),
            expected: (problem is LinearProblem ? "dense rows, or " : "")
                + Algorithm.namesThatTimeAnyRows.joined(separator: ", "))
    }
}

extension SparseDataset {
    var recordSummary: RunRecord.Data {
        RunRecord.Data(name: name, rows: rowCount, features: featureCount, nonzeros: nonzeroCount)
    }

    /// The mean of norm(x)^2 over the rows, plus 1 for an intercept.
    func meanRowNormSquared(intercept: Bool) -> Double {
        meanRowNormSquared + (intercept ? 1 : 0)
    }
}
