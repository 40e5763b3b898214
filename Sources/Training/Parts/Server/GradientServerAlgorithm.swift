// Defines what the algorithms of this package do on their server. The worker that holds the lock calls it.

internal import Messaging
internal import Platform

/// An algorithm whose workers push gradients to a server, which applies them. With one server, the updates have a single
/// order, which can be recorded and replayed.
protocol GradientServerAlgorithm: ServerAlgorithm, StaleAlgorithm {
    /// How the step size depends on the staleness. Default: not at all.
    var delayed: DelayedStep { get }
    /// How the model is split over servers. Default: not at all.
    var layout: ModelServers { get }
    /// How gradients wait for the server. `apply` is only called for whole vectors.
    var store: GradientStore { get }
    /// Whether `apply` looks at the model that was read. Default: false.
    var needsReadModel: Bool { get }

    /// The server's part of an update: applies g, which was computed at `read`, to x.
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float, tau: UInt64)

    /// The number of gradients that the server has collected for its next update, if an update takes several.
    func collectedGradients(in serverState: Vector) -> Int
}

extension GradientServerAlgorithm {
    var delayed: DelayedStep { .constant }
    var layout: ModelServers { ModelServers() }
    var needsReadModel: Bool { false }
    func collectedGradients(in serverState: Vector) -> Int { 0 }

    /// A step size that falls with the staleness counts like a smaller staleness.
    func expectedStaleness(workers: Int) -> Double {
        let tau = min(workers.multiplied(by: layout.pipelined) - 1, largestStaleness ?? .max)
        return Double(tau) * Double(delayed.size(1, tau: UInt64(tau)))
    }

    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float, tau: UInt64) {
        x.descend(delayed.size(stepSize, tau: tau), along: g)
    }

    /// Allocates what the worker's link needs.
    func allocateLink(of worker: RankWorker) throws(InputError) {
        if worker.isServer { return }
        switch store {
        case .derivatives(let problem):
            worker.sparse = try SparseSteps(
                problem, plan, worker.sampler, rank: worker.rank, chunks: worker.chunks, pipelined: layout.pipelined)
        case .coordinates(let problem): worker.rows = try SparseGradients(problem, plan, worker.sampler)
        case .vectors: if layout.pipelined > 1 { try worker.allocate(layout.pipelined) }
        }
    }

    /// The worker's link to the server, for one run.
    func connect(_ worker: RankWorker, over communicator: Communicator) throws(FabricError) -> ServerLink {
        let link = link(of: worker, over: communicator)
        // Many workers take milliseconds to get ready, and the first ones would work alone.
        if communicator.meetsByTree { worker.restartClock(at: try communicator.beginTogether()) }
        return link
    }

    private func link(of worker: RankWorker, over communicator: Communicator) -> ServerLink {
        if let order = worker.schedule.replay { return ReplayLink(self, worker, order, over: communicator) }
        if let steps = worker.sparse { return SparseLink(self, worker, steps, over: communicator) }
        if !layout.isPlain { return StreamLink(self, worker, over: communicator) }
        return communicator.spansProcesses
            ? RemoteLink(self, worker, over: communicator) : ServerLink(self, worker, over: communicator)
    }
}
