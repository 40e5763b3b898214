// Makes Hogwild's updates at the coordinates of their rows. The worker's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform
internal import Synchronization

/// A worker's `SparseGradients`, with reads and writes of a model that other workers change at the same time.
///
/// `gradients` holds one minibatch, in slot 0. `forEachRun` visits its ranges of adjacent parameters.
@safe final class SparseWorkerGradient: WorkerGradient {
    private let worker: SharedWorker
    private let gradients: SparseGradients
    /// The shared model, and the copy that was last saved as the result. As raw pointers, they have no reference count
    /// that workers would share.
    private let model, kept: ParameterPointer
    /// The model at the read, a vector of zeros for `gradients`, and the model at the write. Each is empty unless
    /// `gradients` or the measurement of the gradient error needs it.
    private let x, zeros, xAtWrite: Vector
    private let isAtomic: Bool
    private var gamma: Float = 0

    init(_ problem: any SparseRowProblem, _ worker: SharedWorker, _ run: InPlaceSetup, isAtomic: Bool)
        throws(InputError)
    {
        self.worker = worker
        self.isAtomic = isAtomic
        let optimizer = run.optimizers.builtIn.dropFirst(worker.rank).first
        gradients = try SparseGradients(problem, run.plan, nil, optimizer: optimizer)
        unsafe model = run.model(of: worker.rank).pointer
        unsafe kept = run.kept.pointer
        let count = gradients.needsWholeVectors ? run.model.count : 0
        x = try Vector(count: count)
        zeros = try Vector(count: count)
        xAtWrite = try Vector(count: run.plan.options.attached.gradientProbe == nil ? 0 : count)
    }

    var readsWhileComputing: Bool { false }
    var watched: (writes: UInt64, lost: UInt64) { (0, 0) }

    var copies: (read: UnsafeMutablePointer<Float>, again: UnsafeMutablePointer<Float>) {
        unsafe (x.floats.baseAddress!, xAtWrite.floats.baseAddress!)
    }

    func read(rows: Int, upcoming: Int?) {
        let chosen = unsafe UnsafeBufferPointer(start: worker.batchRows.pointer, count: rows)
        unsafe gradients.choose(chosen, in: model)
        unsafe copy(model, to: x)
        // To measure lost updates after training, workers count their writes in the shared model. Use the saved model
        // then, because a neural network's gradient at the counts would be zero in other coordinates.
        if worker.isCountingWrites { unsafe copy(kept, to: x) }
        unsafe gradients.expect(upcoming, in: model)
    }

    func readAgain() { unsafe copy(model, to: xAtWrite) }

    private func copy(_ source: ParameterPointer, to target: Vector) {
        unsafe gradients.forEachRun(0, copiedTo: target) { run, _, copy in
            if run.count == 1 {
                // Relaxed, like every access to the model.
                unsafe copy.pointee = source[run.first].load(ordering: .relaxed)
            } else {
                unsafe copyParameters(source + run.first, isShared: true, into: copy, count: run.count)
            }
        }
    }

    func compute(rows: Int, stepSize: Float) -> Bool {
        guard gradients.computeAtCopy(in: x, zeros) else { return false }
        gradients.convert(0)
        gamma = stepSize
        return true
    }

    func scaleStep(by factor: Float) { gamma *= factor }

    func write() {
        if worker.isCountingWrites { return countWrites() }
        if isAtomic { return writeAtomically() }
        // Local copies, which can stay in registers across the atomic stores.
        let gamma = gamma
        let model = unsafe model
        unsafe gradients.forEachRun(0) { run, direction in
            if run.count == 1 {
                unsafe addProduct(-gamma, direction.pointee, to: model + run.first)
            } else {
                unsafe addNonzeroSteps(
                    direction, scale: -gamma, to: model + run.first, isShared: true, count: run.count)
            }
        }
    }

    private func writeAtomically() {
        unsafe gradients.forEachRun(0) { run, direction in
            for k in 0..<run.count where unsafe direction[k] != 0 {
                unsafe addProductAtomically(-gamma, direction[k], to: model + (run.first &+ k))
            }
        }
    }

    private func countWrites() {
        unsafe gradients.forEachRun(0) { run, direction in
            let count = unsafe addWhereNonzero(direction, amount: countedWrite, to: model + run.first, count: run.count)
            worker.countedWrites += UInt64(count)
        }
    }
}
