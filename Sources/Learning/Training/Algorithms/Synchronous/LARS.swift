// lars: layer-wise adaptive rate scaling for large batches (section 6.6 of the book; You et al. 2017). Runs on the
// thread of each rank.

internal import Kernels
package import Messaging
package import Platform
internal import SwitchModel

/// Data-parallel SGD in which the step of each layer is proportional to the norm of that layer, however large its
/// gradient is. A layer is a matrix with its biases; a linear model is one layer. With weight decay wd, the step is
/// along (g + wd x) / (norm(g) + wd norm(x)).
///
/// The step size grows linearly with the N B rows of a step (Goyal et al. 2017). Large batches also need `--warm-up`,
/// and usually `--momentum`.
package struct LARS: StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "lars", summary: "large batches: each layer's step follows its norm",
        section: "6.6; You et al. 2017",
        settings: [
            SettingFacts("trust", default: "0.001", "the share of its norm by which a layer moves at step size 1"),
            SettingFacts(
                "rows", default: "256", "linear scaling: the step size is multiplied by N B / rows; `all` turns it off"),
        ], options: Set<AlgorithmOption>.steps.subtracting([.nesterov]).union([.collective, .clock])
    ).averaging(.gradients).with(
        rule: "for each layer: v = mu v + gamma (N B / rows) trust max(|x|, 1) g(x) / |g(x)|; x -= v"
    )
    .with(
        safeguards: "A layer with |g(x)| below 1e-20 adds nothing to v.", Safeguard.feedbackIfBiased,
        Safeguard.shrunkVectors)

    /// The share of its norm by which a layer moves at step size 1, after linear scaling.
    private let trust: Double
    private let layers: [Range<Int>]
    private let reducer: any Reducer
    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let batch = run.workers * run.options.batchSize
        let rows = try settings.integer("rows", default: 256, in: 1...1_000_000_000, orWord: "all", meaning: batch)
        trust = (try settings.positiveNumber("trust", upTo: 1) ?? 0.001) * Double(batch) / Double(rows)
        reducer = try run.reducer()
        plan = run
        layers = run.capabilities.layers?.ranges ?? [0..<run.problem.parameterCount]
    }

    func stepFacts(workers: Int) -> StepFacts { StepFacts(ownSize: 1) }

    package func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }
    package var exchange: ExchangeShape { IterationStages.addTimes(of: plan, to: reducer.exchange) }

    package struct State {
        let mean: any Reduction
        let velocity: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(mean: reducer.makeReduction(for: worker), velocity: worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let stages = IterationStages(plan, worker, communicator)
        let rule = plan.options.stepRule
        let terms = reducer.terms
        while let step = try worker.nextStep() {
            try state.mean.computeAndReduce(worker, step, stages, over: communicator)
            try stages.update {
                state.velocity.decay(by: Float(rule.momentum))
                // The gradient is a sum of `terms` gradients, not their mean, so scale the weight decay by the same
                // factor.
                addSteps(of: worker, size: step.size, weightDecay: rule.weightDecay * Double(terms), to: state.velocity)
                worker.x.add(-1, times: state.velocity)
            }
        }
    }

    /// Adds the step of each layer to `velocity`.
    private func addSteps(of worker: RankWorker, size stepSize: Float, weightDecay: Double, to velocity: Vector) {
        let x = worker.x
        let g = worker.gradient
        for layer in layers {
            let layerNorm = norm(of: x, in: layer)
            let gradientNorm = norm(of: g, in: layer) + weightDecay * layerNorm
            if gradientNorm < 1e-20 { continue }  // no direction to follow
            if weightDecay > 0 { g.add(Float(weightDecay), times: x, in: layer) }
            // A layer that starts at zero would never move without a lower bound on its norm.
            let length = Double(stepSize) * trust * max(layerNorm, 1)
            velocity.add(Float(length / gradientNorm), times: g, in: layer)
        }
    }

    private func norm(of vector: Vector, in range: Range<Int>) -> Double {
        unsafe Kernels.sumOfSquares(vector.floats.baseAddress! + range.lowerBound, count: range.count).squareRoot()
    }
}
