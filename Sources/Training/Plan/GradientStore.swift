// Chooses how a worker stores gradients until they are applied.

/// The format in which a gradient is stored until it is applied.
enum GradientStore: Sendable {
    /// One derivative for each row of a linear model.
    case derivatives(LinearProblem)
    /// Sparse values, only at the coordinates that the rows of a minibatch touch.
    case coordinates(any SparseRowProblem)
    /// Dense vectors with one float per parameter.
    case vectors
}

extension RunPlan {
    /// The format for gradients that are sent to `servers`. It is sparse where possible. Dense vectors are needed for
    /// clipping, for optimizers that change every coordinate, and for messages.
    func gradientStore(for servers: ModelServers) -> GradientStore {
        if options.stepRule.needsOptimizer { return .vectors }
        if let linear = capabilities.linear, hasLockedWindows, options.stepRule.clipNorm == nil {
            return .derivatives(linear)
        }
        return servers.isSingleWindow ? rowsOfSparseGradients.map(GradientStore.coordinates) ?? .vectors : .vectors
    }

    /// The ratings problem, if each gradient in `store` comes from a single rating and there is no `GradientProbe`; nil
    /// otherwise.
    func singleRatings(in store: GradientStore) -> RatingsProblem? {
        guard case .coordinates(let problem) = store, options.batchSize == 1, options.attached.gradientProbe == nil
        else {
            return nil
        }
        return problem as? RatingsProblem
    }

    /// Whether a worker whose gradients have this format needs an x and a gradient with all parameters.
    func needsOwnVectors(for store: GradientStore) -> Bool {
        if case .derivatives = store { return false }
        return singleRatings(in: store) == nil || options.replay != nil
    }

    /// The format for gradients that a worker delays on purpose.
    var storeOfDelayedGradients: GradientStore {
        guard let sparseRows = rowsOfSparseGradients, !options.stepRule.needsOptimizer else { return .vectors }
        if let linear = capabilities.linear, options.batchSize == 1 { return .derivatives(linear) }
        return .coordinates(sparseRows)
    }

    /// The problem, if `SparseGradients` can compute its gradients in less memory than dense vectors take; otherwise
    /// nil. Compute traces rule out `SparseGradients`, because they time dense vectors. So do large minibatches, which
    /// are summed in double precision.
    var rowsOfSparseGradients: (any SparseRowProblem)? {
        guard let problem = capabilities.sparseRows, problem.hasSparseGradients, options.stepRule.clipNorm == nil,
            !options.keepsComputeTrace, !options.clock.sendsMessages, !keepsRoundingErrors, options.batchSize <= 1_024,
            options.batchSize * problem.largestRow.parameters <= problem.parameterCount
        else { return nil }
        return problem
    }

    /// Whether workers carry rounding errors over to the next step. They do if a penalty or weight decay adds a
    /// multiple of x to each step.
    var keepsRoundingErrors: Bool {
        !options.algorithm.facts.evaluates.countsUpdates
            && (problem.hasPenalty || options.stepRule.appliedWeightDecay > 0)
    }
}
