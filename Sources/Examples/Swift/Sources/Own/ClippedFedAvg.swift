import RelaxedSGD

/// FedAvg in which each client clips its update to a norm of at most `clip`, as in private training (McMahan et al.
/// 2018).
struct ClippedFedAvg: FederatedAlgorithm, StatefulAlgorithm {
    static let facts = AlgorithmFacts.federated(
        name: "clipped-fedavg", summary: "fedavg with changes of a limited norm", section: "McMahan et al. 2018",
        settings: Rounds.settings() + [SettingFacts("clip", default: "1", "the largest norm of a client's change")])

    private let rounds: Rounds
    private let clip: Double

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        rounds = try Rounds(&settings, for: run)
        clip = try settings.positiveNumber("clip") ?? 1
    }

    var federation: Federation { rounds.federation }
    var exchange: ExchangeShape { rounds.exchange }
    var serverEnds: Bool { true }
    func ranks(workers: Int) -> Int { workers + 1 }
    func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { rounds.figures }

    struct State { let residual: Vector? }
    func makeState(for worker: RankWorker) throws(InputError) -> State { State(residual: try rounds.join(worker)) }

    func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        if worker.isServer { return try rounds.serve(worker, over: communicator) }
        try rounds.answer(worker, over: communicator) { turn in
            try rounds.train(worker, turn)
            let change = turn.vectors[0]
            change.scale(by: Float(min(1, clip / change.sumOfSquares.squareRoot())))
            try rounds.encode(turn, residual: state.residual, over: communicator)
        }
    }
}
