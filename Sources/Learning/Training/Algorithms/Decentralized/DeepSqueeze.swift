// deep-squeeze: gossip of compressed models with error feedback (Tang et al. 2019). The thread of each rank runs this
// code.

internal import Collectives
internal import Compression
package import Measurement
package import Messaging
package import Platform

/// Decentralized SGD with compressed models and error feedback, where delta is the compression error.
///
/// y_n = x_n - gamma g_n(x_n); v_n = y_n + delta_n; delta_n = v_n - Q(v_n); x_n = y_n + eta sum_j W_nj (Q(v_j) -
/// Q(v_n)) (DeepSqueeze, Tang et al. 2019, Algorithm 1).
///
/// Workers send whole models, and each message adds the compression error of the previous one. Workers keep no copies
/// of their neighbours' models.
package struct DeepSqueeze: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "deep-squeeze", summary: "dsgd that sends compressed models, with error feedback",
        section: "Tang et al. 2019",
        settings: GraphSettings.facts + [ConsensusStep.setting],
        options: Set<AlgorithmOption>.steps.union([.codec, .clock]), evaluates: .mean
    ).with(rule: "Y = X_t - gamma G_t; V = Y + E; E = V - Q(V); X_(t+1) = Y + eta Q(V) (W - I)")
        .with(safeguards: Safeguard.shrunkVectors)

    private let compressed: CompressedNeighbours
    private let consensusStep: ConsensusStep

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        compressed = try CompressedNeighbours(&settings, for: run, codec: "quantize:bits=4", hasFeedback: true)
        consensusStep = try ConsensusStep(&settings, for: compressed)
    }

    package var stopLatency: UInt64? { compressed.stopLatency }
    package var exchange: ExchangeShape { compressed.exchange }

    package struct State {
        let scratch: Vector
        /// How far steps and mixing have moved the model, up to the last completed step.
        var monitor = MixingMonitor()
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try compressed.prepare(worker)
        return State(scratch: try worker.makeVector())
    }

    package func report(of state: State) -> (bySteps: Double, byMixing: Double)? { state.monitor.distances }

    package func figures(from reports: [(bySteps: Double, byMixing: Double)]) -> [AlgorithmFigure] {
        consensusStep.figures + MixingMonitor.figures(from: reports)
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(compressed.graph.mixing, rank: communicator.rank)
        let messages = compressed.messages(of: worker)
        let scratch = state.scratch
        var monitor = MixingMonitor()
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            monitor.step(step.t, worker.x, scratch: scratch) { worker.descend(step.size) }
            try monitor.mixing(step.t, worker.x, scratch: scratch) {
                try neighbours.exchange(worker.x, through: messages, step: step.t, over: communicator) {
                    _, weight, message throws(CodecError) in
                    // This worker's own message comes here, too, with minus the sum of the neighbours' weights.
                    try message.add(consensusStep.size * weight, to: worker.x)
                }
            }
            state.monitor = monitor
        }
    }
}
