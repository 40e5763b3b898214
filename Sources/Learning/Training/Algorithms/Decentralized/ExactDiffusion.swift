// exact-diffusion: decentralized SGD with a correction of its bias (Yuan et al. 2019). The thread of each rank runs
// this code.

internal import Collectives
package import Graphs
package import Messaging
package import Platform

/// Decentralized SGD in three steps, which the paper calls adapt, correct and combine: psi_(t+1) = x_t - gamma g(x_t);
/// phi_(t+1) = psi_(t+1) + x_t - psi_t; x_(t+1) = A' phi_(t+1) with A' = (W + I)/2 and psi_0 = x_0 (Yuan et al. 2019,
/// Algorithm 1).
///
/// The correction removes the bias that plain diffusion (dsgd) has when the workers' data differ. No eigenvalue of A'
/// is negative, so W can be any symmetric matrix.
package struct ExactDiffusion: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "exact-diffusion", summary: "dsgd without the bias that different data cause",
        section: "Yuan et al. 2019", theorem: .decentralization, settings: GraphSettings.facts,
        options: Set<AlgorithmOption>.steps.union([.clock]), evaluates: .mean,
        underFaults: "whose correction needs every message to arrive"
    ).with(rule: "Y_t = X_t - gamma G_t; X_(t+1) = (Y_t + X_t - Y_(t-1)) (W + I) / 2")

    private let plan: RunPlan
    private let graph: GraphSettings

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let place = settings.place
        graph = try GraphSettings(&settings, for: run)
        try graph.requireSymmetric(for: Self.facts.name, at: place)
        plan = run
    }

    package var stopLatency: UInt64? { UInt64(graph.diameter) }
    package var mixing: Mixing? { graph.mixing }
    package var exchange: ExchangeShape { graph.shape(elements: plan.problem.parameterCount) }

    package struct State {
        let gossip: CorrectedGossip
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(gossip: try CorrectedGossip(for: worker))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let mixing = graph.mixing
        let rank = communicator.rank
        // This rank's weights in A' = (W + I)/2. `$0` is the round, because the graph may change.
        let neighbours = Neighbourhood(
            mixing.graph, rank: rank, own: { (mixing.own(rank, round: $0) + 1) / 2 },
            weights: { mixing.incoming(of: rank, round: $0).map { $0 / 2 } })
        try state.gossip.run(worker, over: communicator, neighbours)
    }
}
