// Derives the facts of a run whose workers update the model in shared memory.

internal import Measurement
internal import Platform

extension RunPlan {
    /// The step rule of `hogwild` or `sgd`. Nil for plain SGD without clipping, and for other algorithms.
    var inPlaceStepRule: StepRule? {
        var rule = options.stepRule
        // These algorithms do not support the run's weight decay, but only an optimizer's own.
        rule.weightDecay = 0
        let supportsOptimizers = options.algorithm.worksOnlyInPlace && options.algorithm.facts.canUse(.optimizer)
        let changesSteps = rule.needsOptimizer || rule.clipNorm != nil
        return supportsOptimizers && changesSteps ? rule : nil
    }

    /// The record's entries for `inPlaceStepRule`. A run of ranks has the momentum and the clipping in its `exchange`.
    var inPlaceStepFigures: [AlgorithmFigure] {
        guard let rule = inPlaceStepRule else { return [] }
        var figures: [AlgorithmFigure] = []
        if let sharing = optimizerStateSharing, workers > 1 {
            figures.append(AlgorithmFigure("optimizerState", sharing.rawValue))
        }
        let momentum = rule.appliedMomentum
        if momentum.mu != 0 {
            figures += [AlgorithmFigure("momentum", momentum.mu), AlgorithmFigure("nesterov", momentum.isNesterov)]
        }
        if let norm = rule.clipNorm { figures.append(AlgorithmFigure("clipNorm", norm)) }
        if let remark = InPlaceSparsity(self)?.remarkOnDenseSteps { figures.append(remark) }
        return figures
    }

    /// Whether workers in shared memory can change the model straight from their rows, with a `RowStep`.
    var hasRowSteps: Bool {
        guard capabilities.inPlace?.canStepInPlace == true else { return false }
        guard let sparsity = InPlaceSparsity(self) else { return true }
        return sparsity.adagradProblem != nil
    }

    /// Whether workers in shared memory can train on replicas, whose merges are damped for plain SGD.
    var allowsReplicas: Bool { inPlaceStepRule == nil }

    /// Whether workers that update a model in place need logs: for a timeline, or to be slowed down.
    var logsInPlace: Bool {
        needsLogs && options.algorithm.type is any LoggedAlgorithm.Type
    }
}
