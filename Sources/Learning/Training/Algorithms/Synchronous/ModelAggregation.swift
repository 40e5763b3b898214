// model-aggregation: workers step alone, then average their models (section 2.1.2 of the book, second implementation).
// Runs on the thread of each rank.

internal import Collectives
internal import Compression
package import Messaging
package import Platform

/// Synchronous SGD that averages models instead of gradients: x_(t+1/2) = x_t - gamma g_n(x_t) on worker n, then
/// x_(t+1) = (1/N) sum_n x_(t+1/2) on every worker, with the sum by any collective.
///
/// With momentum, each worker keeps the velocity of its own gradients. The mean of these velocities equals the velocity
/// of the mean gradient. A rule of `--aggregate` is applied to the workers' steps, so it sees these velocities.
///
/// With a codec, x_(t+1) = Q((1/N) sum_n Q(x_(t+1/2))) through servers. The error of Q is then proportional to the
/// model, and a smaller step size does not reduce it. csgd compresses gradients, so its error is multiplied by gamma.
package struct ModelAggregation: StatefulAlgorithm, PlainWhenAlone {
    package static let facts = AlgorithmFacts(
        name: "model-aggregation", summary: "every worker makes its own step, then models are averaged",
        section: "2.1.2, second", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .codec, .clock]),
        ownSettings: [.byzantine, .aggregate, .fetchTime, .updateTime]
    ).optimizingOwnGradient(true).with(rule: "x = (1/N) sum_n (x - gamma g_n(x))")

    private let reducer: any Reducer
    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        reducer = try run.reducerOfSparseSteps(changesOf: 1)
        plan = run
    }

    package func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }
    package var exchange: ExchangeShape { IterationStages.addTimes(of: plan, to: reducer.exchange) }

    package func makeState(for worker: RankWorker) throws(InputError) -> ReducingState {
        try ReducingState(reducer, for: worker)
    }

    package func run(_ worker: RankWorker, _ state: inout ReducingState, over communicator: Communicator) throws {
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try stages.computeGradient(of: worker)
            if !worker.isServer { try stages.update { worker.descend(step.size) } }
            try stages.communicate("average models") { try state.mean.averageModels(worker, step, over: communicator) }
        }
    }
}

extension ModelAggregation: StepsSparsely {
    var listedRows: (any ListsGradients)? { reducer.listedRows }
}
