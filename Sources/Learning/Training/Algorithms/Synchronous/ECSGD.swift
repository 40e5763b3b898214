// ec-sgd: error-compensated SGD (section 3.3 of the book). Runs on the thread of each rank.

internal import Collectives
package import Measurement
package import Messaging
package import Platform

/// Compressed SGD with error feedback. Every worker or server that compresses a vector first adds the error of its
/// previous message, delta_(t-1), and keeps the new error (equations 3.8 to 3.12 of the book). The iterates therefore
/// follow SGD without compression (Lemma 3.4.1), even if the codec is biased. If its relative squared error is near 1
/// or above, senders shrink their vectors first, because the kept error would grow without bound.
package struct ECSGD: StatefulAlgorithm, StepsSparsely {
    package static let facts = AlgorithmFacts(
        name: "ec-sgd", summary: "csgd with error feedback wherever something is compressed",
        section: "3.3, eq. 3.8 to 3.12; Tang et al. 2019b", theorem: .errorCompensation,
        options: Set<AlgorithmOption>.steps.union([.collective, .codec, .clock])
    ).with(rule: "as csgd, but each sender of v sends Q(v + e), and keeps the error e = v + e - Q(v + e)")
        .with(safeguards: Safeguard.shrunkVectors)

    private let reducer: CompressedMean
    let listedRows: (any ListsGradients)?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        reducer = try run.compressedMean(
            run.gradientCodec(usually: "sign", hasFeedback: true), by: [.multiServer, .parameterServer, .natural],
            insteadOfOthers: "; csgd with \(Setting.errorFeedback) supports more collectives", hasFeedback: true)
        listedRows = try run.listedRows(through: reducer)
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
