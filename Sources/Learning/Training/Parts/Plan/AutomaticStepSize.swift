// Computes the step size `auto` for a problem, an algorithm and N workers. The coordinator's thread uses this code.

internal import DataRows
internal import Measurement
internal import Platform
internal import SwitchModel

extension RunPlan {
    /// Replaces `auto` by a number: the problem's base value, lowered if curvature or staleness would make it unstable.
    /// `staleness` overrides the tau that the algorithm expects.
    func resolvedStepSize(
        of algorithm: (any TrainingAlgorithm)? = nil, staleness: Double? = nil
    ) throws(InputError) -> ResolvedStepSize {
        let isGivenAsNumber = options.stepSize.start != nil
        if isGivenAsNumber { return ResolvedStepSize(size: options.stepSize) }
        let steps = try (algorithm as? any AdjustsAutomaticStep)?.stepFacts(workers: workers) ?? StepFacts()
        let network = try capabilities.networkCurvature?()
        let weight = try largestWeightOfStep(of: algorithm)
        let decay = options.stepRule.optimizer.facts.decouplesWeightDecay ? 0 : options.stepRule.appliedWeightDecay
        /// Shrinks a step size for two reasons. Weight decay adds to the curvature, and workers with many rows multiply
        /// their steps by a weight above 1.
        func scaled(_ size: Double) -> Double { decay > 0 ? 1 / (1 / (size / weight) + decay) : size / weight }
        // The algorithm or an adaptive optimizer may have its own value for `auto`.
        let fixedSize = steps.ownSize ?? options.stepRule.optimizer.facts.stepSize
        let base = fixedSize ?? usualStepSize(rowsInMean: steps.rowsInMean)
        var size = scaled(base)
        var limit = RunRecord.StepLimit?.none

        // With the squared loss, a step size above 2 / curvature overshoots, and each overshoot enlarges the next.
        if fixedSize == nil {
            let curvature =
                if let network { effectiveCurvature(of: steps, network) } else {
                    try curvatureOfSteepestMinibatch(steps.rowsInMean)
                }
            if base * curvature > 2 {
                limit = RunRecord.StepLimit(unlimitedStepSize: base, curvature: curvature, expectedStaleness: 0)
                size = scaled(2 / curvature)
            }
        }
        // With a constant delay tau and curvature L, SGD diverges when gamma L tau exceeds pi / 2. Keep it at most 1.
        let tau = staleness ?? steps.staleness ?? 0
        if let curvature = try curvatureIfTooStale(stepSize: size, tau: tau, steps, network) {
            limit = RunRecord.StepLimit(
                unlimitedStepSize: StepSize.rounded(size), curvature: curvature, expectedStaleness: tau)
            size = 1 / (curvature * tau)
        }
        size *= try codecStepFactor(of: algorithm, isNormalised: fixedSize != nil)
        return ResolvedStepSize(
            size: try options.stepSize.resolved(automatic: size, for: problem.summary.train.name), limit: limit)
    }

    /// The curvature L, if gamma L tau exceeds 1 for this step size gamma; nil if the delay needs no smaller step.
    private func curvatureIfTooStale(
        stepSize: Double, tau: Double, _ steps: StepFacts, _ network: NetworkCurvature?
    ) throws(InputError) -> Double? {
        // An optimizer like Adagrad shortens its own steps after an overshoot.
        if options.stepRule.optimizer.facts.sumsSquares && steps.ownSize == nil { return nil }
        // The problem's automatic step size is at most 1 / L, so small delays are safe without an estimate of L.
        var safeSize = problem.automaticStepSize
        // In a neural network, the step can overshoot because of rows with a large norm as well as because of the
        // delay. So both effects are added.
        if let network {
            let delayCurvature = max(1 / safeSize, network.ofAllRows)
            let rowCurvature = effectiveCurvature(of: steps, network) / max(1, tau)
            safeSize = 1 / (delayCurvature + rowCurvature)
        }
        guard stepSize * tau > safeSize else { return nil }
        let curvature = try capabilities.inPlace?.largestCurvature() ?? 1 / safeSize
        return stepSize * curvature * tau > 1 ? curvature : nil
    }

