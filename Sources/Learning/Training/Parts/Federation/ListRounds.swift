// Runs federated rounds on a large sparse model, whose uploads are lists of changes. The threads of the server and of
// the clients run this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// Federated rounds like `Rounds`, but without passes over the model. A client trains in a borrowed `ModelCopy`, and
/// uploads the list of its changes. There is one copy for each client that can really run at a time. So the work and
/// the memory for a client do not grow with the number of clients.
///
/// An L2 penalty shrinks all parameters in every step. To avoid that pass, the model is kept as a number, its scale,
/// times x: see `SparseDescent`.
///
/// A modelled clock charges what `Rounds` would send: the whole model down, and the nonzeros up, or all floats
/// with a penalty.
final class ListRounds: @unchecked Sendable {
    // Sendable: the server changes `model` only when all clients have answered, and they read it only after its next
    // message. It reads a seat only after the answer of the seat's client.

    /// The server's message to a client that it has drawn. The client reads the model itself in shared memory.
    private struct Invitation {
        let seat: Int
        let stepSize: Float
    }

    /// The problem.
    let rows: any ListsGradients
    let federation: Federation
    private let draw: ClientDraw
    private let model: PublishedModel
    private let copies: [ModelCopy]
    /// The results of the clients of a round, in the order of their ranks.
    private let seats: [ModelCopy.Result]
    private let width: Int

    /// Nil if the run cannot use lists, or if they would be slower. No setting has been taken then.
    init?(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        guard let rows = Self.rows(of: run) else { return nil }
        var remaining = settings
        draw = try ClientDraw(&remaining, for: run)
        // No client needs dense buffers, so one set of them is enough.
        federation = try Federation(&remaining, for: run, clientsPerRound: draw.count, seats: 1)
        guard federation.hasPlainSteps, run.listedRows(listing: Self.listsPerPass(of: federation)) != nil else {
            return nil
        }
        settings = remaining
        let width = rows.listShape.width
        self.rows = rows
        self.width = width
        model = PublishedModel(width: width)
        seats = (0..<draw.count).map { _ in ModelCopy.Result(width: width) }
        let runningClients = run.ranksTakeTurns ? 1 : min(draw.count, Affinity.processCPUCount)
        let lists: any ListsGradients = run.rowFactors ?? rows
        copies = try (0..<runningClients).map { _ throws(InputError) in try ModelCopy(lists, for: run) }
    }

    /// The problem, if the options allow lists.
    private static func rows(of run: RunPlan) -> (any ListsGradients)? {
        let options = run.options
        let penalty = run.capabilities.listedRows?.listShape.penalty ?? 0
        let hasPenalty = penalty > 0 && !options.exchange.sendsZeros
        guard run.hasLargeModel, run.omitsZeros || hasPenalty, run.reducerSettings.isEmpty, !run.timesNonzeros,
            options.clock.processes == nil, options.stepRule.weightDecay == 0
        else { return nil }
        return run.listedRows()
    }

    /// How many lists of a minibatch take the place of one pass over the model.
    ///
    /// With m clients and H local steps, each copy applies m H lists in a round. A dense client would make H passes,
    /// and its server m.
    private static func listsPerPass(of federation: Federation) -> Int {
        let clients = federation.clientsPerRound
        let lists = Int(federation.minibatchesPerRound)
        // A client's local steps count as at most 64 passes. That keeps the lists within a few times the model's size.
        let localPasses = min(lists / clients, 64)
        return lists / max(clients, localPasses)
    }

    /// What the server and the sampled clients send in one round. The lists count as the dense vectors that they
    /// would fill.
    var exchange: ExchangeShape {
        let plan = federation.plan
        let entries = federation.rowsPerRound * (rows.listShape.entriesPerRow + 1)
        // An entry is stored in its seat, in two steps of the server, and in the buffers of its mailbox.
        let words = entries * Double((width + 1) * (3 + Communicator.messagesUnderWay))
        let vectors = (words / Double(plan.problem.parameterCount)).rounded(.up)
        return federation.exchange(ofRoundsWith: Int(min(Double(draw.count), vectors)))
    }

    /// The server's loop.
    func serve(_ server: RankWorker, over communicator: Communicator) throws {
        let rowCounts = server.schedule.workerRows
        let change = SparseVector(width: width)
        model.begin(with: server.x)
        while let step = try server.nextStep() {
            let clients = draw.clients(inRound: step.t)
            for (seat, client) in clients.enumerated() {
                try unsafe communicator.send(
                    byteCount: MemoryLayout<Invitation>.size, pricedAs: 4 * server.x.count, to: client
                ) { unsafe $0.storeBytes(of: Invitation(seat: seat, stepSize: step.size), as: Invitation.self) }
            }
            let totalRows = Float(clients.reduce(0) { $0 + rowCounts[$1] })
            var scale = model.scale
            for (client, seat) in zip(clients, seats) {
                try federation.uplink.receive(into: change, from: client, over: communicator)
                let weight = federation.outer.size * Float(rowCounts[client]) / totalRows
                // The client's model is `clientScale` times the server's x, plus its scaled list. The server moves
                // towards both terms by `weight`.
                let clientScale = seat.scale * seat.foldedScale
                scale += Double(weight) * (clientScale - model.scale)
                change.scale(by: weight * Float(seat.scale))
                unsafe model.nextStep.append(change.entries)
                federation.count(rows: rowCounts[client])
            }
            // At the end of the run, clients may have cut their training short, so discard this round.
            if server.run.isAskedToEnd { return }
            communicator.unpriced { model.move(to: scale, folding: seats.contains { $0.foldedScale != 1 }) }
            server.pauses.scale = Float(model.scale)
            federation.countStep()
            server.run.show(done: step.t + 1)
        }
    }

    /// A client's loop, which ends with the run.
    func answer(_ client: RankWorker, over communicator: Communicator) throws {
        let local = federation.local
        let modelBytes = 4 * federation.plan.problem.parameterCount
        try communicator.withoutPauses {
            while true {
                let invitation = try unsafe communicator.receive(from: client.server) { bytes in
                    communicator.countReceived(bytes.count, as: modelBytes)
                    return unsafe bytes.loadUnaligned(as: Invitation.self)
                }
                let result = seats[invitation.seat]
                // Every copy has a seat, so it is used in every round, and is never more than one step behind.
                let copy = copies[invitation.seat % copies.count]
                try local.compute(on: client) { steps in
                    copy.train(from: model, into: result) { y, descent in
                        local.makeSteps(steps, on: y, of: client, by: descent, stepSize: invitation.stepSize)
                    }
                }
                try federation.uplink.send(result.changes, to: client.server, over: communicator)
            }
        }
    }
}
