// Makes a worker read and update the model as a recorded order prescribes. The worker's thread uses this code.

internal import Messaging

/// Makes a worker follow a recorded order of updates. It uses the virtual clock as a timetable: the gradient at
/// position p of the order is applied at second 2 p + 1, and a version is read one second after the update that made
/// it.
///
/// Gradients that the recorded run dropped are not in the order, so their rows are skipped.
final class ReplayLink: ServerLink {
    private let communicator: Communicator
    private let updates: [RecordedOrder.Update]
    /// The positions of this worker's gradients in the recorded order.
    private let positions: [Int]
    private let pipelined: Int
    /// The minibatches that this worker has chosen, and the gradients that it has applied.
    private var chosen = UInt64(0)
    private var applied = 0

    init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ step: any ServerStep,
        _ order: ReplayTimetable,
        over communicator: Communicator
    ) {
        self.communicator = communicator
        updates = order.updates
        positions = order.places[worker.rank]
        pipelined = algorithm.layout.pipelined
        super.init(algorithm, worker, step, over: communicator)
    }

    override func read(beforePorts: Bool) throws {
        // The recorded order already satisfies the read condition, so do not wait for it.
        readCondition = nil
        guard computed < positions.count else { throw FabricError.windowClosed }
        try wait(until: nextReadSecond)
        let minibatch = updates[positions[computed]].minibatch
        for _ in chosen..<minibatch { worker.skipGradient() }
        chosen = minibatch + 1
        try super.read(beforePorts: false)
    }

    /// Applies the oldest gradient if the pipeline is full. Also applies every gradient that the recorded order places
    /// before this worker's next read.
    override func push(below bound: UInt64) throws {
        let nextRead = computed < positions.count ? nextReadSecond : .max
        while applied < computed {
            let isPipelineFull = computed - applied == pipelined
            guard isPipelineFull || 2 * positions[applied] < nextRead else { break }
            try apply(at: positions[applied])
            applied += 1
        }
    }

    /// The time in the timetable at which this worker reads the model for its next gradient.
    private var nextReadSecond: Int {
        let position = positions[computed]
        let version = position / gradientsPerUpdate - Int(updates[position].tau)
        // Each gradient that went into this version takes two seconds of the timetable.
        return 2 * gradientsPerUpdate * version
    }

    private func apply(at position: Int) throws {
        try wait(until: 2 * position + 1)
        let update = updates[position]
        let part = position % gradientsPerUpdate
        let tau = UInt64(update.tau)
        let (t, isUpdate) = try server.post(byteCount: 0) { x, _ in
            step.apply(applied, to: x, serverState: serverState, ServerUpdate(stepSize: update.stepSize, tau: tau))
            return part == gradientsPerUpdate - 1
        }
        worker.recorder.recordUpdate(read: t - tau, t: t)
        worker.recorder.recordTimes(
            minibatch: update.minibatch, read: t - tau, t: t, part: part, stepSize: update.stepSize, readSeconds: 0,
            seconds: 0)
        // Pause here if an evaluation is due, because this worker may apply more gradients before it calls `nextStep`
        // again.
        if isUpdate { _ = try worker.pauses.pass(t + 1, in: worker.run) }
    }

    /// Waits until a time of the timetable. Throws after a signal, because later updates depend on other workers, which
    /// may have stopped.
    private func wait(until second: Int) throws {
        try communicator.compute(seconds: max(0, Double(second) - communicator.now)) {}
        if worker.schedule.stop.isRequested { throw FabricError.windowClosed }
    }
}
