// Connects a worker to a server in another process. The worker's thread sends each update, and the server's service
// thread applies it.

internal import Messaging
internal import Platform

/// The link to one remote server with atomic updates. Closures cannot be sent between processes, so the server applies
/// updates with a `ServerRule`.
final class RemoteLink: ServerLink {
    private let communicator: Communicator

    override init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ step: any ServerStep,
        over communicator: Communicator
    ) {
        self.communicator = communicator
        super.init(algorithm, worker, step, over: communicator)
    }

    override func push(below bound: UInt64) throws {
        // The server's answer. It stays nil if the window takes no more updates.
        var receipt: Window.Receipt?
        server.send(worker.gradient, read: readVersion, below: bound) { receipt = $0 }
        try communicator.awaitPosted(atMost: 0)
        guard let receipt else { throw FabricError.windowClosed }
        record(part: receipt.part, of: receipt.t, receipt.isUpdate, below: bound)
    }
}

/// The server's part of an update, as in `ServerLink.push`.
struct ServerRule: WindowRule {
    private let algorithm: any GradientServerAlgorithm
    private let schedule: RankSchedule
    private let chunk: Int
    /// The model that each worker read last; empty if the algorithm does not need it.
    private let reads: [Vector]

    init(_ algorithm: any GradientServerAlgorithm, _ schedule: RankSchedule, chunk: Int) throws(InputError) {
        self.chunk = chunk
        self.algorithm = algorithm
        self.schedule = schedule
        let count = algorithm.needsReadModel ? schedule.workers : 0
        reads = try (0..<count).map { _ throws(InputError) in try Vector(count: algorithm.plan.problem.parameterCount) }
    }

    func noteRead(of x: Vector, by rank: Int) { if !reads.isEmpty { reads[rank].copy(from: x) } }

    /// Applies g. An update may take several gradients: `part` is the index of g among them, and `isUpdate` says
    /// whether g was the last.
    func apply(
        _ g: Vector, from rank: Int, to x: Vector, serverState: Vector, t: UInt64, tau: UInt64
    ) -> (isUpdate: Bool, part: Int) {
        let gradientsPerUpdate = algorithm.gradientsPerUpdate
        let part = gradientsPerUpdate > 1 ? algorithm.collectedGradients(in: serverState) : 0
        let readModel = reads.isEmpty ? x : reads[rank]
        let update = ServerUpdate(chunk: chunk, stepSize: schedule.stepSize(ofUpdate: t), tau: tau)
        algorithm.apply(g, of: readModel, to: x, serverState: serverState, update)
        return (part == gradientsPerUpdate - 1, part)
    }
}
