// Keeps the sparse gradients of delayed steps until they are applied. The worker's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// The rows of each step that is not applied yet, in the slots of `PendingSteps`. A step gets a gradient only when that
/// is computed, because a long tail of delays needs many slots, but few gradients.
@safe final class PendingGradients {
    private let problem: any ListsGradients
    private let stepper: SparseStepper
    /// Applies the gradients as lists; nil if `stepper` applies them.
    private let lists: SparseDescent?
    private let batch: Int
    private let rows: PageBuffer<Int>
    /// For each slot whose gradient is computed, its place in `gradients`.
    private let places: PageBuffer<Int>
    private var gradients: [SparseGradient] = []
    private var freePlaces = ScratchList<Int>()

    init(_ problem: any ListsGradients, _ stepper: SparseStepper, lists: SparseDescent?, batch: Int, slots: Int)
        throws(InputError)
    {
        self.problem = problem
        self.stepper = stepper
        self.lists = lists
        self.batch = batch
        rows = try PageBuffer(count: slots.multiplied(by: batch))
        places = try PageBuffer(count: slots)
    }

    private func rows(of slot: Int) -> UnsafeBufferPointer<Int> {
        unsafe UnsafeBufferPointer(start: rows.pointer + slot &* batch, count: batch)
    }

    /// Samples the next rows for a slot.
    @inline(__always) func choose(_ sampler: RowSampler, _ slot: Int) {
        unsafe sampler.advance(into: rows.pointer + slot &* batch)
    }

    /// Computes the slot's gradient at `x`. Returns false if it is not finite; it is then 0.
    @inline(__always) func compute(_ slot: Int, at x: Vector) -> Bool {
        if freePlaces.count == 0 {
            unsafe freePlaces.extend(by: 1).pointee = gradients.count
            gradients.append(problem.makeGradient())
        }
        freePlaces.count &-= 1
        let place = unsafe freePlaces.pointer[freePlaces.count]
        unsafe places.pointer[slot] = place
        let gradient = gradients[place]
        unsafe gradient.begin(rows(of: slot))
        unsafe stepper.read(gradient, at: atomics(x.floats.baseAddress!), times: Float(lists?.scale ?? 1))
        return stepper.finish(gradient)
    }

    /// Steps along the slot's gradient, and frees it.
    @inline(__always) func descend(_ worker: RankWorker, _ stepSize: Float, _ slot: Int) {
        let place = unsafe places.pointer[slot]
        unsafe freePlaces.extend(by: 1).pointee = place
        guard let lists else { return stepper.descend(worker.x, along: gradients[place], stepSize) }
        lists.list(gradients[place])
        worker.descend(stepSize)
    }

    /// Passes two gradients to the probe: the one in the slot, and the gradient of the same rows at `x`.
    func compareGradients(_ slot: Int, delay: Int, at x: Vector, _ probe: GradientProbe) {
        let model = unsafe x.floats.baseAddress!
        // The probe rounds differently, and without a delay the error must be exactly 0.
        if delay == 0 { return unsafe probe.compare(rows(of: slot), read: model, write: model) }
        unsafe probe.compare(rows(of: slot)) { atRead, atWrite in
            unsafe gradients[places.pointer[slot]].descend(atRead.pointer, -1)
            unsafe probe.addGradient(of: rows(of: slot), at: model, to: atWrite)
        }
    }
}
