// Keeps the evaluations of a run and applies the rules that stop it, in the same way for all runners. The coordinator's
// thread uses this code.

internal import Losses
internal import Measurement
internal import Platform

/// The metrics of one model. Metrics that were not requested are nil.
struct ModelFigures {
    var train: Evaluation?
    var test: Evaluation?
    var penalty: Double
    var gradientNormSquared: Double?
    /// The distance between the workers' models, if each has its own.
    var consensusDistance: Double?
    /// Bytes sent by all ranks since the start, if they exchange messages.
    var bytesSent: Int?
    /// `bytesSent`, scaled to the model size that `--as-parameters` simulates.
    var pricedBytesSent: Double?
}

/// The evaluations of a run so far, and the rules that stop it.
struct TrainingState {
    /// Evaluates the current model, or the one that was kept last.
    typealias Evaluate = (_ figures: EvaluationFigures, _ ofKept: Bool) throws(InputError) -> ModelFigures

    private let options: TrainingOptions
    private let hasHeldOutRows: Bool
    /// One point for each evaluation. The first is the initial model.
    private(set) var points: [TrainingPoint]
    /// The probes: extra evaluations of the loss between the regular points. None of them met the target.
    private(set) var probes: [TrainingPoint] = []
    /// Whether probes are recorded as regular points.
    var showsProbes = false
    /// The index in `points` of the kept model, which the run returns.
    private(set) var keptPoint = 0
    /// The initial loss plus penalty, on the test rows if there are any. `hasDiverged` compares later values with it.
    private var valueAtStart = 0.0
    /// The time of training.
    var seconds = 0.0
    /// The part of it in which the process was suspended. No reported time includes that.
    var suspendedSeconds = 0.0
    /// The seconds by which suspensions have postponed the time limit.
    var postponedSeconds = 0.0
    var awakeSeconds: Double { seconds - suspendedSeconds }
    /// The part of `seconds` in which workers ordered their rows.
    var orderSeconds = 0.0
    /// Seconds of evaluations, which `seconds` does not include.
    private(set) var evaluationSeconds = 0.0
    /// The number of training rows that were evaluated, if it was a sample.
    private(set) var sampledRows: Int?
    /// Passes over the training rows.
    var epochs = 0.0
    /// Updates of the model.
    var updates: UInt64 = 0
    /// Completed segments.
    private var segments = 0

    /// Evaluates the initial model, which is the first one to be kept. `minorityShare` is the share of the rows outside
    /// the most frequent class.
    init(options: TrainingOptions, hasHeldOutRows: Bool, minorityShare: () -> Double?, _ evaluate: Evaluate)
        throws(InputError)
    {
        self.options = options
        self.hasHeldOutRows = hasHeldOutRows
        points = []
        let figures = try timed(wantedFigures(isEnd: true), ofKept: false, evaluate)
        valueAtStart = lossPlusPenalty(figures)
        points.append(point(figures))
        if points[0].auc != nil, options.targetAccuracy == nil, minorityShare() ?? 1 < 1 / 3 {
            points[0].prefersAUC = true
        }
        if options.targetAccuracy != nil && points[0].accuracy == nil {
            throw InputError(at: Setting("target-accuracy"), "needs a model that predicts classes")
        }
    }

    /// The state as a result shows it.
    var withoutSuspensions: TrainingState {
        var state = self
        state.seconds = awakeSeconds
        state.suspendedSeconds = 0
        return state
    }

    var hasReachedTarget: Bool { options.isTarget(points[points.count - 1]) }

    var progress: TrainingProgress {
        TrainingProgress(
            epoch: epochs, epochs: options.epochs, updates: updates, seconds: awakeSeconds,
            loss: points[points.count - 1].loss, point: nil)
    }

    /// The progress, including the point that was just added.
    var progressWithPoint: TrainingProgress {
        let last = points[points.count - 1]
        return TrainingProgress(
            epoch: epochs, epochs: options.epochs, updates: updates, seconds: awakeSeconds, loss: last.loss, point: last
        )
    }

