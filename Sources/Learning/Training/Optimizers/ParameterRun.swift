// Defines a range of parameters in a sparse gradient.

internal import Kernels

/// A range of adjacent parameters that a row's gradient changes together.
struct ParameterRun: BitwiseCopyable {
    var first: Int
    var count: Int

    /// The part of the run that lies in `range`, which may be empty.
    @inline(__always) func clamped(to range: Range<Int>) -> ParameterRun {
        let start = max(first, range.lowerBound)
        return ParameterRun(first: start, count: max(0, min(first &+ count, range.upperBound) &- start))
    }

    /// Prefetches the run in a vector with `floatsEach` floats for each parameter.
    @inline(__always) func prefetch(in vector: UnsafeRawPointer, floatsEach: Int = 1) {
        let bytesPerParameter = MemoryLayout<Float>.size &* floatsEach
        let start = unsafe vector + bytesPerParameter &* first
        guard count > 1 else { return unsafe prefetchForReading(start) }
        // The run has the same layout as one feature with a weight for each of this many classes.
        unsafe prefetchWeights(start, of: 0, classes: floatsEach &* count)
    }
}
