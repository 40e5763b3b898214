// Creates the optimizer of an outer step.

internal import Platform

extension OptimizerConfiguration {
    func makeOuterOptimizer(_ setup: OptimizerSetup) throws(InputError) -> any OuterOptimizer {
        let optimizer = try makeOptimizer(setup)
        return optimizer as? any OuterOptimizer ?? PseudoGradients(optimizer: optimizer)
    }
}
