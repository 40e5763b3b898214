// one-bit-adam: Adam with compressed momentum (section 6.1 of the book; Tang et al. 2021). Runs on the thread of each
// rank.

internal import Collectives
internal import Compression
package import Measurement
package import Messaging
package import Platform

/// Adam during a warm-up. After it, the mean square v is frozen, and workers average their momentum through a codec
/// with error feedback.
///
/// Error feedback needs a step that is linear in what is sent. Adam's step is linear only once v is fixed.
package struct OneBitAdam: StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "one-bit-adam", summary: "adam that sends signs of the momentum after a warm-up",
        section: "6.1; Tang et al. 2021",
        settings: [
            SettingFacts("warm-up", default: "0.2", "the share of all steps that are uncompressed Adam"),
            SettingFacts(
                "floor", default: "0.1", "the lower limit of r as a share of its mean; 0 for the paper's rule"),
        ] + AdamMoments.Settings.facts,
        options: Set<AlgorithmOption>.steps.subtracting([.momentum, .nesterov]).union([.collective, .codec, .clock])
    ).with(
        rule: """
            after the warm-up: r = sqrt(v) is frozen; m = Q((1/N) sum_n Q(beta1 m + (1 - beta1) g_n(x))), with error \
            feedback; x -= gamma m / (max(r, floor mean(positive r)) + epsilon)
            """
    ).with(
        safeguards: """
            The floor slows the parameters whose gradients were small in the warm-up. Without it, the codec's error \
            can make them diverge.
            """, Safeguard.shrunkVectors)

    /// A lower limit for the frozen values of sqrt(v), as a share of the mean of the positive ones. Sign compression gives momentum even
    /// to parameters that had no gradient during the warm-up. Without the limit, that momentum would be divided by
    /// epsilon alone, and these parameters would diverge.
    private let floorShare: Double

    private let warmUpShare: Double
    private let settings: AdamMoments.Settings
    private let compressed: CompressedMean
    private let weightDecay: Double

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        warmUpShare = try settings.positiveNumber("warm-up", upTo: 1) ?? 0.2
        floorShare = try settings.share("floor").map(Double.init) ?? 0.1
        self.settings = try AdamMoments.Settings(&settings)
        compressed = try run.compressedMean(
            run.codec(default: "sign"), by: [.multiServer, .parameterServer], hasFeedback: true)
        weightDecay = run.options.stepRule.weightDecay
    }

    func stepFacts(workers: Int) -> StepFacts { StepFacts(ownSize: AdamMoments.usualStepSize) }

    package func ranks(workers: Int) -> Int { compressed.ranks(workers: workers) }

    package var exchange: ExchangeShape {
        var shape = compressed.exchange
        shape.note = "a predicted time excludes the warm-up"
        return shape
    }

    /// The steps and bytes of the warm-up, and of the rest of the run.
    package typealias Report = (steps: (warmUp: Int, rest: Int), bytes: (warmUp: Int, rest: Int))

    package struct State {
        let average: CompressedAverage
        let adam: AdamMoments
        var sent: Report = ((0, 0), (0, 0))
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(
            average: compressed.makeAverage(for: worker),
            adam: AdamMoments(settings, count: worker.x.count, weightDecay: weightDecay))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let x = worker.x
        let g = worker.gradient
        let adam = state.adam
        let warmUpCollective: AllReduceAlgorithm =
            compressed.collective == .multiServer ? .multiServer : .parameterServer
        let stepCount = Double(worker.schedule.stepCount)
        let warmUpSteps = UInt64(max(1, (warmUpShare * stepCount).rounded()))
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            let bytesBefore = communicator.sent.bytes
            if step.t < warmUpSteps {
                try communicator.allReduce(g, by: warmUpCollective)
                adam.descend(x, along: g, step.size, share: 1 / Float(worker.workers), in: 0..<x.count)
                state.sent.steps.warmUp += 1
                state.sent.bytes.warmUp += communicator.sent.bytes - bytesBefore
            } else {
                if step.t == warmUpSteps { freeze(adam.meanSquare, after: Int(warmUpSteps)) }
                if weightDecay > 0 { g.add(Float(weightDecay), times: x) }
                // `adam.mean` is the momentum m. `adam.meanSquare` now holds the frozen divisors.
                adam.mean.decay(by: settings.beta1)
                adam.mean.add(1 - settings.beta1, times: g)
                try unsafe state.average.average(adam.mean.floats, step: step.t, over: communicator)
                descend(x, along: adam.mean, over: adam.meanSquare, step.size)
                state.sent.steps.rest += 1
                state.sent.bytes.rest += communicator.sent.bytes - bytesBefore
            }
        }
    }

    /// Ends the warm-up. Replaces v by sqrt(v) + epsilon, with bias correction and a lower limit. All later steps
    /// divide by these values.
    private func freeze(_ v: Vector, after steps: Int) {
        let biasCorrection = AdamMoments.reached(settings.beta2, steps: steps)
        var sum = 0.0
        for j in 0..<v.count {
            v[j] = (v[j] / biasCorrection).squareRoot()
            sum += Double(v[j])
        }
        // Unused features must not pull the mean down.
        let withGradient = (0..<v.count).count { v[$0] > 0 }
        let least = Float(floorShare * sum / Double(max(1, withGradient)))
        for j in 0..<v.count { v[j] = max(v[j], least) + settings.epsilon }
    }

    private func descend(_ x: Vector, along momentum: Vector, over divisors: Vector, _ stepSize: Float) {
        let target = unsafe x.floats
        let m = unsafe momentum.floats
        let root = unsafe divisors.floats
        for j in 0..<x.count { unsafe target[j] -= stepSize * m[j] / root[j] }
    }

    package func report(of state: State) -> Report? { state.sent }

    package func figures(from reports: [Report]) -> [AlgorithmFigure] {
        guard let steps = reports.first?.steps, steps.rest > 0, reports.count > 1 else { return [] }
        let warmUpStepBytes = Double(reports.reduce(0) { $0 + $1.bytes.warmUp }) / Double(steps.warmUp)
        let laterStepBytes = Double(reports.reduce(0) { $0 + $1.bytes.rest }) / Double(steps.rest)
        var text: FigureText = "the warm-up ended after step \(.count(steps.warmUp)); "
        text += "a later step sends \(.share(laterStepBytes / warmUpStepBytes)) of the bytes of a warm-up step"
        return [AlgorithmFigure("bytesRatioAfterWarmUp", warmUpStepBytes / laterStepBytes, text: text, isRemark: true)]
    }
}
