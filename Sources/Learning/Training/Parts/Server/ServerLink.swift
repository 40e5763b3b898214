// Connects a worker to the server, or to the several servers, that hold the model. The worker's thread uses this code.

internal import Messaging
internal import Platform

/// One worker's link to the parameter server. An algorithm calls `pull` to read the model, and `push` to apply a
/// gradient.
///
/// A server holds the model in a window: a vector whose version t counts its updates. If a gradient was computed at
/// version D(t) and is applied at version t, its staleness is tau = t - D(t).
///
/// This class handles a model in a single window. Subclasses handle the other cases, such as several servers
/// (`StreamLink`) or linear models on sparse rows (`SparseLink`), so an algorithm's loop is the same for all.
/// `GradientServerAlgorithm.connect` chooses the class.
///
/// In shared memory, a push also reads the model for the next gradient, so an update takes the lock only once. If reads
/// took the fair lock separately, all workers would read and then all would push, and worker r would always have tau =
/// r.
@safe class ServerLink {
    final let worker: RankWorker
    final let algorithm: any GradientServerAlgorithm
    /// How the step size depends on tau.
    final let delayed: DelayedStep
    final let server: Window
    /// The number of gradients in an update.
    final let gradientsPerUpdate: Int
    /// Whether pushes read the model for the next gradient.
    final let readsAhead: Bool
    /// The condition that reads wait for, if any. Once it holds for a read, later updates must not make it false.
    final var readCondition: ((WindowState) -> Bool)?
    /// Measures the error of stale gradients; nil unless the run asks for that.
    final let gradientProbe: GradientProbe?
    /// The gradients of sparse rows, for which only some coordinates are sent; nil if whole vectors are sent.
    private let sparse: SparseGradients?
    /// The worker's x and gradient, and the server's state. Fetching them in each step would change reference counts.
    private let ownModel, gradient, serverState: Vector
    /// The version D(t) of the model at which the current gradient is computed.
    final var readVersion: UInt64 = 0
    /// Whether the last push has read the model.
    final var hasReadModel = false
    /// Whether a message counts as a whole vector, even if only some coordinates are read. That is how a modelled clock
    /// charges it.
    private let pricesWholeVectors: Bool
    /// The number of floats of a message.
    private var messageFloats: Int
    /// The slot of `sparse` with the current minibatch, 0 or 1. The other slot is for the next minibatch.
    private var slot = 0
    /// Whether `computeGradient` has already chosen the rows of the next minibatch.
    private var hasChosenNextRows = false
    /// The number of floats that those rows read.
    private var nextMessageFloats = 0
    /// The model and the server's sum of gradients, if they exceed the cache. The addresses serve only to prefetch.
    private var prefetched: (model: UnsafePointer<Float>?, sum: UnsafePointer<Float>?)
    /// Whether the next `pull` should tell the recorder that all later reads come right after this worker's own
    /// updates.
    private var readsFollowUpdates: Bool

