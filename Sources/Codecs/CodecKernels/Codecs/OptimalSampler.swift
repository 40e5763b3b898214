// Samples elements of a vector with the probabilities that minimise the variance (Wangni et al., 2018, Algorithm 3).
// Only one thread at a time uses an instance.

package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Keeps each x with probability p = min(1, |x| / scale). A kept x becomes +-scale if p < 1 and stays as it is
/// otherwise, so that the mean is x.
///
/// The scale is chosen so that the probabilities add up to a given number. Among all probabilities with that sum, these
/// have the least variance: the sum of |x| (scale - |x|) over all |x| below the scale. A random number has 31 bits, so
/// p is accurate to 2^-31.
@safe package struct OptimalSampler: ~Copyable {
    package var selection: SparseSelection
    private let instructions: InstructionSet
    private let randomState: UnsafeMutablePointer<UInt64>
    /// The sum of the magnitudes below the threshold of the last `countReaching`.
    private let smallSum: UnsafeMutablePointer<Double>

    package init(count: Int, instructions: InstructionSet = .best) throws(InputError) {
        selection = try SparseSelection(count: count, capacity: count)
        self.instructions = instructions
        unsafe randomState = .allocate(capacity: 4)
        unsafe smallSum = .allocate(capacity: 1)
    }

    deinit {
        unsafe randomState.deallocate()
        unsafe smallSum.deallocate()
    }

    /// Returns the scale at which the probabilities add up to `expected`, which must be above 0. If fewer floats than
    /// that are nonzero, the scale keeps all nonzero floats. Returns NaN if a float is not finite.
    ///
    /// Floats of at least the scale are kept for certain, so the probabilities add up to `certainCount` + `smallSum` /
    /// scale. Each pass over the vector finds these two numbers, and solves for a new scale. This is Newton's method on
    /// a concave, piecewise linear function of 1/scale, and it ends at the exact scale. Typical vectors take three to
    /// six passes.
    package func scale(of x: UnsafePointer<Float>, expected: Double) -> Float {
        var certainCount = unsafe countReaching(x, threshold: .infinity)
        guard unsafe certainCount == 0 && smallSum.pointee < .infinity else { return .nan }
        // The scale is clamped to the range of a float. If the upper limit applies, more elements are kept than
        // expected, but the result is still unbiased.
        var scale = unsafe min(
            max(Float(smallSum.pointee / expected), .leastNonzeroMagnitude), .greatestFiniteMagnitude)
        while true {
            let previousCount = certainCount
            certainCount = unsafe countReaching(x, threshold: scale)
            let missing = expected - Double(certainCount)
            // If no further float has become certain, the scale is the solution.
            guard unsafe certainCount > previousCount && missing > 0 && smallSum.pointee > 0 else { return scale }
            let next = unsafe max(Float(smallSum.pointee / missing), .leastNonzeroMagnitude)
            // The scale falls in every iteration. If rounding keeps it from falling, stop here.
            guard next < scale else { return scale }
            scale = next
        }
    }

    /// Samples elements of x with a `scale` from `scale(of:expected:)`.
    package mutating func sample(_ x: UnsafePointer<Float>, scale: Float, bits: DrawBits) {
        unsafe bits.store(to: randomState)
        selection.kept = 0
        for block in 0..<selection.keptOfBlock.count {
            let start = block * SparseSelection.block
            let size = min(SparseSelection.block, selection.count - start)
            // A block of 128 random bits serves 4 floats.
            let sampled = unsafe append(x + start, size, scale, randomBlock: UInt64(start / 4))
            for i in selection.kept..<selection.kept + sampled {
                let value = unsafe selection.values[i]
                let signedScale = value < 0 ? -scale : scale
                unsafe selection.values[i] = value.magnitude < scale ? signedScale : value
            }
            unsafe selection.keptOfBlock.pointer[block] = UInt32(sampled)
            selection.kept += sampled
        }
    }

    // MARK: Dispatch by instruction set

    /// Returns how many magnitudes reach `threshold`, and stores the sum of the others in `smallSum`.
    private func countReaching(_ x: UnsafePointer<Float>, threshold: Float) -> Int {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideSumSmaller(
                    x, count: selection.count, threshold: threshold, sum: smallSum)
            }
        #endif
        return unsafe wideSumSmaller(x, count: selection.count, threshold: threshold, sum: smallSum)
    }

    /// Samples from `size` floats, writes the kept ones after the end of `selection`, and returns their number.
    private func append(_ x: UnsafePointer<Float>, _ size: Int, _ scale: Float, randomBlock: UInt64) -> Int {
        let places = unsafe selection.places.pointer + selection.kept
        let values = unsafe selection.values + selection.kept
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideSampleMagnitudes(
                    x, count: size, scale: scale, draw: randomState, block: randomBlock, first: 0, places: places,
                    values: values)
            }
        #endif
        return unsafe wideSampleMagnitudes(
            x, count: size, scale: scale, draw: randomState, block: randomBlock, first: 0, places: places,
            values: values)
    }
}
