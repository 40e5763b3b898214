// Defines the twin of a run, and the algorithms that have one. The coordinator creates a twin, and any one thread may
// then train it.

internal import Measurement
internal import Messaging
internal import Platform

/// Repeats a run on one thread with fresh gradients. It has the run's first model, and gives each update the same rows
/// and the same step size. So the two differ only in what concurrency did: delays, and for Hogwild lost writes.
protocol Twin: AnyObject, Sendable {
    /// Makes update `t` with the next minibatch of worker `rank`. `tau` is the staleness that the update had in the run,
    /// if its step size depends on that. Returns false if the gradient is not finite.
    func update(_ t: UInt64, as rank: Int, tau: UInt64) -> Bool

    var parameters: [Float] { get }
}

extension Twin {
    /// Makes all updates of `order`. Returns false if a gradient is not finite, or if a stop is requested.
    func follow(_ order: AppliedOrder, stop: StopRequest) -> Bool {
        let staleness = order.staleness
        for (t, rank) in order.ranks.enumerated() {
            let tau = staleness.isEmpty ? 0 : UInt64(staleness[t])
            if stop.isRequested || !update(UInt64(t), as: Int(rank), tau: tau) { return false }
        }
        return true
    }
}

/// An algorithm in shared memory that has a twin.
protocol TwinnedInPlace: SharedAlgorithm {
    func makeTwin(for run: InPlaceSetup) throws(InputError) -> any Twin
}

/// An algorithm of ranks that has a twin. Each of its updates applies one minibatch of one worker.
protocol TwinnedByRanks: MessageAlgorithm {
    /// How the step size depends on the staleness.
    var delayed: DelayedStep { get }

    /// The algorithm's own update of `x`, without any delay. `samplers` has the rows of each worker.
    func freshUpdate(of x: Vector, _ samplers: [RowSampler], _ plan: RankPlan) throws(InputError) -> FreshUpdate
}
