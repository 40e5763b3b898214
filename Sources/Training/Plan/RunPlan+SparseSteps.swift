// Decides whether ranks take sparse steps, and whether they sum lists of nonzeros.

internal import Collectives
internal import Messaging
internal import Platform
internal import SwitchModel

extension RunPlan {
    /// The problem, if ranks can take sparse steps, and if listing the nonzeros of this many `minibatches` takes less
    /// time than passing over all parameters. The machine plays no part in this choice.
    func sparseRows(listing minibatches: Int = 1) -> (any SparseRowProblem)? {
        guard let rows = capabilities.sparseRows, obstacleToSparseSteps == nil, problem.parameterCount <= UInt32.max,
            listingCost(of: rows) * Double(minibatches) <= Double(problem.parameterCount)
        else { return nil }
        return rows
    }

    /// The time for the list of one minibatch, as the number of parameters that a dense step handles in that time.
    /// `Bench/Programs/sparse-steps --bits` compares lists with dense messages for models of any size.
    func listingCost(of rows: any SparseRowProblem) -> Double {
        let shape = rows.listShape
        return Double(options.batchSize) * (shape.entriesPerRow + 1) * (8 + Double(shape.width) / 2)
    }

    /// The option that makes every step of a rank dense; nil if there is none.
    var obstacleToSparseSteps: Setting? {
        let rule = options.stepRule
        if rule.needsOptimizer {
            if rule.momentum != 0 { return .momentum }
            return rule.weightDecay != 0 ? .weightDecay : .optimizer
        }
        if rule.clipNorm != nil { return .clipGradient }
        // A trace times dense gradients, and large minibatches are summed in double precision.
        if options.keepsComputeTrace { return .computeTrace }
        if options.batchSize > 1_024 { return .batchSize }
        // The penalty must shrink all models by the same factor: see `SparseDescent`.
        guard capabilities.sparseRows?.listShape.penalty ?? 0 > 0 else { return nil }
        if !options.faults.isNone { return .faults }
        let sumsInEveryStep = options.algorithm.facts.evaluates == .rank0 && !options.algorithm.facts.isRacing
        let isUneven = options.partition != nil || sharesOfFiles != nil || hasUnequalSmallShares
        return !sumsInEveryStep && isUneven ? .l2 : nil
    }

    /// Whether the workers' shares of the rows, and so the weights of their penalties, differ by over a thousandth.
    private var hasUnequalSmallShares: Bool { !rowCount.isMultiple(of: workers) && rowCount / workers < 1_000 }

    /// Like `reducer()`, but the result sums lists of nonzeros if that is faster. The algorithm must then take sparse
    /// steps. With `steps`, the lists hold the changes of that many local steps. Otherwise they hold gradients.
    func reducerOfSparseSteps(changesOf steps: Int? = nil) throws(InputError) -> any Reducer {
        let dense = try reducer()
        let isModel = options.clock.kind.isModel
        // A modelled clock can only time a codec that runs.
        let mayList = !options.exchange.sendsZeros && (!isModel || options.clock.codecTime == .none || dense.isExact)
        guard mayList, reducerSettings.isEmpty, options.exchange.collective != Pattern.allGather.rawValue,
            let rows = sparseRows(listing: workers.multiplied(by: steps ?? 1))
        else { return dense }
        return ListSum(
            rows, by: try plainSum(), pricedAs: isModel ? dense : nil, omitsZeros: omitsZeros,
            sumsChanges: steps != nil, for: self)
    }
}

extension RankPlan {
    /// The number of a worker's steps for each pass over the model; nil if the run makes no such passes, or if another
    /// part of the run may hide them.
    var stepsPerPass: Int? {
        // In a smaller model, a pass is too short to matter to a user.
        guard !run.options.clock.kind.isModel, run.problem.parameterCount >= 1 << 18,
            !exchange.sendsLists, federation == nil, run.options.algorithm.facts.options.contains(.batchSize),
            !run.options.algorithm.facts.isSerial
        else { return nil }
        if let server = gradientServer { return if case .vectors = server.store { 1 } else { nil } }
        return sparseRows == nil ? 1 : exchange.period
    }

    /// The setting that causes the passes, or makes them rarer.
    var remedyForPasses: String {
        let options = run.options
        if options.exchange.sendsZeros { return "\(Setting.denseMessages) causes the passes" }
        if algorithm is any StepsSparsely, let obstacle = run.obstacleToSparseSteps {
            return "\(obstacle) makes every step dense"
        }
        let hasPeriod = sparseRows != nil && options.algorithm.facts.hasSetting("period")
        return hasPeriod
            ? "\(options.algorithm.facts.name):period=\(max(32, exchange.period.multiplied(by: 4))) makes fewer passes"
            : "a larger \(Setting.batchSize) makes fewer passes"
    }
}
