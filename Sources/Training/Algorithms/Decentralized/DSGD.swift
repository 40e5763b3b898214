// dsgd: decentralized SGD (section 5.1). The thread of each rank runs it.

public import Graphs
public import Messaging
public import Platform

/// Every worker makes its own step and then averages its model with its neighbours' models: X_(t+1) = (X_t - gamma
/// G(X_t)) W (equation 5.2).
///
/// With `order=mix-step`, a worker averages first and then steps along the gradient at its own old model: X_(t+1) = X_t
/// W - gamma G(X_t) (Lian et al. 2017). On the ring, every worker sends its model to its right and left neighbours, and
/// W has 1/3 for the worker itself and for each of them. With N = 2 both neighbours are the same worker, which counts
/// twice, as the book's "mod N" has it. A step on the ring costs 2 t_latency + 2 t_transfer; with k neighbours it costs
/// k times as much as with one.
public struct DSGD: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "dsgd", summary: "every worker makes a step and averages with neighbours",
        section: "5.1, eq. 5.2; Lian et al. 2017", theorem: .decentralization,
        settings: GraphSettings.facts + [
            SettingFacts("order", default: "step-mix", "`step-mix` steps, then averages; `mix-step` averages first")
        ],
        options: Set<AlgorithmOption>.steps.union([.clock, .faults]), evaluates: .mean,
        underFaults: "a worker's own model replaces one that does not arrive, which changes the mean of all models"
    ).with(rule: "x_n = sum_j W_nj (x_j - gamma g_j(x_j))")

    private enum Order: String, CaseIterable {
        case stepMix = "step-mix"
        case mixStep = "mix-step"
    }

    private let plan: RunPlan
    private let graph: GraphSettings
    private let order: Order

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        graph = try GraphSettings(&settings, for: run)
        order = try settings.choice("order")
        plan = run
    }

    /// A stop request needs as many steps to reach a rank as there are links on the way.
    public var stopLatency: UInt64? { UInt64(graph.diameter) }
    public var mixing: Mixing? { graph.mixing }
    public var exchange: ExchangeShape { graph.shape(elements: plan.problem.parameterCount) }
    public func prepare(_ worker: RankWorker) throws(InputError) { try worker.allocate(1) }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(graph.mixing, rank: communicator.rank, under: plan.options.faults)
        let mixed = worker.buffers[0]
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            if order == .stepMix { worker.descend(step.size) }
            try neighbours.mix(worker.x, into: mixed, step: step.t, over: communicator)
            worker.x.swap(with: mixed)
            if order == .mixStep { worker.descend(step.size) }
        }
    }
}
