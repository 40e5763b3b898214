// Writes the gradient of a minibatch of sparse rows as a whole vector. Each worker's thread has its own instance.

internal import Platform

/// Whole gradients of a `SparseRowProblem`.
@safe final class RowGradients: MinibatchGradients {
    typealias Penalty = @Sendable (_ x: UnsafePointer<Float>, _ gradient: UnsafeMutablePointer<Float>) -> Void

    private let problem: any SparseRowProblem
    /// Nil if the problem has no penalty.
    private let addPenalty: Penalty?
    private let outputs: PageBuffer<Float>

    init(of problem: any SparseRowProblem, addPenalty: @escaping Penalty) throws(InputError) {
        self.problem = problem
        unsafe self.addPenalty = problem.hasPenalty ? addPenalty : nil
        outputs = try PageBuffer(count: problem.gradientScratchCount)
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        unsafe parameters.withUnsafeBufferPointer { parameters in
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                unsafe gradient.update(repeating: 0)
                let isFinite = unsafe chosen.withUnsafeBufferPointer {
                    unsafe problem.addGradient(
                        of: $0, at: parameters.baseAddress!, to: gradient.baseAddress!, outputs.pointer)
                }
                unsafe addPenalty?(parameters.baseAddress!, gradient.baseAddress!)
                withExtendedLifetime(self) {}
                return isFinite
            }
        }
    }
}
