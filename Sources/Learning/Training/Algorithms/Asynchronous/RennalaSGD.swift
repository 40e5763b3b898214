// rennala-sgd: minibatches of the first gradients that arrive (Tyurin and Richtarik 2023). The thread of each worker
// runs this code.

package import Messaging
package import Platform

/// The server collects B gradients that were computed at its current x, from any workers, and steps along their mean.
/// It drops gradients of an older x, and their workers read the model again. So tau is always 0.
///
/// An epoch has enough updates to use all rows. A dropped gradient does not count as a sample. Gradients that still
/// wait in the sum when the run ends count as dropped.
package struct RennalaSGD: GradientServerAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts.server(
        name: "rennala-sgd",
        summary: "each step averages the first B gradients that are fresh",
        section: "4; Tyurin and Richtarik 2023", theorem: .stochasticGradient,
        settings: [SettingFacts("batch", default: "N", "B, gradients in a step")],
        options: Set<AlgorithmOption>.optimizer.union([.recordOrder])
    ).with(rule: "x -= gamma (mean of the first `batch` gradients at the current x)")

    /// The sum of the collected sparse gradients.
    private final class SparseSum: @unchecked Sendable {
        // Sendable: only the thread that holds the server's lock uses it.
        let gradient: SparseGradient

        init(of problem: any SparseRowProblem) { gradient = problem.makeGradient() }
    }

    /// B, the number of gradients in a step.
    private let batch: Int
    let sparseRows: (any SparseRowProblem)?
    /// Nil for dense gradients, whose sum is in the server's state.
    private let sparseSum: SparseSum?
    let optimizer: ServerOptimizer
    package let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        // The limit is 2^24, because the server counts the gradients in a float.
        batch = try settings.integer(
            "batch", default: run.workers, in: 1...1 << 24, orWord: "N", meaning: run.workers)
        optimizer = try ServerOptimizer(for: run, cutsGradients: true)
        plan = run
        sparseRows = run.steppedRows(spreadsPenalty: false, minibatches: batch)
        sparseSum = sparseRows.map(SparseSum.init)
    }

    package var exchange: ExchangeShape { shape(mayDrop: true) }
    package var gradientsPerUpdate: Int { batch }
    /// The size of the server's extra state: the sum of the collected dense gradients, and the count of all.
    package var serverStateCount: Int { sparseRows == nil ? plan.problem.parameterCount + 1 : 1 }
    var needsRuns: Bool { true }

    func stepFacts(workers: Int) -> StepFacts {
        StepFacts(staleness: 0, rowsInMean: batch.multiplied(by: plan.options.batchSize))
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> OutgoingGradients {
        try makeGradients(for: worker)
    }

    package func run(_ worker: RankWorker, _ gradients: inout OutgoingGradients, over communicator: Communicator) throws
    {
        let server = try connect(worker, gradients, over: communicator)
        while try worker.nextStep() != nil {
            try server.pull()
            try server.computeGradient()
            // The server accepts only a gradient with tau < 1.
            try server.push(below: 1)
        }
    }

    func collectedGradients(in sum: Vector) -> Int { Int(sum[sum.count - 1]) }

    /// Adds g to the sum. If it is the last of B, makes the step. `sum[d]` counts the collected gradients.
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState sum: Vector, _ update: ServerUpdate) {
        let d = x.count
        let stepSize = update.stepSize
        sum.add(times: g, in: 0..<d)
        sum[d] += 1
        if sum[d] < Float(batch) { return }
        if optimizer.hasNoOptimizer {
            x.descend(stepSize / Float(batch), along: sum, from: 0)
        } else {
            optimizer.descend(x, along: sum, stepSize, share: 1 / Float(batch))
        }
        sum.fill(with: 0)
    }

    /// The same for a sparse gradient.
    func apply(
        _ g: SparseGradient, of step: SparseServerStep, to x: Vector, serverState: Vector, _ update: ServerUpdate
    ) {
        let sum = sparseSum!.gradient
        sum.add(g)
        serverState[0] += 1
        if serverState[0] < Float(batch) { return }
        if !optimizer.hasNoOptimizer || batch > RunPlan.mostUnmergedRows { step.stepper.merge(sum) }
        sum.divisor = Float(batch)
        sum.applyDivisor()
        step.stepper.descend(x, along: sum, update.stepSize)
        sum.clear()
        serverState[0] = 0
    }
}
