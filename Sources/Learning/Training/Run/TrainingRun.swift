// Controls a training run: its epochs, evaluations and stop rules, the kept model and the record. The coordinator's
// thread runs it; worker threads run the algorithm.

internal import DataRows
package import Losses
public import Measurement
public import Platform
package import SwitchModel

/// The result of a run.
public struct TrainingResult: Sendable {
    /// The run's settings, evaluations, speed and staleness, as `--json` writes them.
    public package(set) var record: RunRecord
    /// The parameters of the kept model.
    public let parameters: [Float]
    /// One entry per update, in no particular order, if a log was requested and the algorithm keeps one.
    public let updateLog: [UpdateLogEntry]
    /// The log, if it went to a file instead. The caller must commit it.
    package let updateLogFile: UpdateLogFile?
    /// The order of the updates, if it was requested.
    public let order: RecordedOrder?
    /// The seconds of each minibatch computation, by worker, if they were requested; see `ComputeTrace`.
    /// They do not include a straggler's busy loop.
    public let computeTrace: [[Double]]
    /// The first messages and computations of the ranks, up to `TrainingOptions.keptEvents`.
    package let timeline: Timeline?
    /// The final state of the optimizer, if it was requested.
    package internal(set) var optimizerState: OptimizerState? = nil
    /// The length of the run (see `TrainingOptions.stepSizeSumPerRow`), if it had the step size that a pilot has found.
    package var pilotedLength: Double? = nil
}

/// Thrown if the host program stops answering. `result` has the model at that time, with the status `interrupted`.
package struct AbandonedRun: Error, CustomStringConvertible {
    package let result: TrainingResult
    /// The default description would print every parameter.
    package var description: String { "the run was cancelled" }
}

/// One run of an algorithm on a problem.
public final class TrainingRun {
    private let plan: RunParts
    let runner: any Runner
    private let stop: StopRequest
    private let estimatedMemoryBytes: Int
    /// Called with true when training begins or continues, and with false when it pauses for an evaluation or ends.
    var timing: ((_ isTraining: Bool) -> Void)?
    /// With MPI: called after each evaluation, with the record that the run would have if it were interrupted now.
    package var checkpoint: ((RunRecord) -> Void)?

