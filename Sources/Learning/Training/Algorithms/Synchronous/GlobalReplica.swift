// global-replica: the model is on servers, which get gradients (section 2.1.2 of the book, third implementation). Runs
// on the thread of each rank.

internal import Collectives
package import Messaging
package import Platform
internal import SwitchModel

/// Synchronous SGD with parameter servers. One server holds the model, or several hold a chunk each, and they compute
/// x_(t+1) = x_t - gamma (1/N) sum_n g_n(x_t). Then the workers pull the model.
///
/// Workers send gradients and receive the model, so sparse gradients make only the first half cheaper.
package struct GlobalReplica: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "global-replica",
        summary: "servers apply the summed gradient and return the model",
        section: "2.1.2, third", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .denseMessages, .clock]),
        ownSettings: [.byzantine, .aggregate, .fetchTime, .updateTime]
    ).with(rule: "x -= gamma (1/N) sum_n g_n(x), on the servers").steppingAlongSum()

    private let reducer: any Reducer
    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        reducer = try run.reducer(needsServers: true)
        plan = run
    }

    package func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }

    /// Whether one extra rank is the server. Otherwise each worker also serves one chunk of the model.
    private var hasOneServer: Bool { ranks(workers: plan.workers) > plan.workers }
    /// The share of the model that one server has.
    private var serverShare: Double { hasOneServer ? 1 : 1 / Double(plan.workers) }

    package var exchange: ExchangeShape {
        let chunks = VectorChunks(elements: plan.problem.parameterCount, count: hasOneServer ? 1 : plan.workers)
        let pull = PatternPrograms(
            hasOneServer ? .parameterServer : .multiServer, workers: plan.workers, chunks: chunks
        ).pull
        var shape = IterationStages.addTimes(of: plan, to: reducer.exchange(toServersThen: pull), share: serverShare)
        // The predicted time assumes that the workers make the update. With one server and slow workers, that
        // overestimates the update's time, so give no prediction.
        if hasOneServer && shape.stageSeconds > 0 && plan.hasStragglers { shape.programs = nil }
        return shape
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> ReducingState {
        try ReducingState(reducer, for: worker)
    }

    package func run(_ worker: RankWorker, _ state: inout ReducingState, over communicator: Communicator) throws {
        let hasOneServer = hasOneServer
        let serverShare = serverShare
        let share = reducer.share
        let ownChunk = hasOneServer ? nil : worker.x.chunk(worker.rank, of: worker.workers)
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try stages.computeGradient(of: worker)
            try stages.communicate("push gradients") {
                try state.mean.reduceToServers(worker, step, over: communicator)
            }
            // Only the ranks that own a part of the model keep its velocity.
            if !hasOneServer || worker.isServer {
                try stages.updateGlobal(share: serverShare) { worker.descend(step.size, share: share, in: ownChunk) }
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
}
