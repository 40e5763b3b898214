// Sends the models of dsgd through a codec without correcting the error. This is the baseline for the compressed
// algorithms. Each rank's thread runs it.

internal import Collectives
internal import Compression
public import Messaging
public import Platform
public import Training

/// y_n = x_n - gamma g_n(x_n); x_n = W_nn y_n + sum_j W_nj Q(y_j), over the neighbours j.
///
/// What the codec loses is never sent later. A sparse codec removes most of each model in every step.
public struct NaiveGossip: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "naive", summary: "dsgd with compressed models, without error correction", section: "Tang et al. 2018a",
        settings: GraphSettings.facts, options: Set<AlgorithmOption>.steps.union([.codec, .clock]), evaluates: .mean)

    private let compressed: CompressedNeighbours

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        compressed = try CompressedNeighbours(&settings, for: run, codec: "top-k:fraction=0.01")
    }

    public var stopLatency: UInt64? { compressed.stopLatency }
    public var exchange: ExchangeShape { compressed.exchange }
    public func prepare(_ worker: RankWorker) throws(InputError) { try compressed.prepare(worker) }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(compressed.graph.mixing, rank: communicator.rank)
        let messages = compressed.messages(of: worker)
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            worker.descend(step.size)
            try neighbours.exchange(worker.x, through: messages, step: step.t, over: communicator) {
                place, weight, message throws(CodecError) in
                // If `place` is nil, the message is the worker's own, and `weight` is minus the sum of its neighbours'
                // weights.
                if place == nil { worker.x.scale(by: 1 + weight) } else { try message.add(weight, to: worker.x) }
            }
        }
    }
}
