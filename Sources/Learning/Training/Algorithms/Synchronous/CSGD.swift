// csgd: SGD with compressed gradients (section 3.1.2 of the book). Runs on the thread of each rank.

internal import Collectives
internal import Compression
package import Measurement
package import Messaging
package import Platform

/// x_(t+1) = x_t - gamma v_t on every worker, where v_t is the mean gradient after compression.
///
/// Through servers, v_t = Q((1/N) sum_n Q(g_n)) (equation 3.2 of the book). On the ring, v_t = Q(... Q(Q(g_1) + g_2)
/// ... + g_N) / N (equation 3.3). Some codecs also have their own way to aggregate: see `CompressedCollective`.
package struct CSGD: StatefulAlgorithm, StepsSparsely {
    package static let facts = AlgorithmFacts(
        name: "csgd", summary: "data-parallel SGD with compressed gradients",
        section: "3.1.2, eq. 3.2, 3.3", theorem: .compression,
        options: Set<AlgorithmOption>.steps.union([.collective, .codec, .errorFeedback, .allowBias, .clock])
    ).with(rule: "x -= gamma Q((1/N) sum_n Q(g_n(x))) through servers; a ring compresses at every hop")
        .with(safeguards: "With error feedback, the safeguard of `ec-sgd` applies.")

    private let reducer: CompressedMean
    let listedRows: (any ListsGradients)?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let options = run.options.exchange
        let codec = try run.gradientCodec(usually: "quantize:bits=4", hasFeedback: options.hasErrorFeedback)
        reducer = try run.compressedMean(codec, hasFeedback: options.hasErrorFeedback)
        listedRows = try run.listedRows(through: reducer)
        if options.hasErrorFeedback || options.allowsBias { return }
        if try !codec.makeCodec(count: run.problem.parameterCount).isUnbiased {
            throw InputError(
                at: .codec, found: "\(codec), which is biased, for csgd",
                expected: "an unbiased one, ec-sgd, \(Setting.errorFeedback) or \(Setting.allowBias)")
        }
    }

    package func ranks(workers: Int) -> Int { reducer.ranks(workers: workers) }
    package var exchange: ExchangeShape { reducer.exchange }
    package func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reducer.figures(of: workers) }

    package func makeState(for worker: RankWorker) throws(InputError) -> ReducingState {
        try ReducingState(reducer, for: worker)
    }

    package func run(_ worker: RankWorker, _ state: inout ReducingState, over communicator: Communicator) throws {
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            try state.mean.descendAlongResult(worker, step, over: communicator)  // x -= gamma Q(mean of Q(g_n))
        }
    }
}
