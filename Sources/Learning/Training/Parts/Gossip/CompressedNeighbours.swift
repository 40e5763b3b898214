// Combines a graph with a codec, for algorithms whose neighbours exchange compressed messages. The coordinator's thread
// prepares the messages, and the thread of each rank uses them.

package import Collectives
internal import Compression
package import Graphs
internal import Messaging
internal import Platform
package import SwitchModel

/// A fixed graph, and the codec for the messages between neighbours.
package struct CompressedNeighbours: Sendable {
    let graph: GraphSettings
    let codec: CodecConfiguration
    private let plan: RunPlan
    private let hasFeedback: Bool
    /// Whether the codec's errors stay in the models. Such an algorithm needs an unbiased codec.
    private let keepsErrors: Bool

    /// Takes the settings of the graph, and the codec from the run's options, or else `defaultCodec`.
    ///
    /// Throws if the graph or its weights are not the same both ways, or if the codec does not accept the model's
    /// length. If `needsUnbiased` names an algorithm that needs an unbiased codec, this also throws for a biased one,
    /// unless `--allow-bias` is given.
    init(
        _ settings: inout NamedSettings, for run: RunPlan, codec defaultCodec: String, hasFeedback: Bool = false,
        needsUnbiased algorithm: String? = nil
    ) throws(InputError) {
        graph = try GraphSettings(&settings, for: run)
        try graph.requireSymmetric(for: settings.name, at: settings.place)
        let requested = try run.codec(default: defaultCodec)
        // Some codecs are applied to each tensor of the model separately.
        codec = try run.layered(requested) ?? requested
        plan = run
        self.hasFeedback = hasFeedback
        keepsErrors = algorithm != nil
        let instance = try codec.makeCodec(count: run.problem.parameterCount)
        if let algorithm, !instance.isUnbiased, !run.options.exchange.allowsBias {
            throw InputError(
                at: .codec, found: "\(codec), which is biased, for \(algorithm)",
                expected: "an unbiased one, choco-sgd, deep-squeeze or \(Setting.allowBias)")
        }
    }

    /// A stop request travels one link of the graph per step.
    var stopLatency: UInt64? { UInt64(graph.diameter) }

    /// The number of parameters, d.
    var elements: Int { plan.problem.parameterCount }

    private func makeMessages(rank: Int) throws(InputError) -> CompressedGossip {
        try CompressedGossip(
            codec: codec, hasFeedback: hasFeedback, elements: plan.problem.parameterCount, rank: rank,
            workers: plan.workers, seed: plan.options.seed, codecTime: plan.codecTime(of: codec))
    }

    func prepare(_ worker: RankWorker) throws(InputError) { worker.coded = try makeMessages(rank: worker.rank) }

    /// The messages that `prepare` has created.
    func messages(of worker: RankWorker) -> CompressedGossip {
        guard let messages = worker.coded as? CompressedGossip else {
            preconditionFailure("rank \(worker.rank) was not prepared")
        }
        return messages
    }

    /// Each rank encodes a message, sends it to each neighbour, and decodes theirs.
    var exchange: ExchangeShape {
        let graph = graph.graph
        let elements = plan.problem.parameterCount
        var shape = self.graph.shape(elements: elements)
        shape.bytes = (try? makeMessages(rank: 0).messageBytes) ?? 4 * elements
        shape.varies = true
        shape.coding = MessageCoding(codec: codec, length: elements, hasFeedback: hasFeedback)
        shape.coding?.isGossip = true
        shape.coding?.movesMeanModel = keepsErrors
        shape.programs = { worker, coding in
            // Before a run there is no worker, so new messages supply the sizes.
            guard let messages = worker.map(messages(of:)) ?? (try? makeMessages(rank: 0)) else { return [] }
            return messages.programs(
                on: graph, codecSecondsPerMegabyte: coding.secondsPerMegabyte, factors: coding.factors)
        }
        return shape
    }
}

extension CompressedGossip {
    /// The stages of a round for the switch model: encoding, the messages, and decoding. `factors` has each worker's
    /// slowdown.
    package func programs(on graph: any Graph, codecSecondsPerMegabyte: Double, factors: [Double]) -> [any RankPrograms]
    {
        func codingStage(vectors: (_ rank: Int) -> Int) -> any RankPrograms {
            CodingPrograms(
                seconds: (0..<graph.workers).map { rank in
                    let megabytes = Double(4 * elements * vectors(rank)) / 1e6
                    return megabytes * codecSecondsPerMegabyte * factors[rank]
                })
        }
        let encoding = codingStage(vectors: { _ in 1 })
        let sending = NeighbourPrograms(graph, round: 0, megabytes: Double(typicalMessageBytes) / 1e6)
        // A rank decodes its own message, and that of each neighbour.
        let decoding = codingStage(vectors: { rank in 1 + graph.sources(of: rank, round: 0).count })
        return [encoding, sending, decoding]
    }
}
