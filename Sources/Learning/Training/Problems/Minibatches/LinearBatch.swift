// Takes the step of a minibatch on a linear model that only this worker changes.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

/// Makes three short loops over the rows, so that the processor can overlap many rows and the derivatives fill vectors.
/// There must be no penalty.
@safe final class LinearBatch: BatchStep {
    private let step: LinearStep
    private let derivatives, targets: UnsafeMutablePointer<Float>
    private var chosen = unsafe UnsafeBufferPointer<Int>(start: nil, count: 0)
    private var stepSize: Float = 0

    init(_ problem: LinearProblem, _ setup: BatchSetup) {
        unsafe step = problem.step(on: setup.model.pointer)
        unsafe derivatives = setup.worker.batchDerivatives.pointer
        unsafe targets = derivatives + setup.worker.batchSize
    }

    func read(_ rows: UnsafeBufferPointer<Int>) {
        unsafe chosen = rows
        let (step, derivatives, targets) = unsafe (step, derivatives, targets)
        for i in 0..<rows.count {
            unsafe derivatives[i] = step.prediction(rows[i])
            unsafe targets[i] = step.target(rows[i])
        }
    }

    func compute(rowStepSize: Float) -> Bool {
        stepSize = rowStepSize
        return unsafe step.loss.differentiate(derivatives, targets: targets, count: chosen.count)
    }

    func write() {
        let (step, derivatives, chosen) = unsafe (step, derivatives, chosen)
        let (rows, model) = unsafe (step.rows, step.model)
        let hasIntercept = unsafe step.interceptIndex >= 0
        var intercept = unsafe hasIntercept ? (model + step.interceptIndex).pointee.load(ordering: .relaxed) : 0
        for i in 0..<chosen.count {
            let start = unsafe rows.rowOffsets[chosen[i]]
            let count = unsafe rows.rowOffsets[chosen[i] &+ 1] &- start
            let scale = unsafe -stepSize * derivatives[i]
            unsafe sparseAdd(model, rows.indices + start, rows.values + start, count, scale: scale)
            intercept += scale
        }
        if hasIntercept { unsafe (model + step.interceptIndex).pointee.store(intercept, ordering: .relaxed) }
    }
}
