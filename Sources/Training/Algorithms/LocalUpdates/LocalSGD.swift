// local-sgd: workers make H steps alone, then average their models (section 6.4). The thread of each rank runs it.

public import Messaging
public import Platform

/// x_n = x_n - gamma g_n(x_n) on worker n. After every H-th step, each x_n becomes (1/N) sum_n x_n (local SGD, Stich
/// 2019): see `PeriodicAverage`.
///
/// H = 1 is model aggregation. If H is larger than the number of steps, only the result is an average.
public struct LocalSGD: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "local-sgd", summary: "workers make H steps alone, then average their models",
        section: "6.4; Stich 2019", theorem: .decentralization, settings: [PeriodicAverage.setting],
        options: Set<AlgorithmOption>.steps.union([.collective, .clock, .stalenessOut]), evaluates: .mean
    ).with(rule: "x_n -= gamma g_n(x_n); every H steps: x_n = mean of all x_n")

    private let average: PeriodicAverage

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        average = try PeriodicAverage(&settings, for: run)
    }

    public func ranks(workers: Int) -> Int { average.ranks(workers: workers) }
    public var stopLatency: UInt64? { average.stopLatency }
    public var exchange: ExchangeShape { average.exchange }
    public var stepsUntilMixed: Int? { average.period }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        try average.run(worker, over: communicator)
    }
}
