// Saves memory if one thread runs all workers: the workers then share the state of their outer steps.

internal import Messaging
internal import Platform

/// Gives the same results as `OuterAverage`, but all N workers share one x_0, one outer optimizer and one gradient
/// buffer.
final class SharedOuterAverage: ModelAverage {
    /// Creates the `SharedOuterAverage` of each rank, starting with rank 0.
    final class Maker: @unchecked Sendable {
        // Sendable: only the coordinator uses it, before the run.

        private let outer: OuterStep
        private let dividesByStepSize, isShared: Bool
        private weak var shared: Shared?

        init(_ outer: OuterStep, dividesByStepSize: Bool, for run: RunPlan) {
            self.outer = outer
            self.dividesByStepSize = dividesByStepSize
            isShared = run.ranksTakeTurns && run.options.startSpread == nil
        }

        /// Adds the outer step to `mean`. A server, or a worker that cannot share, gets a plain `OuterAverage`.
        func average(_ mean: any ModelAverage, for worker: RankWorker) throws(InputError) -> any ModelAverage {
            if worker.rank > 0, !worker.isServer, let shared { return SharedOuterAverage(mean, shared) }
            let outerAverage = try OuterAverage(mean, outer, dividesByStepSize: dividesByStepSize, for: worker)
            guard isShared, !worker.isServer else { return outerAverage }
            let first = Shared(outerAverage, gradient: worker.gradient)
            shared = first
            return SharedOuterAverage(mean, first)
        }
    }

    private final class Shared {
        let outer: OuterAverage
        let gradient: Vector
        /// The rounds that the fastest worker has begun.
        var rounds = 0

        init(_ outer: OuterAverage, gradient: Vector) {
            self.outer = outer
            self.gradient = gradient
        }
    }

    private let mean: any ModelAverage
    private let shared: Shared
    private var rounds = 0

    private init(_ mean: any ModelAverage, _ shared: Shared) {
        self.mean = mean
        self.shared = shared
    }

    func beginRound(at x: Vector) {
        rounds += 1
        if rounds > shared.rounds {
            shared.rounds = rounds
            shared.outer.start.copy(from: x)
        }
        mean.beginRound(at: x)
    }

    func closingStep(of worker: RankWorker) -> UInt64? { mean.closingStep(of: worker) }

    func localStep(_ worker: RankWorker, _ step: RankWorker.Step) throws {
        try worker.computeAndDescend(step.size, borrowing: shared.gradient)
    }

    /// The first worker that gets the mean makes the outer step, and the others copy its result. No worker can finish
    /// another round before all have copied it.
    func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try mean.average(worker, step, over: communicator)
        if rounds == shared.rounds {
            shared.outer.move(worker.x, step)
        } else {
            worker.x.copy(from: shared.outer.start)
        }
    }
}