    /// Ends a segment: evaluates the model if an evaluation is due, and returns the status with which the run stops, or
    /// nil if it continues.
    ///
    /// The status depends only on the test loss, or on the training loss if there are no test rows, not on which other
    /// figures are computed.
    ///
    /// - `finite`: whether the workers' gradients were finite.
    /// - `isModelFinite`: returns whether all parameters are finite. It reads the whole model, so it is only called for
    ///   an evaluation.
    /// - `isLast`: whether the workers have ended.
    /// - `isProbe`: whether the segment ends with a probe. It becomes a point if it meets the target.
    /// - `keep`: called to save the current model: with early stopping if it is the best so far, otherwise if it is
    ///   finite.
    mutating func append(
        finite: Bool, isModelFinite: () -> Bool, isLast: Bool, isProbe: Bool = false, stop: StopRequest,
        keep: () -> Void, _ evaluate: Evaluate
    ) throws(InputError) -> RunStatus? {
        if !isProbe { segments += 1 }
        // Without updates since the last evaluation, the metrics would not change.
        let isDue =
            (isProbe || options.isEvaluated(afterSegments: segments)) && updates > points[points.count - 1].updates
        // The last segment, and one whose gradients were not finite, are always evaluated.
        if !isLast && finite {
            if !isDue { return nil }
            if isProbe && !showsProbes, try !probeMeetsTarget(evaluate) { return nil }
        }
        let isAllFinite = finite && isModelFinite()
        // With early stopping, the last model need not be the kept one.
        let isFinalModel = isLast && options.patience == nil
        let figures = try timed(wantedFigures(isEnd: isFinalModel), ofKept: false, evaluate)
        points.append(point(figures))
        let isSound = isAllFinite ? try !hasDiverged(figures, evaluate) : false
        let status = stopStatus(isSound: isSound, isLast: isLast, stop: stop, keep: keep)
        if status != nil || isLast { try complete(evaluate) }
        return status
    }

    private mutating func probeMeetsTarget(_ evaluate: Evaluate) throws(InputError) -> Bool {
        let updatesAtLastProbe = probes.last?.updates ?? 0
        guard updates > updatesAtLastProbe else { return false }
        let wanted = hasHeldOutRows ? .heldOut : wantedFigures(isEnd: false).intersection([.training, .sample])
        let probe = point(try timed(wanted, ofKept: false, evaluate))
        if options.isTarget(probe) { return true }
        probes.append(probe)
        return false
    }

    /// Adds a point without metrics, for a model that can no longer be evaluated. Returns whether to keep that model.
    mutating func appendUnevaluated() -> Bool {
        guard updates > points[points.count - 1].updates else { return false }
        points.append(point(ModelFigures(penalty: 0)))
        if options.patience == nil { keptPoint = points.count - 1 }
        return options.patience == nil
    }

    /// Keeps the model of the newest point if it qualifies. Returns the status with which the run stops, if it does.
    private mutating func stopStatus(isSound: Bool, isLast: Bool, stop: StopRequest, keep: () -> Void) -> RunStatus? {
        if !isSound { return .diverged }
        let last = points.count - 1
        if options.patience == nil || points[last].loss < points[keptPoint].loss {
            keep()
            keptPoint = last
        }
        if hasReachedTarget { return .targetReached }
        // The workers check for signals and for the time limit themselves. So the run only ends here after the workers
        // have stopped.
        if isLast && stop.isRequested { return .interrupted }
        // A replay makes all recorded updates, however long they take.
        let isOutOfTime = options.maxSeconds.map { seconds >= $0 + postponedSeconds } ?? false
        if isLast && isOutOfTime && options.replay == nil { return .timeLimit }
        if let patience = options.patience, last - keptPoint >= patience { return .stoppedEarly }
        return nil
    }

    /// Returns the final status of the run. This is normally `status`. It is `unchanged` if the model did not change in
    /// at least one epoch of training, although its gradient is not 0. `changed` says whether the model differs from
    /// the initial one.
    func status(_ status: RunStatus, changed: Bool, _ evaluate: Evaluate) throws(InputError) -> RunStatus {
        switch status {
        case .completed, .stoppedEarly, .timeLimit:
            if changed || epochs < 1 { return status }
            let figures = try evaluate([.gradient, .training], true)
            // If the model fits its rows exactly, rounding can leave a tiny gradient.
            let negligible = figures.train?.loss == 0 ? 1e-10 : 0
            return figures.gradientNormSquared ?? .infinity <= negligible ? status : .unchanged
        case .targetReached, .interrupted, .diverged, .unchanged: return status
        }
    }

    /// Whether the loss is not finite, or so far above the initial one that the run will not recover.
    private mutating func hasDiverged(_ figures: ModelFigures, _ evaluate: Evaluate) throws(InputError) -> Bool {
        let loss = lossPlusPenalty(figures)
        guard Self.hasDiverged(to: loss, from: valueAtStart) else { return false }
        guard hasHeldOutRows, loss.isFinite else { return true }
        // One outlier among the test rows can cause such a loss. It must not end a run that fits its training rows.
        let trainLoss = try timed(.training, ofKept: false, evaluate).train?.loss ?? .nan
        // The negation makes NaN count as diverged.
        return !(trainLoss + figures.penalty <= valueAtStart)
    }

