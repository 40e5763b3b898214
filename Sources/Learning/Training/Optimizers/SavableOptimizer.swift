// Defines the optimizers whose state a model can keep. The coordinator calls them while no worker runs.

internal import Losses
internal import Messaging

/// An optimizer whose state can be read and restored. See `OptimizerState`.
protocol SavableOptimizer: Optimizer {
    /// Nil if the optimizer has no state.
    var family: OptimizerState.Family? { get }
    /// The number of steps so far, including those of earlier runs.
    var stepCount: Int { get }
    /// Copies of the state's vectors; empty if another optimizer returns the same ones.
    var vectors: [[Float]] { get }
    /// Continues from a saved state, which was reached after `steps` steps.
    func restore(_ vectors: [ArraySlice<Float>], steps: Int)
}

extension Vector {
    func load(_ values: ArraySlice<Float>) { _ = unsafe floats.update(fromContentsOf: values) }
}
