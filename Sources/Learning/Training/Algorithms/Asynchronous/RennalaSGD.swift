// rennala-sgd: minibatches of the first gradients that arrive (Tyurin and Richtarik 2023). The thread of each worker
// runs this code.

internal import Kernels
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

    /// Remembers which parameters the collected sparse gradients touch, so that the step visits only those.
    private final class Journal: @unchecked Sendable {
        // Sendable: only the thread that holds the server's lock uses it.
        /// The ranges of consecutive parameters that the gradients touch.
        var runs: [ParameterRun] = []
        /// With an optimizer, the gradients wait in this list instead.
        var listed: (gradients: SparseVector, optimizer: ListOptimizer)?
    }

    /// B, the number of gradients in a step.
    private let batch: Int
    private let journal = Journal()
    let optimizer: ServerOptimizer
    package let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        // The limit is 2^24, because the server counts the gradients in a float.
        batch = try settings.integer(
            "batch", default: run.workers, in: 1...1 << 24, orWord: "N", meaning: run.workers)
        optimizer = try ServerOptimizer(for: run, cutsGradients: true)
        plan = run
        if let sparse = optimizer.sparse, let width = run.capabilities.listedRows?.listShape.width {
            journal.listed = (SparseVector(width: width), ListOptimizer(sparse, parameters: run.problem.parameterCount))
        }
    }

    package var exchange: ExchangeShape { shape(mayDrop: true) }
    package var gradientsPerUpdate: Int { batch }
    /// The size of the server's extra state: the sum of the collected gradients, and their count.
    package var serverStateCount: Int { plan.problem.parameterCount + 1 }
    /// A batch that covers the model several times is applied faster as a whole vector. So gradients are dense
    /// if listing the nonzeros of a quarter of a batch takes longer than a pass over the model.
    var store: GradientStore { plan.listedRows(listing: batch / 4) == nil ? .vectors : plan.storeOfCoordinates }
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
    func apply(_ g: Vector, of read: Vector, to x: Vector, serverState sum: Vector, _ stepSize: Float, tau: UInt64) {
        let d = x.count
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

    /// Adds the sparse gradient in `slot` to the sum. If it is the last of B, makes the step. `sum[d]` counts the
    /// collected gradients.
    func apply(
        _ gradients: SparseGradients, _ slot: Int, of read: Vector, to x: Vector, serverState: Vector,
        _ stepSize: Float,
        tau: UInt64
    ) {
        let d = x.count
        let sum = unsafe serverState.floats.baseAddress!
        let model = unsafe x.floats.baseAddress!
        unsafe sum[d] += 1
        if let (list, optimizer) = journal.listed {
            unsafe gradients.forEachRun(slot) { run, g in unsafe list.append(g, count: run.count, at: run.first) }
            if unsafe sum[d] < Float(batch) { return }
            unsafe optimizer.direction(of: list, share: 1 / Float(batch)).entries.add(to: model, scaledBy: -stepSize)
            unsafe sum[d] = 0
            return list.removeAll()
        }
        // Plain SGD: add the gradient to the dense sum, and remember its ranges until the batch is complete.
        unsafe gradients.forEachRun(slot) { run, g in
            for k in 0..<run.count { unsafe sum[run.first &+ k] += g[k] }
        }
        if unsafe sum[d] < Float(batch) { return unsafe journal.runs.append(contentsOf: gradients.runs(of: slot)) }
        let factor = -stepSize / Float(batch)
        @inline(__always) func step(_ run: ParameterRun) {
            for k in 0..<run.count {
                unsafe model[run.first &+ k].addProduct(factor, sum[run.first &+ k])
                unsafe sum[run.first &+ k] = 0
            }
        }
        // A step clears its part of the sum, so a parameter that several gradients touch moves only once.
        unsafe gradients.forEachRun(slot) { run, _ in step(run) }
        unsafe sum[d] = 0
        if journal.runs.isEmpty { return }
        for run in journal.runs {
            // Two calls, so that the compiler removes the loop over a single parameter.
            if run.count == 1 { step(ParameterRun(first: run.first, count: 1)) } else { step(run) }
        }
        journal.runs.removeAll(keepingCapacity: true)
    }
}
