// asgd: asynchronous SGD with a parameter server and atomic updates (section 4.1 of the book). Every worker runs it.

package import Messaging
package import Platform
internal import SwitchModel

/// Workers pull the model from a server and push gradients to it, without waiting for each other:
/// x_(t+1) = x_t - gamma g(x_D(t)). D(t) is the version of the model that was read for update t.
///
/// On the native clock, the server is a vector in shared memory, protected by a lock. On a modelled clock it is a
/// separate rank that only answers requests. Each read sees a single version and no update is lost, so tau = t - D(t)
/// is exact. With N busy workers tau is about N - 1.
///
/// If the port of a single server is saturated, workers queue before they read, and tau is about (2 m + t_compute) / h.
/// Here m is the time of a message, and h is the time for which it holds a port.
package struct ASGD: GradientServerAlgorithm, StatefulAlgorithm, ServerLoop {
    package static let facts = AlgorithmFacts.server(
        name: "asgd", summary: "workers send gradients to a server without waiting",
        section: "4.1", theorem: .asynchrony,
        settings: ModelServers.settings + [
            SettingFacts(
                "read", default: "sent",
                "when the server copies the model: `sent` (as it sends) or `asked` (on request; the copy then queues)"
            ),
            DelayedStep.setting,
        ],
        options: Set<AlgorithmOption>.optimizer.union([.recordOrder])
    ).with(rule: "x -= gamma g(x_read), under a lock")
        .with(safeguards: Safeguard.implicitPenalty)

    /// The factor on the step size that depends on tau.
    let delayed: DelayedStep
    let optimizer: ServerOptimizer
    package let plan: RunPlan
    let layout: ModelServers
    let sparseRows: (any SparseRowProblem)?
    private let copiesWhenAsked: Bool

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        delayed = try DelayedStep(&settings, workers: run.workers)
        plan = run
        let servers = try ModelServers(&settings)
        optimizer = try ServerOptimizer(for: run, servers)
        // With several windows, each has an optimizer of its own, which takes dense gradients.
        sparseRows = servers.windowCount > 1 && !optimizer.hasNoOptimizer ? nil : run.steppedRows(spreadsPenalty: true)
        layout = try servers.locked(for: run, at: settings.place)
        enum Moment: String, CaseIterable { case sent, asked }
        copiesWhenAsked = try settings.choice("read", Moment.self) == .asked
        if copiesWhenAsked && !(layout.isSingleWindow && run.hasPorts) {
            throw InputError(
                at: settings.place, found: "read=asked",
                expected:
                    "servers=1, pipelined=1, atomic=yes and a modelled clock (virtual or wall)"
            )
        }
    }

    /// Servers in shared memory are locked vectors ("windows"), and need no ranks of their own.
    package func ranks(workers: Int) -> Int { plan.hasLockedWindows ? workers : workers + layout.servers }
    package func chunks(parameters: Int) -> [ModelChunk] { layout.chunks(parameters: parameters) }

    package var exchange: ExchangeShape {
        var shape = shape(.asgd)
        shape.servers = layout.loads(parameters: plan.problem.parameterCount)
        return shape
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        try makeGradients(for: worker)
    }

    package func run(_ worker: RankWorker, _ gradients: inout OutgoingGradients, over communicator: Communicator) throws
    {
        try runLoop(worker, gradients, over: communicator)
    }

    @inline(__always) func loop(_ server: inout some ServerConnection) throws {
        while try server.nextStep() {
            try server.pull(beforePorts: copiesWhenAsked)  // x_D(t); in shared memory the last push has read it
            try server.computeGradient()  // outside every lock
            try server.push()  // x_(t+1) = x_t - gamma g
        }
        try server.finish()
    }
}

extension ASGD: TwinnedByRanks, DelayingOwnGradients {
    var appliesEachGradientUnchanged: Bool { true }

    static func removeDelays(from settings: inout SettingTree) { settings["pipelined"] = nil }
}
