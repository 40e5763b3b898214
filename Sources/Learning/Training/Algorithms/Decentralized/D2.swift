// d2: decentralized SGD for workers with different data (Tang et al. 2018). The thread of each rank runs this code.

internal import Collectives
package import Graphs
package import Messaging
package import Platform

/// D2 is decentralized SGD that corrects for differences between the workers' data. X holds the workers' models, G
/// their gradients, and W is the mixing matrix.
///
/// X_(t+1) = (2 X_t - X_(t-1) - gamma_t G_t + gamma_(t-1) G_(t-1)) W; the first step is a dsgd step (Tang et al. 2018b,
/// Algorithm 1). The model that d2 converges to does not depend on varsigma, which measures how much the workers' data
/// differ.
///
/// W must be symmetric with lambda_min(W) > -1/3; otherwise some differences between workers grow. The book's ring with
/// even N just fails this condition. Its eigenvector of alternating signs has lambda = -1/3 exactly, so noise along it
/// never decays. If the standard weights fail the condition, d2 takes the lazy ones, (W + I)/2, and reports that in a
/// note. Other weights that fail it are refused.
package struct D2: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "d2", summary: "dsgd corrected for differences between the workers' data",
        section: "Tang et al. 2018b", theorem: .decentralization, settings: GraphSettings.facts,
        options: Set<AlgorithmOption>.steps.union([.clock]), evaluates: .mean,
        underFaults: "whose correction needs every message to arrive"
    ).with(rule: "X_(t+1) = (2 X_t - X_(t-1) - gamma (G_t - G_(t-1))) W")
        .with(safeguards: "If the standard weights have an eigenvalue of -1/3 or below, W becomes (W + I) / 2.")

    private let plan: RunPlan
    private let graph: GraphSettings
    private let note: String?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let place = settings.place
        let requested = try GraphSettings(&settings, for: run)
        try requested.requireSymmetric(for: Self.facts.name, at: place)
        plan = run
        let lambdaMin = try requested.mixing.matrix().symmetricEigen(withVectors: false).values.min() ?? 1
        if lambdaMin > Self.eigenvalueLimit {
            graph = requested
            note = nil
        } else if requested.mixing.rule == .standard {
            graph = try requested.with(.lazy, at: place)
            let lambdaText = abs(lambdaMin + 1.0 / 3) < 1e-6 ? "-1/3" : "\((lambdaMin * 1e3).rounded() / 1e3)"
            note =
                "lazy weights, (W + I)/2: d2 needs lambda_min above -1/3, and \(requested.graph.name)'s own weights have \(lambdaText)"
        } else {
            throw InputError(
                at: place, found: "weights=\(requested.mixing.rule.rawValue), whose lambda_min is \(lambdaMin)",
                expected: "weights with lambda_min above -1/3, such as lazy")
        }
    }

    /// -1/3 plus a margin for rounding errors, so that a ring with even N always fails the eigenvalue check.
    private static let eigenvalueLimit = -1.0 / 3 + 1e-9

    package var stopLatency: UInt64? { UInt64(graph.diameter) }
    package var mixing: Mixing? { graph.mixing }
    package var exchange: ExchangeShape {
        var shape = graph.shape(elements: plan.problem.parameterCount)
        shape.note = note ?? shape.note
        return shape
    }

    package struct State {
        let gossip: CorrectedGossip
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(gossip: try CorrectedGossip(for: worker))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(graph.mixing, rank: communicator.rank)
        try state.gossip.run(worker, over: communicator, neighbours)
    }
}
