// Runs algorithms on one vector in shared memory, segment by segment. The coordinator's thread runs this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Measurement
internal import Platform

/// The setup of a run in shared memory: its problem, its model and its threads.
struct InPlaceSetup {
    let plan: RunPlan
    let problem: any InPlaceProblem
    let stepSize: StepSize
    let team: WorkerTeam
    let stop: StopRequest
    let model: SharedParameters
    /// The last model that was saved as the run's result. It starts as the initial model.
    let kept: SharedParameters
    let evaluator: any ProblemEvaluator
    /// One model for each worker, in a control run that measures the speed without sharing. Otherwise empty.
    let privateModels: [SharedParameters]
    /// Nil for plain SGD without clipping.
    let sparsity: InPlaceSparsity?
    let optimizers: InPlaceOptimizers

    init(
        _ plan: RunPlan, _ problem: any InPlaceProblem, _ stepSize: StepSize, team: WorkerTeam, stop: StopRequest
    ) throws(InputError) {
        self.plan = plan
        self.problem = problem
        self.stepSize = stepSize
        self.team = team
        self.stop = stop
        model = try SharedParameters(count: problem.parameterCount)
        kept = try SharedParameters(count: problem.parameterCount)
        let privateModelCount = plan.options.attached.controlModels == .oneForEachWorker ? team.count : 0
        privateModels = try (0..<privateModelCount).map { _ throws(InputError) in
            try SharedParameters(count: problem.parameterCount)
        }
        sparsity = InPlaceSparsity(plan)
        optimizers = try InPlaceOptimizers(for: plan, workers: plan.options.algorithm.facts.isSerial ? 1 : team.count)
        model.interleave(overNodes: team.placement.replicaNodes)
        evaluator = try plan.blending(problem.makeEvaluator(team: team))
        if plan.options.gradientNorm != .never { try evaluator.layOutNorm(parameterCount: problem.parameterCount) }
        optimizers.sharedState?.interleave(overNodes: team.placement.replicaNodes)
    }

    /// Like `InPlaceProblem.makeSteps`, with the run's optimizer.
    func makeSteps(spreadsPenalty: Bool) throws(InputError) -> StepMaker {
        let plain = try problem.makeSteps(spreadsPenalty: spreadsPenalty)
        guard let adagrad = optimizers.adagrad else { return plain }
        return AdagradStep.maker(like: plain, adagrad, squares: optimizers.builtIn.map(\.state))
    }

    /// The model that a worker trains.
    func model(of rank: Int) -> SharedParameters { privateModels.isEmpty ? model : privateModels[rank] }

    /// The step sizes of `schedule` within one epoch.
    func steps(of schedule: StepSize, epoch: Int) -> EpochStepSize {
        let sizes = schedule.during(epoch: epoch)
        guard schedule.annealing != nil else { return sizes }
        let options = plan.options
        let workers = Double(plan.workers)
        let updatesPerEpoch = (Double(problem.rowCount) / workers / Double(options.rowsPerUpdate)).rounded(.up)
        let updatesPerWorker = options.steps.map(Double.init) ?? updatesPerEpoch * Double(options.epochs)
        return sizes.falling(until: workers * updatesPerWorker * options.attached.annealedShare)
    }

    /// The initial model x_0; empty if it is all zeros.
    static func start(_ plan: RunPlan) throws(InputError) -> [Float] {
        plan.options.startParameters == nil && plan.problem.startsAtZero ? [] : try plan.startParameters()
    }
}

/// The part of an epoch between two possible evaluations. It is the same for all workers.
struct Segment {
    /// The epoch has `count` equal segments; this is number `index`, from 0.
    let index: Int
    let count: Int
    let stepSize: EpochStepSize
    /// When the time limit ends the run, on the monotonic clock.
    var deadline: UInt64?
    /// Postpones `deadline` after a suspension; nil if it is final.
    var timeLimit: TimeLimit?
    /// The updates after which a worker has finished the run; nil if only its epochs end it.
    var steps: UInt64?
    /// The user's request to stop.
    let stop: StopRequest
    /// Set when a worker has computed a value that is not finite.
    let halt = StopRequest()
    /// Set when a worker has found that the deadline has passed.
    let expiry = StopRequest()

    /// Whether to stop before the end of the segment.
    var isOver: Bool {
        if stop.isRequested || halt.isRequested { return true }
        guard let deadline else { return false }
        let overdueSeconds = (Double(monotonicNanoseconds()) - Double(deadline)) / 1e9
        guard overdueSeconds >= 0, timeLimit?.isReached(overdueBy: overdueSeconds) ?? true else { return false }
        expiry.request()
        return true
    }

