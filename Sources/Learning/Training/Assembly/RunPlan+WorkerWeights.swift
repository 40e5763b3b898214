// Explains why a run cannot weight its workers by their rows. The coordinator's thread uses this code.

internal import Platform

extension RunPlan {
    /// A phrase that says why all workers count the same; nil if the run weights them by their rows. Call this only if
    /// the workers have unequal numbers of rows.
    func whyWorkersCountEqually() throws(InputError) -> String? {
        let effect = "each worker counts the same, however many rows it has"
        if hasEqualVotes, let rule = options.exchange.aggregate {
            return "with \(Setting.aggregate) \(rule) \(effect)"
        }
        if options.algorithm.kind.isFederated, options.algorithm.facts.evaluates.countsUpdates {
            return "in \(options.algorithm.name) each upload counts the same, however many rows its client has"
        }
        guard case .byMessages(let algorithm) = executionMode(of: try options.algorithm.make(for: self)),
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
