// Saves memory if one thread runs all workers: the workers then share the state of their outer steps.

internal import Messaging
internal import Platform

/// Gives the same results as `OuterAverage`, but all N workers share one copy of the model at the start of the round,
/// one outer optimizer and one gradient buffer.
///
/// Invariant: when a worker gets the mean of its round, `shared.roundsBegun` equals its own `roundsBegun` if it is the
/// first to get it, and is one higher otherwise. There are two reasons:
/// - Only one rank runs at a time, and the first worker calls `beginRound` for the next round before it lets another
///   rank run.
/// - It cannot finish that next round before the others have begun it, because the mean needs all their models.
final class SharedOuterAverage: ModelAverage {
    /// Creates the `SharedOuterAverage` of each rank, starting with rank 0.
    final class Maker: @unchecked Sendable {
        // Sendable: only the coordinator uses it, before the run.

        private let outer: OuterStep
        private let dividesByStepSize, canShare: Bool
        private weak var shared: Shared?

        init(_ outer: OuterStep, dividesByStepSize: Bool, for run: RunPlan) {
            self.outer = outer
            self.dividesByStepSize = dividesByStepSize
            // Sharing requires that only one rank runs at a time, and that all start from the same model.
            canShare = run.ranksTakeTurns && run.options.startSpread == nil
        }

        /// Adds the outer step to `mean`. A server, or a worker that cannot share, gets a plain `OuterAverage`.
        func average(_ mean: any ModelAverage, for worker: RankWorker) throws(InputError) -> any ModelAverage {
            // Rank 0 comes first, and creates the shared state below if `canShare`. The later workers reuse it here.
            if worker.rank > 0, !worker.isServer, let shared { return SharedOuterAverage(mean, shared) }
            let outerAverage = try OuterAverage(mean, outer, dividesByStepSize: dividesByStepSize, for: worker)
            guard canShare, !worker.isServer else { return outerAverage }
            let newState = Shared(outerAverage, gradient: worker.gradient)
            shared = newState
            return SharedOuterAverage(mean, newState)
        }
    }

    private final class Shared {
        let outer: OuterAverage
        let gradient: Vector
        /// The rounds that the fastest worker has begun.
        var roundsBegun = 0

        init(_ outer: OuterAverage, gradient: Vector) {
            self.outer = outer
            self.gradient = gradient
        }
    }

    private let mean: any ModelAverage
    private let shared: Shared
    /// The rounds that this worker has begun.
    private var roundsBegun = 0

    private init(_ mean: any ModelAverage, _ shared: Shared) {
        self.mean = mean
        self.shared = shared
    }

    func beginRound(at x: Vector) {
        roundsBegun += 1
        if roundsBegun > shared.roundsBegun {
            shared.roundsBegun = roundsBegun
            shared.outer.start.copy(from: x)
        }
        mean.beginRound(at: x)
    }

    func closingStep(of worker: RankWorker) -> UInt64? { mean.closingStep(of: worker) }

    func localStep(_ worker: RankWorker, _ step: RankWorker.Step) throws {
        try worker.computeAndDescend(step.size, borrowing: shared.gradient)
    }

    /// The first worker that gets the mean makes the outer step, and the others copy its result.
    func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
        try mean.average(worker, step, over: communicator)
        let isFirstToFinish = roundsBegun == shared.roundsBegun
        if isFirstToFinish {
            shared.outer.move(worker.x, step)
        } else {
            // The first worker has begun the next round, so `start` holds its result.
            worker.x.copy(from: shared.outer.start)
        }
    }
}