    /// The same segment for a trainer that began it at the time `start`, and reports `seconds` of it as training so
    /// far. Its deadline counts only that time.
    func counting(_ seconds: Double, since start: UInt64) -> Segment {
        let elapsedSeconds = Double(monotonicNanoseconds() - start) / 1e9
        var segment = self
        segment.deadline = deadline.map { $0.adding(seconds: elapsedSeconds - seconds) }
        return segment
    }
}

extension UInt64 {
    /// This time in nanoseconds, moved by `seconds` in either direction.
    fileprivate func adding(seconds: Double) -> UInt64 {
        let nanoseconds = Swift.max(0, Double(self) + seconds * 1e9)
        return UInt64(exactly: nanoseconds.rounded()) ?? .max
    }
}

/// A run whose workers share one vector.
///
/// It holds at most two large models at a time: the initial one is gone before one is kept, and the workers' before the
/// result is made.
final class InPlaceRunner: Runner {
    let run: InPlaceSetup
    let trainer: any SharedTrainer
    let timeLimit: TimeLimit? = TimeLimit()
    /// The checksum of the initial model; nil if that is all zeros.
    private var startChecksum: UInt64?

    init(_ algorithm: any SharedAlgorithm, _ run: InPlaceSetup) throws(InputError) {
        self.run = run
        if run.plan.options.keepsUpdateLog { try RowStepTrainer.checkUpdateLog(run) }
        trainer = try algorithm.makeTrainer(for: run)
        if let path = run.plan.options.updateLogPath {
            trainer.logUpdates(to: UpdateLogFile(path: path, hasChunks: false))
        }
        try MemoryCount.add(WorkerTeam.threadBytes, times: run.team.count)
        // The initial parameters, and later the result, are an array of floats. It needs address space next to `model`
        // and `kept`.
        if run.model.count > SharedParameters.blockLength { try MemoryCount.reserve(4 * run.model.count) }
    }

    /// Allocates the pages of the models, loads the initial model, and lets the trainer initialise its buffers.
    func fill() throws(InputError) {
        // Allocate the pages before the first evaluation reads the model. Some Linux kernels give no huge pages to
        // memory that is read before it is written.
        if usesMostPages {
            run.model.allocatePages(team: run.team)
            run.optimizers.sharedState?.allocatePages(team: run.team)
        }
        try loadStart()
        // A trial only measures speed, and keeps no model.
        if usesMostPages && !run.plan.options.attached.isTrial { run.kept.allocatePages(team: run.team) }
        switch run.plan.options.attached.controlModels {
        case .shared:
            // This touches all pages of the model before the timing begins.
            keep()
            run.model.copy(from: run.kept, team: run.team)
        case .oneForEachWorker:
            // Each worker touches its own pages, so they are on its memory node.
            run.team.run { [models = run.privateModels, start = run.model] rank in models[rank].copy(from: start) }
        case nil: break
        }
        try trainer.fill()
    }

    private func loadStart() throws(InputError) {
        let start = try InPlaceSetup.start(run.plan)
        run.model.load(start)
        startChecksum = start.isEmpty ? nil : checksum
    }

    private var checksum: UInt64 { run.model.withSpan { unsafe $0.withUnsafeBytes { unsafe Checksum.of($0) } } }

    /// Whether the model is large, and an epoch changes more parameters than the model has pages.
    private var usesMostPages: Bool {
        let changes = Double(run.problem.rowCount) * run.problem.parametersPerRow
        let count = run.model.count
        return count > SharedParameters.blockLength && changes > Double(count / SharedParameters.pageFloats)
    }

    func segmentsPerEpoch(evaluations: Int) -> Int { min(evaluations, trainer.mostSegments) }
    func segmentCount(perEpoch: Int, epochs: Int) -> Int { perEpoch * epochs + halvings }
    func isProbe(_ segment: Int) -> Bool { segment < halvings }

    /// How often the first segment is halved for extra evaluations; 0 if it is too short to be divided.
    private var halvings: Int {
        let wanted = run.plan.halvingsOfFirstSegment
        guard wanted > 0 else { return 0 }
        let isLongEnough = (trainer.mostSegments >> wanted) >= run.plan.options.evaluationsPerEpoch
        return isLongEnough ? wanted : 0
    }

    /// Locates a segment as part `index` of `count` equal parts of its epoch. The first segment may be split for extra
    /// evaluations. Each of these pieces after the first doubles the rows trained so far.
    private func place(of segment: Int, perEpoch: Int) -> (epoch: Int, index: Int, count: Int) {
        let regularSegment = segment - halvings
        if regularSegment > 0 { return (regularSegment / perEpoch, regularSegment % perEpoch, perEpoch) }
        // With 2 halvings, segments 0, 1 and 2 are the first quarter, the second quarter and the second half.
        let timesHalved = min(halvings, 1 - regularSegment)
        return (0, min(1, segment), perEpoch << timesHalved)
    }

