// Holds the parts that all federated algorithms have. The threads of the clients and of the server use them.

internal import Datasets
internal import Messaging
internal import Platform
internal import Synchronization

/// Clients that train alone, their way to the server, and the server's step along their mean change.
final class Federation: Sendable {
    let local: LocalTraining
    let uplink: Uplink
    let serverStep: ServerStep
    /// The number of changes in a step of the server.
    let clientsPerRound: Int
    let plan: RunPlan
    private let mean: any ClientMean
    /// The rows behind the changes that wait for the next step, and behind all steps so far. Relaxed: messages or a lock
    /// order the writers, and other threads only show the count.
    private let waitingRows = PaddedCounter()
    private let usedRows = PaddedCounter()

    /// `seats` clients train at the same time, and each uploads `parts` vectors. For `damping`, see `ServerStep`.
    init(
        _ settings: inout NamedSettings, for run: RunPlan, clientsPerRound: Int, seats: Int, parts: Int = 1,
        takesProx: Bool = true, damping: Float? = nil
    ) throws(InputError) {
        try run.requireOneProcess()
        (self.clientsPerRound, plan) = (clientsPerRound, run)
        mean = try run.clientMean(of: clientsPerRound)
        local = try LocalTraining(&settings, for: run, seats: seats, takesProx: takesProx)
        uplink = try Uplink(for: run, seats: seats, parts: parts)
        serverStep = try ServerStep(&settings, parameters: run.problem.parameterCount, damping: damping)
    }

    var exchange: ExchangeShape {
        var shape = uplink.exchange
        (shape.note, shape.weighsModels) = (plan.options.exchange.robustNote, true)
        return shape
    }

    /// Takes the change of a client that has `rows` rows, for the next step.
    func add(_ delta: Span<Float>, of client: Int, rows: Int, weight: Float, factor: Float = 1) {
        mean.add(delta, of: client, weight: weight, factor: factor)
        waitingRows.value.add(UInt64(local.visited(of: Double(rows))), ordering: .relaxed)
    }

    /// Moves x along the mean of the changes that were added.
    func step(_ x: Vector, round: UInt64, by worker: RankWorker) {
        serverStep.move(x, along: mean.finish(round: round, by: worker))
        usedRows.value.add(waitingRows.value.exchange(0, ordering: .relaxed), ordering: .relaxed)
    }

    var rowsPerRound: Double {
        Double(clientsPerRound) * local.visited(of: Double(plan.rowCount) / Double(plan.workers))
    }

    var visitedRows: UInt64 { usedRows.value.load(ordering: .relaxed) }
}

/// A `FederatedAlgorithm` that is built on a `Federation`.
protocol FederationMember: FederatedAlgorithm {
    var federation: Federation { get }
}

extension FederationMember {
    var clientsPerRound: Int { federation.clientsPerRound }
    var rowsPerRound: Double { federation.rowsPerRound }
    var visitedRows: UInt64 { federation.visitedRows }
}

extension AlgorithmFacts {
    /// Facts with the defaults of all federated algorithms. With `isAsynchronous`, the model is in the server's window.
    static func federated(
        name: String, summary: String, section: String, settings: [SettingFacts], isAsynchronous: Bool = false
    ) -> AlgorithmFacts {
        let options = Set<AlgorithmOption>.steps.subtracting([.computeTrace]).union([.clock, .denseMessages])
        return AlgorithmFacts(
            name: name, summary: summary, section: section, settings: settings,
            options: options.union(isAsynchronous ? [.stalenessOut, .updateLog] : []),
            evaluates: isAsynchronous ? .window : .rank0, isRacing: isAsynchronous
        ).averaging(.rounds)
    }
}
