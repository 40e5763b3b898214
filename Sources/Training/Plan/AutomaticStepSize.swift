// Gives the step size `auto` its value for a problem, an algorithm and N workers. The coordinator's thread uses it.

public import Measurement
internal import Platform
internal import SwitchModel

/// An algorithm that gives the step size `auto` a meaning of its own.
protocol AutomaticStepChooser {
    /// The step size `auto` for this run; nil for the problem's.
    func automaticStepSize() throws(InputError) -> Double?
}

/// An algorithm whose gradients are stale, which limits its step size.
protocol StaleAlgorithm {
    /// The mean tau of N workers with cores of their own. Default: N - 1.
    func expectedStaleness(workers: Int) -> Double
}

extension StaleAlgorithm {
    func expectedStaleness(workers: Int) -> Double { Double(workers - 1) }
}

/// An algorithm with the step size of single rows, whose steps by default follow the mean of many.
protocol RowAveragingAlgorithm {
    var rowsInMean: Int { get }
}

/// An algorithm whose state or messages repeat a step that has overshot, so that a network diverges sooner.
protocol OvershootingAlgorithm {
    /// How many times the curvature of a network with the squared loss counts. `Bench/default-steps` checks it.
    static var curvatureFactor: Double { get }
}

extension OvershootingAlgorithm {
    static var curvatureFactor: Double { 2 }
}

/// A step size with a number for `auto`.
struct ResolvedStepSize {
    var size: StepSize
    /// Why `auto` is smaller than usual; nil if it is not.
    var limit: RunRecord.StepLimit?
}

extension RunPlan {
    /// The step size with a number for `auto`. Weight decay counts as part of the curvature: 1 / (1 / auto + decay).
    ///
    /// With a constant delay tau, steps along a direction of curvature L oscillate and grow from gamma L tau = pi / 2 on. So `auto`
    /// is at most 1 / (L tau). `staleness` overrides the tau that the algorithm expects.
    func resolvedStepSize(
        of algorithm: (any TrainingAlgorithm)? = nil, staleness: Double? = nil
    ) throws(InputError) -> ResolvedStepSize {
        if options.stepSize.start != nil { return ResolvedStepSize(size: options.stepSize) }
        func resolved(_ value: Double) throws(InputError) -> StepSize {
            try options.stepSize.resolved(automatic: value, for: problem.summary.train.name)
        }
        let network = try capabilities.networkCurvature?()
        let (fresh, limit) = try automaticStepSize(of: algorithm, network)
        let alone = try fresh / largestWeightOfStep(of: algorithm)
        let decay = options.stepRule.optimizer.facts.decouplesWeightDecay ? 0 : options.stepRule.appliedWeightDecay
        let automatic = decay > 0 ? 1 / (1 / alone + decay) : alone
        let size = try resolved(automatic)
        let tau = staleness ?? (algorithm as? any StaleAlgorithm)?.expectedStaleness(workers: workers) ?? 0
        // This is at most 1 / L, so small delays need no estimate of L.
        var safe = problem.automaticStepSize
        // In a network, the overshoot on long rows adds to that of the delay.
        if let network { safe = 1 / (max(1 / safe, network.ofAllRows) + curvatureOfSteps(network) / max(1, tau)) }
        guard automatic * tau > safe else { return ResolvedStepSize(size: size, limit: limit) }
        let curvature = try capabilities.inPlace?.largestCurvature() ?? 1 / safe
        guard automatic * curvature * tau > 1 else { return ResolvedStepSize(size: size, limit: limit) }
        return ResolvedStepSize(
            size: try resolved(1 / (curvature * tau)),
            limit: RunRecord.StepLimit(
                unlimitedStepSize: size.start ?? automatic, curvature: curvature, expectedStaleness: tau))
    }

    /// `auto` for gradients that are not stale, and why it is below the problem's usual value if it is.
    private func automaticStepSize(
        of algorithm: (any TrainingAlgorithm)?, _ network: NetworkCurvature?
    ) throws(InputError) -> (size: Double, limit: RunRecord.StepLimit?) {
        if let own = try (algorithm as? any AutomaticStepChooser)?.automaticStepSize() { return (own, nil) }
        if let own = options.stepRule.optimizer.facts.stepSize { return (own, nil) }
        var usual = usualStepSize
        // The mean of B rows allows B times the step of one row, up to the step of the whole gradient.
        let rowsInMean = (algorithm as? any RowAveragingAlgorithm)?.rowsInMean
        if let rows = rowsInMean {
            usual = max(usual, min(usual * Double(rows), problem.automaticStepSize))
        }
        let curvature =
            if let network { curvatureOfSteps(network) } else { try curvatureOfSteepestMinibatch(rowsInMean) }
        guard usual * curvature > 2 else { return (usual, nil) }
        return (
            2 / curvature, RunRecord.StepLimit(unlimitedStepSize: usual, curvature: curvature, expectedStaleness: 0)
        )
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
    private func curvatureOfSteps(_ curvature: NetworkCurvature) -> Double {
        let (facts, type) = (options.algorithm.facts, options.algorithm.type)
        let sharesModel =
            type is any StaleAlgorithm.Type || facts.evaluates == .rank0 && !(type is any FederatedAlgorithm.Type)
        let usesAllRows = facts.automaticStep == .forGradients && !facts.options.contains(.batchSize)
        let batch = usesAllRows ? problem.rowCount : options.batchSize
        return ((type as? any OvershootingAlgorithm.Type)?.curvatureFactor ?? (facts.isRacing ? 2 : 1))
            * curvature.ofSteps(batchSize: batch, rowsOfModel: problem.rowCount / (sharesModel ? 1 : workers))
    }

    /// The problem's `auto` for the kind of steps that the algorithm makes.
    private var usualStepSize: Double {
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
                "stepLimit", self, text: expectedStaleness > 0 ? ofStaleness : ofProblem, isRemark: true)
        }
    }
}
