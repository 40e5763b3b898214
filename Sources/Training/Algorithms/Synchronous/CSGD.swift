// csgd: SGD with compressed gradients (section 3.1.2). The thread of each rank runs it.

internal import Collectives
internal import Compression
public import Measurement
public import Messaging
public import Platform

/// x_(t+1) = x_t - gamma v_t on every worker, where v_t is the mean gradient after compression.
///
/// Through servers, v_t = Q((1/N) sum_n Q(g_n)) (equation 3.2). On the ring, v_t = Q(... Q(Q(g_1) + g_2) ... + g_N) / N
/// (equation 3.3). The third way is the codec's natural aggregation: see `CompressedCollective`.
public struct CSGD: MessageAlgorithm {
    public static let facts = AlgorithmFacts(
        name: "csgd", summary: "data-parallel SGD with compressed gradients",
        section: "3.1.2, eq. 3.2, 3.3", theorem: .compression,
        options: Set<AlgorithmOption>.steps.union([.collective, .codec, .errorFeedback, .allowBias, .clock])
    ).with(rule: "x -= gamma Q((1/N) sum_n Q(g_n(x))) through servers; a ring compresses at every hop")

    private let compressed: CompressedExchange

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let options = run.options.exchange
        compressed = try CompressedExchange(
            run, codec: "quantize:bits=4", collectives: CompressedCollective.allCases,
            hasFeedback: options.hasErrorFeedback)
        if options.hasErrorFeedback || options.allowsBias { return }
        if try !compressed.codec.makeCodec(count: run.problem.parameterCount).isUnbiased {
            throw InputError(
                at: .codec, found: "\(compressed.codec), which is biased, for csgd",
                expected: "an unbiased one, ec-sgd, \(Setting.errorFeedback) or \(Setting.allowBias)")
        }
    }

    public func ranks(workers: Int) -> Int { compressed.collective.ranks(workers: workers) }
    public var exchange: ExchangeShape { compressed.shape() }
    public func prepare(_ worker: RankWorker) throws(InputError) { try compressed.prepare(worker) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { compressed.figures(of: workers) }

    public func run(_ worker: RankWorker, over communicator: Communicator) throws {
        try compressed.run(worker, over: communicator)
    }
}
