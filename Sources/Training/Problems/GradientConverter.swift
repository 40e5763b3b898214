// Defines how an optimizer takes part in a step along a sparse gradient.

internal import Kernels

/// A view of a sparse gradient. If a run occurs several times, its values are 0 in all places but one.
@unsafe struct GradientRuns {
    let runs: UnsafeBufferPointer<ParameterRun>
    /// The values of the runs, in the same order.
    let values: UnsafeMutablePointer<Float>
    /// The number of words between the values of two runs.
    var gap = 0
}

/// An optimizer that needs only the nonzeros of a gradient.
protocol GradientConverter: AnyObject {
    /// The state, in vectors that are laid out like the model.
    var vectors: [SharedParameters] { get }

    /// Replaces the whole gradient of one step by the direction of that step, and updates the state.
    func convert(_ gradient: GradientRuns)
}
