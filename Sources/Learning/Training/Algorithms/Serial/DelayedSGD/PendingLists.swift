// Keeps the pending gradients of a worker that takes sparse steps. The worker's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// Pending gradients as lists of nonzeros. The worker's `SparseDescent` computes and applies them, so a penalty, weight
/// decay and clipping need no pass over the model.
@safe final class PendingLists: PendingGradients {
    private let worker: RankWorker
    private let descent: SparseDescent
    private let batch: Int
    /// The rows of each slot's minibatch: `batch` indices per slot.
    private let chosen: PageBuffer<Int>
    private let lists: [SparseVector]

    init(_ worker: RankWorker, _ descent: SparseDescent, batch: Int, slots: Int) throws(InputError) {
        self.worker = worker
        self.descent = descent
        self.batch = batch
        chosen = try PageBuffer(count: slots.multiplied(by: batch))
        lists = (0..<slots).map { _ in SparseVector(width: descent.own.width) }
    }

    func choose(_ sampler: RowSampler, _ slot: Int) -> Int {
        sampler.advance()
        for i in 0..<batch { unsafe chosen.pointer[slot &* batch &+ i] = sampler.chosen[i] }
        return descent.usualEntries
    }

    func compute(_ slot: Int, at x: Vector, _ zeros: Vector) -> Bool {
        let rows = unsafe UnsafeBufferPointer(start: chosen.pointer + slot &* batch, count: batch)
        return unsafe descent.listGradient(of: WeightedRows(chosen: rows, weight: 1), at: x, into: lists[slot])
    }

    func descend(_ x: Vector, _ stepSize: Float, _ slot: Int) {
        descent.gradient = lists[slot]
        worker.descend(stepSize)
    }

    func compareGradients(_ slot: Int, at x: Vector, _ probe: GradientProbe) {
        preconditionFailure("a probe needs the model without a scale")
    }
}
