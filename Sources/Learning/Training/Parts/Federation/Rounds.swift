// Runs synchronous federated rounds, in which the server waits for all sampled clients. The threads of the server and
// of the clients run this code.

internal import Collectives
public import Measurement
public import Messaging
public import Platform

/// The rounds of a federated algorithm, in which a server trains with a sample of its clients.
///
/// In each round the server, rank N, samples m clients and sends them its vectors. Each client answers with the same
/// number of vectors. It borrows a set of buffers for that, called a seat. The other clients do nothing, and have no
/// buffers.
///
/// The server adds the answers in the order of the ranks, so the result does not depend on the clock. Its work in a
/// round grows with m, as that of a real server does.
public final class Rounds: @unchecked Sendable {
    // Sendable: the server writes `step` and `seatOfClient` while all clients wait, and they read them only after its
    // message. A client is done with its buffers before the server has received its whole answer.

    /// The settings that `init` reads. With `takesProx`, they include `prox`.
    public static func settings(takesProx: Bool = false) -> [SettingFacts] {
        [SettingFacts("participants", default: "1", "share of the clients that a round draws")] + LocalTraining.settings
            + (takesProx ? [LocalTraining.proxSetting] : []) + Federation.settings
    }

    /// A client's step and buffers for one round.
    public struct Turn {
        /// The number and the step size of this round's step.
        public let step: RankWorker.Step
        let seat: Int
        /// The vectors that the server has sent. The client overwrites them with its answer, and then encodes them.
        public let vectors: [Vector]
    }

    /// The clients' local training, their uploads and the server's step.
    public let federation: Federation
    private let draw: ClientDraw
    private let seats: [[Vector]]
    private var seatOfClient: [Int]
    /// The server's x, if clients read it directly instead of from a message: see `Uplink.readsInPlace`. It does not
    /// change until all clients have answered.
    private var sharedX: Vector?
    private var step = RankWorker.Step(t: 0, size: 0)

    /// Prepares rounds in which the server and each client send each other `parts` vectors.
    public init(_ settings: inout NamedSettings, for run: RunPlan, parts: Int = 1, takesProx: Bool = false)
        throws(InputError)
    {
        draw = try ClientDraw(&settings, for: run)
        federation = try Federation(
            &settings, for: run, clientsPerRound: draw.count, seats: draw.count, parts: parts, takesProx: takesProx)
        // Check all buffers at once, so that an error reports the total. Then undo it: each vector counts itself.
        let bytes = Vector.byteCount(of: run.problem.parameterCount).multiplied(by: draw.count * parts)
        try MemoryCount.add(bytes)
        MemoryCount.note(-bytes)
        seats = try (0..<draw.count).map { _ throws(InputError) in
            try (0..<parts).map { _ throws(InputError) in try Vector(count: run.problem.parameterCount) }
        }
        seatOfClient = Array(repeating: 0, count: run.workers)
    }

    /// The record's entries for the server's step. Their presence marks a run as federated in tables.
    public var figures: [AlgorithmFigure] { federation.outer.figures() }

    /// What the server and the sampled clients send in one round.
    public var exchange: ExchangeShape { federation.exchange(ofRoundsWith: seats.count * seats[0].count) }

    /// Call this for each rank before the run. Returns the rank's residual vector for error feedback; nil if it needs
    /// none.
    public func join(_ worker: RankWorker) throws(InputError) -> Vector? {
        try federation.uplink.join(worker)
    }

