// diloco: local-sgd with an outer optimizer (Douillard et al. 2023). The thread of each rank runs this code.

package import Messaging
package import Platform

/// Local SGD with an outer optimizer. After every H-th step, Delta = x_0 - x_H, v = mu v + Delta, and x = x_0 - eta
/// (Delta + mu v) on every worker, which is a step with Nesterov momentum (DiLoCo, Douillard et al. 2023, Algorithm 1).
/// x_0 is the model after the previous outer step, and x_H is the mean of the workers' models now.
///
/// The inner optimizer is the run's; the paper uses `adamw`. With eta = 1 and mu = 0 this is local-sgd, bit for bit.
/// With `fragments` or `delay`, parts of the model are averaged in turn: see `Fragments`.
package struct DiLoCo: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "diloco", summary: "local-sgd with a Nesterov momentum step at each average",
        section: "Douillard et al. 2023",
        settings: [
            PeriodicAverage.setting, SettingFacts("step", default: "0.7", "eta, the outer step size"),
            SettingFacts("momentum", default: "0.9", "mu, the outer momentum, between -1 and 1"),
        ] + OuterStep.settings + Fragments.settings,
        options: Set<AlgorithmOption>.steps.union([.collective, .clock, .stalenessOut]), evaluates: .mean
    ).averagingModels().with(
        rule: "after H local steps from x: D = x - mean of x_n; v = mu v + D; x -= eta (D + mu v)"
    )
    .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    private let average: PeriodicAverage
    private let outer: OuterStep
    /// Creates the average of the whole model, which is used unless there are `fragments`.
    private let wholeAverageMaker: SharedOuterAverage.Maker
    private let fragments: Fragments?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let d = run.problem.parameterCount
        average = try PeriodicAverage(&settings, parts: Fragments.count(in: settings, parameters: d), for: run)
        let defaults = OuterStep.Defaults(
            optimizer: "nesterov", size: 0.7, names: (optimizer: nil, size: "step", momentum: "momentum"))
        outer = try OuterStep(&settings, defaults, for: run)
        wholeAverageMaker = SharedOuterAverage.Maker(outer, dividesByStepSize: false, for: run)
        fragments = try Fragments(&settings, average, parameters: d)
    }

    package func ranks(workers: Int) -> Int { average.ranks(workers: workers) }
    package var stopLatency: UInt64? { average.stopLatency }

    package var exchange: ExchangeShape {
        var shape = average.exchange
        // Without `programs`, no time is predicted.
        if fragments?.isStreaming == true { shape.programs = nil }
        return shape
    }

    package struct State {
        /// Averages the whole model at once; nil if it is averaged in fragments.
        var whole: (any ModelAverage)?
        var parts: [Fragments.Part] = []
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        if let fragments { return State(parts: try fragments.makeFractions(outer, for: worker)) }
        return State(whole: try wholeAverageMaker.average(average.makeState(for: worker).mean, for: worker))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        // Exactly one of these two loops runs.
        try fragments?.run(worker, state.parts, outer, over: communicator)
        if let whole = state.whole { try average.run(worker, whole, over: communicator) }
    }
}
