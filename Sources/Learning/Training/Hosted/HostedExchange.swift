// Sends and receives messages for a host program's algorithm. The thread of a rank or of one of its tasks uses this
// code.

internal import Collectives
internal import Graphs
internal import Messaging
internal import Platform

/// Performs the communication operations that the host requests, for a rank's main loop or for one of its background
/// tasks.
final class HostedExchange {
    /// The state that a rank's main loop and its tasks share.
    final class RankState {
        /// Nil on a server, and without a graph.
        let neighbourhood: Neighbourhood?
        /// The next round of the graph.
        var round: UInt64 = 0

        init(_ algorithm: HostedAlgorithm, rank: Int) {
            neighbourhood =
                rank < algorithm.plan.workers
                ? algorithm.graph.map { Neighbourhood($0.mixing, rank: rank, under: algorithm.membership.faults) } : nil
        }
    }

    private let algorithm: HostedAlgorithm
    private let link: any RankLink
    /// The number of the background task; 0 for the rank's main loop.
    private let task: Int
    private let asker = RequestQueue.Asker()
    let shared: RankState
    /// The current step, which selects the injected faults.
    var step: UInt64
    private(set) var latestSender: Int?
    /// The result of the latest `mix`.
    private var mixed: Vector?

    private var communicator: Communicator { link.communicator }
    private var rank: Int { communicator.rank }

    init(_ algorithm: HostedAlgorithm, _ link: any RankLink, _ shared: RankState, task: Int = 0, step: UInt64 = 0) {
        self.algorithm = algorithm
        self.link = link
        self.shared = shared
        self.task = task
        self.step = step
    }

    func ask(_ call: HostCall) -> HostAnswer? { algorithm.host.ask(call, as: asker) }

    /// Gives the host a result, and returns its next operation; nil if the job is cancelled.
    func resume(with result: HostResult) -> HostAnswer? {
        ask(.resume(rank: rank, task: task, seconds: link.now, result: result))
    }

    /// Runs the host's operations through `perform`, starting with `first`, until `perform` returns nil. Returns false
    /// if the job is cancelled.
    func serve(from first: HostAnswer?, _ perform: (HostOperation) throws -> HostResult?) throws -> Bool {
        var next = first
        while let answer = next {
            algorithm.unreadOptions.note(answer.operation)
            if task == 0 && !answer.ignoresStepSize { algorithm.unreadOptions.noteStepSize() }
            var result: HostResult?
            // `--as-parameters` scales all messages. Undo that if their size does not depend on the model.
            let sizeFactor = answer.hasFixedSize ? 1 / algorithm.plan.options.clock.messageScale : 1
            let bytes = try link.exchange(sizeFactor: sizeFactor) { result = try perform(answer.operation) }
            if answer.hasFixedSize && bytes > 0 { algorithm.count.fixedBytes += bytes }
            guard let result else { return true }
            next = resume(with: result)
        }
        return false
    }

    /// Performs a communication operation and returns its result; nil if the host's loop has ended.
    func perform(_ operation: HostOperation) throws -> HostResult? {
        switch operation {
        case .end: return nil
        case .drop: throw InputError(at: "the operation drop of rank \(rank)", "needs a push that has arrived")
        case .sum(let values): return try sum(values)
        case .mix(let values): return try mix(values)
        case .barrier:
            _ = try required(algorithm.collective, "barrier", "no server")
            try algorithm.membership.require(0..<communicator.count, at: step, for: rank)
            try communicator.barrier()
            return .done
        case .neighbours:
            let (mixing, roundInPeriod) = try nextRound("neighbours")
            return .neighbours(
                targets: mixing.graph.targets(of: rank, round: roundInPeriod),
                sources: mixing.graph.sources(of: rank, round: roundInPeriod),
                weights: mixing.incoming(of: rank, round: roundInPeriod))
        case .send(let bytes, let content, let peer):
            let passage = algorithm.membership.passage(from: rank, to: peer, at: step)
            try link.send(content, byteCount: bytes, to: peer, passage)
            return passage == .arrives ? .done : .absent
        case .receive(let peer, let deadline): return try receive(from: peer, until: deadline)
        case .tryReceive(let peer): return try receive(from: peer, until: link.now)
        default: throw InputError(at: "task \(task) of rank \(rank)", "can only exchange messages")
        }
    }

    /// Sums the vector over all ranks. Throws if a worker is absent, or if a fault drops one of the messages.
    private func sum(_ vector: Vector) throws -> HostResult {
        let collective = try required(algorithm.collective, "sum", "no server")
        let membership = algorithm.membership
        try membership.require(0..<communicator.count, at: step, for: rank)
        let senders = try link.senders { try collective.sum(vector, in: 0..<vector.count, over: communicator) }
        if !membership.faults.isNone,
            let peer = senders.first(where: { membership.passage(from: $0, to: rank, at: step) != .arrives })
        {
            throw MissedMessage(rank: rank, peer: peer, step: step)
        }
        return .vector(vector.memory())
    }

    /// Averages the vector with those of the rank's neighbours in the next round of the graph.
    private func mix(_ vector: Vector) throws -> HostResult {
        let round = shared.round
        let (mixing, roundInPeriod) = try nextRound("mix")
        try algorithm.membership.require(mixing.graph.sources(of: rank, round: roundInPeriod), at: step, for: rank)
        let result = if let mixed, mixed.count == vector.count { mixed } else { try Vector(count: vector.count) }
        mixed = result
        try shared.neighbourhood?.mix(vector, into: result, round: round, step: step, over: communicator)
        return .vector(result.memory())
    }

    /// Advances to the next round of the graph. Returns the mixing matrix, and the round's place in its period.
    private func nextRound(_ operation: String) throws(InputError) -> (Mixing, roundInPeriod: Int) {
        let mixing = try required(algorithm.graph, operation, "a topology").mixing
        _ = try required(shared.neighbourhood, operation, "a worker")
        defer { shared.round += 1 }
        return (mixing, Int(shared.round % UInt64(mixing.graph.period)))
    }

    /// Receives from `peer`, or from any other rank that runs a loop of the host if `peer` is nil.
    private func receive(from peer: Int?, until deadline: Double?) throws -> HostResult {
        let count = algorithm.location.hasServerProgram ? communicator.count : algorithm.plan.workers
        let peers = peer.map { [$0] } ?? (0..<count).filter { $0 != rank }
        let dependsOnTiming = peers.count > 1 || deadline != nil
        if dependsOnTiming { algorithm.count.hasRaced = true }
        guard let (sender, content) = try link.receive(from: peers, until: deadline) else { return .absent }
        latestSender = sender
        return .message(sender: sender, content: content)
    }

    /// Unwraps `part`. If it is nil, throws an error that says that `operation` needs `requirement`.
    func required<Part>(_ part: Part?, _ operation: String, _ requirement: String) throws(InputError) -> Part {
        if let part { return part }
        throw InputError(at: "the operation \(operation) of rank \(rank)", "needs \(requirement)")
    }

    func require(_ holds: Bool, _ operation: String, _ requirement: String) throws(InputError) {
        _ = try required(holds ? true : nil, operation, requirement)
    }
}
