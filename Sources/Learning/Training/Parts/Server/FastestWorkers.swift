// Iterations that do not wait for all workers, as in backup-workers and gradient-coding. The thread of each rank runs
// this code.

internal import Collectives
internal import Messaging
internal import Platform
internal import SwitchModel

/// N workers compute gradients at x_t, and the server, rank N, makes x_(t+1) from the first ones that arrive. Then all
/// workers receive x_(t+1). Workers that are still computing stop: on a modelled clock as soon as x_(t+1) arrives, and
/// under the native clock when the gradient is finished.
///
/// Gradients of older iterations are dropped. Under the native and the wall clock, the server waits for a worker that
/// has not read the last `Communicator.messagesUnderWay` models, because mailboxes hold no more.
struct FastestWorkers {
    private let plan: RunPlan

    init(_ plan: RunPlan) { self.plan = plan }

    func ranks(workers: Int) -> Int { workers + 1 }

    func exchange(sendsLists: Bool, mayDrop: Bool) -> ExchangeShape {
        var shape = ExchangeShape(
            name: "fastest-workers", pattern: .parameterServer,
            bytes: Communicator.numberedBytes(of: plan.problem.parameterCount))
        shape.sendsLists = sendsLists && !plan.hasPorts
        shape.mayDrop = mayDrop
        return shape
    }

    /// A rank's messages. With sparse steps, each step must be the mean of `take` gradients.
    func makeTraffic(for worker: RankWorker, take: Int) throws(InputError) -> any RoundTraffic {
        if let steps = worker.sparse { return ListTraffic(steps: steps, share: 1 / Float(take)) }
        return try DenseTraffic(for: worker, plan)
    }

    /// Runs the loop. On the server, `accept` receives each gradient that was computed at the current model, and
    /// returns true once it has enough. Then `step` updates the model.
    func run(
        _ worker: RankWorker, _ traffic: any RoundTraffic, over communicator: Communicator,
        accept: (_ worker: Int, _ gradient: UnsafeRawBufferPointer) -> Bool, step: (RankWorker.Step) -> Void
    ) throws {
        if worker.isServer {
            try unsafe serve(worker, traffic, over: communicator, accept, step)
        } else {
            try work(worker, traffic, over: communicator)
        }
    }

    private func serve(
        _ server: RankWorker, _ traffic: any RoundTraffic, over communicator: Communicator,
        _ accept: (_ worker: Int, _ gradient: UnsafeRawBufferPointer) -> Bool, _ update: (RankWorker.Step) -> Void
    ) throws {
        let workers = Array(0..<server.workers)
        while let step = try server.nextStep() {
            var isEnough = false
            while !isEnough {
                isEnough = try unsafe communicator.receiveNumbered(from: workers) { rank, gradientStep, gradient in
                    unsafe gradientStep == step.t && accept(rank, gradient)
                }
            }
            update(step)
            // Discard late gradients before sending the new model. Each worker then has few unread messages at the
            // server, so its sends do not block.
            try communicator.discard(from: workers)
            try traffic.publish(server, step: step.t, over: communicator)
        }
        try communicator.completeAll()
    }

    private func work(_ worker: RankWorker, _ traffic: any RoundTraffic, over communicator: Communicator) throws {
        // A worker receives exactly one model per step, so it ends with the last model that the server sends.
        while let step = try worker.nextStep() {
            func follow(_ message: UnsafeRawBufferPointer) { unsafe traffic.follow(message, step, on: worker) }
            if try unsafe communicator.tryReceive(from: worker.server, follow) != nil {
                // The server has already finished this step without this worker.
                worker.skipGradient()
            } else {
                let finishedInTime = try worker.computeGradient(untilMessageFrom: worker.server)
                if finishedInTime { try traffic.sendGradient(of: worker, step: step.t, over: communicator) }
                try unsafe communicator.receive(from: worker.server, follow)
            }
        }
    }
}
