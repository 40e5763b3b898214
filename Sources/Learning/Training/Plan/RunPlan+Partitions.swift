// Divides the rows as `--partition` says, and decides the weight of each worker. The coordinator's thread uses this
// code.

internal import DataRows
internal import Measurement
package import Platform

extension RunPlan {
    /// The rows of each worker if `--partition` is given and the algorithm supports it; otherwise nil.
    func partitions() throws(InputError) -> RowPartitions? {
        guard let rule = options.partition, options.algorithm.facts.options.contains(.partition) else { return nil }
        if let groups = try rowGroups() {
            try groups.require(workers: workers)
            return RowPartitions(groups, weighsByRows: !hasEqualVotes)
        }
        let column: String? = if case .column(let name) = rule.base { name } else { nil }
        return try RowPartitions(
            rule, rowCount: problem.rowCount, values: rule.base.looksAtValues ? problem.values(ofColumn: column) : [],
            workers: workers, seed: options.seed, name: problem.summary.train.name, weighsByRows: !hasEqualVotes)
    }

    /// The groups of `by:COLUMN`; nil for other partitions.
    private func rowGroups() throws(InputError) -> RowGroups? {
        guard let column = options.partition?.groupColumn else { return nil }
        if let known = options.attached.rowGroups { return known }
        return try RowGroups(column: column, floats: problem.values(ofColumn: column))
    }

    /// The largest factor by which any worker's steps are scaled, when workers are weighted by their numbers of rows.
    ///
    /// The factor is 1 in three cases: the workers have about equally many rows, steps use the mean gradient, or the
    /// weights are applied when models are averaged.
    func largestWeightOfStep(of algorithm: (any TrainingAlgorithm)?) throws(InputError) -> Double {
        guard options.partition?.hasUnequalSizes == true, options.algorithm.facts.evaluates != .rank0,
            !options.stepRule.optimizer.facts.isAdaptive,
            (algorithm as? any MessageAlgorithm)?.exchange.weighsModels == false,
            let partitions = try partitions()
        else { return 1 }
        return (0..<workers).map(partitions.weight(of:)).max() ?? 1
    }

    /// Whether all workers get the same weight although their row counts differ. A robust aggregation rule needs this,
    /// because it would mistake the scaled vectors of large workers for an attack.
    fileprivate var hasEqualVotes: Bool {
        options.partition?.hasUnequalSizes == true && options.algorithm.facts.canUse(.aggregate)
            && options.exchange.aggregate ?? .mean != .mean
    }
}

extension TrainingRun {
    /// A note for the user if the workers have very different numbers of rows, but the run cannot weight the workers
    /// accordingly; otherwise nil. Such a run minimises the mean of the workers' losses instead of the mean loss over
    /// all rows.
    package static func whyWorkersCountEqually(
        problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> String? {
        guard options.partition?.hasUnequalSizes == true else { return nil }
        let plan = try RunPlan.checked(problem, workers: workers, options)
        let effect = "each worker counts the same, however many rows it has"
        if plan.hasEqualVotes, let rule = options.exchange.aggregate {
            return "with \(Setting.aggregate) \(rule) \(effect)"
        }
        if options.algorithm.type is any FederatedAlgorithm.Type, options.algorithm.facts.evaluates.countsUpdates {
            return "in \(options.algorithm.name) each upload counts the same, however many rows its client has"
        }
        guard case .byMessages(let algorithm) = plan.executionMode(of: try options.algorithm.make(for: plan)),
            !algorithm.exchange.weighsModels
        else { return nil }
        // Adam normalises each worker's gradient, which cancels the worker's weight.
        let optimizer = options.stepRule.optimizer.facts
        if optimizer.isAdaptive && options.algorithm.facts.optimizesOwnGradient {
            return "in \(options.algorithm.name) with \(Setting.optimizer) \(optimizer.name) \(effect)"
        }
        // During many local steps, a model approaches the minimum of its own rows, however its steps are weighted.
        guard algorithm.exchange.period > 1 else { return nil }
        return "in \(options.algorithm.name) \(effect), unless the step size is small"
    }
}
