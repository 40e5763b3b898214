// Computes the matrix products of dense models. Each worker has its own multiplier, so products share no lock and no
// memory.

package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Multiplies row-major matrices on the calling thread. All extents are at least 1, and C is m x n and contiguous.
///
/// The order of each sum depends only on n and k. So a row of C depends neither on the other rows of A nor on the
/// processor.
@safe package struct MatrixMultiplier: ~Copyable {
    /// The most rows in a block of B.
    private static let blockDepth = 256
    /// The most floats in a block of B. The two limits keep the block in the second-level cache.
    private static let blockFloats = 65_536

    private let scratch: PageBuffer<Float>
    private let most: (n: Int, k: Int)
    private let instructions: InstructionSet

    /// A multiplier for products with at most this n and k. Throws if there is not enough memory.
    package init(n: Int, k: Int, instructions: InstructionSet = .bestForMatrices) throws(InputError) {
        precondition(instructions.isAvailableForMatrices, "\(instructions) on a processor without it")
        let depth = min(k, Self.blockDepth)
        let block = min(Self.blockFloats, depth * (min(n, Self.blockFloats) + 31))
        scratch = try PageBuffer(count: block + 16 * depth + 192)
        most = (n, k)
        self.instructions = instructions
    }

    /// C += A B^T. A is m x k with rows `aStride` floats apart, and B is n x k.
    package func addTimesTransposed(
        _ a: UnsafePointer<Float>, _ aStride: Int, _ b: UnsafePointer<Float>, to c: UnsafeMutablePointer<Float>, m: Int,
        n: Int, k: Int
    ) {
        // The dot-product kernel reads B without copying it, but must sum its lanes for every element of C. That pays
        // off only if the rows are long or C is narrow.
        guard k >= 256 || k >= 16 && n < 32 else {
            return unsafe multiply(a, (aStride, 1), b, (1, k), into: c, m: m, n: n, k: k, adding: true)
        }
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideDotProducts(a, aStride, b, into: c, m: m, n: n, k: k)
            }
        #endif
        unsafe wideDotProducts(a, aStride, b, into: c, m: m, n: n, k: k)
    }

    /// C = A^T B, or C += A^T B with `adding`. A is k x m, and B is k x n with rows `bStride` floats apart.
    package func transposedTimes(
        _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, _ bStride: Int, into c: UnsafeMutablePointer<Float>,
        m: Int, n: Int, k: Int, adding: Bool
    ) {
        unsafe multiply(a, (1, m), b, (bStride, 1), into: c, m: m, n: n, k: k, adding: adding)
    }

    /// C = A B. A is m x k, and B is k x n.
    package func times(
        _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, into c: UnsafeMutablePointer<Float>, m: Int, n: Int,
        k: Int
    ) {
        unsafe multiply(a, (k, 1), b, (n, 1), into: c, m: m, n: n, k: k, adding: false)
    }

    private func multiply(
        _ a: UnsafePointer<Float>, _ aSteps: (row: Int, column: Int), _ b: UnsafePointer<Float>,
        _ bSteps: (row: Int, column: Int), into c: UnsafeMutablePointer<Float>, m: Int, n: Int, k: Int, adding: Bool
    ) {
        precondition(n <= most.n && k <= most.k, "n = \(n) and k = \(k) for a multiplier of \(most)")
        let depth = min(k, Self.blockDepth)
        let block = (depth: depth, columns: Self.blockFloats / depth / 32 * 32)
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideProduct(
                    a, aSteps, b, bSteps, into: c, m: m, n: n, k: k, adding: adding, block: block,
                    scratch: scratch.pointer)
            }
        #endif
        unsafe wideProduct(
            a, aSteps, b, bSteps, into: c, m: m, n: n, k: k, adding: adding, block: block, scratch: scratch.pointer)
    }
}
