// Decides whether a run takes sparse steps, which read and change only the parameters of their rows.

internal import DataRows
internal import Messaging
internal import Platform

/// An algorithm that applies gradients later than it computes them.
protocol StoresGradients {
    /// The problem, if each gradient waits as a `SparseGradient`; nil for dense vectors.
    var sparseRows: (any SparseRowProblem)? { get }
}

extension RunPlan {
    /// In larger minibatches, the terms of a parameter are summed before they reach x. Each alone could be so small
    /// that it is rounded away.
    static let mostUnmergedRows = 1_024

    /// The time to apply a gradient without a list, as a share of `listingCost`.
    private static let unlistedCost = 0.25

    /// The one rule that chooses sparse or dense steps: whether handling the lists of this many `minibatches` takes
    /// less time than a pass over all parameters. The machine plays no part in it, and it changes no mathematics.
    private func areSparseStepsFaster(on rows: any ListsGradients, minibatches: Double) -> Bool {
        listingCost(of: rows) * minibatches <= Double(problem.parameterCount)
    }

    /// The problem, if ranks take sparse steps in which each handles the lists of this many `minibatches`.
    func listedRows(listing minibatches: Int = 1) -> (any ListsGradients)? {
        guard let rows = capabilities.listedRows, obstacleToSparseSteps == nil, problem.parameterCount <= UInt32.max,
            areSparseStepsFaster(on: rows, minibatches: Double(minibatches))
        else { return nil }
        return rows
    }

    /// The problem, if workers add each `SparseGradient` to a model of this process, without a list. An update consists
    /// of this many `minibatches`. `spreadsPenalty` says whether plain steps spread the penalty over the rows.
    func steppedRows(spreadsPenalty: Bool, minibatches: Int = 1) -> (any SparseRowProblem)? {
        guard let rows = capabilities.sparseRows, let listed = capabilities.listedRows, options.clock.processes == nil,
            obstacleToSparseGradients(spreadsPenalty: spreadsPenalty) == nil, !replaysDenseSteps(on: rows)
        else { return nil }
        // A dense step would not spread a penalty. And a single row has no parameter twice, so it is never too long.
        let isAlwaysSparse = !rows.hasSparseGradients || options.rowsPerUpdate.multiplied(by: minibatches) == 1
        let cost = Self.unlistedCost * Double(minibatches)
        return isAlwaysSparse || areSparseStepsFaster(on: listed, minibatches: cost) ? rows : nil
    }

    /// Whether the run replays one that took dense steps. Sparse steps would round differently, and spread a penalty.
    private func replaysDenseSteps(on rows: any SparseRowProblem) -> Bool {
        guard let order = options.replay else { return false }
        // Processes send dense vectors.
        if let hasProcesses = order.value(RecordedOrder.processesKey) { return hasProcesses == "true" }
        // An order from before 0.11 does not say, so apply the rules that its run had.
        if options.stepRule.needsOptimizer {
            return options.batchSize.multiplied(by: rows.mostRunsPerRow) > problem.parameterCount
        }
        return order.value("gradients") == "vectors" && !hasLargeModel
    }

    /// The option that keeps `steppedRows` from being sparse; nil if there is none.
    func obstacleToSparseGradients(spreadsPenalty: Bool) -> Setting? {
        let rule = options.stepRule
        if rule.needsOptimizer && !rule.hasSparseOptimizer { return rule.momentum != 0 ? .momentum : .optimizer }
        // Importance sampling, a variant of the row order, wraps the problem in one without `sparseRows`.
        guard let rows = capabilities.sparseRows else { return .order }
        // An optimizer gets each row's share of the penalty in the gradient, so its steps must be bounded. Plain steps
        // take that share apart from the gradient, where clipping would miss it.
        let maySpread = rule.needsOptimizer ? rule.optimizer.facts.isAdaptive : spreadsPenalty && rule.clipNorm == nil
        return rows.hasSparseGradients || maySpread ? nil : .l2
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
        // A row itself takes about as long as one of its entries. The dense part occurs once.
        let entries = Double(options.rowsPerUpdate) * (shape.entriesPerRow + 1) + Double(shape.denseCount / shape.width)
        // An entry costs as much as 8 dense parameters, plus half of one for each of its floats.
        let costPerEntry = 8 + Double(shape.width) / 2
        return entries * costPerEntry
    }

    /// The approximate memory of one `SparseGradient`.
    func usualGradientBytes(of rows: any ListsGradients) -> Int {
        let shape = rows.listShape
        let rule = options.stepRule
        let hasRuns = rule.needsOptimizer || rule.clipNorm != nil || rows.storedRows == nil
        let batchSize = Double(options.rowsPerUpdate)
        let entries = hasRuns ? min(batchSize * shape.entriesPerRow, Double(problem.parameterCount / shape.width)) : 0
        // A row or an entry has its floats, and up to 16 bytes that say where it belongs. Empty lists take a kilobyte.
        return Int(min(0x1p60, (batchSize + entries) * Double(4 * shape.width + 16))) + 4 * shape.denseCount + 1_024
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

    /// Whether workers carry rounding errors over to the next step. They do if a penalty or weight decay adds a
    /// multiple of x to each step.
    var keepsRoundingErrors: Bool {
        !options.algorithm.facts.evaluates.countsUpdates
            && (problem.hasPenalty || options.stepRule.appliedWeightDecay > 0)
    }

    /// Whether the model is so large that a pass over it matters to a user.
    var hasLargeModel: Bool { problem.parameterCount >= 1 << 16 }
}
