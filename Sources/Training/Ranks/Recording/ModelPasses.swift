// Finds out whether passes over a large model took most of a run on sparse rows. Runs on the coordinator's thread after
// the run.

internal import Measurement
internal import Messaging
internal import Platform

/// Times one pass over the model, and the rows that a worker trains on between two passes.
struct ModelPasses {
    let plan: RankPlan

    /// A remark for the record if passes took at least nine tenths of the workers' time; otherwise nil.
    func figure(of worker: RankWorker) throws(InputError) -> AlgorithmFigure? {
        guard let steps = plan.stepsPerPass, let rows = plan.run.capabilities.sparseRows, !worker.isServer,
            worker.x.count > 0, plan.run.options.batchSize <= 1_024
        else { return nil }
        let sparse = try SparseDescent(rows)
        // The run is over, so the worker's sampler may go on. An exchange or a dense step reads two vectors and writes
        // one, at least.
        let pass = 3 * Self.medianSeconds { _ = worker.x.sumOfSquares }
        // Applying a gradient takes about as long as computing it.
        let step = 2 * Self.medianSeconds { _ = sparse.computeGradient(of: worker.sampler, at: worker.x) }
        return figure(passOverRows: pass / (Double(steps) * step))
    }

    /// `ratio` is the estimated time of the passes, divided by that of the rows.
    func figure(passOverRows ratio: Double) -> AlgorithmFigure? {
        guard ratio >= 9, ratio.isFinite else { return nil }
        let text: FigureText = """
            passes over all \(.count(plan.run.problem.parameterCount)) parameters take most of the time, by an \
            estimate \(.number(ratio, digits: 2)) times as much as the rows; \(plan.remedyForPasses)
            """
        return AlgorithmFigure("passOverRows", ratio, in: .exchange, text: text, isRemark: true)
    }

    private static func medianSeconds(_ body: () -> Void) -> Double {
        let times = (0..<3).map { _ in
            let start = monotonicNanoseconds()
            body()
            return Double(monotonicNanoseconds() - start) / 1e9
        }
        return times.sorted()[1]
    }
}
