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

    var exchange: ExchangeShape {
        ExchangeShape(
            name: "fastest-workers", pattern: .parameterServer,
            bytes: Communicator.numberedBytes(of: plan.problem.parameterCount))
    }

    /// The number of models that the server keeps: those that workers may still be reading, and the next one.
    private static var modelCount: Int { Communicator.messagesUnderWay + 1 }

    /// The server's copies of the model. A worker has none.
    func makeModels(for worker: RankWorker) throws(InputError) -> [Vector] {
        if worker.isServer { return try worker.makeVectors(Self.modelCount) }
        // Count the memory for the copies of gradients that wait in mailboxes.
        if plan.hasMailboxes {
            try MemoryCount.add(Communicator.numberedBytes(of: worker.x.count), times: Communicator.messagesUnderWay)
        }
        return []
    }

    /// Runs the loop. On the server, `accept` receives each gradient that was computed at the current model, and
    /// returns true once it has enough. Then `step` updates the model.
    func run(
        _ worker: RankWorker, models: [Vector], over communicator: Communicator,
        accept: (_ worker: Int, _ gradient: Span<Float>) -> Bool, step: (RankWorker.Step) -> Void
    ) throws {
        if worker.isServer {
            try serve(worker, models, over: communicator, accept, step)
        } else {
            try work(worker, over: communicator)
        }
    }

    private func serve(
        _ server: RankWorker, _ models: [Vector], over communicator: Communicator,
        _ accept: (_ worker: Int, _ gradient: Span<Float>) -> Bool, _ take: (RankWorker.Step) -> Void
    ) throws {
        let workers = Array(0..<server.workers)
        var lent = [[Communicator.Posted]](repeating: [], count: Self.modelCount)
        while let step = try server.nextStep() {
            var isEnough = false
            while !isEnough {
                isEnough = try communicator.receiveNumbered(count: server.x.count, from: workers) { n, t, gradient in
                    t == step.t && accept(n, gradient)
                }
            }
            take(step)
            // Discard late gradients before sending the new model. Each worker then has few unread messages at the
            // server, so its sends do not block.
            try communicator.discard(from: workers)
            let slot = Int(step.t % UInt64(Self.modelCount))
            for message in lent[slot] { try communicator.complete(message) }
            models[slot].copy(from: server.x)
            lent[slot] = []
            for n in workers { lent[slot].append(try communicator.post(models[slot], to: n)) }
        }
        try communicator.completeAll()
    }

    private func work(_ worker: RankWorker, over communicator: Communicator) throws {
        // A worker receives exactly one model per step, so it ends with the last model that the server sends.
        while let step = try worker.nextStep() {
            if try communicator.tryReceive(into: worker.x, from: worker.server) {
                worker.skipGradient()
            } else {
                if try worker.computeGradient(untilMessageFrom: worker.server) {
                    try communicator.send(worker.gradient, number: step.t, to: worker.server)
                }
                try communicator.receive(into: worker.x, from: worker.server)
            }
        }
    }
}
