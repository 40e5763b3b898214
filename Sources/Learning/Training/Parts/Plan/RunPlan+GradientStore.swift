// Chooses how a worker stores gradients until they are applied.

internal import Messaging
internal import Platform

extension RunPlan {
    /// The format for gradients that are sent to `servers`. It is sparse where possible. Dense vectors are needed
    /// for optimizers that change every coordinate, and between processes.
    func gradientStore(for servers: ModelServers) -> GradientStore {
        let rule = options.stepRule
        if let linear = capabilities.linear, hasLockedWindows, !rule.needsOptimizer, rule.clipNorm == nil {
            return .derivatives(linear)
        }
        guard servers.isSingleWindow else { return .vectors }
        // The server spreads a large model's penalty over the rows, as with `derivatives`.
        if hasLargeModel, !rule.needsOptimizer, rule.clipNorm == nil, let problem = rowsOfShortGradients {
            return .coordinates(problem)
        }
        return storeOfCoordinates
    }

    /// The format for a server whose own rule works coordinate by coordinate.
    var storeOfCoordinates: GradientStore {
        rowsOfSparseGradients(mayClip: hasLargeModel).map(GradientStore.coordinates) ?? .vectors
    }

    /// The format for gradients that a worker delays on purpose.
    var storeOfDelayedGradients: GradientStore {
        guard let sparseRows = rowsOfSparseGradients(mayClip: false) else { return .vectors }
        if let linear = capabilities.linear, options.batchSize == 1, !options.stepRule.needsOptimizer {
            return .derivatives(linear)
        }
        return .coordinates(sparseRows)
    }

    /// The problem, if `SparseGradients` can make the run's steps. `mayClip` allows clipping with plain SGD, whose norm
    /// is then summed in another order than that of a dense vector.
    private func rowsOfSparseGradients(mayClip: Bool) -> (any SparseRowProblem)? {
        let rule = options.stepRule
        let isPlain = !rule.needsOptimizer && (mayClip || rule.clipNorm == nil) && !keepsRoundingErrors
        guard let problem = rowsOfShortGradients, problem.hasSparseGradients || spreadsPenaltyOverGradients,
            isPlain || rule.hasSparseOptimizer
        else { return nil }
        return problem
    }

    /// The problem, if the gradients of its sparse rows are shorter than dense vectors, and stay in one process.
    private var rowsOfShortGradients: (any SparseRowProblem)? {
        guard let problem = capabilities.sparseRows, options.clock.processes == nil else { return nil }
        let batchSize = options.batchSize
        let row = problem.largestRow
        // An optimizer's gradient has each parameter only once.
        if options.stepRule.hasSparseOptimizer {
            return batchSize.multiplied(by: row.runs) <= problem.parameterCount ? problem : nil
        }
        // Dense vectors sum larger minibatches in double precision, so the bits would differ.
        return batchSize <= 1_024 && batchSize * row.parameters <= problem.parameterCount ? problem : nil
    }
}
