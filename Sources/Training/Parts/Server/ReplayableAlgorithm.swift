// Defines what the algorithms of this package do on their server. The worker that holds the lock calls it.

internal import Messaging
internal import Platform

/// A server algorithm with atomic updates in a single order, which can be recorded and replayed.
protocol ReplayableAlgorithm: ServerAlgorithm, StaleAlgorithm {
    /// How the step size depends on the staleness. Default: not at all.
    var delayed: DelayedStep { get }
    /// How the model is split over servers. Default: not at all.
    var layout: ModelServers { get }
    /// Whether the server needs all coordinates of a gradient, even if most are 0. Default: false.
    var needsVectors: Bool { get }

    /// The server's part of an update: applies g, which was computed at `read`, to x.
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float, tau: UInt64)

    /// The number of gradients that the server has collected for its next update, if an update takes several.
    func collectedGradients(in serverState: Vector) -> Int
}

extension ReplayableAlgorithm {
    var delayed: DelayedStep { .constant }
    var layout: ModelServers { ModelServers() }
    var needsVectors: Bool { false }
    func collectedGradients(in serverState: Vector) -> Int { 0 }

    /// A step size that falls with the staleness counts like a smaller staleness.
    func expectedStaleness(workers: Int) -> Double {
        let tau = min(workers.multiplied(by: layout.pipelined) - 1, largestStaleness ?? .max)
        return Double(tau) * Double(delayed.size(1, tau: UInt64(tau)))
    }

    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState: Vector, _ stepSize: Float, tau: UInt64) {
        x.descend(delayed.size(stepSize, tau: tau), along: g)
    }

    /// The problem, if `SparseSteps` can train it: a linear model on sparse rows in shared memory. Nil with clipping,
    /// which needs the whole gradient.
    var linearProblem: LinearProblem? {
        isNative && !needsVectors && plan.options.stepRule.clipNorm == nil ? plan.problem as? LinearProblem : nil
    }

    /// The problem, if the link uses `SparseGradients` to send only the coordinates of a minibatch's rows; otherwise
    /// nil.
    private var rowProblem: (any SparseRowProblem)? {
        needsVectors || !layout.isPlain || linearProblem != nil ? nil : SparseGradients.problem(plan)
    }

    /// Allocates what the worker's link needs.
    func allocateLink(of worker: RankWorker) throws(InputError) {
        if worker.isServer { return }
        if let problem = linearProblem {
            worker.sparse = try SparseSteps(
                problem, plan, worker.sampler, rank: worker.rank, chunks: worker.chunks, pipelined: layout.pipelined)
        } else if let problem = rowProblem {
            worker.rows = try SparseGradients(problem, plan, worker.sampler)
        } else if layout.pipelined > 1 {
            try worker.allocate(layout.pipelined)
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
        if let order = plan.options.replay { return ReplayLink(self, worker, order, over: communicator) }
        if let steps = worker.sparse { return SparseLink(self, worker, steps, over: communicator) }
        if !layout.isPlain { return StreamLink(self, worker, over: communicator) }
        return communicator.spansProcesses
            ? RemoteLink(self, worker, over: communicator) : ServerLink(self, worker, over: communicator)
    }
}

extension MessageAlgorithm {
    /// Whether workers have a model and a gradient of their own, d floats each. If not, they work on single coordinates.
    var hasVectors: Bool { (self as? any ReplayableAlgorithm)?.linearProblem == nil }

    /// Throws if the order of the updates is to be recorded or replayed, but the algorithm has no single order.
    func checkOrder(_ options: TrainingOptions) throws(InputError) {
        guard options.recordsOrder || options.replay != nil else { return }
        // With several windows, each has its own order, and a worker may read one window before an update and another
        // one after it.
        if let algorithm = self as? any ReplayableAlgorithm, algorithm.layout.windowCount == 1 { return }
        throw InputError(
            at: options.replay == nil ? "\(Setting.recordOrder)" : "\(Setting.replay)",
            found: "\(Setting.algorithm) \(options.algorithm)",
            expected: "an algorithm with one server whose updates are atomic")
    }
}
