// slow-momentum: local-sgd with momentum at each average (SlowMo, Wang et al. 2020). The thread of each rank runs this
// code.

package import Messaging
package import Platform

/// Local SGD with a momentum u on the averaged model. After every H-th step, u = beta u + (x_0 - x_H) / gamma, then x =
/// x_0 - alpha gamma u on every worker (SlowMo, Wang et al. 2020, Algorithm 1). x_0 is the model after the previous
/// average, and x_H is the mean of the workers' models now.
///
/// gamma is the size of the last step. With beta = 0 and alpha = 1 this is local-sgd, bit for bit. With momentum, each
/// worker also has a velocity of its own.
package struct SlowMomentum: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "slow-momentum", summary: "local-sgd with a momentum step at each average",
        section: "Wang et al. 2020",
        settings: [
            PeriodicAverage.setting,
            SettingFacts("beta", default: "0.7", "slow momentum: how much of u is kept, from 0 to below 1"),
            SettingFacts("alpha", default: "1", "slow learning rate: multiplies the step at each average"),
        ] + OuterStep.settings,
        options: Set<AlgorithmOption>.steps.union([.collective, .clock, .stalenessOut]), evaluates: .mean
    ).averagingModels().with(
        rule: "after H local steps from x: u = beta u + (x - mean of x_n) / gamma; x -= alpha gamma u"
    )
    .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    private let average: PeriodicAverage
    private let outer: SharedOuterAverage.Maker

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        average = try PeriodicAverage(&settings, for: run)
        let defaults = OuterStep.Defaults(
            optimizer: "momentum", momentum: "0.7", names: (optimizer: nil, size: "alpha", momentum: "beta"))
        outer = SharedOuterAverage.Maker(
            try OuterStep(&settings, defaults, for: run), dividesByStepSize: true, for: run)
    }

    package func ranks(workers: Int) -> Int { average.ranks(workers: workers) }
    package var stopLatency: UInt64? { average.stopLatency }
    package var exchange: ExchangeShape { average.exchange }

    package struct State { let mean: any ModelAverage }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(mean: outer.average(average.makeState(for: worker).mean, for: worker))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        try average.run(worker, state.mean, over: communicator)
    }
}
