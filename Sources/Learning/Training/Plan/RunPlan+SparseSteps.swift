// Decides whether ranks take sparse steps. Such a step keeps its gradient as a list of nonzeros, and changes only the
// listed parameters.

internal import DataRows
internal import Messaging
internal import Platform

extension RunPlan {
    /// In larger minibatches, the terms of a parameter are summed before they reach x. Each alone could be so small
    /// that it is rounded away.
    static let mostUnmergedRows = 1_024

    /// The problem, if ranks can take sparse steps, and if listing the nonzeros of this many `minibatches` takes less
    /// time than passing over all parameters. The machine plays no part in this choice.
    func listedRows(listing minibatches: Int = 1) -> (any ListsGradients)? {
        guard let rows = capabilities.listedRows, obstacleToSparseSteps == nil, problem.parameterCount <= UInt32.max,
            listingCost(of: rows) * Double(minibatches) <= Double(problem.parameterCount)
        else { return nil }
        return rows
    }

    /// The problem's lists as (row, factor); nil unless the model is linear, and nothing needs the single nonzeros of a
    /// gradient. Clipping, optimizers and the merged lists of large minibatches do.
    var rowFactors: RowFactors? {
        let rule = options.stepRule
        guard rule.clipNorm == nil, rule.optimizer == .sgd, options.batchSize <= Self.mostUnmergedRows
        else { return nil }
        return capabilities.linear.map(RowFactors.init)
    }

    /// The time for the list of one minibatch, as the number of parameters that a dense step handles in that time.
    /// `Bench/Programs/sparse-steps --bits` compares lists with dense messages for models of any size.
    func listingCost(of rows: any ListsGradients) -> Double {
        let shape = rows.listShape
        let entries = Double(options.batchSize) * (shape.entriesPerRow + 1)
        // An entry costs as much as 8 dense parameters, plus half of one for each of its floats.
        let costPerEntry = 8 + Double(shape.width) / 2
        return entries * costPerEntry
    }

    /// The option that makes every step of a rank dense; nil if there is none.
    var obstacleToSparseSteps: Setting? {
        let rule = options.stepRule
        // A federated client resets all of its optimizer's state in each round.
        if rule.optimizer.skipsZeros && !options.algorithm.kind.isFederated {
            if rule.weightDecay != 0 { return .weightDecay }
            let penalty = capabilities.listedRows?.listShape.penalty ?? 0
            return penalty > 0 ? .l2 : nil
        }
        if rule.momentum != 0 { return .momentum }
        if rule.optimizer != .sgd { return .optimizer }
        guard let shape = capabilities.listedRows?.listShape else { return nil }
        return obstacleToSparseShrinking(shape)
    }

    /// For plain SGD: the option that keeps the penalty or weight decay from being sparse. Sparse steps apply both by
    /// shrinking one scale factor of the whole model: see `SparseDescent`.
    private func obstacleToSparseShrinking(_ shape: GradientListShape) -> Setting? {
        let rule = options.stepRule
        if rule.weightDecay != 0 && !shape.isScalable { return .weightDecay }
        // All models must shrink by the same factor.
        if (shape.penalty > 0 || rule.weightDecay != 0) && !options.faults.isNone { return .faults }
        guard shape.penalty > 0 else { return nil }
        // The penalty is part of the gradient, so clipping would scale it, too.
        if rule.clipNorm != nil { return .clipGradient }
        let sumsInEveryStep = options.algorithm.facts.evaluates == .rank0 && !options.algorithm.facts.isRacing
        return sumsInEveryStep || weighsStepsAlike ? nil : .l2
    }

    /// Whether the weights of the workers' steps, and so of their penalties, differ by at most 1%. Sparse steps give
    /// all workers the mean penalty.
    private var weighsStepsAlike: Bool {
        // If the workers' row counts differ by more, these algorithms weight the models instead: see `ModelWeights`.
        let weighsModels = options.algorithm.facts.averaged != nil
        let hasDefaultPartition = options.partition == nil && sharesOfFiles == nil
        let dividesEvenly = hasDefaultPartition || options.partition == PartitionRule(.iid)
        let isOneRowNegligible = rowCount / workers >= 100
        if dividesEvenly { return rowCount.isMultiple(of: workers) || isOneRowNegligible }
        return weighsModels && isOneRowNegligible
    }

    /// Says that `obstacle` makes the steps dense, and names an optimizer that would not.
    func noteOnDenseSteps(causedBy obstacle: Setting) -> String {
        let note = "\(obstacle) makes every step dense"
        guard let lazy = options.stepRule.lazyOptimizer, !options.algorithm.kind.isFederated
        else { return note }
        let algorithm = options.algorithm
        let spreadsPenalty =
            options.stepRule.optimizer.facts.isAdaptive
            && (algorithm.worksOnlyInPlace || algorithm.facts.evaluates.countsUpdates)
        let penalty = capabilities.listedRows?.listShape.penalty ?? 0
        let hasDensePenalty = penalty > 0 && !spreadsPenalty
        let condition = hasDensePenalty ? " without \(Setting.l2)" : ""
        return note + "; \(Setting.optimizer) \(lazy)\(condition) changes only the coordinates of the rows"
    }

    /// Whether the model is so large that a pass over it matters to a user.
    var hasLargeModel: Bool { problem.parameterCount >= 1 << 16 }
}
