// model-aggregation: workers step alone, then average their models (section 2.1.2, second implementation). The thread of each rank runs it.

internal import Collectives
public import Messaging
public import Platform

/// x_(t+1/2) = x_t - gamma g_n(x_t) on worker n, then x_(t+1) = (1/N) sum_n x_(t+1/2) on every worker, with the sum by
/// any collective.
///
/// With momentum, each worker keeps the velocity of its own gradients. The mean of these velocities equals the velocity
/// of the mean gradient.
public struct ModelAggregation: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "model-aggregation", summary: "every worker makes its own step, then models are averaged",
        section: "2.1.2, second", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .clock])
    ).with(rule: "x = (1/N) sum_n (x - gamma g_n(x))")

    private let collective: AllReduceAlgorithm
    private let plan: RunPlan

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        plan = run
        collective = try run.allReduce()
    }

    public func ranks(workers: Int) -> Int { collective.ranks(workers: workers) }
    public var exchange: ExchangeShape { plan.shape(of: collective) }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            if !worker.isServer { worker.descend(step.size) }
            try communicator.allReduce(worker.x, by: collective)
            worker.x.scale(by: 1 / Float(worker.workers))
        }
    }
}