    static func hasDiverged(to loss: Double, from start: Double) -> Bool {
        let mostGrowth = 1e6
        // Without this floor, any positive loss would diverge from a start at 0.
        let leastStart = 1e-3
        return !loss.isFinite || loss > mostGrowth * max(start, leastStart)
    }

    private func lossPlusPenalty(_ figures: ModelFigures) -> Double {
        ((hasHeldOutRows ? figures.test : figures.train)?.loss ?? .nan) + figures.penalty
    }

    // MARK: Figures to compute

    /// The metrics to compute in an evaluation. `isEnd` is true at the start and at the end of the run.
    private func wantedFigures(isEnd: Bool) -> EvaluationFigures {
        let isStart = points.isEmpty
        func isDue(_ times: EvaluationTimes) -> Bool {
            switch times {
            case .every: true
            case .ends: isEnd  // the start and the end
            case .end: isEnd && !isStart
            case .never: false
            }
        }
        var figures: EvaluationFigures = hasHeldOutRows ? .heldOut : .training
        // The final evaluation always uses all rows, never a sample.
        if options.samplesTrainingRows && (!isEnd || isStart) { figures.insert(.sample) }
        if isDue(options.trainLoss) { figures.insert(.training) }
        if isDue(options.gradientNorm) { figures.insert(.gradient) }
        if isEnd || options.trainLoss == .every { figures.insert(.auc) }
        return figures
    }

    /// Adds the end-of-run metrics to the kept point. They are missing if the point was evaluated before it was known
    /// to be the final one.
    mutating func complete(_ evaluate: Evaluate) throws(InputError) {
        var missing = wantedFigures(isEnd: true)
        if points[keptPoint].sampledRows != nil {
            // The point covers only a sample of the training rows, so evaluate it again on all.
            let onAllRows = try timed(missing.union(.training), ofKept: true, evaluate)
            replaceKeptPoint(with: onAllRows)
            return
        }
        // The first point has an AUC if the problem has one at all.
        let lacksAUC = points[0].auc != nil && points[keptPoint].auc == nil
        if !lacksAUC { missing.subtract([.auc, .heldOut]) }
        let needsTrainingAUC = missing.contains(.auc) && !hasHeldOutRows
        if points[keptPoint].objective != nil && !needsTrainingAUC { missing.remove(.training) }
        if points[keptPoint].gradientNormSquared != nil { missing.remove(.gradient) }
        if missing.isEmpty { return }
        let figures = try timed(missing, ofKept: true, evaluate)
        if let train = figures.train {
            if hasHeldOutRows { points[keptPoint].trainLoss = train.loss }
            points[keptPoint].objective = train.loss + figures.penalty
        }
        points[keptPoint].auc = (hasHeldOutRows ? figures.test : figures.train)?.auc ?? points[keptPoint].auc
        points[keptPoint].gradientNormSquared = figures.gradientNormSquared ?? points[keptPoint].gradientNormSquared
    }

    /// Replaces the metrics of the kept point. Its position in the run, and what it says of the workers, stay.
    private mutating func replaceKeptPoint(with figures: ModelFigures) {
        let old = points[keptPoint]
        var new = point(figures)
        new.epoch = old.epoch
        new.updates = old.updates
        new.seconds = old.seconds
        new.consensusDistance = old.consensusDistance
        new.bytesSent = old.bytesSent
        new.pricedBytesSent = old.pricedBytesSent
        points[keptPoint] = new
    }

    private mutating func timed(
        _ figures: EvaluationFigures, ofKept: Bool, _ evaluate: Evaluate
    ) throws(InputError) -> ModelFigures {
        let start = monotonicNanoseconds()
        let result = try evaluate(figures, ofKept)
        sampledRows = result.train?.sampledRows ?? sampledRows
        evaluationSeconds += Double(monotonicNanoseconds() - start) / 1e9
        return result
    }

    private func point(_ figures: ModelFigures) -> TrainingPoint {
        let shown = (hasHeldOutRows ? figures.test : figures.train) ?? Evaluation(loss: .nan)
        var point = TrainingPoint(
            epoch: epochs, updates: updates, seconds: awakeSeconds, loss: shown.loss, accuracy: shown.accuracy,
            auc: shown.auc, r2: shown.r2, trainLoss: hasHeldOutRows ? figures.train?.loss : nil,
            objective: figures.train.map { $0.loss + figures.penalty },
            gradientNormSquared: figures.gradientNormSquared, consensusDistance: figures.consensusDistance)
        point.bytesSent = figures.bytesSent
        point.sampledRows = figures.train?.sampledRows
        point.rmse = shown.rmse
        point.figures = shown.figures
        point.pricedBytesSent = figures.pricedBytesSent
        return point
    }
}
