// dcd-psgd: dsgd that sends compressed changes of the models (Tang et al. 2018a). The thread of each rank runs this
// code.

internal import Collectives
internal import Compression
package import Messaging
package import Platform

/// Decentralized SGD in which workers send only the compressed change z of their model.
///
/// z_n = sum_j W_nj x_j - gamma g_n(x_n) - x_n; x_n = x_n + Q(z_n) (DCD-PSGD, Tang et al. 2018a, Algorithm 1).
///
/// Only Q(z) is sent, and a model changes by exactly that, so neighbours know each other's models exactly. The codec's
/// errors stay in the models, so it should be unbiased and lose little. If its error is near |z|^2 or above, a
/// worker moves only a part of the way to its neighbours, because mixing would amplify the error.
package struct DCDPSGD: StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "dcd-psgd", summary: "dsgd that sends compressed changes of the models",
        section: "Tang et al. 2018a", settings: GraphSettings.facts,
        options: Set<AlgorithmOption>.steps.union([.codec, .allowBias, .clock]), evaluates: .mean,
        underFaults: "whose copies of neighbours' models would stay wrong after a lost message"
    ).with(rule: "x_n += Q(sum_j W_nj x_j - gamma g_n(x_n) - x_n)")
        .with(
            safeguards:
                "If the codec's error is about as large as the vector, a worker moves only a part of the way to its neighbours."
        )

    private let compressed: CompressedNeighbours
    /// The fraction of the way to its neighbours that a worker moves when it mixes: see `Distortion.shrink`.
    private let mixingShare: Float

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        compressed = try CompressedNeighbours(
            &settings, for: run, codec: "quantize:bits=8", needsUnbiased: Self.facts.name)
        mixingShare = try compressed.codec.shrink(count: compressed.elements)
    }

    package var stopLatency: UInt64? { compressed.stopLatency }
    package var exchange: ExchangeShape { compressed.exchange }

    package struct State {
        /// Copies of this worker's model and of its neighbours' models, as the messages so far determine them.
        let copies: [Vector]
        let change: Vector
    }

    /// The step size `auto` needs a safety factor, because the messages repeat a step that overshoots.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(curvatureFactor: 2) }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(copies: try NeighbourReplicas.makeCopies(for: worker, compressed), change: try worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let replicas = NeighbourReplicas(worker, compressed, in: state.copies)
        let change = state.change
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            replicas.mix(into: worker.x, mixingShare)
            worker.descend(step.size)
            change.copy(from: worker.x)
            change.add(-1, times: replicas.own)
            try replicas.exchange(change, step: step.t, over: communicator)
            // The exchange has added Q(z) to the worker's own copy, which is therefore the new model.
            worker.x.copy(from: replicas.own)
        }
    }
}
