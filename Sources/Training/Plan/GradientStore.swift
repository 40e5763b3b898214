// Chooses how a worker stores the gradients that are not applied yet. Any thread may use it.

/// The form in which gradients wait for their update.
enum GradientStore: Sendable {
    /// One derivative for each row of a linear model.
    case derivatives(LinearProblem)
    /// The values at the coordinates of a minibatch's rows.
    case coordinates(any SparseRowProblem)
    /// d floats.
    case vectors
}

extension RunPlan {
    /// The store for gradients on their way to servers that can apply them coordinate by coordinate. Clipping needs the
    /// norm of a whole vector, an optimizer changes every coordinate, and messages are whole vectors.
    func gradientStore(for servers: ModelServers) -> GradientStore {
        if options.stepRule.needsOptimizer { return .vectors }
        if let linear = capabilities.linear, hasLockedWindows, options.stepRule.clipNorm == nil {
            return .derivatives(linear)
        }
        return servers.isSingleWindow ? sparseRows.map(GradientStore.coordinates) ?? .vectors : .vectors
    }

    /// The problem, if each gradient in `store` is that of one rating, and no probe needs the numbers of the rows.
    func singleRatings(in store: GradientStore) -> RatingsProblem? {
        guard case .coordinates(let problem) = store, options.batchSize == 1, options.gradientProbe == nil else {
            return nil
        }
        return problem as? RatingsProblem
    }

    /// The store for gradients that their own worker holds back.
    var storeOfDelayedGradients: GradientStore {
        guard let sparseRows, !options.stepRule.needsOptimizer else { return .vectors }
        if let linear = capabilities.linear, options.batchSize == 1 { return .derivatives(linear) }
        return .coordinates(sparseRows)
    }

    /// The problem, if `SparseGradients` can compute its gradients and takes less memory than vectors. Computations are
    /// timed with whole vectors, and larger minibatches are summed in double precision.
    private var sparseRows: (any SparseRowProblem)? {
        guard let problem = capabilities.sparseRows, problem.hasSparseGradients, options.stepRule.clipNorm == nil,
            !options.keepsComputeTrace, !options.clock.sendsMessages, !keepsRoundingErrors, options.batchSize <= 1_024,
            options.batchSize * problem.largestRow.parameters <= problem.parameterCount
        else { return nil }
        return problem
    }

    /// Whether steps contain a multiple of x, from a penalty or weight decay, so that workers keep rounding errors.
    var keepsRoundingErrors: Bool {
        !options.algorithm.facts.evaluates.countsUpdates
            && (problem.hasPenalty || options.stepRule.appliedWeightDecay > 0)
    }
}
