/// One step of a rank's program.
package enum RankOperation: Sendable, Equatable {
    /// Posts a message at the rank's time and continues. The ports decide when it is sent.
    case send(to: Int, megabytes: Double)
    /// Waits until the oldest message from `from` that this rank has not yet received has fully arrived.
    case receive(from: Int)
    /// Waits until this rank's send port is free, so that all messages that it posted have left.
    case awaitSendPort
    /// Waits as long as a message of this size occupies a port.
    case letPass(megabytes: Double)
    /// Computes for `seconds`.
    case compute(seconds: Double)
    /// Fetches data from a passive rank, such as a server that runs no program. Waits until the data has arrived.
    case pull(from: Int, megabytes: Double)
    /// Sends data to a passive rank, which needs no `receive` for it. Waits until the data has arrived.
    case push(to: Int, megabytes: Double)
    /// Like `pull`, but waits only until this rank's receive port is free.
    case beginPull(from: Int, megabytes: Double)
    /// Waits until everything fetched with `beginPull` has arrived.
    case awaitPulled
    /// Starts sending to a passive rank, and continues.
    case post(to: Int, megabytes: Double)
    /// Waits until at most this many messages of `post` are in flight.
    case awaitPosted(atMost: Int)
}

/// The programs of all ranks. They return one operation at a time, so that programs need not be stored.
package protocol RankPrograms: Sendable {
    var rankCount: Int { get }

    /// The operation of `rank` at its `step`, counted from 0; nil for every step after the last.
    func operation(of rank: Int, at step: Int) -> RankOperation?

    /// Whether the `compute` at this step has been running in the background since the rank's previous computation
    /// ended. The rank then waits only for its remaining time. Default: false.
    func continuesComputation(of rank: Int, at step: Int) -> Bool

    /// The operation in one of several iterations, whose messages may differ in size. Default: the same in all.
    func operation(of rank: Int, at step: Int, iteration: Int) -> RankOperation?

    /// The price by a formula, if all ranks are equally fast. Default: nil, for which only a simulation can tell.
    func formula(over cost: NetworkCost) -> ExchangePrice?
}

/// The time that one of many exchanges in a row takes, and the megabytes that all ranks send in it.
package struct ExchangePrice: Sendable {
    package let seconds, megabytes: Double
    /// If false, `seconds` is only a lower bound.
    package let isExact: Bool

    package init(seconds: Double, megabytes: Double, isExact: Bool = true) {
        self.seconds = seconds
        self.megabytes = megabytes
        self.isExact = isExact
    }
}

extension RankPrograms {
    package func continuesComputation(of rank: Int, at step: Int) -> Bool { false }
    package func formula(over cost: NetworkCost) -> ExchangePrice? { nil }

    package func operation(of rank: Int, at step: Int, iteration: Int) -> RankOperation? {
        operation(of: rank, at: step)
    }
}

/// Every rank sends its vector to its targets, one after the other, and then receives from its sources. It sends a
/// message as soon as the one before has left the port.
///
/// Each target has a time slot as long as one message. Where a target is nil, the rank idles. If no two ranks have the
/// same target in a slot, k slots take k (t_latency + t_transfer) with `occupied` ports.
package struct NeighbourPrograms: RankPrograms {
    private let targets: [[Int?]]
    private let sources: [[Int]]
    private let megabytes: Double

    /// `targets[rank]` and `sources[rank]` list each rank's peers in order. A peer that is listed twice stands for two
    /// messages.
    package init(targets: [[Int?]], sources: [[Int]], megabytes: Double) {
        precondition(sources.count == targets.count, "\(sources.count) ranks that receive, \(targets.count) that send")
        self.targets = targets
        self.sources = sources
        self.megabytes = megabytes
    }

    package var rankCount: Int { targets.count }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        let rankTargets = targets[rank]
        // Sends alternate with waits for the port. Only a rank that receives nothing in the last slot ends with a wait.
        let waitsAfterLastSend = sources[rank].count < rankTargets.count
        let sendSteps = max(0, 2 * rankTargets.count - (waitsAfterLastSend ? 0 : 1))
        if step < sendSteps {
            if !step.isMultiple(of: 2) { return .awaitSendPort }
            guard let target = rankTargets[step / 2] else { return .letPass(megabytes: megabytes) }
            return .send(to: target, megabytes: megabytes)
        }
        let sourceIndex = step - sendSteps
        return sourceIndex < sources[rank].count ? .receive(from: sources[rank][sourceIndex]) : nil
    }
}
