// Decides whether ranks take sparse steps, and whether they sum lists of nonzeros.

internal import Collectives
internal import DataRows
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

extension RunPlan {
    /// The problem, if ranks can take sparse steps, and if listing the nonzeros of this many `minibatches` takes less
    /// time than passing over all parameters. The machine plays no part in this choice.
    func listedRows(listing minibatches: Int = 1) -> (any ListsGradients)? {
        guard let rows = capabilities.listedRows, obstacleToSparseSteps == nil, problem.parameterCount <= UInt32.max,
            listingCost(of: rows) * Double(minibatches) <= Double(problem.parameterCount)
        else { return nil }
        return rows
    }

    /// The time for the list of one minibatch, as the number of parameters that a dense step handles in that time.
    /// `Bench/Programs/sparse-steps --bits` compares lists with dense messages for models of any size.
    func listingCost(of rows: any ListsGradients) -> Double {
        let shape = rows.listShape
        return Double(options.batchSize) * (shape.entriesPerRow + 1) * (8 + Double(shape.width) / 2)
    }

    /// The option that makes every step of a rank dense; nil if there is none.
    var obstacleToSparseSteps: Setting? {
        let rule = options.stepRule
        // A federated client resets all of its optimizer's state in each round.
        if rule.optimizer.skipsZeros && !(options.algorithm.type is any FederatedAlgorithm.Type) {
            if rule.weightDecay != 0 { return .weightDecay }
            let penalty = capabilities.listedRows?.listShape.penalty ?? 0
            return penalty > 0 ? .l2 : nil
        }
        if rule.momentum != 0 { return .momentum }
        if rule.optimizer != .sgd { return .optimizer }
        guard let shape = capabilities.listedRows?.listShape else { return nil }
        if rule.weightDecay != 0 && !shape.isScalable { return .weightDecay }
        // All models must shrink by the same factor: see `SparseDescent`.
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
        // These algorithms weight the models instead, if the shares differ by more: see `ModelWeights`.
        let weighsModels = options.algorithm.facts.averaged != nil
        if options.partition == nil && sharesOfFiles == nil || options.partition == PartitionRule(.iid) {
            return rowCount.isMultiple(of: workers) || rowCount / workers >= 100
        }
        return weighsModels && rowCount / workers >= 100
    }

    /// Says that `obstacle` makes the steps dense, and names an optimizer that would not.
    func noteOnDenseSteps(causedBy obstacle: Setting) -> String {
        let note = "\(obstacle) makes every step dense"
        guard let lazy = options.stepRule.lazyOptimizer, !(options.algorithm.type is any FederatedAlgorithm.Type)
        else { return note }
        let algorithm = options.algorithm
        let spreadsPenalty =
            options.stepRule.optimizer.facts.isAdaptive
            && (algorithm.worksOnlyInPlace || algorithm.facts.evaluates.countsUpdates)
        let hasDensePenalty = capabilities.listedRows?.listShape.penalty ?? 0 > 0 && !spreadsPenalty
        let condition = hasDensePenalty ? " without \(Setting.l2)" : ""
        return note + "; \(Setting.optimizer) \(lazy)\(condition) changes only the coordinates of the rows"
    }

    /// Whether the model is so large that a pass over it matters to a user.
    var hasLargeModel: Bool { problem.parameterCount >= 1 << 16 }

    /// Like `reducer()`, but the result sums lists of nonzeros if that is faster. The algorithm must then take sparse
    /// steps. With `steps`, the lists hold the changes of that many local steps. Otherwise they hold gradients.
    func reducerOfSparseSteps(changesOf steps: Int? = nil) throws(InputError) -> any Reducer {
        let dense = try reducer()
        let isModel = options.clock.kind.isModel
        let mayList = !options.exchange.sendsZeros && (!timesNonzeros || dense.isExact)
        guard mayList, reducerSettings.isEmpty, options.exchange.collective != Pattern.allGather.rawValue else {
            return dense
        }
        let plain = try plainSum()
        let hasOwners =
            steps == nil && hasLockedWindows && workers >= OwnedSum.fewestWorkers
            && plain.name == AllReduceAlgorithm.direct.rawValue
        // An owner handles its own list and about as many entries of others.
        guard let rows = listedRows(listing: hasOwners ? 2 : workers.multiplied(by: steps ?? 1)) else { return dense }
        let lists = ListSum(
            rows, by: plain, pricedAs: isModel ? dense : nil, omitsZeros: omitsZeros, changedSteps: steps, for: self)
        return hasOwners ? try OwnedSum(rows, like: lists) : lists
    }
}

extension RankPlan {
    /// Says that the run's codec sends `factor` times as many bytes as lists of nonzeros, and how to send those.
    func remarkOnLists(shorterBy factor: Double) -> FigureText {
        """
        the codec sends about \(.number(factor, digits: 2)) times as many bytes as plain lists of nonzeros, which \
        gradient-aggregation sends without a codec
        """
    }

    /// The setting that causes the passes, or makes them rarer.
    var remedyForPasses: String {
        let options = run.options
        if options.exchange.sendsZeros { return "\(Setting.denseMessages) causes the passes" }
        if let obstacle { return run.noteOnDenseSteps(causedBy: obstacle) }
        let hasPeriod = listedRows != nil && options.algorithm.facts.hasSetting("period")
        return hasPeriod
            ? "\(options.algorithm.facts.name):period=\(max(32, exchange.period.multiplied(by: 4))) makes fewer passes"
            : "a larger \(Setting.batchSize) makes fewer passes"
    }

    /// The option without which this algorithm could take sparse steps.
    private var obstacle: Setting? {
        let rule = run.options.stepRule
        guard store != nil || algorithm is any StepsSparsely else { return nil }
        if let obstacle = run.obstacleToSparseSteps { return obstacle }
        guard listedRows == nil, store != nil || federation != nil else { return nil }
        if run.capabilities.listedRows?.listShape.penalty ?? 0 > 0 { return .l2 }
        if rule.weightDecay != 0 { return .weightDecay }
        return rule.clipNorm != nil && federation == nil ? .clipGradient : nil
    }
}
