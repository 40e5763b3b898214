// Trains the twin of a run in shared memory. One thread at a time uses it.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform

/// Drives all workers of a trainer from one thread, an update at a time. Each worker computes exactly as it does on its
/// own thread, but never while another one writes.
final class InPlaceTwin: Twin, @unchecked Sendable {
    // Sendable: one thread at a time uses a twin, and starting or ending the team of threads orders the accesses.

    let trainer: RowStepTrainer
    private let beginEpoch: (SharedWorker) -> Void
    private let step: (SharedWorker, EpochStepSize) -> Bool
    /// For each worker, its current epoch and that epoch's step size. Nil before its first update.
    private var epochs: [(number: Int, stepSize: EpochStepSize)?]

    /// - `beginEpoch`: moves a worker to the first row of the epoch that its schedule has prepared.
    /// - `step`: makes one update of a worker. It returns false, without an update, if the epoch has no rows left.
    init(
        _ trainer: RowStepTrainer, beginEpoch: @escaping (SharedWorker) -> Void,
        step: @escaping (SharedWorker, EpochStepSize) -> Bool
    ) throws(InputError) {
        self.trainer = trainer
        self.beginEpoch = beginEpoch
        self.step = step
        epochs = trainer.workers.map { _ in nil }
        trainer.run.model.load(try InPlaceSetup.start(trainer.run.plan))
        // A worker gets all blocks of an epoch at once, so the end of its blocks is the end of the epoch.
        for worker in trainer.workers { worker.isAtEpochEnd = true }
    }

    func follow(_ order: AppliedOrder, stop: StopRequest) -> Bool {
        order.ranks.allSatisfy { !stop.isRequested && update(as: Int($0)) }
    }

    /// Makes an update with the next minibatch of worker `rank`. Returns false if the gradient is not finite.
    private func update(as rank: Int) -> Bool {
        let worker = trainer.workers[rank]
        if let epoch = epochs[rank], step(worker, epoch.stepSize) { return !worker.sawNonFinite }
        // The worker has no epoch yet, or no rows left in it. So begin its next epoch.
        let number = epochs[rank].map { $0.number + 1 } ?? 0
        let stepSize = trainer.run.steps(of: trainer.run.stepSize, epoch: number)
        epochs[rank] = (number, stepSize)
        worker.schedule.prepare(epoch: number)
        beginEpoch(worker)
        return step(worker, stepSize) && !worker.sawNonFinite
    }

    var parameters: [Float] { trainer.run.model.values }
}
