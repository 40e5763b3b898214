// Runs federated rounds on a large sparse model, whose messages are lists of changes. The threads of the server and of
// the clients run this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// `Rounds` without passes over the model. A client uploads the list of its changes, and undoes them in its seat, the
/// buffers that it has borrowed. The server sends the list of its last step instead of x, and each seat applies that
/// step to its model.
///
/// With a penalty, the model is `scale` times x, as in `SparseDescent`.
///
/// A modelled clock charges what `Rounds` would send: the whole model down, and the nonzeros up, or all floats
/// with a penalty.
final class ListRounds: @unchecked Sendable {
    // Sendable: as `Rounds`. The server changes `start` and its x only when all clients have answered, and reads a
    // seat only after its answer.

    /// The lists of one seat.
    private struct Seat {
        let steps: SparseDescent
        let journal: SparseVector
        let sorter: SparseSorter
        let upload: SparseVector
    }

    let rows: any ListsGradients
    private let rounds: Rounds
    private let seats: [Seat]
    private let width: Int
    /// The server's x, the factor by which x must be multiplied to get the model, and whether the seats must copy it
    /// instead of following its last step.
    private var start: (x: Vector?, scale: Double, isCopied: Bool) = (nil, 1, true)
    /// The server multiplies `scale` into x before it falls below this. The clients then seldom have to.
    private static let leastScale = 0x1p-10

    /// Nil if the run cannot use lists, or if they would be slower.
    init?(_ rounds: Rounds, for run: RunPlan) throws(InputError) {
        let federation = rounds.federation
        let options = run.options
        // Dense rounds pass over the model in each local step, and each seat follows the lists of all. The last term
        // keeps the lists of a round within a few times the size of the model.
        let minibatches = max(federation.clientsPerRound, Int(federation.minibatchesPerRound) / 64)
        let penalty = run.capabilities.listedRows?.listShape.penalty ?? 0
        let hasPenalty = penalty > 0 && !options.exchange.sendsZeros
        guard run.hasLargeModel, run.omitsZeros || hasPenalty, run.reducerSettings.isEmpty, !run.timesNonzeros,
            options.clock.processes == nil, options.stepRule.weightDecay == 0, federation.hasPlainSteps,
            let rows = run.listedRows(listing: minibatches)
        else { return nil }
        let width = rows.listShape.width
        self.rows = rows
        self.rounds = rounds
        self.width = width
        seats = try (0..<federation.clientsPerRound).map { _ throws(InputError) in
            let steps = try SparseDescent(rows, for: run)
            let journal = SparseVector(width: width)
            steps.changes = journal
            let sorter = SparseSorter(elements: run.problem.parameterCount)
            return Seat(steps: steps, journal: journal, sorter: sorter, upload: SparseVector(width: width))
        }
    }

    /// The server's loop.
    func serve(_ server: RankWorker, over communicator: Communicator) throws {
        let federation = rounds.federation
        let rows = server.schedule.workerRows
        let x = server.x
        let update = SparseVector(width: width)
        let change = SparseVector(width: width)
        start.x = x
        while let step = try server.nextStep() {
            let clients = rounds.seatClients(for: step)
            let lastStep = unsafe update.entries.bytes
            for client in clients {
                try unsafe communicator.send(byteCount: lastStep.count, pricedAs: 4 * x.count, to: client) {
                    unsafe $0.copyMemory(from: lastStep)
                }
            }
            update.removeAll()
            let totalRows = Float(clients.reduce(0) { $0 + rows[$1] })
            var scale = start.scale
            for (client, seat) in zip(clients, seats) {
                change.removeAll()
                try unsafe communicator.receive(from: client) { unsafe change.append(SparseEntries($0, width: width)) }
                unsafe communicator.countReceived(change.entries.bytes.count, as: federation.uplink.price(of: change))
                let weight = federation.outer.size * Float(rows[client]) / totalRows
                scale += Double(weight) * (seat.steps.scale * seat.steps.foldedScale - start.scale)
                change.scale(by: weight * Float(seat.steps.scale))
                unsafe update.append(change.entries)
                federation.count(rows: rows[client])
            }
            // After a stop request, the clients have cut their training short, so discard this round.
            if server.schedule.stop.isRequested { return }
            communicator.unpriced { move(server, by: update, to: scale) }
            federation.countStep()
            server.run.show(done: step.t + 1)
        }
    }

    /// Makes the server's model `scale` times x, plus `update`. Afterwards `update` is the change of x.
    private func move(_ server: RankWorker, by update: SparseVector, to scale: Double) {
        start.isCopied = abs(scale) < Self.leastScale || seats.contains { $0.steps.foldedScale != 1 }
        start.scale = start.isCopied ? 1 : scale
        if start.isCopied { server.x.decay(by: Float(scale)) }
        if start.scale != 1 { update.scale(by: Float(1 / scale)) }
        unsafe update.entries.add(to: server.x.floats.baseAddress!, scaledBy: 1)
        if start.isCopied { update.removeAll() }
        server.pauses.scale = Float(start.scale)
    }

    /// A client's loop, which ends with the run.
    func answer(_ client: RankWorker, over communicator: Communicator) throws {
        let federation = rounds.federation
        try communicator.withoutPauses {
            while true {
                let turn = try download(client, over: communicator)
                let seat = seats[turn.seat]
                let y = turn.vectors[0]
                try federation.local.train(y, of: client, by: seat.steps, stepSize: turn.step.size)
                communicator.unpriced {
                    unsafe seat.journal.undo(in: y.floats.baseAddress!)
                    unsafe seat.sorter.sort(seat.journal.entries, into: seat.upload)
                    seat.journal.removeAll()
                }
                try federation.uplink.send(seat.upload, seat: turn.seat, to: client.server, over: communicator)
            }
        }
    }

    /// Waits until the client is drawn, and brings the model of its seat up to date.
    private func download(_ client: RankWorker, over communicator: Communicator) throws -> Rounds.Turn {
        try unsafe communicator.receive(from: client.server) { bytes in
            let turn = rounds.announcedTurn(of: client)
            let y = turn.vectors[0]
            if start.isCopied, let x = start.x { y.copy(from: x) }
            seats[turn.seat].steps.begin(atScale: start.scale)
            unsafe SparseEntries(bytes, width: width).add(to: y.floats.baseAddress!, scaledBy: 1)
            communicator.countReceived(bytes.count, as: 4 * y.count)
            return turn
        }
    }
}
