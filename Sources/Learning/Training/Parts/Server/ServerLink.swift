// Connects a worker to the server, or to the several servers, that hold the model. The worker's thread uses this code.

internal import Messaging
internal import Platform

/// One worker's link to the parameter server. An algorithm calls `pull` to read the model, and `push` to apply a
/// gradient. A `ServerStep` has the gradients, so a link is the same for dense and sparse ones.
///
/// A server holds the model in a window: a vector whose version t counts its updates. If a gradient was computed at
/// version D(t) and is applied at version t, its staleness is tau = t - D(t).
///
/// This class handles a model in a single window. Subclasses handle the other cases, such as several servers
/// (`StreamLink`), so an algorithm's loop is the same for all. `GradientServerAlgorithm.connect` chooses the class.
///
/// In shared memory, a push also reads the model for the next gradient, so an update takes the lock only once. If reads
/// took the fair lock separately, all workers would read and then all would push, and worker r would always have tau =
/// r.
class ServerLink {
    final let worker: RankWorker
    final let algorithm: any GradientServerAlgorithm
    final let step: any ServerStep
    final let server: Window
    /// The number of gradients in an update.
    final let gradientsPerUpdate: Int
    /// Whether pushes read the model for the next gradient.
    final let readsAhead: Bool
    /// The condition that reads wait for, if any. Once it holds for a read, later updates must not make it false.
    final var readCondition: ((WindowState) -> Bool)?
    /// Measures the error of stale gradients; nil unless the run asks for that.
    private let gradientProbe: GradientProbe?
    /// Fetching it from the window in each step would change a reference count that all workers share.
    final let serverState: Vector
    /// The number of gradients that have been computed.
    final var computed = 0
    /// The version D(t) of the model at which the current gradient is computed.
    final var readVersion: UInt64 = 0
    /// Whether the last push has read the model.
    private var hasReadModel = false
    /// The number of floats in the model, and in the messages of the current gradient.
    private let modelFloats: Int
    private var messageFloats = 0
    /// Whether the next `pull` should tell the recorder that all later reads come right after this worker's own
    /// updates.
    private var readsFollowUpdates: Bool

    init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ step: any ServerStep,
        over communicator: Communicator
    ) {
        self.worker = worker
        self.algorithm = algorithm
        self.step = step
        server = communicator.window(.parameters, on: worker.server)
        gradientsPerUpdate = algorithm.gradientsPerUpdate
        readsAhead = algorithm.plan.readsWhilePushing
        // With dropped gradients, a read can be newer than the worker's last update.
        readsFollowUpdates = readsAhead && !algorithm.exchange.mayDrop
        gradientProbe = algorithm.plan.options.attached.gradientProbe
        serverState = server.serverState
        modelFloats = server.count
    }

    /// Reads the model, at version D(t), unless the last push has read it. Waits until `readCondition` holds.
    /// With `beforePorts`, a modelled clock reads the model at once, and not when the network's ports become free.
    @inline(__always) final func pull(beforePorts: Bool = false) throws {
        if !hasReadModel { try read(beforePorts: beforePorts) }
    }

    /// The part of `pull` that asks the server.
    func read(beforePorts: Bool) throws {
        step.prepareRead()
        let floats = step.floatsToRead(in: 0..<1) ?? modelFloats
        readVersion = try server.pull(floats: floats, beforePorts: beforePorts, when: readCondition) {
            step.read($0, chunk: 0)
        }
        if readsFollowUpdates && readCondition == nil { worker.readsFollowUpdates(from: readVersion) }
        readsFollowUpdates = false
    }

    /// Whether a push may also read the model now, while it holds the lock.
    @inline(__always) private var pushMayRead: Bool {
        guard let readCondition else { return readsAhead }
        return readsAhead && server.allowsRead(when: readCondition)
    }

    /// Computes the gradient of the next minibatch at the model that was read, outside every lock.
    func computeGradient() throws {
        messageFloats = step.floatsToRead(in: 0..<1) ?? modelFloats
        try step.computeGradient(worker)
        computed &+= 1
    }

    /// Applies the gradient under the server's lock, as update t of the model, and records its staleness tau = t -
    /// D(t). The server drops the gradient if tau is `bound` or more.
    func push(below bound: UInt64) throws {
        // The gradient's index among those of its update. Only the last of them advances the version.
        var part = 0
        var readsNow = false
        let waitStamp = worker.beginWait(for: server)
        let (t, isUpdate) = try server.post(byteCount: 4 * messageFloats) { x, t in
            worker.endWait(waitStamp)
            let isAccepted = t - readVersion < bound
            if isAccepted {
                if let gradientProbe, gradientProbe.isSampled(t) {
                    step.compareGradients(of: worker, at: x, gradientProbe)
                }
                if gradientsPerUpdate > 1 { part = algorithm.collectedGradients(in: serverState) }
                let update = ServerUpdate(stepSize: worker.stepSize(ofUpdate: t), tau: t - readVersion)
                step.apply(computed &- 1, to: x, serverState: serverState, update)
            }
            readsNow = pushMayRead
            if readsNow { step.read(x, chunk: 0) }
            return isAccepted && part == gradientsPerUpdate - 1
        }
        record(part: part, of: t, isUpdate, below: bound)
        hasReadModel = readsNow
        readVersion = isUpdate ? t + 1 : t
    }

    /// Records a gradient that has reached the server at version `t`: as one `part` of an update that takes several, as
    /// an update of its own, or as dropped.
    @inline(__always) final func record(part: Int, of t: UInt64, _ isUpdate: Bool, below bound: UInt64) {
        if gradientsPerUpdate > 1 && t - readVersion < bound {
            worker.recordPart(part, of: t)
        } else if isUpdate {
            worker.recordUpdate(read: readVersion, t: t)
        } else {
            worker.recordDropped()
        }
    }

    /// Call this after the last step. Waits until all gradients have arrived.
    func finish() throws {}
}
