// ecd-psgd: dsgd that sends compressed extrapolations of the models (Tang et al. 2018a). The thread of each rank runs
// this code.

internal import Collectives
internal import Compression
package import Messaging
package import Platform

/// Decentralized SGD in which workers send a compressed extrapolation z of their model. Neighbours use it to update
/// their estimate x~ of that model.
///
/// x_n' = sum_j W_nj x~_j - gamma g_n(x_n); z_n = (1 - t/2) x_n + (t/2) x_n'; x~_n = (1 - 2/t) x~_n + (2/t) Q(z_n), for
/// t = 1, 2, … (ECD-PSGD, Tang et al. 2018a, Algorithm 2).
///
/// The estimate x~ is x plus 2/t of the codec's error. Since z grows with t, this noise fades only if the codec's error
/// does not grow with z. The codec should be unbiased.
package struct ECDPSGD: StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "ecd-psgd",
        summary: "dsgd that sends compressed extrapolations of the models",
        section: "Tang et al. 2018a", settings: GraphSettings.facts,
        options: Set<AlgorithmOption>.steps.union([.codec, .allowBias, .clock]), evaluates: .mean,
        underFaults: "whose copies of neighbours' models would stay wrong after a lost message"
    ).with(rule: "Y = C W - gamma G_t; C += (2/t) (Q(X_t + (t/2) (Y - X_t)) - C); X_(t+1) = Y")

    private let compressed: CompressedNeighbours

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        compressed = try CompressedNeighbours(
            &settings, for: run, codec: "quantize:bits=8", needsUnbiased: Self.facts.name)
        // Refuse a codec whose error is as large as its input. No step size helps, and scaling z down, as other
        // algorithms do, would pull the models to 0.
        if try compressed.codec.shrink(count: compressed.elements) < 1 {
            throw InputError(
                at: .codec, found: "\(compressed.codec), whose error is as large as the model, for \(Self.facts.name)",
                expected: "one that loses less, such as quantize:bits=8, or choco-sgd")
        }
    }

    package var stopLatency: UInt64? { compressed.stopLatency }
    package var exchange: ExchangeShape { compressed.exchange }

    package struct State {
        let copies: [Vector]
        let z: Vector
    }

    /// The step size `auto` needs a safety factor, because the messages repeat a step that overshoots.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(curvatureFactor: 2) }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(copies: try NeighbourReplicas.makeCopies(for: worker, compressed), z: try worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let estimates = NeighbourReplicas(worker, compressed, in: state.copies)
        let z = state.z
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            let t = Double(step.t + 1)
            // Save x_n in z, compute x_n' in `worker.x`, and then extrapolate from the two.
            z.copy(from: worker.x)
            worker.x.copy(from: estimates.own)
            estimates.mix(into: worker.x)
            worker.descend(step.size)
            z.scale(by: Float(1 - t / 2))
            z.add(Float(t / 2), times: worker.x)
            try estimates.exchange(
                z, keeping: Float(1 - 2 / t), adding: Float(2 / t), step: step.t, over: communicator)
        }
    }
}
