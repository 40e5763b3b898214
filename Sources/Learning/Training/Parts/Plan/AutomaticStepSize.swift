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
        if options.stepSize.start != nil { return ResolvedStepSize(size: options.stepSize) }
        let steps = try (algorithm as? any AdjustsAutomaticStep)?.stepFacts(workers: workers) ?? StepFacts()
        let network = try capabilities.networkCurvature?()
        let weight = try largestWeightOfStep(of: algorithm)
        let decay = options.stepRule.optimizer.facts.decouplesWeightDecay ? 0 : options.stepRule.appliedWeightDecay
        /// Shrinks a step size for two reasons. Weight decay adds to the curvature, and workers with many rows multiply
        /// their steps by a weight above 1.
        func scaled(_ size: Double) -> Double { decay > 0 ? 1 / (1 / (size / weight) + decay) : size / weight }
        let fixedSize = steps.ownSize ?? options.stepRule.optimizer.facts.stepSize
        let base = fixedSize ?? usualStepSize(rowsInMean: steps.rowsInMean)
        var size = scaled(base)
        var reason = RunRecord.StepLimit?.none

        /// The limit for the squared loss: a step size above 2 / curvature overshoots, and each overshoot enlarges the
        /// next.
        func overshoot() throws(InputError) -> (Double, RunRecord.StepLimit)? {
            guard fixedSize == nil else { return nil }
            let curvature =
                if let network { self.curvature(of: steps, network) } else {
                    try curvatureOfSteepestMinibatch(steps.rowsInMean)
                }
            guard base * curvature > 2 else { return nil }
            return (scaled(2 / curvature), .init(unlimitedStepSize: base, curvature: curvature, expectedStaleness: 0))
        }
        /// The limit for stale gradients. With a constant delay tau and curvature L, SGD diverges when gamma L tau
        /// exceeds pi / 2.
        func delay() throws(InputError) -> (Double, RunRecord.StepLimit)? {
            if options.stepRule.optimizer.facts.sumsSquares && steps.ownSize == nil { return nil }
            let tau = staleness ?? steps.staleness ?? 0
            // The problem's automatic step size is at most 1 / L, so small delays are safe without an estimate of L.
            var safeSize = problem.automaticStepSize
            // In a neural network, the step can overshoot because of rows with a large norm as well as because of the
            // delay. So both effects are added.
            if let network {
                safeSize = 1 / (max(1 / safeSize, network.ofAllRows) + self.curvature(of: steps, network) / max(1, tau))
            }
            guard size * tau > safeSize else { return nil }
            let curvature = try capabilities.inPlace?.largestCurvature() ?? 1 / safeSize
            guard size * curvature * tau > 1 else { return nil }
            return (
                1 / (curvature * tau),
                .init(unlimitedStepSize: StepSize.rounded(size), curvature: curvature, expectedStaleness: tau)
            )
        }
        // Each limit returns nil unless it is below the size so far.
        for limit in [overshoot, delay] {
            if let lower = try limit() {
                size = lower.0
                reason = lower.1
            }
        }
        size *= try codecStepFactor(of: algorithm, isNormalised: fixedSize != nil)
        return ResolvedStepSize(
            size: try options.stepSize.resolved(automatic: size, for: problem.summary.train.name), limit: reason)
    }

    /// The curvature of a minibatch that contains the row with the largest curvature. That row contributes its
    /// curvature divided by the batch size, and the other rows are assumed to add a third of this. The result is 0 if
    /// gradients are bounded.
    private func curvatureOfSteepestMinibatch(_ rowsInMean: Int?) throws(InputError) -> Double {
        let facts = options.algorithm.facts
        if facts.automaticStep == .forGradients && !facts.options.contains(.batchSize) { return 0 }
        let sharesStep = facts.isDataParallel && facts.evaluates == .rank0 && !facts.takesRounds
        let rows = min(options.rowsPerUpdate, max(1, rowCount / workers)) * (sharesStep ? workers : 1)
        return try (capabilities.steepestRow?() ?? 0) * 4 / 3 / Double(max(rows, rowsInMean ?? 1))
    }

    /// The effective curvature for the steps of a neural network with the squared loss. It is doubled for asynchronous
    /// workers, because a delay of one step already halves the stable step size.
    private func curvature(of steps: StepFacts, _ curvature: NetworkCurvature) -> Double {
        let facts = options.algorithm.facts
        let sharesModel =
            steps.staleness != nil || (facts.evaluates == .rank0 && !options.algorithm.kind.isFederated)
        let usesAllRows = facts.automaticStep == .forGradients && !facts.options.contains(.batchSize)
        let batch = usesAllRows ? problem.rowCount : options.batchSize
        return (steps.curvatureFactor ?? (facts.isRacing ? 2 : 1))
            * curvature.ofSteps(batchSize: batch, rowsOfModel: problem.rowCount / (sharesModel ? 1 : workers))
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
        if facts.evaluates == .windows, layerCount > 1 {
            return problem.automaticStepSize * options.derived.shareOfUsualBatch
        }
        if facts.automaticStep != .forRows { return problem.automaticStepSize }
        if facts.stepsAlongRows, let problem = capabilities.inPlace, problem.canStepInPlace {
            return averaging(problem.automaticInPlaceStepSize)
        }
        // A neural network's step size assumes batches of 64 rows. With single rows it would diverge, or learn nothing.
        if facts.stepsAlongRows, capabilities.inPlace != nil {
            return problem.automaticStepSize * min(1, rows / 64)
        }
        return averaging(problem.automaticRowStepSize)
    }
}

extension RunPlan {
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
