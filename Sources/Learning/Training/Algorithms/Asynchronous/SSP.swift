// ssp: asynchronous SGD with bounded staleness (Ho et al. 2013). The thread of each worker runs this code.

package import Messaging
package import Platform

/// Stale synchronous parallel: ASGD in which no worker gets more than s updates ahead. A worker that has made c updates
/// may only read the model when every other worker has made at least c - s.
///
/// Between a worker's read and its update, each other worker makes at most 2 s + 1 updates, whichever workers are slow.
/// So tau is at most (2 s + 1)(N - 1). With s = 0 the workers proceed in rounds, as in bulk-synchronous SGD: a read
/// contains all updates of earlier rounds, and perhaps some of the current one. No worker waits for one that has ended.
package struct SSP: GradientServerAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts.server(
        name: "ssp", summary: "asgd, but workers wait if they are too far ahead",
        section: "4; Ho et al. 2013", theorem: .asynchrony,
        settings: [SettingFacts("bound", default: "4", "s, a worker's maximum lead in updates"), DelayedStep.setting],
        options: Set<AlgorithmOption>.optimizer.union([.recordOrder])
    ).with(rule: "x -= gamma g(x_read); a worker waits if it is more than `bound` updates ahead")
        .with(safeguards: Safeguard.implicitPenalty)

    private let bound: UInt64
    let delayed: DelayedStep
    let sparseRows: (any SparseRowProblem)?
    let optimizer: ServerOptimizer
    package let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        bound = UInt64(try settings.integer("bound", default: 4, in: 0...1_000_000_000))
        delayed = try DelayedStep(&settings, workers: run.workers)
        optimizer = try ServerOptimizer(for: run)
        sparseRows = run.steppedRows(spreadsPenalty: true)
        plan = run
    }

    package var largestStaleness: Int? {
        Int(clamping: (2 * bound + 1).multipliedReportingOverflow(by: UInt64(plan.workers - 1)).partialValue)
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        try makeGradients(for: worker)
    }

    package func run(_ worker: RankWorker, _ gradients: inout OutgoingGradients, over communicator: Communicator) throws
    {
        let server = try connect(worker, gradients, over: communicator)
        var ownUpdates: UInt64 = 0
        server.readCondition = { [bound] state in
            ownUpdates <= bound || state.fewestUpdates(by: 0..<worker.workers) >= ownUpdates - bound
        }
        while try worker.nextStep() != nil {
            try server.pull()
            try server.computeGradient()
            ownUpdates += 1  // before the push, which may read for the next gradient
            try server.push()
        }
    }
}

extension SSP: TwinnedByRanks {
    var appliesEachGradientUnchanged: Bool { true }
}
