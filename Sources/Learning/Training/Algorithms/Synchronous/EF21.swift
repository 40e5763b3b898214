// ef21: error feedback by compressed differences (section 6.1 of the book; Richtárik et al. 2021). Runs on the thread
// of each rank.

internal import Collectives
internal import Compression
package import Messaging
package import Platform

/// Each worker keeps an estimate e_n of its gradient, and sends only the compressed change: e_n += Q(g_n - e_n). All
/// workers step along the mean of the estimates.
///
/// The changes vanish at the optimum, however much the workers' data differ, and so does the error of a biased codec.
/// The noise of minibatches does not vanish, so m_n, a moving average of the gradients, takes the place of g_n
/// (Fatkhullin et al. 2023).
package struct EF21: StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "ef21", summary: "workers send compressed changes of their gradients",
        section: "6.1; Richtárik et al. 2021",
        settings: [
            SettingFacts(
                "beta", default: "0.9", "how much of a worker's mean gradient a step keeps; 0 for the original method")
        ], options: Set<AlgorithmOption>.steps.union([.codec, .clock])
    ).with(rule: "m_n = beta m_n + (1 - beta) g_n(x); e_n += Q(m_n - e_n); x -= gamma (1/N) sum_n e_n")
        .with(safeguards: Safeguard.shrunkVectors)

    /// The automatic step size is reduced, because a large coordinate of an estimate is applied in every step until the
    /// codec sends that coordinate again.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(curvatureFactor: 8) }

    private let beta: Float
    private let compressed: CompressedMean
    /// The factor for the changes: see `Distortion.shrink`.
    private let shrink: Float

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        beta = try settings.share("beta") ?? 0.9
        let codec = try run.gatheredCodec(usually: "top-k:fraction=0.01")
        guard case .gathered = try codec.makeCodec(count: run.problem.parameterCount).aggregation else {
            throw InputError(
                at: .codec, found: "\(codec) for ef21",
                expected: "a codec whose messages go to all workers, such as top-k or threshold")
        }
        shrink = try codec.shrink(count: run.problem.parameterCount)
        // Ignore `--collective`, which is meant for the other algorithms of a comparison. Any other collective would
        // compress the sum a second time.
        compressed = try CompressedMean(codec, by: .coded(.natural), hasFeedback: false, for: run)
    }

    /// Each message corrects the error of the earlier ones, so the exchange is described as one with error feedback.
    package var exchange: ExchangeShape {
        var shape = compressed.exchange
        shape.coding?.hasFeedback = true
        // The moving average is the first stage.
        shape.coding?.hasTwoStages = true
        return shape
    }

    package struct State {
        let average: CompressedAverage
        /// This worker's moving average m_n of its gradients, its estimate e_n, and the mean of all workers' estimates.
        let momentum, estimate, mean: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(
            average: compressed.makeAverage(for: worker), momentum: worker.makeVector(), estimate: worker.makeVector(),
            mean: worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let average = state.average
        let g = worker.gradient
        let momentum = state.momentum
        let estimate = state.estimate
        let mean = state.mean
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            momentum.decay(by: beta)
            momentum.add(1 - beta, times: g)
            g.copy(from: momentum)
            g.add(-1, times: estimate)
            if shrink != 1 { g.scale(by: shrink) }
            // Replace g by the mean of all workers' compressed changes, and add this worker's own one to e_n.
            try unsafe average.average(g.floats, step: step.t, over: communicator)
            try unsafe average.addOwnMessage(to: estimate.floats)
            mean.add(times: g)
            g.copy(from: mean)
            worker.descend(step.size)
        }
    }
}
