// Gives the step size `auto` its value for a problem, an algorithm and N workers. The coordinator's thread uses it.

public import Measurement
internal import Platform
internal import SwitchModel

/// What the step size `auto` has to know about the steps of an algorithm.
struct StepFacts {
    /// The algorithm's own value, which replaces that of the problem.
    var ownSize: Double?
    /// The mean tau of workers with cores of their own; nil if the algorithm never has stale gradients.
    var staleness: Double?
    /// The rows whose mean a step follows, if the algorithm otherwise has the step size of single rows.
    var rowsInMean: Int?
    /// How many times the curvature of a network with the squared loss counts, if state or messages repeat a step that
    /// has overshot. `Bench/default-steps` checks it.
    var curvatureFactor: Double?
}

/// An algorithm whose steps differ from plain ones in a way that changes the step size `auto`.
protocol AdjustsAutomaticStep {
    func stepFacts(workers: Int) throws(InputError) -> StepFacts
}

/// A step size with a number for `auto`.
struct ResolvedStepSize {
    var size: StepSize
    /// Why `auto` is smaller than usual; nil if it is not.
    var limit: RunRecord.StepLimit?
}

extension RunPlan {
    /// The step size with a number for `auto`: a base value, or the smallest limit that is below it. `staleness`
    /// overrides the tau that the algorithm expects.
    func resolvedStepSize(
        of algorithm: (any TrainingAlgorithm)? = nil, staleness: Double? = nil
    ) throws(InputError) -> ResolvedStepSize {
        if options.stepSize.start != nil { return ResolvedStepSize(size: options.stepSize) }
        let steps = try (algorithm as? any AdjustsAutomaticStep)?.stepFacts(workers: workers) ?? StepFacts()
        let (network, weight) = (try capabilities.networkCurvature?(), try largestWeightOfStep(of: algorithm))
        let decay = options.stepRule.optimizer.facts.decouplesWeightDecay ? 0 : options.stepRule.appliedWeightDecay
        /// A worker with many rows takes longer steps, and weight decay counts as part of the curvature.
        func scaled(_ size: Double) -> Double { decay > 0 ? 1 / (1 / (size / weight) + decay) : size / weight }
        let own = steps.ownSize ?? options.stepRule.optimizer.facts.stepSize
        let base = own ?? usualStepSize(rowsInMean: steps.rowsInMean)
        var (size, reason) = (scaled(base), RunRecord.StepLimit?.none)

        /// With the squared loss, a step beyond 2 / curvature overshoots, and that enlarges the next one.
        func overshoot() throws(InputError) -> (Double, RunRecord.StepLimit)? {
            guard own == nil else { return nil }
            let curvature =
                if let network { self.curvature(of: steps, network) } else {
                    try curvatureOfSteepestMinibatch(steps.rowsInMean)
                }
            guard base * curvature > 2 else { return nil }
            return (scaled(2 / curvature), .init(unlimitedStepSize: base, curvature: curvature, expectedStaleness: 0))
        }
        /// With a constant delay tau, steps along a direction of curvature L oscillate and grow from gamma L tau = pi / 2 on.
        func delay() throws(InputError) -> (Double, RunRecord.StepLimit)? {
            let tau = staleness ?? steps.staleness ?? 0
            // This is at most 1 / L, so small delays need no estimate of L.
            var safe = problem.automaticStepSize
            // In a network, the overshoot on long rows adds to that of the delay.
            if let network {
                safe = 1 / (max(1 / safe, network.ofAllRows) + self.curvature(of: steps, network) / max(1, tau))
            }
            guard size * tau > safe else { return nil }
            let curvature = try capabilities.inPlace?.largestCurvature() ?? 1 / safe
            guard size * curvature * tau > 1 else { return nil }
            return (
                1 / (curvature * tau),
                .init(unlimitedStepSize: StepSize.rounded(size), curvature: curvature, expectedStaleness: tau)
            )
        }
        // Each limit returns nil unless it is below the size so far.
        for limit in [overshoot, delay] {
            if let lower = try limit() { (size, reason) = (lower.0, lower.1) }
        }
        return ResolvedStepSize(
            size: try options.stepSize.resolved(automatic: size, for: problem.summary.train.name), limit: reason)
    }

