// quasi-global-momentum: dsgd with momentum from the averaged models (Lin et al. 2021). The thread of each rank runs
// this code.

internal import Collectives
internal import Graphs
package import Messaging
package import Platform

/// Decentralized SGD with momentum, which steps along g_n + beta v_n (QG-DSGDm, Lin et al. 2021, Algorithm 1): y_n =
/// x_n - gamma (g_n(x_n) + beta v_n), x_n = sum_j W_nj y_j, v_n = mu v_n + (1 - mu) (x_n before - x_n after) / gamma,
/// from v_n = 0.
///
/// The velocity v_n follows the averaged models, not the worker's own gradients. If the workers' data differ,
/// velocities that follow their own gradients would drive the models apart. Weight decay is part of the gradient.
package struct QuasiGlobalMomentum: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "quasi-global-momentum", summary: "dsgd with momentum of the averaged models",
        section: "Lin et al. 2021",
        settings: GraphSettings.facts + [
            SettingFacts("beta", default: "0.9", "how much of the velocity a step adds, in (0, 1)"),
            SettingFacts("mu", default: nil, "how much of the velocity is kept, in (0, 1). Default: beta"),
        ],
        options: Set<AlgorithmOption>.steps.subtracting([.momentum, .nesterov]).union([.clock, .faults]),
        evaluates: .mean,
        underFaults: "a worker's own model replaces one that does not arrive, which changes the mean of all models"
    ).with(rule: "X_(t+1) = (X_t - gamma (G_t + beta V)) W; V = mu V + (1 - mu) (X_t - X_(t+1)) / gamma")

    private let plan: RunPlan
    private let graph: GraphSettings
    private let beta: Double
    private let mu: Double

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        graph = try GraphSettings(&settings, for: run)
        let largestFloatBelowOne = 1 - 0x1p-24
        beta = try settings.positiveNumber("beta", upTo: largestFloatBelowOne) ?? 0.9
        mu = try settings.positiveNumber("mu", upTo: largestFloatBelowOne) ?? beta
        plan = run
    }

    package var stopLatency: UInt64? { UInt64(graph.diameter) }
    package var exchange: ExchangeShape { graph.shape(elements: plan.problem.parameterCount) }

    package struct State {
        /// The velocity v_n, the model before the current step, and a buffer for the mixed model.
        let velocity, before, mixed: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(velocity: worker.makeVector(), before: worker.makeVector(), mixed: worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(graph.mixing, rank: communicator.rank, under: plan.options.faults)
        let velocity = state.velocity
        let before = state.before
        let mixed = state.mixed
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            before.copy(from: worker.x)
            worker.gradient.add(Float(beta), times: velocity)
            worker.descend(step.size)
            try neighbours.mix(worker.x, into: mixed, step: step.t, over: communicator)
            worker.x.swap(with: mixed)
            let displacement = before  // the same buffer
            displacement.add(-1, times: worker.x)
            velocity.decay(by: Float(mu))
            velocity.add(Float((1 - mu) / Double(step.size)), times: displacement)
        }
    }
}
