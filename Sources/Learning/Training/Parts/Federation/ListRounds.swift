// Runs federated rounds on a large sparse model, whose messages are lists of changes. The threads of the server and of
// the clients run this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// `Rounds` without passes over the model. A client uploads the list of its changes, and undoes them. The server sends
/// the list of its last step instead of x, and the model of each seat follows by that step.
///
/// A modelled clock charges what `Rounds` would send: the whole model down, and the nonzeros up.
final class ListRounds: @unchecked Sendable {
    // Sendable: as `Rounds`. The server sets `start` before its first message, and changes it only after all answers.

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
    /// The server's x, from which the seats begin.
    private var start: Vector?

    /// Nil if the run cannot use lists, or if they would be slower.
    init?(_ rounds: Rounds, for run: RunPlan) throws(InputError) {
        let federation = rounds.federation
        let options = run.options
        guard run.hasLargeModel, run.omitsZeros, run.reducerSettings.isEmpty, !run.timesNonzeros,
            options.clock.processes == nil, options.stepRule.weightDecay == 0, federation.hasPlainSteps,
            let rows = run.listedRows(listing: Int(federation.minibatchesPerRound))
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
        start = x
        while let step = try server.nextStep() {
            let clients = rounds.seatClients(for: step)
            let last = unsafe update.entries.bytes
            for client in clients {
                try unsafe communicator.send(byteCount: last.count, pricedAs: 4 * x.count, to: client) {
                    unsafe $0.copyMemory(from: last)
                }
            }
            update.removeAll()
            let total = Float(clients.reduce(0) { $0 + rows[$1] })
            for client in clients {
                change.removeAll()
                try unsafe communicator.receive(from: client) { unsafe change.append(SparseEntries($0, width: width)) }
                unsafe communicator.countReceived(change.entries.bytes.count, as: federation.uplink.price(of: change))
                change.scale(by: federation.outer.size * Float(rows[client]) / total)
                unsafe update.append(change.entries)
                federation.count(rows: rows[client])
            }
            // After a stop request, the clients have cut their training short, so discard this round.
            if server.schedule.stop.isRequested { return }
            communicator.unpriced { unsafe update.entries.add(to: x.floats.baseAddress!, scaledBy: 1) }
            federation.countStep()
            server.run.show(done: step.t + 1)
        }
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
            if turn.step.t == 0, let start { y.copy(from: start) }
            unsafe SparseEntries(bytes, width: width).add(to: y.floats.baseAddress!, scaledBy: 1)
            communicator.countReceived(bytes.count, as: 4 * y.count)
            return turn
        }
    }
}
