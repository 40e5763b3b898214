// Defines the twin of a run, and the algorithms that have one. The coordinator creates a twin, and any one thread may
// then train it.

internal import Measurement
internal import Messaging
internal import Platform

/// Repeats a run on one thread with fresh gradients. It has the run's first model, and gives each update the same rows
/// and the same step size. So the two differ only in what concurrency did: delays, and for Hogwild lost writes.
protocol Twin: AnyObject, Sendable {
    /// Makes all updates of `order`. Returns false if a gradient is not finite, or if a stop is requested.
    func follow(_ order: AppliedOrder, stop: StopRequest) -> Bool

    var parameters: [Float] { get }
}

/// An algorithm that can have a twin.
protocol Twinned {
    /// False if the step sizes depend on delays that a twin cannot learn. Default: true.
    var hasTwin: Bool { get }
}

extension Twinned {
    var hasTwin: Bool { true }
}

/// An algorithm in shared memory that has a twin.
protocol TwinnedInPlace: SharedAlgorithm, Twinned {
    func makeTwin(for run: InPlaceSetup) throws(InputError) -> any Twin
}

/// An algorithm of ranks that has a twin. Each of its updates applies one minibatch of one worker.
protocol TwinnedByRanks: MessageAlgorithm, Twinned {
    /// How the step size depends on the staleness.
    var delayed: DelayedStep { get }
    /// Whether no gradient is corrected or dropped. Default: false.
    var appliesEachGradientUnchanged: Bool { get }

    /// The algorithm's own update of `x`, without any delay. `samplers` has the rows of each worker.
    func freshUpdate(of x: Vector, _ samplers: [RowSampler], _ plan: RankPlan) throws(InputError) -> FreshUpdate
}

extension TwinnedByRanks {
    var appliesEachGradientUnchanged: Bool { false }
}

extension TwinnedByRanks where Self: GradientServerAlgorithm {
    /// The server's plain step. A correction for the delay has nothing to correct in a fresh gradient.
    func freshUpdate(of x: Vector, _ samplers: [RowSampler], _ ranks: RankPlan) throws(InputError) -> FreshUpdate {
        let optimizer = try ServerOptimizer(for: plan)
        guard let sparseRows else {
            return try FreshUpdate(of: x, samplers, ranks) { optimizer.descend(x, along: $0, $1) }
        }
        return try FreshUpdate(of: x, samplers, sparseRows) { rank throws(InputError) in
            try SparseStepper(
                sparseRows, for: plan, rank: rank, access: .own, optimizer: optimizer.sparse, makesRuns: needsRuns)
        }
    }
}

/// An algorithm whose settings can delay the gradients of a single worker.
protocol DelayingOwnGradients {
    /// Changes the settings so that one worker has tau = 0.
    static func removeDelays(from settings: inout SettingTree)
}
