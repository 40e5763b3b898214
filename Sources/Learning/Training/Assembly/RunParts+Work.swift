// Estimates the processor time of a run from counted work. The coordinator's thread uses this code.

internal import Messaging

extension RunParts {
    /// The processor time for one row on a typical core, summed over all ranks.
    ///
    /// It depends only on the problem and the settings, so a decision that rests on it is the same on every machine. It
    /// can be off by a factor of three.
    var nominalSecondsPerRow: Double {
        let rowsPerStep = Double(run.options.rowsPerUpdate)
        let usesMatrixProducts = run.capabilities.sparseRows == nil && rowsPerStep >= 8
        let rowOverheadSeconds = 20e-9
        let secondsPerOperation = usesMatrixProducts ? 0.05e-9 : 0.25e-9
        let secondsPerParameter = 0.5e-9
        let rowSeconds = rowOverheadSeconds + run.problem.operationsPerRow * secondsPerOperation
        let passSeconds = passesPerStep * Double(run.problem.parameterCount) * secondsPerParameter
        return rowSeconds + (stepOverheadSeconds + passSeconds) / rowsPerStep
    }

    /// The fixed cost of a minibatch. Nothing is known about a host's gradient, so it counts as slow.
    private var stepOverheadSeconds: Double {
        if run.capabilities.isHosted { return 2e-3 }
        guard case .ranks = workers else { return 0 }
        return run.options.clock.kind.isVirtual ? 1e-6 : 0.1e-6
    }

    /// The passes over all parameters for each minibatch: 0 for sparse steps, 1 for dense ones, and 3 with a codec.
    var passesPerStep: Double {
        guard case .ranks(let plan) = workers else {
            let rule = run.options.stepRule
            return rule.needsOptimizer && !rule.hasSparseOptimizer ? 1 : 0
        }
        if plan.takesSparseSteps { return 0 }
        return plan.exchange.coding == nil ? 1 : 3
    }
}
