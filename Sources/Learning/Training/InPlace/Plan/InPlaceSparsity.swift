// Decides whether steps in shared memory stay sparse under an optimizer or clipping.

internal import Measurement
internal import Platform

/// Decides which coordinates a step of `hogwild` or `sgd` touches, if it has an optimizer or is clipped.
struct InPlaceSparsity {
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
    var sparseRows: (any SparseRowProblem)? { run.steppedRows(spreadsPenalty: false) }

    /// The record's remark if an option makes the steps on a large, sparse model dense.
    var remarkOnDenseSteps: AlgorithmFigure? {
        guard run.hasLargeModel, run.capabilities.listedRows != nil,
            let cause = run.obstacleToSparseGradients(spreadsPenalty: false)
        else { return nil }
        let note = run.noteOnDenseSteps(causedBy: cause)
        return AlgorithmFigure("denseStepsBy", cause.name, text: "\(note)", isRemark: true)
    }
}
