// Sends the messages between `FastestWorkers` and their server. The thread of each rank has its own instance.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// The form in which gradients reach the server, and in which its step returns to the workers.
protocol RoundTraffic {
    /// Sends the worker's gradient, preceded by the number of its step.
    func sendGradient(of worker: RankWorker, step t: UInt64, over communicator: Communicator) throws
    /// Adds a gradient that has arrived to the server's sum. The first one of a step replaces the sum.
    func add(_ gradient: UnsafeRawBufferPointer, isFirst: Bool, to server: RankWorker)
    /// Sends the result of the server's step to all workers.
    func publish(_ server: RankWorker, step t: UInt64, over communicator: Communicator) throws
    /// Brings the worker's model up to date with a message of `publish`.
    func follow(_ message: UnsafeRawBufferPointer, _ step: RankWorker.Step, on worker: RankWorker)
}

/// Whole gradients go to the server, and whole models return.
final class DenseTraffic: RoundTraffic {
    /// The server's copies of the model: those that workers may still be reading, and the next one.
    private let models: [Vector]
    /// For each copy, the posted messages that must complete before it is overwritten.
    private var postedMessages: [[Communicator.Posted]]

    init(for worker: RankWorker, _ plan: RunPlan) throws(InputError) {
        models = try worker.makeVectors(worker.isServer ? Communicator.messagesUnderWay + 1 : 0)
        postedMessages = models.map { _ in [] }
        // Count the memory for the copies of gradients that wait in mailboxes.
        if plan.hasMailboxes && !worker.isServer {
            try MemoryCount.add(Communicator.numberedBytes(of: worker.x.count), times: Communicator.messagesUnderWay)
        }
    }

    func sendGradient(of worker: RankWorker, step t: UInt64, over communicator: Communicator) throws {
        try communicator.send(worker.gradient, number: t, to: worker.server)
    }

    func add(_ gradient: UnsafeRawBufferPointer, isFirst: Bool, to server: RankWorker) {
        if isFirst { server.gradient.fill(with: 0) }
        unsafe server.gradient.add(times: Span(_unsafeElements: gradient.assumingMemoryBound(to: Float.self)))
    }

    func publish(_ server: RankWorker, step t: UInt64, over communicator: Communicator) throws {
        let slot = Int(t % UInt64(models.count))
        for message in postedMessages[slot] { try communicator.complete(message) }
        models[slot].copy(from: server.x)
        postedMessages[slot].removeAll(keepingCapacity: true)
        for n in 0..<server.workers { postedMessages[slot].append(try communicator.post(models[slot], to: n)) }
    }

    func follow(_ message: UnsafeRawBufferPointer, _ step: RankWorker.Step, on worker: RankWorker) {
        unsafe UnsafeMutableRawBufferPointer(worker.x.floats).copyMemory(from: message)
    }
}

/// Lists of nonzeros go to the server, and it returns all that it has accepted. Each worker then makes the step itself.
/// A modelled clock charges for whole vectors.
struct ListTraffic: RoundTraffic {
    let steps: SparseDescent
    /// The factor that turns the sum of the accepted gradients into their mean.
    let share: Float

    func sendGradient(of worker: RankWorker, step t: UInt64, over communicator: Communicator) throws {
        try unsafe communicator.send(steps.own.entries.bytes, number: t, standingFor: worker.x.count, to: worker.server)
    }

    func add(_ gradient: UnsafeRawBufferPointer, isFirst: Bool, to server: RankWorker) {
        if isFirst { steps.own.removeAll() }
        unsafe steps.own.append(SparseEntries(gradient, width: steps.own.width))
    }

    func publish(_ server: RankWorker, step t: UInt64, over communicator: Communicator) throws {
        let sum = unsafe steps.own.entries.bytes
        for n in 0..<server.workers {
            try unsafe communicator.send(byteCount: sum.count, pricedAs: 4 * server.x.count, to: n) {
                unsafe $0.copyMemory(from: sum)
            }
        }
    }

    func follow(_ message: UnsafeRawBufferPointer, _ step: RankWorker.Step, on worker: RankWorker) {
        unsafe add(message, isFirst: true, to: worker)
        worker.descend(step.size, share: share)
    }
}
