// fedavg: drawn clients train alone, and a server averages their changes (McMahan et al. 2017). The thread of each rank
// runs it.

public import Measurement
public import Messaging
public import Platform

/// In each round the server draws m clients. Client n downloads x, makes local steps from it to y_n, and uploads
/// y_n - x. The server adds the mean of these changes, weighted by the clients' rows, to x.
///
/// With `prox` this is FedProx (Li et al. 2020), and with `server=adam` FedAdam (Reddi et al. 2021).
@_documentation(visibility: internal)
public struct FedAvg: FederationMember, StatefulAlgorithm {
    public static let facts = AlgorithmFacts.federated(
        name: "fedavg", summary: "drawn clients train alone; a server averages their changes",
        section: "McMahan et al. 2017",
        settings: [Rounds.setting] + LocalTraining.settings + [LocalTraining.proxSetting] + ServerStep.settings
    ).with(rule: "drawn clients: y_n = local steps from x; x += eta (mean of y_n - x, by rows)")

    private let rounds: Rounds
    var federation: Federation { rounds.federation }

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        rounds = try Rounds(&settings, for: run, parts: 1, takesProx: true)
    }

    public func ranks(workers: Int) -> Int { workers + 1 }
    public var serverEnds: Bool { true }
    public var exchange: ExchangeShape { rounds.exchange }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { federation.serverStep.figures() }

    public struct State {
        /// What a biased codec has lost of a client's changes.
        let residual: Vector?
    }

    public func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(residual: try rounds.join(worker))
    }

    public func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        if worker.isServer { return try rounds.serve(worker, over: communicator) }
        try rounds.answer(worker, over: communicator) { turn in
            let y = turn.vectors[0]
            try federation.local.train(y, of: worker, seat: turn.seat, stepSize: turn.step.size)
            try federation.uplink.encode(
                y, residual: state.residual, seat: turn.seat, round: turn.step.t, over: communicator)
        }
    }
}
