// Chooses how a worker stores gradients until they are applied.

internal import Messaging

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
    /// The format for gradients that are sent to `servers`. It is sparse where possible. Dense vectors are needed
    /// for clipping plain SGD, for optimizers that change every coordinate, and between processes.
    func gradientStore(for servers: ModelServers) -> GradientStore {
        let rule = options.stepRule
        if let linear = capabilities.linear, hasLockedWindows, !rule.needsOptimizer, rule.clipNorm == nil {
            return .derivatives(linear)
        }
        return servers.isSingleWindow ? storeOfCoordinates : .vectors
    }

    /// The format for a server whose own rule works coordinate by coordinate.
    var storeOfCoordinates: GradientStore { rowsOfSparseGradients.map(GradientStore.coordinates) ?? .vectors }

    /// The format for gradients that a worker delays on purpose.
    var storeOfDelayedGradients: GradientStore {
        guard let sparseRows = rowsOfSparseGradients else { return .vectors }
        if let linear = capabilities.linear, options.batchSize == 1, !options.stepRule.needsOptimizer {
            return .derivatives(linear)
        }
        return .coordinates(sparseRows)
    }

    /// The problem, if `SparseGradients` can compute its gradients in less memory than dense vectors take; otherwise
    /// nil. Dense vectors sum larger minibatches in double precision, so the bits would differ.
    var rowsOfSparseGradients: (any SparseRowProblem)? {
        let rule = options.stepRule
        let isPlain = !rule.needsOptimizer && rule.clipNorm == nil && !keepsRoundingErrors
        guard let problem = capabilities.sparseRows, problem.hasSparseGradients || spreadsPenaltyOverGradients,
            isPlain || rule.hasSparseOptimizer, options.clock.processes == nil, options.batchSize <= 1_024,
            options.batchSize * problem.largestRow.parameters <= problem.parameterCount
        else { return nil }
        return problem
    }

    /// Whether sparse gradients may have a `RowPenalty`.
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
