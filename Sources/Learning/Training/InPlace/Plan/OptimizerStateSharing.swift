// Decides whether workers in shared memory share their optimizer's state.

internal import Platform

/// The values of the setting `state`: all workers use one optimizer state, or each has its own.
enum OptimizerStateSharing: String, CaseIterable {
    case shared, own

    static let setting = SettingFacts(
        "state", default: nil,
        "the optimizer's state: `shared` by all workers, or each worker's `own`. By default, they share that of Adagrad, Adam and lazy momentum, and keep other momentum to themselves"
    )

    /// Reads the setting. Throws if the run has no such choice.
    static func check(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        guard run.options.algorithm.tree[setting.key] != nil else { return }
        let sharing: Self = try settings.choice(setting.key)
        guard let rule = run.inPlaceStepRule, rule.needsOptimizer else {
            throw InputError(
                at: settings.place, found: "state=\(sharing.rawValue) with plain SGD, which has no state",
                expected: "\(Setting.optimizer) or \(Setting.momentum)")
        }
        if sharing == .shared && !rule.optimizer.facts.hasCoordinateRule {
            throw InputError(at: settings.place, found: "state=shared with your own optimizer", expected: "state=own")
        }
    }
}

extension RunPlan {
    /// The given setting, or else the default for the optimizer. Nil unless workers in shared memory have an optimizer.
    var optimizerStateSharing: OptimizerStateSharing? {
        guard let rule = inPlaceStepRule, rule.needsOptimizer else { return nil }
        if let given = options.algorithm.tree[OptimizerStateSharing.setting.key] {
            return OptimizerStateSharing(rawValue: given.text)
        }
        // A lazy velocity moves a coordinate only when a row touches it. If each worker had its own velocity, each
        // would see few such rows, and would never apply the last gradients of a rare feature.
        let gainsBySharing = rule.optimizer.facts.isAdaptive || rule.optimizer.isLazy
        return gainsBySharing && rule.optimizer.facts.hasCoordinateRule ? .shared : .own
    }
}
