// Contains the loop of local-sgd, slow-momentum and diloco: H steps alone, then an average of the models. The thread of
// each rank runs this code.

public import Messaging
public import Platform

/// The loop of local SGD. Each worker n makes steps x_n = x_n - gamma g_n(x_n). After every H-th step, each x_n becomes
/// the mean of all models, weighted by the workers' rows.
///
/// Without a codec or a robust rule, the run evaluates and saves the mean of the workers' current models, even between
/// two averages. The theory is about this mean, and it includes every step of every worker. The alternatives are worse:
/// a single worker's model follows its own rows, and the latest average can be H - 1 steps old.
///
/// With momentum, each worker keeps its velocity across averages: only models are sent.
public struct PeriodicAverage: Sendable {
    /// The setting `period`, H, for an algorithm's list of settings. Default: 8.
    public static let setting = SettingFacts("period", default: "8", "H, steps between two averages")

    let period: Int
    let reducer: any Reducer

    /// Reads `period` from `settings`. Throws unless it is from 1 to 1,000,000.
    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try self.init(&settings, parts: 1, for: run)
    }

    /// The same for a model that is averaged in this many `parts`.
    init(_ settings: inout NamedSettings, parts: Int, for run: RunPlan) throws(InputError) {
        let period = try settings.integer("period", default: 8, in: 1...1_000_000)
        self.init(period: period, reducer: try run.reducerOfRounds(parts: parts))
    }

    init(period: Int, reducer: any Reducer) {
        self.period = period
        self.reducer = reducer
    }

    /// The number of ranks that `workers` workers need, including any server that computes the average.
    public func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }

    /// The ranks learn of a stop request at the next average, so an interrupted run continues for H steps.
    public var stopLatency: UInt64? { UInt64(period) }
    /// What the ranks send for one average, and how many steps lie between two averages.
    public var exchange: ExchangeShape {
        var shape = reducer.exchange
        shape.period = period
        shape.weighsModels = true
        return shape
    }

    /// One rank's buffers for the loop.
    public struct State { let mean: any ModelAverage }

    /// Allocates a rank's state. If `outer` is given, that outer step follows each average.
    public func makeState(for worker: RankWorker, outer: OuterStep? = nil) throws(InputError) -> State {
        let mean = try reducer.makeModelAverage(for: worker)
        guard let outer else { return State(mean: mean) }
        return State(mean: try OuterAverage(mean, outer, dividesByStepSize: false, for: worker))
    }

    /// Runs the loop. `change` is called after each average, with the size gamma of the last step. It may modify x, but
    /// must do so in the same way on all ranks.
    public func run(
        _ worker: RankWorker, _ state: State, over communicator: Communicator,
        changing change: (_ gamma: Float) -> Void = { _ in }
    ) throws {
        try run(worker, state.mean, over: communicator, changing: change)
    }

    /// Runs the loop for an algorithm that keeps no state. Its buffers are then not included in the memory check before
    /// the run.
    public func run(
        _ worker: RankWorker, over communicator: Communicator, changing change: (_ gamma: Float) -> Void = { _ in }
    ) throws {
        try run(worker, makeState(for: worker), over: communicator, changing: change)
    }

    /// Runs the loop with the given way of averaging. `adapted` is called after each step, and may return a new period
    /// H for the current round.
    ///
    /// On a server, `computeGradient` only tells a modelled clock that a step begins. With `serverSitsOut` that call is
    /// left out, so the slowdown of the server's encoding and decoding stays the same in all steps.
    func run(
        _ worker: RankWorker, _ mean: any ModelAverage, over communicator: Communicator,
        serverSitsOut: Bool = false, adapted: (RankWorker.Step) -> Int? = { _ in nil },
        changing change: (_ gamma: Float) -> Void = { _ in }
    ) throws {
        let closingStep = mean.closingStep(of: worker)
        var stepsSinceAverage = 0
        mean.beginRound(at: worker.x)
        while let step = try worker.nextStep() {
            if let activeWorkers = try mean.beginStep(worker, step, over: communicator) {
                if !worker.isServer {
                    try mean.localStep(worker, step)
                    // This worker's model lacks the steps that the others have made since the last average.
                    worker.recordStaleness(UInt64((activeWorkers - 1) * stepsSinceAverage))
                } else if !serverSitsOut {
                    try worker.computeGradient()
                }
            }
            stepsSinceAverage += 1
            let currentPeriod = adapted(step) ?? period
            guard stepsSinceAverage == currentPeriod || step.t == closingStep else { continue }
            try mean.average(worker, step, over: communicator)
            change(step.size)
            mean.beginRound(at: worker.x)
            worker.beginRound(step.t + 1)
            stepsSinceAverage = 0
        }
    }
}
