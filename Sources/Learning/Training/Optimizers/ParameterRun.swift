// Defines a range of parameters in a sparse gradient.

internal import Kernels

/// A range of adjacent parameters that a row's gradient changes together.
struct ParameterRun: BitwiseCopyable {
    var first: Int
    var count: Int

    /// Prefetches the run in a vector with `floatsEach` floats for each parameter.
    @inline(__always) func prefetch(in vector: UnsafeRawPointer, floatsEach: Int = 1) {
        let start = unsafe vector + 4 &* floatsEach &* first
        guard count > 1 else { return unsafe prefetchForReading(start) }
        unsafe prefetchWeights(start, of: 0, classes: floatsEach &* count)
    }
}