    /// The server's loop. In each round, it sends x and the vectors `more` to the drawn clients. The first vector of
    /// each answer is the client's model change, and x moves along the mean of these changes, weighted by rows. `take`
    /// receives the other vectors of each answer. `finish` is called after each round.
    public func serve(
        _ server: RankWorker, sending more: [Vector] = [], over communicator: Communicator,
        take: (_ client: Int, _ vector: Span<Float>) -> Void = { _, _ in }, finish: (_ round: UInt64) -> Void = { _ in }
    ) throws {
        let uplink = federation.uplink
        let vectors = [server.x] + more
        let rows = server.schedule.workerRows
        if uplink.readsInPlace { sharedX = server.x }
        while let step = try server.nextStep() {
            let clients = seatClients(for: step)
            for client in clients {
                for vector in vectors { try communicator.post(vector, to: client, isReadInPlace: vector === sharedX) }
            }
            try communicator.completeAll()
            for (client, seat) in zip(clients, seats) {
                try uplink.receive(seat[0], from: client, over: communicator) {
                    federation.add($0, of: client, rows: rows[client], weight: Float(rows[client]))
                }
                for part in more.indices {
                    try uplink.receive(seat[1 + part], from: client, over: communicator) { take(client, $0) }
                }
            }
            // At the end of the run, clients may have cut their training short, so discard this round.
            if server.run.isAskedToEnd { return }
            communicator.unpriced {
                federation.step(server.x, round: step.t, by: server)
                finish(step.t)
            }
            server.run.show(done: step.t + 1)
        }
    }

    /// Draws the clients of a round, and gives each a seat. Returns their ranks.
    private func seatClients(for step: RankWorker.Step) -> [Int] {
        let clients = draw.clients(inRound: step.t)
        self.step = step
        for (seat, client) in clients.enumerated() { seatOfClient[client] = seat }
        return clients
    }

    /// A client's loop, which ends with the run. `work` is called in each round for which the client is drawn.
    public func answer(_ client: RankWorker, over communicator: Communicator, work: (Turn) throws -> Void) throws {
        try communicator.withoutPauses {
            var nextRound: UInt64 = 0
            while true {
                let turn = try download(client, since: nextRound, over: communicator)
                nextRound = turn.step.t + 1
                try work(turn)
                for (part, vector) in turn.vectors.enumerated() {
                    try federation.uplink.post(
                        vector, seat: turn.seat, part: part, to: client.server, over: communicator)
                }
            }
        }
    }

    /// Trains a client, starting from the model in the first vector of `turn`. That vector is replaced by the change of
    /// the model. `correct` may change each gradient.
    public func train(_ client: RankWorker, _ turn: Turn, correct: (_ gradient: Vector) -> Void = { _ in }) throws {
        client.beginRound(turn.step.t)
        try federation.local.train(
            turn.vectors[0], of: client, seat: turn.seat, stepSize: turn.step.size, correct: correct)
    }

    /// Encodes vector `part` of a turn for the upload. Call it for every part. For one of them, pass the result of
    /// `join` as `residual`.
    public func encode(_ turn: Turn, part: Int = 0, residual: Vector?, over communicator: Communicator) throws {
        try federation.uplink.encode(
            turn.vectors[part], residual: residual, seat: turn.seat, part: part, round: turn.step.t, over: communicator)
    }

    /// Waits until the client is drawn, and receives the server's vectors into its seat.
    private func download(_ client: RankWorker, since round: UInt64, over communicator: Communicator) throws -> Turn {
        var turn: Turn!
        for part in seats[0].indices {
            try unsafe communicator.receive(byteCount: 4 * seats[0][0].count, from: client.server) { bytes in
                // Look up the client's buffers only now. They are assigned to it when the server sends this message.
                if part == 0 {
                    turn = communicator.spansProcesses ? drawnTurn(of: client, from: round) : announcedTurn(of: client)
                }
                // A message that stands for x in place carries no data.
                if part == 0, let sharedX { return turn.vectors[0].copy(from: sharedX) }
                unsafe UnsafeMutableRawBufferPointer(turn.vectors[part].floats).copyMemory(from: bytes)
            }
        }
        return turn
    }

    /// The turn of a client that has just received the server's message.
    private func announcedTurn(of client: RankWorker) -> Turn {
        Turn(step: step, seat: seatOfClient[client.rank], vectors: seats[seatOfClient[client.rank]])
    }

    /// Finds a client's next round by repeating the server's random draws. This is for clients in another process than
    /// the server.
    private func drawnTurn(of client: RankWorker, from round: UInt64) -> Turn {
        var t = round
        while true {
            if let seat = draw.clients(inRound: t).firstIndex(of: client.rank) {
                return Turn(
                    step: RankWorker.Step(t: t, size: client.stepSize(ofUpdate: t)), seat: seat, vectors: seats[seat])
            }
            t += 1
        }
    }
}
