// moniqua: gossip of models modulo a number (Lu, De Sa 2020). The thread of each rank runs this code.

internal import Collectives
internal import Compression
internal import Graphs
package import Messaging
package import Platform

/// Decentralized SGD in which workers send only their models modulo a period B, quantised.
///
/// q_n = Q(x_n / B mod 1); x^_n = x_n + (q_n B - x_n mod B), x^_j = x_n + ((q_j B - x_n) mod B); x_n = x_n + sum_j W_nj
/// (x^_j - x^_n) - gamma g_n(x_n) (Lu, De Sa 2020, Algorithm 1).
///
/// Neighbours' models must differ by at most theta in every element. A worker then only has to send where its model
/// lies within a period B. B = 2 theta / (1 - 2 delta), where delta is the codec's largest error for elements from -1/2
/// to 1/2, the range of remainders here. Workers keep nothing from one step to the next. If neighbours are farther
/// apart than theta, their estimates of each other are wrong by multiples of B.
package struct Moniqua: StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "moniqua", summary: "dsgd that sends quantized models modulo a number", section: "Lu, De Sa 2020",
        settings: GraphSettings.facts + [
            SettingFacts("theta", default: "1", "largest difference between neighbours' models, per element")
        ],
        options: Set<AlgorithmOption>.steps.union([.codec, .clock]), evaluates: .mean
    ).with(rule: "x_n += sum_j W_nj (c_j - c_n) - gamma g_n(x_n), with c_j decoded from Q(x_j / B mod 1)")

    private let compressed: CompressedNeighbours
    private let theta: Float
    /// The period B, modulo which models are sent.
    private let period: Float

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        compressed = try CompressedNeighbours(&settings, for: run, codec: "quantize:bits=8")
        theta = try settings.positiveFloat("theta") ?? 1
        let codec = try compressed.codec.makeCodec(count: run.problem.parameterCount)
        guard let delta = codec.largestError(within: 0.5), delta < 0.5 else {
            throw InputError(
                at: .codec, found: "\(compressed.codec) for \(Self.facts.name)",
                expected: "a codec with a small error in every element, such as quantize:bits=4, fp16 or bf16")
        }
        period = 2 * theta / Float(1 - 2 * delta)
    }

    package var stopLatency: UInt64? { compressed.stopLatency }
    package var exchange: ExchangeShape { compressed.exchange }

    package struct State {
        /// Buffers for x / B mod 1, for a neighbour's decoded message, and for the change of x.
        let phases, received, change: Vector
    }

    /// The step size `auto` needs a safety factor, because the messages repeat a step that overshoots.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(curvatureFactor: 2) }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try compressed.prepare(worker)
        return try State(phases: worker.makeVector(), received: worker.makeVector(), change: worker.makeVector())
    }

    /// Warns if the final models of two neighbours differ by more than theta. Workers cannot detect this during the
    /// run, because they only receive models modulo B.
    package func warning(about models: [[Float]]) -> String? {
        let topology = compressed.graph.graph
        var largest: Float = 0
        for (rank, model) in models.enumerated() {
            for neighbour in topology.sources(of: rank, round: 0) where neighbour > rank {
                for (a, b) in zip(model, models[neighbour]) { largest = max(largest, abs(a - b)) }
            }
        }
        if largest <= theta { return nil }
        return
            "models of neighbours differ by up to \(largest) in an element, but theta is \(theta): use a larger theta"
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(compressed.graph.mixing, rank: communicator.rank)
        let messages = compressed.messages(of: worker)
        let x = worker.x
        let phases = state.phases
        let received = state.received
        let change = state.change
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            phases.takePhases(of: x, period: period)
            change.fill(with: 0)
            try neighbours.exchange(phases, through: messages, step: step.t, over: communicator) {
                _, weight, message throws(CodecError) in
                // Called with each neighbour's message, and with this worker's own, whose weight is negative.
                try message.copy(into: received)
                change.addRemainders(weight, of: received, from: x, period: period)
            }
            x.add(times: change)
            worker.descend(step.size)
        }
    }
}
