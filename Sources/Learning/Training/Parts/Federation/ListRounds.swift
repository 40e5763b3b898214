// Runs federated rounds on a large sparse model, whose messages are lists of changes. The threads of the server and of
// the clients run this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// Federated rounds like `Rounds`, but without passes over the model. A client trains in a seat: a borrowed copy of x
/// and some lists. It uploads the list of its changes, and undoes them in that copy. The server sends the list of its
/// last step instead of x, and each seat applies that step to its copy.
///
/// An L2 penalty shrinks all parameters in every step. To avoid that pass, the model is kept as a number, its scale,
/// times x: see `SparseDescent`.
///
/// A modelled clock charges what `Rounds` would send: the whole model down, and the nonzeros up, or all floats
/// with a penalty.
final class ListRounds: @unchecked Sendable {
    // Sendable: as `Rounds`. The server changes its x and scale only when all clients have answered, and reads a
    // seat only after its answer.

    private struct Seat {
        let descent: SparseDescent
        /// The changes that `descent` has made in this round.
        let journal: SparseVector
        let sorter: SparseSorter
        /// `journal` with one entry per index.
        let upload: SparseVector
    }

    /// The problem.
    let rows: any ListsGradients
    private let rounds: Rounds
    private let seats: [Seat]
    private let width: Int
    /// A round starts from the model `startScale` times `serverX`. `serverX` is nil until the server's loop begins.
    private var serverX: Vector?
    private var startScale = 1.0
    /// Whether the seats must copy the server's x, instead of applying its last step.
    private var seatsMustCopy = true
    /// The server multiplies the scale into x before it falls below this. The clients then seldom have to.
    private static let leastScale = 0x1p-10

    /// Nil if the run cannot use lists, or if they would be slower.
    init?(_ rounds: Rounds, for run: RunPlan) throws(InputError) {
        let federation = rounds.federation
        let options = run.options
        // Lists must be faster than the pass over the model that each dense local step makes. Each seat applies the
        // lists of all clients, so one local step costs `clientsPerRound` lists. And the lists of a whole round may
        // cost at most 64 passes, which keeps them within a few times the size of the model.
        let mostPassesPerRound = 64
        let minibatches = max(federation.clientsPerRound, Int(federation.minibatchesPerRound) / mostPassesPerRound)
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
            let descent = try SparseDescent(rows, for: run)
            let journal = SparseVector(width: width)
            descent.changes = journal
            let sorter = SparseSorter(elements: run.problem.parameterCount)
            return Seat(descent: descent, journal: journal, sorter: sorter, upload: SparseVector(width: width))
        }
    }

    /// The server's loop.
    func serve(_ server: RankWorker, over communicator: Communicator) throws {
        let federation = rounds.federation
        let rowCounts = server.schedule.workerRows
        let x = server.x
        let serverStep = SparseVector(width: width)
        let change = SparseVector(width: width)
        serverX = x
        while let step = try server.nextStep() {
            let clients = rounds.seatClients(for: step)
            let lastStep = unsafe serverStep.entries.bytes
            for client in clients {
                try unsafe communicator.send(byteCount: lastStep.count, pricedAs: 4 * x.count, to: client) {
                    unsafe $0.copyMemory(from: lastStep)
                }
            }
            serverStep.removeAll()
            let totalRows = Float(clients.reduce(0) { $0 + rowCounts[$1] })
            var scale = startScale
            for (client, seat) in zip(clients, seats) {
                change.removeAll()
                try unsafe communicator.receive(from: client) { unsafe change.append(SparseEntries($0, width: width)) }
                unsafe communicator.countReceived(change.entries.bytes.count, as: federation.uplink.price(of: change))
                let weight = federation.outer.size * Float(rowCounts[client]) / totalRows
                // The client's model is `clientScale` times the server's x, plus its scaled list. The server moves
                // towards both terms by `weight`.
                let clientScale = seat.descent.scale * seat.descent.foldedScale
                scale += Double(weight) * (clientScale - startScale)
                change.scale(by: weight * Float(seat.descent.scale))
                unsafe serverStep.append(change.entries)
                federation.count(rows: rowCounts[client])
            }
            // After a stop request, the clients have cut their training short, so discard this round.
            if server.schedule.stop.isRequested { return }
            communicator.unpriced { move(server, by: serverStep, to: scale) }
            federation.countStep()
            server.run.show(done: step.t + 1)
        }
    }

    /// Makes the server's model `scale` times x, plus `serverStep`. Afterwards that list is what the seats add.
    private func move(_ server: RankWorker, by serverStep: SparseVector, to scale: Double) {
        // If the server or a client multiplies a scale into its x, all elements change, and no list can convey that.
        seatsMustCopy = abs(scale) < Self.leastScale || seats.contains { $0.descent.foldedScale != 1 }
        startScale = seatsMustCopy ? 1 : scale
        if seatsMustCopy { server.x.decay(by: Float(scale)) }
        if startScale != 1 { serverStep.scale(by: Float(1 / scale)) }
        unsafe serverStep.entries.add(to: server.x.floats.baseAddress!, scaledBy: 1)
        if seatsMustCopy { serverStep.removeAll() }
        server.pauses.scale = Float(startScale)
    }

    /// A client's loop, which ends with the run.
    func answer(_ client: RankWorker, over communicator: Communicator) throws {
        let federation = rounds.federation
        try communicator.withoutPauses {
            while true {
                let turn = try download(client, over: communicator)
                let seat = seats[turn.seat]
                let y = turn.vectors[0]
                try federation.local.train(y, of: client, by: seat.descent, stepSize: turn.step.size)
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
            if seatsMustCopy, let serverX { y.copy(from: serverX) }
            seats[turn.seat].descent.begin(atScale: startScale)
            unsafe SparseEntries(bytes, width: width).add(to: y.floats.baseAddress!, scaledBy: 1)
            communicator.countReceived(bytes.count, as: 4 * y.count)
            return turn
        }
    }
}
