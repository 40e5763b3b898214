// Takes a rank's steps of plain SGD at the cost of their nonzeros. The rank's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// An algorithm that can work without a dense gradient. `RankWorker.computeGradient` and `descend` then use a
/// `SparseDescent`, and leave `RankWorker.gradient` alone.
///
/// With a penalty, x lacks a factor that is the same on all ranks. So the algorithm may sum and mix the ranks' x, but
/// must not use them otherwise.
protocol StepsSparsely {
    /// The problem, if this run takes sparse steps: see `RunPlan.sparseRows(listing:)`.
    var sparseRows: (any SparseRowProblem)? { get }
}

/// One rank's gradient as a list of nonzeros, and the steps along it.
///
/// An L2 penalty shrinks all parameters in every step. To avoid that pass, the model is kept as `scale` times x, and
/// only `scale` shrinks (Bottou 2012, "Stochastic Gradient Descent Tricks", section 5.1).
final class SparseDescent {
    /// `scale` is multiplied into x before it falls below this, so that x stays far from overflowing.
    private static let leastScale = 0x1p-20

    /// The list that `computeGradient` writes.
    let own: SparseVector
    /// The gradient of the next step. A reducer replaces it by the sum over the workers.
    var gradient: SparseVector
    /// The journal of the changes to x since the last `undoChanges`; nil unless a reducer asks for it.
    var changes: SparseVector?
    private(set) var scale = 1.0

    private let problem: any SparseRowProblem
    private let penalty: Double
    private let scratch: PageBuffer<Float>

    init(_ problem: any SparseRowProblem) throws(InputError) {
        let shape = problem.listShape
        self.problem = problem
        penalty = shape.penalty
        own = SparseVector(width: shape.width)
        gradient = own
        scratch = try PageBuffer(count: shape.scratchCount)
    }

    /// Computes the gradient of the next rows of `sampler`. If it is not finite, empties it and returns false.
    func computeGradient(of sampler: RowSampler, at x: Vector) -> Bool {
        sampler.advance()
        own.removeAll()
        gradient = own
        let isFinite = unsafe sampler.chosen.withUnsafeBufferPointer { rows in
            unsafe problem.listGradient(
                of: rows, at: x.floats.baseAddress!, times: Float(scale), weight: Float(sampler.weight), into: own,
                scratch.pointer)
        }
        if !isFinite { own.removeAll() }
        return isFinite
    }

    /// Moves the model by one step along the penalty's gradient and `share` times `gradient`.
    func descend(_ x: Vector, _ stepSize: Float, share: Float) {
        scale *= 1 - Double(stepSize) * penalty
        if abs(scale) < Self.leastScale {
            x.decay(by: Float(scale))
            changes?.scale(by: Float(scale))
            scale = 1
        }
        let floats = unsafe x.floats.baseAddress!
        let factor = Float(-Double(stepSize) * Double(share) / scale)
        guard let changes else { return unsafe gradient.entries.add(to: floats, scaledBy: factor) }
        unsafe changes.record(adding: gradient.entries, to: floats, scaledBy: factor)
    }
}
