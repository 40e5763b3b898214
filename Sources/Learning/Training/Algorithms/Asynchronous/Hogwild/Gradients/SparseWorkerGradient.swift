// Makes Hogwild's updates at the coordinates of their rows. The worker's thread uses this code.

internal import Kernels
internal import Platform

/// Computes a `SparseGradient` at a model that other workers change at the same time, and adds it at once.
@safe final class SparseWorkerGradient: WorkerGradient {
    private let worker: SharedWorker
    private let stepper: SparseStepper
    private let gradient: SparseGradient
    /// The shared model, and the copy that was last saved as the result. As raw pointers, they have no reference count
    /// that workers would share.
    private let model, kept: ParameterPointer
    /// The model at the read and at the write; nil unless the run measures the gradient error.
    private let probed: (read: PartialCopy, again: PartialCopy)?
    private let isAtomic: Bool
    private var gamma: Float = 0

    init(_ problem: any SparseRowProblem, _ worker: SharedWorker, _ run: InPlaceSetup, isAtomic: Bool)
        throws(InputError)
    {
        self.worker = worker
        self.isAtomic = isAtomic
        stepper = try SparseStepper(
            problem, for: run.plan, rank: worker.rank, access: .shared,
            optimizer: run.optimizers.builtIn.dropFirst(worker.rank).first, makesRuns: isAtomic)
        gradient = problem.makeGradient()
        unsafe model = run.model(of: worker.rank).pointer
        unsafe kept = run.kept.pointer
        probed = run.plan.options.attached.gradientProbe == nil ? nil : try (PartialCopy(problem), PartialCopy(problem))
    }

    var readsWhileComputing: Bool { false }
    var watched: (writes: UInt64, lost: UInt64) { (0, 0) }

    var copies: (read: UnsafeMutablePointer<Float>, again: UnsafeMutablePointer<Float>) {
        unsafe (probed!.read.floats, probed!.again.floats)
    }

    func read(rows: Int, upcoming: Int?) {
        unsafe gradient.begin(UnsafeBufferPointer(start: worker.batchRows.pointer, count: rows))
        if let copy = probed?.read {
            unsafe copy.copy(gradient.rows.elements, from: model)
            return unsafe stepper.read(gradient, at: atomics(copy.floats))
        }
        unsafe stepper.read(gradient, at: model)
        // To measure lost updates after training, workers count their writes in the shared model. Use the saved model
        // then, because a neural network's gradient at the counts would be zero in other coordinates.
        if worker.isCountingWrites {
            gradient.clear()
            unsafe stepper.read(gradient, at: kept)
        }
        guard rows == 1 else { return }
        unsafe withUnsafePointer(to: upcoming ?? 0) {
            unsafe stepper.prefetch(UnsafeBufferPointer(start: $0, count: upcoming == nil ? 0 : 1), in: model)
        }
    }

    func readAgain() { unsafe probed?.again.copy(gradient.rows.elements, from: model) }

    func compute(rows: Int, stepSize: Float) -> Bool {
        guard stepper.finish(gradient) else { return false }
        stepper.convert(gradient)
        gamma = stepSize
        return true
    }

    func scaleStep(by factor: Float) { gamma *= factor }

    func write() {
        if worker.isCountingWrites { return countWrites() }
        if isAtomic { return writeAtomically() }
        unsafe gradient.descend(model, gamma, isShared: true)
    }

    private func writeAtomically() {
        unsafe gradient.forEachRun { run, direction in
            for k in 0..<run.count where unsafe direction[k] != 0 {
                unsafe addProductAtomically(-gamma, direction[k], to: model + (run.first &+ k))
            }
        }
    }

    private func countWrites() {
        if gradient.factors.count > 0 { stepper.merge(gradient) }
        unsafe gradient.forEachRun { run, direction in
            let count = unsafe addWhereNonzero(direction, amount: countedWrite, to: model + run.first, count: run.count)
            worker.countedWrites += UInt64(count)
        }
    }
}
