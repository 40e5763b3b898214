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

/// A step size with a number for `auto`.
struct ResolvedStepSize {
    var size: StepSize
    /// Why `auto` is smaller than for one worker; nil if it is not.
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
        let alone = try automaticStepSize(of: algorithm) / largestWeightOfStep(of: algorithm)
        let decay = options.stepRule.weightDecay
        let automatic = decay > 0 ? 1 / (1 / alone + decay) : alone
        let size = try resolved(automatic)
        let tau = staleness ?? (algorithm as? any StaleAlgorithm)?.expectedStaleness(workers: workers) ?? 0
        // `automaticStepSize` is at most 1 / L, so small delays need no estimate of L.
        guard automatic * tau > problem.automaticStepSize else { return ResolvedStepSize(size: size) }
        let curvature = try capabilities.inPlace?.largestCurvature() ?? 1 / problem.automaticStepSize
        guard automatic * curvature * tau > 1 else { return ResolvedStepSize(size: size) }
        return ResolvedStepSize(
            size: try resolved(1 / (curvature * tau)),
            limit: RunRecord.StepLimit(
                unlimitedStepSize: size.start ?? automatic, curvature: curvature, expectedStaleness: tau))
    }

    /// `auto` for gradients that are not stale.
    private func automaticStepSize(of algorithm: (any TrainingAlgorithm)?) throws(InputError) -> Double {
        let facts = options.algorithm.facts
        if let own = try (algorithm as? any AutomaticStepChooser)?.automaticStepSize() { return own }
        if options.stepRule.usesAdam { return AdamMoments.usualStepSize }
        // A network's step size suits the usual batch. With noisier gradients, models that nobody waits for diverge.
        if facts.evaluates == .windows, capabilities.layers?.parameters.count ?? 1 > 1 {
            return problem.automaticStepSize * options.shareOfUsualBatch
        }
        if facts.automaticStep != .forRows { return problem.automaticStepSize }
        if facts.stepsAlongRows, let problem = capabilities.inPlace, problem.canStepInPlace {
            return problem.automaticInPlaceStepSize
        }
        return problem.automaticRowStepSize
    }
}

extension RunRecord {
    /// Why the step size `auto` was lowered to 1 / (curvature x expected staleness).
    public struct StepLimit: Codable, Sendable, Equatable {
        /// The step size `auto` of one worker.
        public let unlimitedStepSize: Double
        /// The estimated largest eigenvalue of the objective's second derivative.
        public let curvature: Double
        /// The mean tau that was expected.
        public let expectedStaleness: Double

        /// `isAssumed` says that the curvature is only the inverse of the step size `auto`.
        func figure(isAssumed: Bool) -> AlgorithmFigure {
            AlgorithmFigure(
                "stepLimit", self,
                text: """
                    stale gradients need a smaller step than one worker's \(.number(unlimitedStepSize, digits: 3)): \
                    1 / (\(isAssumed ? "assumed " : "")curvature \(.number(curvature, digits: 3)) \
                    x tau \(.number(expectedStaleness, digits: 3)))
                    """, isRemark: true)
        }
    }
}
