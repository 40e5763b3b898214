// Chooses how a worker stores gradients until they are applied.

internal import Messaging
internal import Platform

extension RunPlan {
    /// The format for gradients that are sent to `servers`. It is sparse where possible. Dense vectors are needed
    /// for optimizers that change every coordinate, and between processes.
    func gradientStore(for servers: ModelServers) -> GradientStore {
        let rule = options.stepRule
        let hasPlainSteps = !rule.needsOptimizer && rule.clipNorm == nil
        if let linear = capabilities.linear, hasLockedWindows, hasPlainSteps { return .derivatives(linear) }
        guard servers.isSingleWindow else { return .vectors }
        // An L2 penalty would make the gradient dense. For a large model, the server spreads it over the rows instead,
        // as with `derivatives`.
        if hasLargeModel, hasPlainSteps, let problem = problemWithShortGradients { return .coordinates(problem) }
        return storeOfCoordinates
    }

    /// The format for a server whose own rule works coordinate by coordinate.
    var storeOfCoordinates: GradientStore {
        problemForSparseGradients(mayClip: hasLargeModel).map(GradientStore.coordinates) ?? .vectors
    }

    /// The format for gradients that a worker delays on purpose.
    var storeOfDelayedGradients: GradientStore {
        guard let problem = problemForSparseGradients(mayClip: false) else { return .vectors }
        if let linear = capabilities.linear, options.batchSize == 1, !options.stepRule.needsOptimizer {
            return .derivatives(linear)
        }
        return .coordinates(problem)
    }

    /// The problem, if `SparseGradients` can make the run's steps. `mayClip` allows clipping with plain SGD, whose norm
    /// is then summed in another order than that of a dense vector.
    private func problemForSparseGradients(mayClip: Bool) -> (any SparseRowProblem)? {
        let rule = options.stepRule
        let isPlain = !rule.needsOptimizer && (mayClip || rule.clipNorm == nil) && !keepsRoundingErrors
        guard let problem = problemWithShortGradients, problem.hasSparseGradients || spreadsPenaltyOverGradients,
            isPlain || rule.hasSparseOptimizer
        else { return nil }
        return problem
    }

    /// The problem, if the gradients of its sparse rows are shorter than dense vectors, and stay in one process.
    private var problemWithShortGradients: (any SparseRowProblem)? {
        guard let problem = capabilities.sparseRows, options.clock.processes == nil else { return nil }
        // Dense vectors sum larger minibatches in double precision, so the bits would differ.
        guard options.stepRule.hasSparseOptimizer || options.batchSize <= Self.mostUnmergedRows else { return nil }
        guard let shape = capabilities.listedRows?.listShape else { return nil }
        // A minibatch touches the features of its rows, and one dense part, which a dense vector has, too.
        let touched = Double(options.batchSize) * shape.entriesPerRow * Double(shape.width)
        return touched <= Double(problem.parameterCount) ? problem : nil
    }
}