    /// The curvature that the steepest row gives its minibatch, with a third more for the other rows; 0 if gradients are bounded.
    private func curvatureOfSteepestMinibatch(_ rowsInMean: Int?) throws(InputError) -> Double {
        let facts = options.algorithm.facts
        if facts.automaticStep == .forGradients && !facts.options.contains(.batchSize) { return 0 }
        let sharesStep = facts.isDataParallel && facts.evaluates == .rank0 && !facts.takesRounds
        let rows = min(options.rowsPerUpdate, max(1, rowCount / workers)) * (sharesStep ? workers : 1)
        return try (capabilities.steepestRow?() ?? 0) * 4 / 3 / Double(max(rows, rowsInMean ?? 1))
    }

    /// The curvature that the steps of a network with the squared loss meet. It counts twice if
    /// workers race, because a delay of one step already halves the stable step size.
    private func curvature(of steps: StepFacts, _ curvature: NetworkCurvature) -> Double {
        let (facts, type) = (options.algorithm.facts, options.algorithm.type)
        let sharesModel =
            steps.staleness != nil || facts.evaluates == .rank0 && !(type is any FederatedAlgorithm.Type)
        let usesAllRows = facts.automaticStep == .forGradients && !facts.options.contains(.batchSize)
        let batch = usesAllRows ? problem.rowCount : options.batchSize
        return (steps.curvatureFactor ?? (facts.isRacing ? 2 : 1))
            * curvature.ofSteps(batchSize: batch, rowsOfModel: problem.rowCount / (sharesModel ? 1 : workers))
    }

    /// The mean of B rows allows B times the step of one row, up to the step of the whole gradient.
    private func usualStepSize(rowsInMean: Int?) -> Double {
        let usual = stepSizeOfProblem
        return rowsInMean.map { max(usual, min(usual * Double($0), problem.automaticStepSize)) } ?? usual
    }

    /// The problem's `auto` for the kind of steps that the algorithm makes.
    private var stepSizeOfProblem: Double {
        let facts = options.algorithm.facts
        // A network's step size suits the usual batch. With noisier gradients, models that nobody waits for diverge.
        if facts.evaluates == .windows, capabilities.layers?.parameters.count ?? 1 > 1 {
            return problem.automaticStepSize * options.shareOfUsualBatch
        }
        if facts.automaticStep != .forRows { return problem.automaticStepSize }
        if facts.stepsAlongRows, let problem = capabilities.inPlace, problem.canStepInPlace {
            return problem.automaticInPlaceStepSize
        }
        // A network's step size suits 64 rows. With single rows it would diverge, or learn nothing.
        if facts.stepsAlongRows, capabilities.inPlace != nil {
            return problem.automaticStepSize * min(1, Double(options.batchSize) / 64)
        }
        return problem.automaticRowStepSize
    }
}

extension RunRecord {
    /// Why the step size `auto` was lowered to 1 / (curvature x expected staleness), or to 2 / curvature if the
    /// staleness is not the reason.
    public struct StepLimit: Codable, Sendable, Equatable {
        /// The step size `auto` of one worker.
        public let unlimitedStepSize: Double
        /// The estimated largest eigenvalue of the objective's second derivative.
        public let curvature: Double
        /// The mean tau that was expected; 0 if the limit is that of the problem's curvature.
        public let expectedStaleness: Double

        /// `isAssumed` says that the curvature is only the inverse of the step size `auto`.
        func figure(isAssumed: Bool) -> AlgorithmFigure {
            let ofProblem: FigureText = """
                this problem needs a smaller step than the usual \(.number(unlimitedStepSize, digits: 3)): \
                2 / curvature \(.number(curvature, digits: 3))
                """
            let ofStaleness: FigureText = """
                stale gradients need a smaller step than one worker's \(.number(unlimitedStepSize, digits: 3)): \
                1 / (\(isAssumed ? "assumed " : "")curvature \(.number(curvature, digits: 3)) \
                x tau \(.number(expectedStaleness, digits: 3)))
                """
            return AlgorithmFigure(
                "stepLimit", self, text: expectedStaleness > 0 ? ofStaleness : ofProblem, isRemark: true
            ).summarised(
                under: .stepSize,
                as: expectedStaleness > 0 ? "lowered for stale gradients" : "lowered for this problem's curvature")
        }
    }
}