    /// Whether each step follows the gradient of all rows, so that there are no minibatches.
    private var stepsAlongFullGradient: Bool {
        let facts = options.algorithm.facts
        return facts.automaticStep == .forGradients && !facts.options.contains(.batchSize)
    }

    /// The curvature of a minibatch that contains the row with the largest curvature. That row contributes its
    /// curvature divided by the batch size, and the other rows are assumed to add a third of this. The result is 0 if
    /// gradients are bounded, or if steps use all rows.
    private func curvatureOfSteepestMinibatch(_ rowsInMean: Int?) throws(InputError) -> Double {
        let facts = options.algorithm.facts
        if stepsAlongFullGradient { return 0 }
        let averagesAllWorkers = facts.isDataParallel && facts.evaluates == .rank0 && !facts.takesRounds
        let rowsOfWorker = min(options.rowsPerUpdate, max(1, rowCount / workers))
        let rowsInStep = max(rowsOfWorker * (averagesAllWorkers ? workers : 1), rowsInMean ?? 1)
        let steepestRow = try capabilities.steepestRow?() ?? 0
        return steepestRow * 4 / 3 / Double(rowsInStep)
    }

    /// The effective curvature for the steps of a neural network with the squared loss. It is doubled for asynchronous
    /// workers, because a delay of one step already halves the stable step size.
    private func effectiveCurvature(of steps: StepFacts, _ curvature: NetworkCurvature) -> Double {
        let facts = options.algorithm.facts
        let sharesModel =
            steps.staleness != nil || (facts.evaluates == .rank0 && !options.algorithm.kind.isFederated)
        let batchSize = stepsAlongFullGradient ? problem.rowCount : options.batchSize
        let rowsOfModel = problem.rowCount / (sharesModel ? 1 : workers)
        let safetyFactor = steps.curvatureFactor ?? (facts.isRacing ? 2 : 1)
        return safetyFactor * curvature.ofSteps(batchSize: batchSize, rowsOfModel: rowsOfModel)
    }

    /// The step size `auto` before any limits, for the kind of steps that the algorithm makes.
    private func usualStepSize(rowsInMean: Int?) -> Double {
        let facts = options.algorithm.facts
        let rows = Double(rowsInMean ?? options.rowsPerUpdate)
        /// Averaging B rows allows B times the step size for one row, but no more than that for the full gradient.
        func averaging(_ ofRow: Double) -> Double { max(ofRow, min(ofRow * rows, problem.automaticStepSize)) }
        // A neural network's step size assumes the usual batch size. With smaller batches, asynchronously averaged
        // models would diverge.
        let layerCount = capabilities.layers?.parameters.count ?? 1
        let averagesAsynchronously = facts.evaluates == .windows
        if averagesAsynchronously, layerCount > 1 {
            return problem.automaticStepSize * options.derived.shareOfUsualBatch
        }
        if facts.automaticStep != .forRows { return problem.automaticStepSize }
        if facts.stepsAlongRows, let inPlace = capabilities.inPlace, inPlace.canStepInPlace {
            return averaging(inPlace.automaticInPlaceStepSize)
        }
        // A neural network's step size assumes batches of 64 rows. With single rows it would diverge, or learn nothing.
        if facts.stepsAlongRows, capabilities.inPlace != nil {
            return problem.automaticStepSize * min(1, rows / 64)
        }
        return averaging(problem.automaticRowStepSize)
    }

    /// The largest factor by which any worker's steps are scaled, when workers are weighted by their numbers of rows.
    ///
    /// The factor is 1 in three cases: the workers have about equally many rows, steps use the mean gradient, or the
    /// weights are applied when models are averaged.
    func largestWeightOfStep(of algorithm: (any TrainingAlgorithm)?) throws(InputError) -> Double {
        guard options.partition?.hasUnequalSizes == true, options.algorithm.facts.evaluates != .rank0,
            !options.stepRule.optimizer.facts.isAdaptive,
            (algorithm as? any MessageAlgorithm)?.exchange.weighsModels == false,
            let partitions = try partitions()
        else { return 1 }
        return (0..<workers).map(partitions.weight(of:)).max() ?? 1
    }
}
