// Computes dense gradients whose penalty is added later. Each worker's thread has its own instance.

internal import Kernels
internal import Platform

/// The lists of `SparseDescent` as whole vectors. Adding l2 times x gives the whole gradient.
final class GradientsBeforePenalty: MinibatchGradients, @unchecked Sendable {
    // Sendable: only one thread at a time uses a worker's gradients.

    private let pass: any MinibatchPass
    private let sparse: SparseGradient

    init(of problem: any ListsGradients, batchSize: Int) throws(InputError) {
        pass = try problem.makePass(PassSetup(batchSize: batchSize, cancelsPenalty: true))
        sparse = problem.makeGradient()
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        unsafe chosen.withUnsafeBufferPointer { unsafe sparse.begin($0) }
        let isFinite = unsafe parameters.withUnsafeBufferPointer { x in
            unsafe pass.read(sparse, at: parameterPointer(x.baseAddress!), times: 1)
            return pass.finish(sparse)
        }
        unsafe gradient.withUnsafeMutableBufferPointer { gradient in
            unsafe gradient.update(repeating: 0)
            unsafe sparse.descend(atomics(gradient.baseAddress!), -1)
        }
        return isFinite
    }
}
