// gradient-aggregation: replicated models, summed gradients (section 2.1.2, first implementation). The thread of each rank runs it.

internal import Collectives
public import Messaging
public import Platform

/// x_(t+1) = x_t - gamma (1/N) sum_n g_n(x_t) on every worker, with the sum by any collective. Replicas stay equal, bit for bit.
public struct GradientAggregation: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "gradient-aggregation", summary: "data-parallel SGD: every worker applies the same gradient",
        section: "2.1.2, first", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .denseMessages, .clock]),
        ownSettings: RobustExchange.settings.union(LayerwiseSum.settings).union(IterationStages.settings)
    ).with(rule: "x -= gamma (1/N) sum_n g_n(x)")

    private let collective: Summation
    /// Sends sparse gradients without their zeros; nil if plain vectors are sent.
    private let compressed: CompressedExchange?
    private let robust: RobustExchange?
    private let layerwise: LayerwiseSum?
    private let plan: RunPlan

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        plan = run
        robust = try RobustExchange(run)
        collective = robust == nil ? try Summation(for: run) : .flat(.parameterServer)
        layerwise = try LayerwiseSum(collective, for: run)
        compressed = robust == nil && layerwise == nil ? CompressedExchange(ofSparse: run, collective.name) : nil
    }

    public func ranks(workers: Int) -> Int { collective.ranks(workers: workers) }
    public var exchange: ExchangeShape {
        let special: ExchangeShape? = compressed?.shape() ?? robust?.shape ?? layerwise?.shape
        return IterationStages.addTimes(of: plan, to: special ?? collective.shape(for: plan))
    }

    public func prepare(_ worker: RankWorker) throws(InputError) {
        try compressed?.prepare(worker)
        try robust?.prepare(worker)
    }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let stages = IterationStages(plan, worker, communicator)
        // The plain collectives deliver a sum, the others a mean.
        let share: Float = compressed == nil && robust == nil ? 1 / Float(worker.workers) : 1
        while let step = try worker.nextStep() {
            if let layerwise {
                try layerwise.computeAndSum(worker, stages, over: communicator)
            } else {
                try stages.computeGradient(of: worker)
                try stages.communicate("sum gradients") { try combine(worker, step, over: communicator) }
            }
            try stages.update { worker.descend(step.size, share: share) }
        }
    }

    private func combine(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        if let average = worker.average {
            try unsafe average.average(
                worker.gradient.floats, step: step.t, stepSize: Double(step.size), over: communicator)
        } else if let robust {
            try robust.reduce(worker.gradient, of: worker, step: step.t, over: communicator)
            try unsafe communicator.parameterServerBroadcast(worker.gradient.floats)
        } else {
            try collective.sum(worker.gradient, over: communicator)
        }
    }
}
