// choco-sgd: gossip of compressed differences (Koloskova et al. 2019). The thread of each rank runs this code.

internal import Collectives
package import Measurement
package import Messaging
package import Platform

/// CHOCO-SGD: neighbours keep an estimate x^ of each other's models, and send compressed corrections to it.
///
/// y_n = x_n - gamma g_n(x_n); x^_n = x^_n + Q(y_n - x^_n); x_n = y_n + eta sum_j W_nj (x^_j - x^_n) (Koloskova et al.
/// 2019, Algorithm 2; eta is its consensus step gamma).
///
/// Later messages correct the compression error of earlier ones. So even a biased codec works, such as top-k, but needs
/// a smaller eta. x^ starts as x_0, which all workers know, instead of 0. The mean of all x follows the mean gradient,
/// with any codec.
package struct ChocoSGD: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "choco-sgd", summary: "dsgd with a consensus step, for very lossy codecs",
        section: "Koloskova et al. 2019",
        settings: GraphSettings.facts + [ConsensusStep.setting],
        options: Set<AlgorithmOption>.steps.union([.codec, .clock]), evaluates: .mean,
        underFaults: "whose copies of neighbours' models would stay wrong after a lost message"
    ).with(rule: "x_n -= gamma g_n(x_n); c_n += Q(x_n - c_n); x_n += eta sum_j W_nj (c_j - c_n)")
        .with(safeguards: Safeguard.shrunkVectors)

    private let compressed: CompressedNeighbours
    private let consensusStep: ConsensusStep

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        compressed = try CompressedNeighbours(&settings, for: run, codec: "top-k:fraction=0.01")
        consensusStep = try ConsensusStep(&settings, for: compressed)
    }

    package var stopLatency: UInt64? { compressed.stopLatency }
    package var exchange: ExchangeShape { compressed.exchange }

    package struct State {
        /// The estimates x^ of this worker's model and of its neighbours' models.
        let copies: [Vector]
        /// The correction y_n - x^_n. The monitor also uses it as scratch space.
        let change: Vector
        /// How far steps and mixing have moved the model, up to the last completed step.
        var monitor = MixingMonitor()
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(copies: try NeighbourReplicas.makeCopies(for: worker, compressed), change: try worker.makeVector())
    }

    package func report(of state: State) -> (bySteps: Double, byMixing: Double)? { state.monitor.distances }

    package func figures(from reports: [(bySteps: Double, byMixing: Double)]) -> [AlgorithmFigure] {
        consensusStep.figures + MixingMonitor.figures(from: reports)
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let estimates = NeighbourReplicas(worker, compressed, in: state.copies)
        var monitor = MixingMonitor()
        let change = state.change
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            monitor.step(step.t, worker.x, scratch: change) { worker.descend(step.size) }
            change.copy(from: worker.x)
            change.add(-1, times: estimates.own)
            if consensusStep.scale != 1 { change.scale(by: consensusStep.scale) }
            try estimates.exchange(change, step: step.t, over: communicator)
            monitor.mixing(step.t, worker.x, scratch: change) { estimates.mix(into: worker.x, consensusStep.size) }
            state.monitor = monitor
        }
    }
}
