// ringmaster-asgd: asynchronous SGD that drops gradients which are too stale (arXiv 2501.16168). The thread of each
// worker runs this code.

package import Messaging
package import Platform

/// asgd whose server drops gradients with tau >= R; the worker then reads again. Every update has tau < R, however slow
/// a worker is.
///
/// A dropped gradient is neither an update nor a sample; the record counts dropped gradients separately. Epochs count
/// only rows whose gradients were applied.
package struct RingmasterASGD: GradientServerAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts.server(
        name: "ringmaster-asgd", summary: "asgd that drops gradients which are too stale",
        section: "4; Maranjyan et al. 2025", theorem: .asynchrony,
        settings: [
            SettingFacts("bound", default: "N", "R, the lowest staleness at which a gradient is dropped"),
            DelayedStep.setting,
        ], options: Set<AlgorithmOption>.optimizer.union([.recordOrder])
    ).with(rule: "x -= gamma g(x_read), but only if tau < `bound`")
        .with(safeguards: Safeguard.implicitPenalty)

    private let bound: UInt64
    let delayed: DelayedStep
    let sparseRows: (any SparseRowProblem)?
    let optimizer: ServerOptimizer
    package let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        bound = UInt64(
            try settings.integer(
                "bound", default: run.workers, in: 1...1_000_000_000, orWord: "N", meaning: run.workers))
        delayed = try DelayedStep(&settings, workers: run.workers)
        optimizer = try ServerOptimizer(for: run)
        sparseRows = run.steppedRows(spreadsPenalty: true)
        plan = run
    }

    package var exchange: ExchangeShape { shape(mayDrop: true) }
    package var largestStaleness: Int? { Int(clamping: bound - 1) }

    package func makeState(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        try makeGradients(for: worker)
    }

    package func run(_ worker: RankWorker, _ gradients: inout OutgoingGradients, over communicator: Communicator) throws
    {
        let server = try connect(worker, gradients, over: communicator)
        while try worker.nextStep() != nil {
            try server.pull()
            try server.computeGradient()
            try server.push(below: bound)
        }
    }
}

extension RingmasterASGD: TwinnedByRanks {}
