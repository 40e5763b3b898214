// svrg: stochastic variance-reduced gradient (section 6.6 of the book; Johnson and Zhang 2013). Runs either on workers
// that share one model, or on the thread of each rank.

internal import DataRows
package import Messaging
package import Platform

/// SVRG reduces the variance of SGD with a snapshot s, the model at the start of the epoch: x -= gamma (g(x) - g(s) +
/// f'(s)). Both gradients g use the same rows. The noise vanishes near the optimum, so a constant step size converges.
///
/// An epoch makes an extra pass over the rows for f'(s). On a linear model, workers share memory without a lock. With
/// minibatches, `--partition`, `--collective`, a modelled clock or another model, they sum their gradients by messages.
package struct SVRG: SharedAlgorithm, StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "svrg", summary: "SGD corrected by the full gradient at a snapshot",
        section: "6.6; Johnson and Zhang 2013", options: VarianceReduction.options, batchSize: 1
    ).needingAllRows().averaging(.terms).with(
        rule: "x -= gamma (g(x) - g(s) + f'(s)), with s = x at the start of the epoch"
    )
    .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    /// A modelled clock charges the time of this many minibatch gradients per step. The step computes two, and the
    /// third stands for its share of the pass that computes the full gradient f'(s).
    private static let minibatchesPerStep = 3.0

    private let common: VarianceReduction

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        common = try VarianceReduction(run)
    }

    func stepFacts(workers: Int) throws(InputError) -> StepFacts { try common.stepFacts(workers: workers) }

    // MARK: In shared memory

    var sharesMemory: Bool? { common.sharesMemory }
    var triesWorkerCounts: Bool { true }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer {
        try VarianceReducedTrainer(run, common.rows!, refresh: .beforeEpoch)
    }

    // MARK: By messages

    package func ranks(workers: Int) -> Int { common.reducer.ranks(workers: workers) }

    package var exchange: ExchangeShape {
        var shape = common.reducer.exchange
        shape.minibatches = Self.minibatchesPerStep
        shape.note = "a step computes as much as three minibatches: at x, at the snapshot, and for the full gradient"
        return shape
    }

    package struct State {
        let mean: any Reduction
        /// This worker's snapshot of the model; nil on a server.
        fileprivate let snapshot: Snapshot?
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(
            mean: common.reducer.makeReduction(for: worker),
            snapshot: worker.isServer ? nil : Snapshot(common.plan, worker.sampler))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let stepsPerEpoch = UInt64(worker.schedule.stepsPerEpoch)
        let seconds = worker.schedule.computeSeconds.map { $0 * Self.minibatchesPerStep }
        let share = common.reducer.share
        while let step = try worker.nextStep() {
            if let snapshot = state.snapshot {
                let isFinite = try communicator.compute(seconds: seconds) {
                    let beginsEpoch = step.t % stepsPerEpoch == 0
                    if beginsEpoch && !snapshot.take(worker.x) { return false }
                    return snapshot.correctedGradient(at: worker.x, into: worker.gradient)
                }
                worker.note(finite: isFinite, minibatches: Self.minibatchesPerStep)
            }
            worker.countPass()
            try state.mean.reduceGradient(worker, step, over: communicator)
            worker.descend(step.size, share: share)
        }
    }
}

/// One worker's snapshot s, and the part of the full gradient f'(s) that comes from this worker's rows. Every step sums
/// the workers' gradients, and with them these parts. So taking a snapshot needs no extra messages.
private final class Snapshot: @unchecked Sendable {
    // Sendable: only the rank's thread uses it during a run.

    private let sampler: RowSampler
    private let source: any MinibatchGradients
    /// The same as `source`, if a host program in C or Python computes the gradients; otherwise nil.
    private let hosted: HostedGradients?
    /// The full gradient f'(s) is computed in blocks of this many rows. A block is summed in single precision, and the
    /// blocks are added in double precision.
    private let rowsPerBlock: Int
    /// The weight of one row in this worker's part of f'(s): N / M, for N workers and M rows.
    private let rowWeight: Double
    private let model: Vector
    private let fullGradientPart: Vector
    private let scratch: Vector
    private let sums: AtomicDoubles

    init(_ plan: RunPlan, _ sampler: RowSampler) throws(InputError) {
        let count = plan.problem.parameterCount
        let ownRowCount = sampler.partition.rowCount
        let rowsPerBlock = max(plan.options.batchSize, min(64, ownRowCount))
        try MemoryCount.add(MemoryLayout<Int>.stride, times: ownRowCount)
        self.sampler = sampler
        self.rowsPerBlock = rowsPerBlock
        source = try plan.makeGradients(batchSize: rowsPerBlock)
        hosted = source.hosted
        rowWeight = Double(plan.workers) / Double(plan.problem.rowCount)
        model = try Vector(count: count)
        fullGradientPart = try Vector(count: count)
        scratch = try Vector(count: count)
        sums = try AtomicDoubles(count: count)
    }

    /// Makes x the snapshot. Returns whether its gradient is finite.
    func take(_ x: Vector) -> Bool {
        model.copy(from: x)
        let ownRows = sampler.ownRows
        for j in 0..<x.count { sums[j] = 0 }
        for first in stride(from: 0, to: ownRows.count, by: rowsPerBlock) {
            let rows = Array(ownRows[first..<min(ownRows.count, first + rowsPerBlock)])
            guard gradient(of: rows, at: model, into: scratch) else { return false }
            for j in 0..<x.count { sums[j] += Double(rows.count) * Double(scratch[j]) }
        }
        for j in 0..<x.count { fullGradientPart[j] = Float(rowWeight * sums[j]) }
        return true
    }

    /// Writes g(x) - g(s) for the next rows, plus this worker's part of f'(s). Returns whether both are finite.
    func correctedGradient(at x: Vector, into g: Vector) -> Bool {
        sampler.advance()
        guard minibatchGradient(at: x, into: g), minibatchGradient(at: model, into: scratch) else { return false }
        g.add(-1, times: scratch)
        g.scale(by: Float(sampler.weight))
        g.add(times: fullGradientPart)
        return true
    }

    private func minibatchGradient(at x: Vector, into g: Vector) -> Bool {
        hosted?.announce(sampler.minibatch)
        return gradient(of: sampler.chosen, at: x, into: g)
    }

    private func gradient(of rows: [Int], at x: Vector, into g: Vector) -> Bool {
        x.withSpan { x in g.withMutableSpan { source.gradient(at: x, chosen: rows.span, into: &$0) } }
    }
}
