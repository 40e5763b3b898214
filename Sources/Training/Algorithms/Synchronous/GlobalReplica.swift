// global-replica: the model is on servers, which get gradients (section 2.1.2, third implementation). The thread of each rank runs it.

internal import Collectives
public import Messaging
public import Platform
internal import SwitchModel

/// x_(t+1) = x_t - gamma (1/N) sum_n g_n(x_t), computed on servers that each have a chunk of the model, or on a single
/// one. Then the workers pull the model.
///
/// Workers send gradients and receive the model, so sparse gradients make only the first half cheaper.
public struct GlobalReplica: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "global-replica",
        summary: "servers apply the summed gradient and return the model",
        section: "2.1.2, third", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .denseMessages, .clock]),
        ownSettings: RobustExchange.settings.union(IterationStages.settings)
    ).with(rule: "x -= gamma (1/N) sum_n g_n(x), on the servers")

    private let collective: AllReduceAlgorithm
    private let compressed: CompressedExchange?
    private let robust: RobustExchange?
    private let plan: RunPlan

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        plan = run
        robust = try RobustExchange(run)
        collective = try run.collective(
            of: [.multiServer, .parameterServer], default: robust == nil ? .multiServer : .parameterServer)
        compressed = robust == nil ? CompressedExchange(ofSparse: run, collective.rawValue) : nil
    }

    private var hasOneServer: Bool { collective == .parameterServer }

    public func ranks(workers: Int) -> Int { collective.ranks(workers: workers) }

    public func prepare(_ worker: RankWorker) throws(InputError) {
        try compressed?.prepare(worker)
        try robust?.prepare(worker)
    }

    /// The share of the model that one server has.
    private var serverShare: Double { hasOneServer ? 1 : 1 / Double(plan.workers) }

    public var exchange: ExchangeShape {
        var shape = IterationStages.addTimes(of: plan, to: messages, share: serverShare)
        // The prediction charges the update to the workers. That is wrong if they are slower than their server.
        if hasOneServer && shape.stageSeconds > 0 && plan.options.clock.straggler != .none { shape.programs = nil }
        return shape
    }

    private var messages: ExchangeShape {
        let plain = robust?.shape ?? plan.shape(of: collective)
        guard let compressed else { return plain }
        let pull = PatternPrograms(
            hasOneServer ? .parameterServer : .multiServer, workers: plan.workers,
            chunks: VectorChunks(
                elements: plan.problem.parameterCount, count: hasOneServer ? 1 : plan.workers)
        ).pull
        return compressed.shape(isPush: true, then: [pull])
    }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let own = hasOneServer ? nil : worker.x.chunk(worker.rank, of: worker.workers)
        // The plain collectives deliver a sum, the others a mean.
        let share: Float = compressed == nil && robust == nil ? 1 / Float(worker.workers) : 1
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try stages.computeGradient(of: worker)
            try stages.communicate("push gradients") { try push(worker, step, over: communicator) }
            // Only the ranks that own a part of the model keep its velocity.
            if !hasOneServer || worker.isServer {
                try stages.updateGlobal(share: serverShare) { worker.descend(step.size, share: share, in: own) }
            }
            try stages.communicate("pull model") {
                if hasOneServer {
                    try unsafe communicator.parameterServerBroadcast(worker.x.floats)
                } else {
                    try unsafe communicator.multiServerAllGather(worker.x.floats)
                }
            }
        }
    }

    private func push(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        let gradient = unsafe worker.gradient.floats
        if let average = worker.average {
            try unsafe average.reduceToServers(
                gradient, step: step.t, stepSize: Double(step.size), over: communicator)
        } else if let robust {
            try robust.reduce(worker.gradient, of: worker, step: step.t, over: communicator)
        } else if hasOneServer {
            try unsafe communicator.parameterServerReduce(gradient)
        } else {
            try unsafe communicator.multiServerReduceScatter(gradient)
        }
    }
}
