// Decides whether steps in shared memory stay sparse under an optimizer or clipping.

internal import Measurement
internal import Platform

/// Decides which coordinates a step of `hogwild` or `sgd` touches, if it has an optimizer or is clipped.
struct InPlaceSparsity {
    /// A minibatch whose rows have at most this many features together takes sparse steps, even if these need more
    /// memory than dense ones. With more features, it does so only up to an eighth of the parameter count.
    private static let fewFeatures = 1 << 22

    private let run: RunPlan
    private let rule: StepRule

    /// Nil for other algorithms, and for plain SGD without clipping.
    init?(_ run: RunPlan) {
        guard let rule = run.inPlaceStepRule else { return nil }
        self.run = run
        self.rule = rule
    }

    /// The problem, if `AdagradStep` makes the steps.
    var adagradProblem: LinearProblem? {
        let isAdagradOnRows = rule.optimizer.facts.sumsSquares && rule.clipNorm == nil && run.options.rowsPerUpdate == 1
        return isAdagradOnRows ? run.capabilities.linear : nil
    }

    /// Whether a step changes only the coordinates that its rows touch.
    var skipsZeros: Bool { !rule.needsOptimizer || rule.hasSparseOptimizer }

    /// The problem, if a step reads and writes only the coordinates of its rows.
    var sparseRows: (any SparseRowProblem)? { causeOfDenseSteps == nil ? run.capabilities.sparseRows : nil }

    /// Whether each step follows from the derivatives of one sparse row, and needs no copy of the parameters.
    var stepsAlongRows: Bool {
        guard let problem = sparseRows else { return false }
        return run.options.rowsPerUpdate == 1 && problem.hasSparseGradients && run.options.attached.gradientProbe == nil
    }

    /// The record's remark if an option makes the steps on a large, sparse model dense.
    var remarkOnDenseSteps: AlgorithmFigure? {
        guard let cause = causeOfDenseSteps, run.hasLargeModel, run.capabilities.listedRows != nil else { return nil }
        let note = run.noteOnDenseSteps(causedBy: cause)
        return AlgorithmFigure("denseStepsBy", cause.name, text: "\(note)", isRemark: true)
    }

    /// The option that makes the steps on sparse rows dense; nil if they stay sparse.
    private var causeOfDenseSteps: Setting? {
        if !skipsZeros { return rule.momentum != 0 ? .momentum : .optimizer }
        // Importance sampling, a variant of the row order, wraps the problem in one without `sparseRows`.
        guard let problem = run.capabilities.sparseRows else { return .order }
        if !problem.hasSparseGradients && !run.spreadsPenaltyOverGradients { return .l2 }
        let features = run.options.rowsPerUpdate.multiplied(by: problem.largestRow.runs)
        return features > max(problem.parameterCount / 8, Self.fewFeatures) ? .batchSize : nil
    }
}
