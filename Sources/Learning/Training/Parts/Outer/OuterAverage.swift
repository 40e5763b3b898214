// Makes an outer step after each average of the workers' models. Each rank uses its own instance, on its own thread.

internal import Messaging
internal import Platform

/// Averages the workers' models and then makes an outer optimizer step. The step starts from x_0, the model at the
/// start of the round, and its gradient is x_0 minus the average x_H. All ranks make the same step.
struct OuterAverage: ModelAverage {
    private let mean: any ModelAverage
    private let optimizer: any OuterOptimizer
    private let size: Float
    private let dividesByStepSize: Bool
    /// The model x_0 at the start of the round.
    let start: Vector

    /// With `dividesByStepSize`, the gradient is (x_0 - x_H) / gamma and the outer step size is multiplied by gamma,
    /// the local step size. A velocity then follows gamma's schedule. Adaptive optimizers have no scale, and ignore it.
    init(_ mean: any ModelAverage, _ outer: OuterStep, dividesByStepSize: Bool, for worker: RankWorker)
        throws(InputError)
    {
        self.mean = mean
        size = outer.size
        self.dividesByStepSize = dividesByStepSize && !outer.isAdaptive
        optimizer = try outer.makeOptimizer(for: 0..<worker.x.count)
        start = try worker.makeVector()
    }

    func beginRound(at x: Vector) {
        start.copy(from: x)
        mean.beginRound(at: x)
    }

    func closingStep(of worker: RankWorker) -> UInt64? { mean.closingStep(of: worker) }

    func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try mean.average(worker, step, over: communicator)
        move(worker.x, step)
    }

    /// Replaces the mean x_H by the result of the outer step.
    func move(_ x: Vector, _ step: RankWorker.Step) {
        optimizer.move(from: start, towards: x, size, unit: dividesByStepSize ? step.size : 1)
    }
}
