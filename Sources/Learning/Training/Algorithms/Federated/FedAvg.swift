// fedavg: randomly sampled clients train locally, and a server averages their changes (McMahan et al. 2017). The thread
// of each rank runs this code.

package import Measurement
package import Messaging
package import Platform

/// In each round the server draws m clients. Client n downloads x, makes local steps from it to y_n, and uploads
/// y_n - x. The server adds the mean of these changes, weighted by the clients' rows, to x.
///
/// With `prox` this is FedProx (Li et al. 2020), and with `outer=adam` FedAdam (Reddi et al. 2021).
package struct FedAvg: FederatedAlgorithm, StatefulAlgorithm, StepsSparsely {
    package static let facts = AlgorithmFacts.federated(
        name: "fedavg", summary: "drawn clients train alone; a server averages their changes",
        section: "McMahan et al. 2017",
        settings: Rounds.settings(takesProx: true)
    ).with(rule: "drawn clients: y_n = local steps from x; x += eta (mean of y_n - x, by rows)")
        .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    /// Rounds of vectors, or the faster rounds of lists for a large sparse model.
    private enum Form {
        case vectors(Rounds)
        case lists(ListRounds)
    }

    private let form: Form
    package let federation: Federation
    package let exchange: ExchangeShape
    var listedRows: (any ListsGradients)? { if case .lists(let rounds) = form { rounds.rows } else { nil } }

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        if let rounds = try ListRounds(&settings, for: run) {
            form = .lists(rounds)
            federation = rounds.federation
            exchange = rounds.exchange
        } else {
            let rounds = try Rounds(&settings, for: run, takesProx: true)
            form = .vectors(rounds)
            federation = rounds.federation
            exchange = rounds.exchange
        }
    }

    package func ranks(workers: Int) -> Int { workers + 1 }
    package var serverEnds: Bool { true }
    package func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { federation.outer.figures() }

    package struct State {
        /// For error feedback: the compression error that the client adds to its next upload.
        let residual: Vector?
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(residual: try federation.uplink.join(worker))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        switch form {
        case .lists(let rounds) where worker.isServer: try rounds.serve(worker, over: communicator)
        case .lists(let rounds): try rounds.answer(worker, over: communicator)
        case .vectors(let rounds) where worker.isServer: try rounds.serve(worker, over: communicator)
        case .vectors(let rounds):
            try rounds.answer(worker, over: communicator) { turn in
                try rounds.train(worker, turn)
                try rounds.encode(turn, residual: state.residual, over: communicator)
            }
        }
    }
}
