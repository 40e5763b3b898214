// adam: data-parallel Adam (Kingma and Ba 2015). The thread of each rank runs this code.

public import Measurement
public import Messaging
public import Platform

/// Adam along the mean of the workers' gradients: each parameter moves by gamma times the moving average of its
/// gradient, divided by the root of the moving average of its square.
///
/// With its default settings it equals `gradient-aggregation` with `--optimizer adam` and plain messages.
public struct Adam: StatefulAlgorithm, AdjustsAutomaticStep {
    public static let facts = AlgorithmFacts(
        name: "adam", summary: "data-parallel Adam: a step size for each parameter", section: "Kingma and Ba 2015",
        settings: AdamMoments.Settings.facts,
        options: Set<AlgorithmOption>.steps.subtracting([.momentum, .nesterov]).union([.collective, .clock])
    ).averaging(.gradients).with(
        rule: "x -= gamma m / (sqrt(v) + epsilon), where m and v are bias-corrected moving averages of g(x) and g(x)^2"
    )
    .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    private let settings: AdamMoments.Settings
    private let reducer: any Reducer
    private let plan: RunPlan

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        self.settings = try AdamMoments.Settings(&settings)
        reducer = try run.reducer()
        plan = run
    }

    func stepFacts(workers: Int) -> StepFacts { StepFacts(ownSize: AdamMoments.usualStepSize) }

    public func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }
    public var exchange: ExchangeShape { IterationStages.addTimes(of: plan, to: reducer.exchange) }

    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] {
        guard plan.options.stepRule.weightDecay > 0 else { return [] }
        let facts = AdamMoments.adam.facts
        return [AlgorithmFigure("optimizer", facts.name, text: facts.remarkOnWeightDecay, isRemark: true)]
    }

    /// One worker's moving averages, and its buffers for averaging the gradients.
    public struct State {
        let mean: any Reduction
        let adam: AdamMoments
    }

    public func makeState(for worker: RankWorker) throws(InputError) -> State {
        let count = worker.x.count
        let adam = try AdamMoments(settings, count: count, weightDecay: plan.options.stepRule.weightDecay)
        return State(mean: try reducer.makeReduction(for: worker), adam: plan.keepingState(of: adam, for: 0..<count))
    }

    public func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let adam = state.adam
        let x = worker.x
        let share = reducer.share
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try state.mean.computeAndReduce(worker, step, stages, over: communicator)
            try stages.update { adam.descend(x, along: worker.gradient, step.size, share: share, in: 0..<x.count) }
        }
    }
}
