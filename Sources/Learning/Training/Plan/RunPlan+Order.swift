// Applies `--order flip-flop` and `--order importance` to a run. The coordinator's thread uses this code.

internal import DataRows
internal import Platform

extension RunPlan {
    /// The plan with the order and the problem that its `orderVariant` needs. Throws if the run cannot use the variant.
    func varyingOrder() throws(InputError) -> RunPlan {
        guard let variant = options.orderVariant else { return self }
        let isImportance = variant == .importance
        let conflicts = [
            (options.recordsOrder, "\(Setting.recordOrder)"), (options.replay != nil, "\(Setting.replay)"),
            (isImportance && options.partitioning != nil, "\(Setting.partition)"),
        ]
        for (isGiven, other) in conflicts where isGiven {
            throw InputError(at: "\(Setting.order) \(variant.rawValue)", "cannot be combined with \(other)")
        }
        var options = options
        options.order = variant.base
        let varied: any MinibatchProblem = isImportance ? try ImportanceProblem(problem) : problem
        return RunPlan(problem: varied, workers: workers, options: options)
    }

    /// Applies the run's `orderVariant` and `reshufflesRows` to a newly created schedule.
    func vary(_ schedule: RowSchedule) {
        schedule.reversesOddEpochs = options.orderVariant == .flipFlop
        schedule.reshufflesRows = options.attached.reshufflesRows
        schedule.distribution = capabilities.rowDistribution
    }

    /// Throws if rows are drawn by importance sampling. Algorithms that cannot weight their gradients call this.
    func refuseImportance() throws(InputError) {
        guard options.orderVariant == .importance else { return }
        throw InputError(
            at: "\(Setting.order) importance",
            "cannot be combined with \(Setting.algorithm) \(options.algorithm.name)")
    }
}
