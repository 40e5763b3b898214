// gradient-aggregation: replicated models, summed gradients (section 2.1.2 of the book, first implementation). Runs on
// the thread of each rank.

internal import Collectives
package import Messaging
package import Platform

/// Synchronous data-parallel SGD: every worker computes x_(t+1) = x_t - gamma (1/N) sum_n g_n(x_t). Any collective can
/// make the sum. The workers' models stay equal, bit for bit.
package struct GradientAggregation: StatefulAlgorithm, PlainWhenAlone {
    package static let facts = AlgorithmFacts(
        name: "gradient-aggregation", summary: "data-parallel SGD: every worker applies the same gradient",
        section: "2.1.2, first", theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.union([.collective, .denseMessages, .clock]),
        ownSettings: [.byzantine, .aggregate, .fetchTime, .updateTime, .overlap, .layerwise]
    ).with(rule: "x -= gamma (1/N) sum_n g_n(x)").dividingMinibatch().steppingAlongSum()

    private let reducer: any Reducer
    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        reducer = try run.reducerOfSparseSteps()
        plan = run
    }

    package func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }
    package var exchange: ExchangeShape { IterationStages.addTimes(of: plan, to: reducer.exchange) }

    package func makeState(for worker: RankWorker) throws(InputError) -> ReducingState {
        try ReducingState(reducer, for: worker)
    }

    package func run(_ worker: RankWorker, _ state: inout ReducingState, over communicator: Communicator) throws {
        let stages = IterationStages(plan, worker, communicator)
        let share = reducer.share
        while let step = try worker.nextStep() {
            // x -= gamma * share * (the sum of all workers' gradients)
            try state.mean.computeAndDescend(worker, step, share: share, stages, over: communicator)
        }
    }
}

extension GradientAggregation: StepsSparsely {
    var listedRows: (any ListsGradients)? { reducer.listedRows }
}
