// Defines the forms in which a gradient waits until it is applied.

/// The format in which a gradient is stored until it is applied.
enum GradientStore: Sendable {
    /// One derivative for each row of a linear model.
    case derivatives(LinearProblem)
    /// Sparse values, only at the coordinates that the rows of a minibatch touch.
    case coordinates(any SparseRowProblem)
    /// Dense vectors with one float per parameter.
    case vectors

    /// The problem, if the gradients are the coordinates of ratings.
    var ratings: RatingsProblem? {
        if case .coordinates(let problem) = self { problem as? RatingsProblem } else { nil }
    }
}

/// An algorithm that applies gradients later than it computes them.
protocol StoresGradients {
    var store: GradientStore { get }
}

extension RunPlan {
    /// Whether each row's sparse gradient may include that row's share of the L2 penalty (`RowPenalty`).
    var spreadsPenaltyOverGradients: Bool {
        options.stepRule.hasSparseOptimizer && options.stepRule.optimizer.facts.isAdaptive
    }

    /// Whether workers carry rounding errors over to the next step. They do if a penalty or weight decay adds a
    /// multiple of x to each step.
    var keepsRoundingErrors: Bool {
        !options.algorithm.facts.evaluates.countsUpdates
            && (problem.hasPenalty || options.stepRule.appliedWeightDecay > 0)
    }
}
