// Explains why a run cannot weight its workers by their rows. The coordinator's thread uses this code.

internal import DataRows
package import Platform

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
        if options.algorithm.kind.isFederated, options.algorithm.facts.evaluates.countsUpdates {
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
