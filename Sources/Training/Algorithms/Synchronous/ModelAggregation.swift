// model-aggregation: workers step alone, then average their models (section 2.1.2, second implementation). The thread of each rank runs it.

internal import Collectives
internal import Compression
public import Messaging
public import Platform

/// x_(t+1/2) = x_t - gamma g_n(x_t) on worker n, then x_(t+1) = (1/N) sum_n x_(t+1/2) on every worker, with the sum by
/// any collective.
///
/// With momentum, each worker keeps the velocity of its own gradients. The mean of these velocities equals the velocity
/// of the mean gradient. A rule of `--aggregate` is applied to the workers' steps, so it sees these velocities.
///
/// With a codec, x_(t+1) = Q((1/N) sum_n Q(x_(t+1/2))) through servers. The error of Q is then proportional to the
/// model, and a smaller step size does not reduce it. csgd compresses gradients, so its error is multiplied by gamma.
public struct ModelAggregation: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "model-aggregation", summary: "every worker makes its own step, then models are averaged",
        section: "2.1.2, second", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .codec, .clock]),
        ownSettings: RobustExchange.settings.union(IterationStages.settings)
    ).with(rule: "x = (1/N) sum_n (x - gamma g_n(x))")

    private let collective: Summation
    private let compressed: CompressedExchange?
    private let robust: RobustExchange?
    private let plan: RunPlan

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        plan = run
        robust = try RobustExchange(run)
        compressed = try run.options.exchange.codec.map { codec throws(InputError) in
            try CompressedExchange(
                run, codec: codec.description, collectives: CompressedCollective.allCases, hasFeedback: false)
        }
        if compressed != nil, let other = run.options.exchange.robustSetting {
            throw InputError(at: .codec, "cannot be combined with \(other)")
        }
        collective = robust == nil && compressed == nil ? try Summation(for: run) : .flat(.parameterServer)
    }

    public func ranks(workers: Int) -> Int {
        compressed?.collective.ranks(workers: workers) ?? collective.ranks(workers: workers)
    }

    public var exchange: ExchangeShape {
        IterationStages.addTimes(of: plan, to: compressed?.shape() ?? robust?.shape ?? collective.shape(for: plan))
    }

    public func prepare(_ worker: RankWorker) throws(InputError) {
        try compressed?.prepare(worker)
        try robust?.prepare(worker)
    }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try stages.computeGradient(of: worker)
            if !worker.isServer { try stages.update { worker.descend(step.size) } }
            try stages.communicate("average models") { try combine(worker, step, over: communicator) }
        }
    }

    private func combine(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        if let average = worker.average {
            try unsafe average.average(worker.x.floats, step: step.t, over: communicator)
        } else if let robust {
            // The server still has x_t, so it can tell along which direction each worker has stepped.
            try robust.reduce(worker.x, of: worker, step: step.t, over: communicator) { model in
                model.add(-1, times: worker.x)
                model.scale(by: -1 / step.size)
            }
            if worker.isServer { worker.x.descend(step.size, along: worker.gradient) }
            try unsafe communicator.parameterServerBroadcast(worker.x.floats)
        } else {
            try collective.sum(worker.x, over: communicator)
            worker.x.scale(by: 1 / Float(worker.workers))
        }
    }
}
