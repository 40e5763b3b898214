// Makes Hogwild's plain SGD updates on a dense neural network. The worker's thread uses this code.

internal import Platform

/// Lets a problem's `BatchStep` make the updates, which needs no copy of the model and no gradient.
final class BatchWorkerGradient: WorkerGradient {
    private let worker: SharedWorker
    private let step: any BatchStep

    /// Nil unless the run takes plain steps, and its problem has such a step.
    init?(_ worker: SharedWorker, _ run: InPlaceSetup, isAtomic: Bool) throws(InputError) {
        guard run.plan.inPlaceStepRule == nil, run.plan.options.attached.gradientProbe == nil else { return nil }
        let setup = BatchSetup(
            worker: worker, model: run.model(of: worker.rank), spreadsPenalty: true, isAtomic: isAtomic)
        guard let step = try run.problem.makeBatchStep(setup) else { return nil }
        self.worker = worker
        self.step = step
    }

    func read(rows: Int, upcoming: Int?) {
        unsafe step.read(UnsafeBufferPointer(start: worker.batchRows.pointer, count: rows))
    }

    func compute(rows: Int, stepSize: Float) -> Bool { step.compute(rowStepSize: stepSize / Float(rows)) }
    func write() { step.write() }

    var readsWhileComputing: Bool { true }
    var watched: (writes: UInt64, lost: UInt64) { (0, 0) }

    var copies: (read: UnsafeMutablePointer<Float>, again: UnsafeMutablePointer<Float>) {
        preconditionFailure("the gradient error needs `DenseWorkerGradient`")
    }

    func scaleStep(by factor: Float) { preconditionFailure("a step that depends on tau needs `DenseWorkerGradient`") }
    func readAgain() { preconditionFailure("the gradient error needs `DenseWorkerGradient`") }
}