    func train(
        segment: Int, of perEpoch: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd {
        let (epoch, index, count) = place(of: segment, perEpoch: perEpoch)
        // Computed on each use, because `prepare` may override the step size.
        var gamma: EpochStepSize { run.steps(of: trainer.stepSizeOverride?.size ?? run.stepSize, epoch: epoch) }
        if index == 0 {
            let preparation = try trainer.prepare(epoch: epoch, stepSize: gamma)
            state.orderSeconds += preparation
            state.seconds += preparation
        }
        let secondsBefore = state.seconds
        let start = monotonicNanoseconds()
        func updateState(_ seconds: Double) {
            state.seconds = secondsBefore + seconds
            state.epochs = Double(trainer.rowsDone) / Double(max(1, run.problem.rowCount))
            state.updates = trainer.updates
        }
        let limit = run.plan.options.maxSeconds
        let segment = Segment(
            index: index, count: count, stepSize: gamma,
            deadline: limit.map { start.adding(seconds: $0 - secondsBefore) }, timeLimit: timeLimit,
            steps: run.plan.options.steps.map { UInt64($0) }, stop: run.stop)
        let (seconds, isFinite) = try trainer.train(segment) {
            updateState(Double(monotonicNanoseconds() - start) / 1e9)
            progress(state.progress)
        }
        updateState(seconds)
        // The trainer does not count the time in which threads wake up, but the deadline does. A segment that the
        // deadline cut short must end the run. Otherwise the next one would begin, and the rest of this be skipped.
        if segment.expiry.isRequested, let limit {
            state.seconds = max(state.seconds, limit + (timeLimit?.suspendedSeconds ?? 0))
        }
        if !isFinite { return .notFinite }
        let hasAllSteps = segment.steps.map { trainer.updates >= $0 * UInt64(run.team.count) } ?? false
        let overdueSeconds = state.seconds - (limit ?? .infinity)
        let isOutOfTime = segment.expiry.isRequested || timeLimit?.isReached(overdueBy: overdueSeconds) == true
        return hasAllSteps || run.stop.isRequested || isOutOfTime ? .over : .goesOn
    }

    func keep() { run.kept.copyChanges(from: run.model, team: run.team) }

    var isFinite: Bool { run.model.isFinite(team: run.team) }

    var hasChanged: Bool { startChecksum.map { $0 != checksum } ?? !run.model.isZero }

    func figures(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures {
        try run.evaluator.figures(wanted, at: ofKept ? run.kept : run.model)
    }

    func finish(_ state: TrainingState, _ status: RunStatus) throws -> RunnerResult {
        let team = run.team
        run.model.copyChanges(from: run.kept, team: team)
        var result = RunnerResult(
            parameters: [], placement: (team.placement.rule.description, team.pinnedCPUs()), workers: team.count,
            batchSize: 1, samples: trainer.rowsDone,
            variesBy: run.plan.options.algorithm.facts.isRacing && team.count > 1 ? .threads : nil,
            hasExactTime: false, staleness: .serial(updates: state.updates), updateLog: [])
        result.places = team.placement.workers
        result.step = trainer.stepSizeOverride
        try trainer.complete(&result, seconds: state.seconds, status: status)
        result.figures += run.plan.inPlaceStepFigures
        if run.model.count > SharedParameters.blockLength { run.model.releasePages() }
        result.parameters = run.kept.values
        return result
    }
}

extension ProblemEvaluator {
    /// Evaluates a model in shared memory. No worker may write to it meanwhile.
    func figures(_ wanted: EvaluationFigures, at model: SharedParameters) throws(InputError) -> ModelFigures {
        try model.withSpan { x throws(InputError) in
            // If the evaluator has no direct way to the norm, it returns nil, and the whole gradient is computed.
            var norm = wanted.contains(.gradient) ? try gradientNormSquared(at: x) : nil
            var wanted = wanted
            if norm != nil { wanted.remove(.gradient) }
            var gradient = [Double](repeating: 0, count: wanted.contains(.gradient) ? x.count : 0)
            let evaluation = try evaluate(x, wanted, gradient: &gradient)
            if wanted.contains(.gradient) {
                norm = Blocks.sum(of: gradient.count) { [gradient] in gradient[$0].reduce(0) { $0 + $1 * $1 } }
            }
            return ModelFigures(
                train: evaluation.train, test: evaluation.test, penalty: evaluation.penalty, gradientNormSquared: norm)
        }
    }
}
