// Defines the form in which an optimizer gets a sparse gradient.

internal import Kernels

/// A view of a gradient, or of a part of it, as runs: ranges of adjacent parameters. No parameter occurs twice.
@unsafe struct GradientRuns {
    /// How many runs ahead the state is prefetched within a long gradient.
    static var prefetchDistance: Int { 32 }

    let runs: UnsafeBufferPointer<ParameterRun>
    /// The values of the runs, in the same order.
    let values: UnsafeMutablePointer<Float>
    /// Whether the runs are part of a dense vector, in which a 0 marks a parameter that no row has touched.
    var isDense = false
    /// Whether this is a list whose runs all have the length 1.
    var hasSingleParameters = false
    /// Runs that will be converted soon. Their state is prefetched meanwhile.
    var later = unsafe UnsafeBufferPointer<ParameterRun>(start: nil, count: 0)

    /// Prefetches the state of this gradient's own later runs.
    @inline(__always) mutating func lookAhead() {
        unsafe later = UnsafeBufferPointer(rebasing: runs.dropFirst(Self.prefetchDistance))
    }
}
