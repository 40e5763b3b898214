// Keeps the pending gradients of a linear model on single sparse rows. The worker's thread uses this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// Gradients that are computed now and applied later. Each one waits in a numbered slot.
protocol PendingGradients {
    /// Samples the next rows for a slot. Returns the number of parameters that they touch.
    @discardableResult func choose(_ sampler: RowSampler, _ slot: Int) -> Int
    /// Computes the slot's gradient at `x`. Returns false if it is not finite; it is then 0. `zeros` is scratch space.
    func compute(_ slot: Int, at x: Vector, _ zeros: Vector) -> Bool
    /// x -= stepSize times the slot's gradient.
    func descend(_ x: Vector, _ stepSize: Float, _ slot: Int)
    /// Passes two gradients to the probe: the one in the slot, and the gradient of the same rows at `x`.
    func compareGradients(_ slot: Int, at x: Vector, _ probe: GradientProbe)
}

/// Pending gradients of single rows of a linear model. Such a gradient is a multiple of its row, so a slot stores only
/// that factor. The results are bit-identical to computing with dense vectors.
@safe final class LinearRowGradients: PendingGradients {
    private let problem: LinearProblem
    private let step: LinearStep
    private let model: UnsafeMutablePointer<Float>
    private let slots: PageBuffer<(row: Int, derivative: Float)>

    /// Keeps the address of `x`, and ignores the vectors that later calls pass. They must pass the same `x`.
    init(_ problem: LinearProblem, x: Vector, slots: Int) throws(InputError) {
        self.problem = problem
        unsafe model = x.floats.baseAddress!
        unsafe step = problem.step(on: atomics(model))
        self.slots = try PageBuffer(count: slots)
    }

    @inline(__always) func choose(_ sampler: RowSampler, _ slot: Int) -> Int {
        let row = sampler.nextRow()
        unsafe slots.pointer[slot].row = row
        unsafe step.prefetch(row..<row + 1)
        return unsafe step.coordinateCount(row)
    }

    @inline(__always) func compute(_ slot: Int, at _: Vector, _: Vector) -> Bool {
        var derivative: Float = 0
        let isFinite = unsafe step.read(slots.pointer[slot].row, into: &derivative) as Bool
        unsafe slots.pointer[slot].derivative = isFinite ? derivative : 0
        return isFinite
    }

    @inline(__always) func descend(_: Vector, _ stepSize: Float, _ slot: Int) {
        let (row, derivative) = unsafe slots.pointer[slot]
        let rows = unsafe step.rows
        let x = unsafe model
        for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row &+ 1] {
            unsafe x[Int(rows.indices[k])].addProduct(-stepSize, derivative * rows.values[k])
        }
        // The index is -1 if the model has no intercept.
        if unsafe step.interceptIndex >= 0 { unsafe x[step.interceptIndex].addProduct(-stepSize, derivative) }
    }

    func compareGradients(_ slot: Int, at _: Vector, _ probe: GradientProbe) {
        let (row, derivative) = unsafe slots.pointer[slot]
        unsafe [row].withUnsafeBufferPointer {
            unsafe probe.compare($0, derivatives: [derivative], of: problem, write: model)
        }
    }
}
