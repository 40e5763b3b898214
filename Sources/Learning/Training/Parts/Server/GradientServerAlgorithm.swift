// Defines the server side of the built-in asynchronous algorithms. Runs on the thread of the worker that holds the
// server's lock.

internal import Messaging
internal import Platform

/// An algorithm whose workers push gradients to a server, which applies them. With one server, the updates have a
/// single order, which can be recorded and replayed.
protocol GradientServerAlgorithm: ServerAlgorithm, AdjustsAutomaticStep, GradientComparing, StoresGradients {
    /// How the step size depends on the staleness. By default it does not.
    var delayed: DelayedStep { get }
    /// How the model is split over servers. Default: one server has the whole model.
    var layout: ModelServers { get }
    /// The optimizer that applies a dense gradient.
    var optimizer: ServerOptimizer { get }
    /// Whether `apply` looks at the model that was read. Default: false.
    var needsReadModel: Bool { get }

    /// The server's part of an update: applies g to x. g was computed at the model `read`, `tau` updates ago.
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float, tau: UInt64)

    /// The same for a gradient at a few coordinates, which is in a `slot` of `rows`. `read` is the vector that was
    /// passed to `SparseGradients.copy`.
    func apply(
        _ rows: SparseGradients, _ slot: Int, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float,
        tau: UInt64)

    /// The number of gradients that the server has collected for its next update, if an update takes several.
    func collectedGradients(in serverState: Vector) -> Int
}

extension GradientServerAlgorithm {
    var delayed: DelayedStep { .constant }
    var layout: ModelServers { ModelServers() }
    var needsReadModel: Bool { false }
    /// The gradient error can only be measured with a single window. With several, the model has no single version at
    /// the time of a write.
    var comparesGradients: Bool { layout.isSingleWindow }
    func collectedGradients(in serverState: Vector) -> Int { 0 }

    /// The staleness for which the automatic step size is chosen. If the step size already falls with the staleness, a
    /// smaller staleness is assumed.
    func stepFacts(workers: Int) -> StepFacts {
        let otherGradientsInFlight = workers.multiplied(by: layout.pipelined) - 1
        let tau = min(otherGradientsInFlight, largestStaleness ?? .max)
        let stepFactor = delayed.size(1, tau: UInt64(tau))
        return StepFacts(staleness: Double(tau) * Double(stepFactor))
    }

    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float, tau: UInt64) {
        optimizer.descend(x, along: g, delayed.size(stepSize, tau: tau))
    }

    func apply(
        _ rows: SparseGradients, _ slot: Int, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float,
        tau: UInt64
    ) {
        rows.descend(x, delayed.size(stepSize, tau: tau), slot)
    }

    /// The ratings, if `RatingLink` can make the run's steps. They must be plain SGD steps along single ratings in
    /// shared memory, and the run must not probe, trace or replay them.
    private var singleRatings: RatingsProblem? {
        let options = plan.options
        guard !needsReadModel, serverStateCount == 0, plan.hasLockedWindows, optimizer.hasNoOptimizer,
            options.batchSize == 1, options.attached.gradientProbe == nil, !options.keepsComputeTrace,
            options.replay == nil
        else { return nil }
        return store.ratings
    }

    /// Whether a worker needs an x and a gradient with all parameters.
    var needsOwnVectors: Bool {
        if case .derivatives = store { false } else { singleRatings == nil }
    }

    /// Allocates the gradient buffers for the worker's link to the server.
    func makeGradients(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        if worker.isServer { return OutgoingGradients() }
        switch store {
        case .derivatives(let problem):
            return OutgoingGradients(
                steps: try SparseSteps(
                    problem, plan, worker.sampler, rank: worker.rank, chunks: worker.chunks, pipelined: layout.pipelined
                ))
        case .coordinates(let problem):
            if let ratings = singleRatings {
                return OutgoingGradients(rating: try worker.makeVector(count: ratings.largestRow.parameters))
            }
            // Two slots: a push already reads the coordinates of the next minibatch while it applies the current one.
            return OutgoingGradients(
                rows: try SparseGradients(problem, plan, worker.sampler, slots: 2, optimizer: optimizer.sparse))
        case .vectors:
            return OutgoingGradients(inFlight: try worker.makeVectors(layout.pipelined > 1 ? layout.pipelined : 0))
        }
    }

    /// The worker's link to the server, for one run.
    func connect(
        _ worker: RankWorker, _ gradients: OutgoingGradients, over communicator: Communicator
    ) throws(FabricError) -> ServerLink {
        let link = link(of: worker, gradients, over: communicator)
        // With many workers, setting up takes milliseconds. Wait for all, or the first ones would train alone.
        if communicator.synchronisesByTree { worker.restartClock(at: try communicator.beginTogether()) }
        return link
    }

    private func link(of worker: RankWorker, _ gradients: OutgoingGradients, over communicator: Communicator)
        -> ServerLink
    {
        if let order = worker.schedule.replay { return ReplayLink(self, worker, gradients, order, over: communicator) }
        if let steps = gradients.steps { return SparseLink(self, worker, steps, over: communicator) }
        if let copy = gradients.rating, let ratings = singleRatings {
            return RatingLink(self, worker, ratings, copy: copy, over: communicator)
        }
        if !layout.isSingleWindow { return StreamLink(self, worker, gradients, over: communicator) }
        return communicator.spansProcesses
            ? RemoteLink(self, worker, gradients, over: communicator)
            : ServerLink(self, worker, gradients, over: communicator)
    }
}

/// The state of a worker that pushes gradients to a server: its gradients, in the form of the `GradientStore`.
package struct OutgoingGradients {
    /// For a linear model: one derivative for each row.
    var steps: SparseSteps?
    /// For other sparse gradients: their values at the coordinates that the rows touch.
    var rows: SparseGradients?
    /// For single ratings: room for the parameters of one user and one item.
    var rating: Vector?
    /// With several whole vectors in flight: a buffer for each.
    var inFlight: [Vector] = []
}
