// diloco: local-sgd with an outer optimizer (Douillard et al. 2023). The thread of each rank runs it.

public import Messaging
public import Platform

/// After every H-th step, Delta = x_0 - x_H, v = mu v + Delta, and x = x_0 - eta (Delta + mu v) on every worker, which
/// is a step with Nesterov momentum (DiLoCo, Douillard et al. 2023, Algorithm 1). x_0 is the model after the previous
/// outer step, and x_H is the mean of the workers' models now.
///
/// The inner optimizer is SGD with the run's momentum, if any; the paper uses AdamW. With eta = 1 and mu = 0 this is
/// local-sgd, bit for bit.
@_documentation(visibility: internal)
public struct DiLoCo: StatefulAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "diloco", summary: "local-sgd with a Nesterov momentum step at each average",
        section: "Douillard et al. 2023",
        settings: [
            PeriodicAverage.setting, SettingFacts("step", default: "0.7", "eta, the outer step size"),
            SettingFacts("momentum", default: "0.9", "mu, the outer momentum, from 0 to below 1"),
        ],
        options: Set<AlgorithmOption>.steps.union([.collective, .clock, .stalenessOut]), evaluates: .mean
    ).averaging(.rounds).with(
        rule: "after H local steps from x: D = x - mean of x_n; v = mu v + D; x -= eta (D + mu v)")

    private let average: PeriodicAverage
    private let outerStep: Float
    private let momentum: Float

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        average = try PeriodicAverage(&settings, for: run)
        outerStep = try settings.positiveFloat("step") ?? 0.7
        momentum = try settings.share("momentum") ?? 0.9
    }

    public func ranks(workers: Int) -> Int { average.ranks(workers: workers) }
    public var stopLatency: UInt64? { average.stopLatency }
    public var exchange: ExchangeShape { average.exchange }

    public struct State {
        let mean: any ModelAverage
        /// x_0 and v.
        let start, velocity: Vector
    }

    public func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(
            mean: average.reducer.makeModelAverage(for: worker), start: worker.makeVector(),
            velocity: worker.makeVector())
    }

    public func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let (x, start, velocity) = (worker.x, state.start, state.velocity)
        start.copy(from: x)
        try average.run(worker, state.mean, over: communicator) { _ in
            // x_0 - eta (Delta + mu v) = x_H + (1 - eta) Delta - eta mu v.
            start.add(-1, times: x)
            velocity.scale(by: momentum)
            velocity.add(times: start)
            x.add(1 - outerStep, times: start)
            x.add(-outerStep * momentum, times: velocity)
            start.copy(from: x)
        }
    }
}
