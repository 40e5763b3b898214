// Makes Hogwild's updates with an optimizer or clipping on single ratings. The worker's thread uses this code.

internal import Kernels
internal import Platform

/// Reads the shared model like plain SGD, and keeps the gradient of one rating in a short buffer.
@safe final class RatingWorkerGradient: UncopiedGradient {
    private let worker: SharedWorker
    private let step: RatingRowStep
    /// Nil for plain SGD.
    private let optimizer: CoordinateOptimizer?
    private let clipNorm: Double?
    /// The derivative of the loss by the prediction, and the gradient's values at the parameters in `runs`.
    private let derivatives, values: PageBuffer<Float>
    /// The ranges of adjacent parameters that the rating changes.
    private let runs: PageBuffer<ParameterRun>
    /// The size of the step that is written next.
    private var gamma: Float = 0

    /// Nil unless the problem has ratings.
    init?(_ worker: SharedWorker, _ run: InPlaceSetup) throws(InputError) {
        guard let problem = run.sparsity?.sparseRows else { return nil }
        let shared = run.model(of: worker.rank)
        guard case .rating(let step) = try problem.makeSteps(spreadsPenalty: false)(worker, shared) else { return nil }
        self.worker = worker
        self.step = step
        optimizer = run.optimizers.builtIn.dropFirst(worker.rank).first
        clipNorm = run.plan.options.stepRule.clipNorm
        derivatives = try PageBuffer(count: step.outputCount)
        values = try PageBuffer(count: problem.largestRow.parameters)
        runs = try PageBuffer(count: problem.largestRow.runs)
    }

    func read(rows: Int, upcoming: Int?) {
        if let upcoming { step.prefetch(upcoming..<upcoming + 1) }
    }

    func compute(rows: Int, stepSize: Float) -> Bool {
        let row = unsafe worker.batchRows.pointer[0]
        guard unsafe step.read(row, into: derivatives.pointer) else { return false }
        unsafe step.gradient(of: row, error: derivatives.pointer[0], runs: runs.pointer, values: values.pointer)
        if let clipNorm {
            let norm = unsafe sumOfSquares(values.pointer, count: values.count).squareRoot()
            if norm > clipNorm { unsafe scale(values.pointer, by: Float(clipNorm / norm), count: values.count) }
        }
        let all = unsafe UnsafeBufferPointer(start: runs.pointer, count: runs.count)
        unsafe optimizer?.convert(GradientRuns(runs: all, values: values.pointer))
        gamma = stepSize
        return true
    }

    func write() {
        let row = unsafe worker.batchRows.pointer[0]
        if let ones = unsafe worker.ones {
            // The training is over, and workers count their writes in the model, to measure lost updates.
            worker.countedWrites += unsafe UInt64(step.addCountedWrites(row, ones: ones))
        } else {
            unsafe step.add(values.pointer, times: -gamma, toParametersOf: row)
        }
    }
}
