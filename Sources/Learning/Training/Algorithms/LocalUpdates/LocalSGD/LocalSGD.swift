// local-sgd: workers make H steps alone, then average their models (section 6.4 of the book). Runs on the thread of
// each rank.

internal import Collectives
package import Measurement
package import Messaging
package import Platform

/// Local SGD: each worker n makes steps x_n = x_n - gamma g_n(x_n) on its own model. After every H-th step, each x_n
/// becomes (1/N) sum_n x_n (Stich 2019): see `PeriodicAverage`.
///
/// H = 1 is model aggregation. If H is larger than the number of steps, the models are averaged only once, at the end.
///
/// With `period=adaptive`, H falls in proportion to the norm of the gradient. With `participants`, only a random share
/// of the workers computes in each period, and a server averages their models. That server also tolerates faults.
package struct LocalSGD: StatefulAlgorithm, StepsSparsely, PlainWhenAlone {
    package static let facts = AlgorithmFacts(
        name: "local-sgd", summary: "workers make H steps alone, then average their models",
        section: "6.4; Stich 2019", theorem: .decentralization,
        settings: [
            SettingFacts(
                "period", default: "8", "H, steps between two averages; `adaptive` shortens H as the gradient shrinks"),
            SettingFacts("first", default: nil, "with `period=adaptive`: the first H. Default: 32"),
            SettingFacts(
                "participants", default: "1", "share of the workers that compute; they are drawn anew for each period"),
        ],
        options: Set<AlgorithmOption>.steps.union([.collective, .clock, .stalenessOut, .faults]), evaluates: .mean,
        underFaults: "a server averages the models that arrive, and a worker that misses the mean keeps its own model"
    ).averagingModels().with(rule: "x_n -= gamma g_n(x_n); every H steps: x_n = mean of all x_n")
        .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    /// Averages the models. If the period is adaptive, this holds the initial period, which is the longest.
    private let average: PeriodicAverage
    private let isAdaptive: Bool
    /// The average through a server; nil if all workers take part and there are no faults.
    private let sampled: SampledAverage?
    let listedRows: (any ListsGradients)?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        isAdaptive = settings.word("period", "adaptive")
        // An adaptive period cannot tolerate faults: a worker that misses an average would choose a different period
        // than the others.
        if isAdaptive && !run.options.faults.isNone {
            throw InputError(at: .faults, "cannot be combined with local-sgd:period=adaptive")
        }
        if isAdaptive && run.options.rounds != nil {
            throw InputError(at: .rounds, "cannot be combined with local-sgd:period=adaptive")
        }
        let period = try settings.integer(
            isAdaptive ? "first" : "period", default: isAdaptive ? 32 : 8, in: 1...1_000_000)
        sampled = try SampledAverage(&settings, for: run)
        let reducer: any Reducer
        if sampled != nil {
            reducer = PlainSum(.flat(.parameterServer), for: run)
        } else if isAdaptive {
            reducer = try run.reducer()
        } else {
            reducer = try run.reducerOfSparseSteps(changesOf: period)
        }
        average = PeriodicAverage(period: period, reducer: reducer)
        // The steps can be sparse even if a period changes so much that whole models are averaged.
        let mayStepSparsely = sampled == nil && !isAdaptive && reducer.isExact
        listedRows = mayStepSparsely ? reducer.listedRows ?? run.listedRows() : nil
    }

    package func ranks(workers: Int) -> Int { average.ranks(workers: workers) }
    package var stopLatency: UInt64? { average.stopLatency }
    /// If workers are sampled, the server decides when the run ends. Workers outside the sample send nothing, so their
    /// stop requests could not spread.
    package var serverEnds: Bool { sampled != nil }
    package var stepsUntilMixed: Int? { average.period }
    package var gradientsTaken: Int? { sampled?.draw.count }

    package var exchange: ExchangeShape {
        var shape = average.exchange
        if isAdaptive || sampled != nil { shape.programs = nil }  // no predicted time
        return shape
    }

    package struct State {
        let mean: any ModelAverage
        var period: AdaptivePeriod
        /// The averaged model from when the adaptive period was last chosen; empty for a fixed period.
        let anchor: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        let mean: any ModelAverage =
            if let sampled { SampledAverage.Member(sampled) } else { try average.makeState(for: worker).mean }
        return try State(
            mean: mean, period: AdaptivePeriod(first: average.period),
            anchor: worker.makeVector(count: isAdaptive ? nil : 0))
    }

    package func report(of state: State) -> (steps: Int, averages: Int)? {
        isAdaptive ? (state.period.steps, state.period.averages) : nil
    }

    package func figures(from reports: [(steps: Int, averages: Int)]) -> [AlgorithmFigure] {
        guard let period = reports.first else { return [] }
        return [
            AlgorithmFigure(
                "finalPeriod", period.steps, in: .exchange,
                text:
                    "the period went from \(average.period) to \(period.steps) steps in \(.count(period.averages)) averages"
            )
        ]
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let mean = state.mean
        guard isAdaptive else { return try average.run(worker, mean, over: communicator) }
        state.anchor.copy(from: worker.x)
        // The first closure follows each step, and returns the current period. The second follows each average.
        try average.run(worker, mean, over: communicator, serverSitsOut: true) { step in
            state.period.note(step: step.size)
            return state.period.steps
        } changing: { _ in
            state.period.note(average: worker.x, anchor: state.anchor)
        }
    }
}
