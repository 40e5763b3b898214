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
    /// Whether `apply` needs a sparse gradient that has only runs. Default: false.
    var needsRuns: Bool { get }

    /// The server's part of an update: applies g, which was computed at the model `read`, to x.
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ update: ServerUpdate)

    /// The same for a sparse gradient of a worker's `step`.
    func apply(
        _ g: SparseGradient, of step: SparseServerStep, to x: Vector, serverState: Vector, _ update: ServerUpdate)

    /// The number of gradients that the server has collected for its next update, if an update takes several.
    func collectedGradients(in serverState: Vector) -> Int
}

extension GradientServerAlgorithm {
    var delayed: DelayedStep { .constant }
    var layout: ModelServers { ModelServers() }
    var needsReadModel: Bool { false }
    var needsRuns: Bool { false }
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

    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ update: ServerUpdate) {
        optimizer.descend(x, chunk: update.chunk, along: g, delayed.size(update.stepSize, tau: update.tau))
    }

    func apply(
        _ g: SparseGradient, of step: SparseServerStep, to x: Vector, serverState: Vector, _ update: ServerUpdate
    ) {
        step.descend(x, chunk: update.chunk, along: g, delayed.size(update.stepSize, tau: update.tau))
    }

    /// Allocates the gradients for the worker's link to the server.
    func makeGradients(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        if worker.isServer { return OutgoingGradients(step: nil) }
        guard let sparseRows else { return OutgoingGradients(step: try DenseServerStep(self, worker)) }
        if let rating = try RatingServerStep(self, worker) { return OutgoingGradients(step: rating) }
        let step = try SparseServerStep(self, sparseRows, worker)
        return OutgoingGradients(step: step, stepper: step.stepper)
    }

    /// The worker's link to the server, for one run.
    func connect(
        _ worker: RankWorker, _ gradients: OutgoingGradients, over communicator: Communicator
    ) throws(FabricError) -> ServerLink {
        let link = link(of: worker, gradients.step!, over: communicator)
        // With many workers, setting up takes milliseconds. Wait for all, or the first ones would train alone.
        if communicator.synchronisesByTree { worker.restartClock(at: try communicator.beginTogether()) }
        return link
    }

    private func link(of worker: RankWorker, _ step: any ServerStep, over communicator: Communicator) -> ServerLink {
        if let order = worker.schedule.replay { return ReplayLink(self, worker, step, order, over: communicator) }
        if !layout.isSingleWindow { return StreamLink(self, worker, step, over: communicator) }
        return communicator.spansProcesses
            ? RemoteLink(self, worker, step, over: communicator) : ServerLink(self, worker, step, over: communicator)
    }
}

/// The state of a rank whose algorithm pushes gradients to a server.
package struct OutgoingGradients {
    /// Nil for a server, which runs no program.
    let step: (any ServerStep)?
    /// The stepper of a `SparseServerStep`, whose penalty a `RowLink` borrows.
    var stepper: SparseStepper?
}