    /// Prepares a run of N workers. Call `run` to start it.
    ///
    /// Throws if the options or settings are invalid, if the codec does not suit the algorithm, if a worker would have
    /// no rows, or if the run needs more memory than there is. All of this is checked before memory is allocated.
    ///
    /// - `team`: the threads that evaluate. For algorithms in shared memory they are also the workers.
    /// - `ranks`: the threads of the ranks, as many as `rankCount` says. If nil, the run starts these threads on the
    ///   CPUs of `team`, and `team` must have that many threads. Under the virtual clock one thread runs all ranks.
    public init(
        problem: any MinibatchProblem, workers: Int, team: WorkerTeam, ranks: WorkerTeam? = nil,
        options: TrainingOptions, stop: StopRequest = StopRequest()
    ) throws(InputError) {
        var options = options
        if options.attached.optimizerState != nil || options.attached.returnsOptimizerState {
            options.attached.optimizers = RunOptimizers(startingAt: options.attached.optimizerState)
        }
        plan = try RunParts.resolve(problem, workers: workers, options, team: team)
        self.stop = stop
        (runner, estimatedMemoryBytes) = try plan.layOut(team: team, ranks: ranks, stop: stop)
        try runner.fill()
        options.attached.optimizers?.restore()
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
            problem: problem, workers: workers, team: team(options.clock.evaluators(workers: workers)),
            ranks: ranks.map { count throws(InputError) in try team(count) }, options: options, stop: stop)
    }

    /// The number of threads that the ranks of a run need. Nil for algorithms in shared memory, for replays and under
    /// the virtual clock.
    package static func rankCount(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> Int? {
        try RunPlan.checked(problem, workers: workers, options).rankThreads()
    }

    /// The number of epochs in a run. If its length is given in rounds or steps, a partial epoch counts as one.
    package static func epochs(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> Int {
        try RunPlan(problem: problem, workers: workers, options: options).epochCount()
    }

    /// The initial step size of a run, with `auto` resolved to a number.
    package static func firstStepSize(
        of problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions
    ) throws(InputError) -> Double? {
        try RunParts.resolve(problem, workers: workers, options).step.size.start
    }

    /// A note for the user if the workers have very different numbers of rows, but the run cannot weight the workers
    /// accordingly; otherwise nil. Such a run minimises the mean of the workers' losses instead of the mean loss over
    /// all rows.
    package static func whyWorkersCountEqually(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> String? {
        guard options.partition?.hasUnequalSizes == true else { return nil }
        return try RunPlan.checked(problem, workers: workers, options).whyWorkersCountEqually()
    }

    /// Throws if `l2`, the weight of the penalty norm(w)^2 / 2, is negative or not finite.
    public static func check(penalty l2: Double) throws(InputError) { try RunPlan.check(penalty: l2) }

    /// Throws the same errors as `init`, without allocating the run's buffers. Use it to check several runs before the
    /// first one starts.
    public static func check(
        problem: any MinibatchProblem, workers: Int, evaluators: Int, options: TrainingOptions
    ) throws(InputError) {
        _ = try RunNeeds(problem: problem, workers: workers, evaluators: evaluators, options: options)
    }

    /// Trains. `progress` is called on the calling thread from time to time, and after every evaluation.
    ///
    /// Throws if a rank fails. NaN or infinite values do not throw: the run then ends with the status `diverged`.
    public func run(progress: (TrainingProgress) -> Void = { _ in }) throws -> TrainingResult {
        let options = plan.run.options
        plan.announceBeginning()
        runner.keep()
        var state = try TrainingState(
            options: options, hasHeldOutRows: plan.run.problem.summary.test != nil,
            minorityShare: { (plan.run.problem as? any SampledProblem)?.minorityShare }, evaluated)
        state.showsProbes = plan.run.showsProbes
        do {
            return try run(&state, progress)
        } catch  where plan.run.capabilities.host?.queue.isCancelled == true {
            // The host program computes the losses, so the model can no longer be evaluated.
            if runner.isFinite && state.appendUnevaluated() { runner.keep() }
            throw AbandonedRun(result: try finish(state, .interrupted))
        }
    }

    private func evaluated(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures {
        try Stage.evaluating.time { () throws(InputError) in try runner.figures(wanted, ofKept: ofKept) }
    }

    /// Trains from the first evaluation to the end, one segment at a time. An evaluation may follow each segment.
    private func run(_ state: inout TrainingState, _ progress: (TrainingProgress) -> Void) throws -> TrainingResult {
        let options = plan.run.options
        let host = plan.run.capabilities.host
        progress(state.progressWithPoint)
        let segmentsPerEpoch = runner.segmentsPerEpoch(evaluations: max(1, options.evaluationsPerEpoch))
        let segmentCount = runner.segmentCount(perEpoch: segmentsPerEpoch, options)
        saveCheckpoint(state)
        var status = state.hasReachedTarget ? RunStatus.targetReached : nil
        var segment = 0
        while status == nil && segment < segmentCount {
            if host?.endsRun == true {
                try state.complete(evaluated)
                status = .stoppedEarly
                break
            }
            timing?(true)
            let end = try Stage.training.time {
                try runner.trainAwake(plan.run, segment: segment, of: segmentsPerEpoch, &state, progress)
            }
            timing?(false)
            segment += 1
            let pointsBefore = state.points.count
            let isLast = segment == segmentCount || end == .over
            status = try state.append(
                finite: end != .notFinite, isModelFinite: { runner.isFinite }, isLast: isLast,
                isProbe: runner.isProbe(segment - 1), stop: stop,
                keep: runner.keep, evaluated)
            let hasNewPoint = state.points.count > pointsBefore
            progress(hasNewPoint ? state.progressWithPoint : state.progress)
            if end == .over { status = status ?? .completed }
            if hasNewPoint { saveCheckpoint(state) }
        }
        let finalStatus = try state.status(status ?? .completed, changed: runner.hasChanged, evaluated)
        return try finish(state, finalStatus)
    }

    /// Ends the workers, and returns the result with all that a saved model needs.
    private func finish(_ state: TrainingState, _ status: RunStatus) throws -> TrainingResult {
        let state = state.withoutSuspensions
        var runnerResult = try runner.finish(state, status)
        runnerResult.parameters = try plan.run.blended(runnerResult.parameters)
        var finished = result(state, status, runnerResult)
        let attached = plan.run.options.attached
        if attached.returnsOptimizerState && status != .diverged {
            finished.optimizerState = attached.optimizers?.state(parameters: plan.run.problem.parameterCount)
        }
        return finished
    }

    /// Joins the run that process 0 starts with `run`. Only the other MPI processes call this.
    package func follow() throws {
        plan.announceBeginning()
        try runner.follow()
    }

    private func saveCheckpoint(_ state: TrainingState) {
        guard let checkpoint, let soFar = runner.checkpoint(state) else { return }
        checkpoint(result(state, .interrupted, soFar).record)
    }

    private func recordedSettings(_ result: RunnerResult, _ step: ResolvedStepSize) -> RunRecord.Settings {
        let options = plan.run.options
        let summary = plan.run.problem.summary
        var settings = RunRecord.Settings(
            algorithm: options.algorithm.description, objective: summary.objective, l2: summary.l2,
            intercept: summary.intercept, workers: result.workers, placement: result.placement.policy,
            cpus: result.placement.cpus, order: options.orderVariant?.rawValue ?? plan.run.order.rawValue,
            batchSize: result.batchSize, stepSize: step.size.description, epochs: options.epochs, seed: options.seed,
            targetLoss: options.targetLoss, maxSeconds: options.maxSeconds, patience: options.patience)
        settings.algorithmSettings = options.algorithm.values.merging(plan.chosenSettings) { _, chosen in chosen }
        return settings
    }

    /// Makes the record from the plan, the evaluations in `state`, and the runner's `result`.
    private func result(_ state: TrainingState, _ status: RunStatus, _ result: RunnerResult) -> TrainingResult {
        let options = plan.run.options
        let summary = plan.run.problem.summary
        let step = result.step ?? plan.step
        let settings = recordedSettings(result, step)
        // If a signal or a real-time limit ended the run, the seed does not determine its length.
        let variationOfEnd: RunRecord.Variation? =
            if status == .interrupted {
                .signal
            } else if status == .timeLimit && !result.hasExactTime {
                .clock
            } else {
                nil
            }
        var record = RunRecord(
            settings: settings, train: plan.run.trainingRows, test: summary.test,
            variesBy: result.variesBy ?? variationOfEnd, status: status, points: state.points,
            keptPoint: state.keptPoint, updates: state.updates, samples: result.samples, seconds: state.seconds,
            orderSeconds: state.orderSeconds, staleness: result.staleness, exchange: result.exchange)
        if let target = options.targetAccuracy {
            record.targetAccuracy = target
            let point = state.points.first(where: options.isTarget)
            record.secondsToTarget = point?.seconds
            record.epochsToTarget = point?.epoch
            record.updatesToTarget = point?.updates
        }
        record.completeMeanAtTarget()
        record.state(plan.traits)
        record.probes = state.probes.isEmpty ? nil : state.probes
        record.rounds = options.algorithm.facts.takesRounds ? options.rounds : nil
        record.updatesAreRounds = plan.updatesAreRounds ? true : nil
        for figure in options.figuresOfSteps { record.add(figure) }
        record.evaluationSeconds = state.evaluationSeconds
        let followsEpochs = options.evaluationsPerEpoch == 1 && options.stepsPerEvaluation == nil
        record.epochsPerEvaluation = followsEpochs ? options.epochsPerEvaluation : nil
        record.sampledRows = state.sampledRows
        record.shuffleSeconds = plan.shuffleSeconds
        record.partition = result.partition
        record.workerLosses = result.workerLosses
        record.evaluationSeconds += result.evaluationSeconds
        record.staleness.fitLaw()
        record.staleness.note(result.places, cpuCount: Affinity.processCPUCount)
        addFigures(of: result, step, to: &record)
        // If each process has its own file, no process knows all labels, so there is no constant baseline.
        if options.attached.files == nil, let loss = plan.run.capabilities.constantLoss?(false), loss.isFinite {
            record.constantLoss = loss
        }
        record.estimatedMemoryBytes = estimatedMemoryBytes
        return TrainingResult(
            record: record, parameters: result.parameters, updateLog: result.updateLog,
            updateLogFile: result.updateLogFile, order: result.order,
            computeTrace: result.computeTrace, timeline: result.timeline)
    }

    /// Adds the named values that only some algorithms and problems report.
    private func addFigures(of result: RunnerResult, _ step: ResolvedStepSize, to record: inout RunRecord) {
        let stepLimit = step.limit?.figure(isAssumed: plan.run.capabilities.isHosted)
        let hostPasses = plan.run.capabilities.host?.figureOfPasses
        for figure in result.figures + [stepLimit, hostPasses].compactMap(\.self) { record.add(figure) }
        for figure in plan.run.capabilities.figures { record.add(figure) }
        if let shares = result.timeline?.activities?.shares {
            record.add(AlgorithmFigure(TimeShares.key, Array(shares.prefix(result.workers))))
        }
    }
}