    init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ gradients: OutgoingGradients,
        over communicator: Communicator
    ) {
        self.worker = worker
        self.algorithm = algorithm
        delayed = algorithm.delayed
        server = communicator.window(.parameters, on: worker.server)
        gradientsPerUpdate = algorithm.gradientsPerUpdate
        readsAhead = algorithm.plan.hasLockedWindows && worker.schedule.replay == nil
        // With dropped gradients, a read can be newer than the worker's last update.
        readsFollowUpdates = readsAhead && algorithm.layout.isSingleWindow && !algorithm.exchange.mayDrop
        gradientProbe = algorithm.plan.options.attached.gradientProbe
        sparse = gradients.rows
        ownModel = worker.x
        gradient = worker.gradient
        serverState = server.serverState
        pricesWholeVectors = !algorithm.plan.hasLockedWindows
        messageFloats = worker.gradient.count
        unsafe prefetched = (nil, nil)
    }

    /// Reads the model, at version D(t), unless the last push has read it. Waits until `readCondition` holds.
    /// With `beforePorts`, a modelled clock reads the model at once, and not when the network's ports become free.
    @inline(__always) final func pull(beforePorts: Bool = false) throws {
        if !hasReadModel { try read(beforePorts: beforePorts) }
    }

    /// The part of `pull` that asks the server.
    func read(beforePorts: Bool) throws {
        if let sparse {
            // Only the coordinates of the minibatch are read, so its rows must be chosen first.
            if !hasChosenNextRows {
                let floats = sparse.choose(worker.sampler, slot)
                if !pricesWholeVectors { messageFloats = floats }
            }
            readVersion = try server.pull(floats: messageFloats, beforePorts: beforePorts, when: readCondition) {
                sparse.copy(slot, from: $0, to: worker.x)
                if readsAhead && !hasChosenNextRows { noteAddresses(of: $0) }
            }
        } else {
            readVersion = try server.pull(into: worker.x, beforePorts: beforePorts, when: readCondition)
        }
        finishPull()
    }

    /// Remembers where to prefetch, because x is only handed out under the window's lock.
    private func noteAddresses(of x: Vector) {
        guard CoreCache.isExceeded(byParameters: x.count) else { return }
        unsafe prefetched.model = UnsafePointer(x.floats.baseAddress)
        if serverState.count >= x.count { unsafe prefetched.sum = UnsafePointer(serverState.floats.baseAddress) }
    }

    /// Call this after `pull` has read the model.
    final func finishPull() {
        if readsFollowUpdates && readCondition == nil { worker.readsFollowUpdates(from: readVersion) }
        readsFollowUpdates = false
    }

    /// Whether a push may also read the model now, while it holds the lock.
    @inline(__always) final var pushMayRead: Bool {
        guard let readCondition else { return readsAhead }
        return readsAhead && server.allowsRead(when: readCondition)
    }

    /// Computes the gradient of the next minibatch at the model that was read, outside every lock.
    func computeGradient() throws {
        guard let sparse else { return try worker.computeGradient() }
        let nextSlot = 1 - slot
        if readsAhead {
            // The parameters of the next rows arrive from memory while this gradient is computed.
            nextMessageFloats = sparse.choose(worker.sampler, nextSlot)
            hasChosenNextRows = true
            if let model = unsafe prefetched.model { unsafe sparse.prefetch(nextSlot, in: model) }
            if let sum = unsafe prefetched.sum { unsafe sparse.prefetch(slot, in: sum) }
        }
        try worker.computeTimed { sparse.computeAtCopy(slot, in: ownModel, gradient) }
        if readsAhead { sparse.prefetchState(nextSlot) }
    }

    /// Applies the gradient under the server's lock, as update t of the model, and records its staleness tau = t -
    /// D(t). The server drops the gradient if tau is `bound` or more.
    func push(below bound: UInt64) throws {
        // The gradient's index among those of its update. Only the last of them advances the version.
        var part = 0
        var readsNow = false
        let nextSlot = hasChosenNextRows ? 1 - slot : slot
        let waitStamp = worker.beginWait(for: server)
        let (t, isUpdate) = try server.post(byteCount: 4 * messageFloats) { x, t in
            worker.endWait(waitStamp)
            let isAccepted = t - readVersion < bound
            if isAccepted {
                if gradientProbe != nil { compareGradients(at: x, t: t) }
                if gradientsPerUpdate > 1 { part = algorithm.collectedGradients(in: serverState) }
                descend(x, along: gradient, worker.stepSize(ofUpdate: t), tau: t - readVersion)
            }
            readsNow = pushMayRead
            if readsNow, let sparse {
                sparse.copy(nextSlot, from: x, to: ownModel)
            } else if readsNow {
                ownModel.copy(from: x)
            }
            return isAccepted && part == gradientsPerUpdate - 1
        }
        record(part: part, of: t, isUpdate, below: bound)
        slot = nextSlot
        if hasChosenNextRows { messageFloats = nextMessageFloats }
        hasReadModel = readsNow
        readVersion = isUpdate ? t + 1 : t
    }

    /// If update `t` is sampled, compares its stale gradient with the gradient at the current model `x`. The caller
    /// holds the window's lock.
    @inline(never) func compareGradients(at x: Vector, t: UInt64) {
        guard let gradientProbe, gradientProbe.isSampled(t) else { return }
        let chosen = sparse.map { unsafe Array($0.rows(of: slot)) } ?? worker.sampler.chosen
        unsafe chosen.withUnsafeBufferPointer {
            unsafe gradientProbe.compare($0, read: worker.x.floats.baseAddress!, write: x.floats.baseAddress!)
        }
    }

    /// Records a gradient that has reached the server at version `t`: as one `part` of an update that takes several, as
    /// an update of its own, or as dropped.
    @inline(__always) final func record(part: Int, of t: UInt64, _ isUpdate: Bool, below bound: UInt64) {
        if gradientsPerUpdate > 1 && t - readVersion < bound {
            worker.recordPart(part, of: t)
        } else {
            record(read: readVersion, t, isUpdate)
        }
    }

    /// The server's part of an update. The caller holds the window's lock.
    @inline(__always) final func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, tau: UInt64) {
        if let sparse {
            algorithm.apply(sparse, slot, of: ownModel, to: x, serverState: serverState, stepSize, tau: tau)
        } else {
            algorithm.apply(gradient, of: ownModel, to: x, serverState: serverState, stepSize, tau: tau)
        }
    }

    @inline(__always) final func record(read readVersion: UInt64, _ t: UInt64, _ isUpdate: Bool) {
        if isUpdate { worker.recordUpdate(read: readVersion, t: t) } else { worker.recordDropped() }
    }

    /// Call this after the last step. Waits until all gradients have arrived.
    func finish() throws {}
}
