// Makes plain steps along single ratings on a server in shared memory. The worker's thread uses this code.
//
// A special path: for one worker of asgd with `--factors 16` on 500,000 ratings, it is about twice as fast as
// `SparseServerStep`, whose results it has bit for bit.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// Keeps one gradient. That suffices, because a push applies it before it reads the next.
@safe final class RatingServerStep: ServerStep {
    private let shape: MatrixFactorisation
    private let ratings: UnsafePointer<Rating>
    private let sampler: RowSampler
    private let divisor: Float
    private let delayed: DelayedStep
    private let runs: PageBuffer<ParameterRun>
    private let values: PageBuffer<Float>
    /// The rating that is read next; nil before the first.
    private var nextRow: Int?
    private var isFinite = true

    /// Nil unless the run makes such steps.
    init?(_ algorithm: some GradientServerAlgorithm, _ worker: RankWorker) throws(InputError) {
        let options = algorithm.plan.options
        guard let problem = algorithm.plan.capabilities.ratings, algorithm.plan.readsWhilePushing,
            algorithm.layout.isSingleWindow, !algorithm.needsRuns, algorithm.optimizer.hasNoOptimizer,
            options.batchSize == 1, options.stepRule.clipNorm == nil, options.attached.gradientProbe == nil,
            !options.keepsComputeTrace
        else { return nil }
        shape = problem.shape
        unsafe ratings = problem.train.rows
        sampler = worker.sampler
        divisor = SparseGradient.divisor(rows: 1, weight: sampler.weight)
        delayed = algorithm.delayed
        runs = try PageBuffer(count: problem.mostRunsPerRow)
        values = try PageBuffer(count: 2 * shape.factors + 2)
    }

    func prepareRead() { if nextRow == nil { nextRow = sampler.nextRow() } }
    func floatsToRead(in chunks: Range<Int>) -> Int? { values.count }

    func read(_ x: Vector, chunk: Int) {
        let model = unsafe atomics(x.floats.baseAddress!)
        isFinite = unsafe shape.writeGradient(of: ratings + nextRow!, at: model, runs.pointer, values.pointer)
    }

    func computeGradient(_ worker: RankWorker) {
        nextRow = sampler.nextRow()
        worker.note(finite: isFinite)
    }

    func apply(_ number: Int, to x: Vector, serverState: Vector, _ update: ServerUpdate) {
        guard isFinite else { return }
        let size = delayed.size(update.stepSize, tau: update.tau) / divisor
        let model = unsafe atomics(x.floats.baseAddress!)
        var values = unsafe values.pointer
        for k in 0..<runs.count {
            let run = unsafe runs.pointer[k]
            unsafe run.descend(model, size, along: values, isShared: false)
            unsafe values += run.count
        }
    }

    func compareGradients(of worker: RankWorker, at x: Vector, _ probe: GradientProbe) {
        preconditionFailure("the gradient error needs `SparseServerStep`")
    }
}
