// Averages the models of some workers through a server, for sampled clients and unreliable networks. The thread of each
// rank runs this code.

internal import Collectives
internal import Messaging
internal import Platform

/// In each round, m of the N workers are drawn. They send their models to the server, rank N, which sends the mean of
/// those that arrive to all N workers (federated averaging, McMahan et al. 2017).
///
/// If no model arrives, the server sends its previous mean. A worker that does not receive the mean keeps its own model
/// (as in Yu et al. 2019). If it was stopped at the time, it gets the server's model when it returns.
struct SampledAverage: Sendable {
    let draw: ClientDraw
    private let plan: RunPlan
    private let latest = LatestDraw()

    /// Caches the sample of a round for all ranks. If every rank drew it again, the total time would grow with N^2.
    private final class LatestDraw: Sendable {
        let drawn = Locked<(round: UInt64, ranks: [Int], members: Set<Int>)>((.max, [], []))  // no round yet
    }

    /// Reads the setting `participants`. Returns nil if no server is needed, because all workers always take part and
    /// no messages are lost.
    init?(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        draw = try ClientDraw(&settings, for: run)
        let share = draw.share
        if share == 1 && run.options.faults.isNone { return nil }
        if let other = run.reducerSettings.first {
            throw InputError(at: other, "cannot be combined with \(share < 1 ? "participants" : "\(Setting.faults)")")
        }
        if let other = run.options.exchange.collective, other != AllReduceAlgorithm.parameterServer.rawValue {
            throw InputError(
                at: .collective,
                found: "\(other) with \(share < 1 ? "participants" : "\(Setting.faults)")",
                expected: "parameter-server, which can average without some workers")
        }
        if let (a, b) = run.options.faults.cutLinks.first {
            throw InputError(
                at: .faults, found: "a cut of the link \(a)-\(b)",
                expected: "loss, stop or trace, because workers have links to the server only")
        }
        plan = run
    }

    /// One rank's part in the rounds.
    final class Member: ModelAverage {
        private let rule: SampledAverage
        private var round: UInt64 = 0
        /// The workers drawn for this round, in order and as a set.
        private var sample: [Int] = []
        private var members: Set<Int> = []
        /// The workers that missed the last average because a fault had stopped them, and have not returned yet.
        private var stopped: [Int] = []

        init(_ rule: SampledAverage) { self.rule = rule }

        func beginRound(at x: Vector) {
            (_, sample, members) = rule.latest.drawn.withLock { drawn in
                if drawn.round != round {
                    let ranks = rule.draw.clients(inRound: round)
                    drawn = (round, ranks, Set(ranks))
                }
                return drawn
            }
        }

        func closingStep(of worker: RankWorker) -> UInt64? { nil }

        /// Returns the number of workers that compute in this step; nil if this rank is not among them.
        func beginStep(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws -> Int? {
            if !stopped.isEmpty { try rule.readmit(&stopped, worker, step: step.t, over: communicator) }
            if members.contains(worker.rank) { return sample.count }
            if !worker.isServer {
                worker.skipGradient()
                if !worker.isStopped { worker.noteAbsence(at: step.t) }
            }
            return nil
        }

        func average(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
            try rule.average(
                worker, of: sample, isDrawn: members.contains(worker.rank), step: step.t, over: communicator)
            stopped = rule.stoppedWorkers(for: worker, step: step.t)
            round += 1
        }
    }

    /// Replaces x by the mean of the models of `sample`, at the end of step `t`.
    private func average(
        _ worker: RankWorker, of sample: [Int], isDrawn: Bool, step t: UInt64, over communicator: Communicator
    ) throws {
        func exchange(to targets: [Int], from sources: [Int], _ combine: (Int, Span<Float>) -> Void) throws {
            try communicator.exchange(
                worker.x, in: Self.peers(to: targets, from: sources), at: t, under: plan.options.faults
            ) {
                combine($0, $1)
            }
        }
        let sum = worker.gradient  // free between two steps
        let weights = worker.isServer ? worker.modelWeights?.values : nil
        var totalWeight: Float = 0
        sum.fill(with: 0)
        if isDrawn { try exchange(to: [worker.server], from: []) { _, _ in } }
        // The server receives the sample's models. A worker receives only the mean, which thus replaces its x.
        try exchange(to: [], from: worker.isServer ? sample : [worker.server]) { index, model in
            let weight = Float(weights?[sample[index]] ?? 1)
            sum.add(weight, times: model)
            totalWeight += weight
        }
        if totalWeight > 0 {
            worker.x.copy(from: sum)
            worker.x.scale(by: 1 / totalWeight)
        }
        if worker.isServer { try exchange(to: Array(0..<plan.workers), from: []) { _, _ in } }
    }

    /// The workers that miss the average of step `t` because a fault has stopped them. The server checks all workers,
    /// and a worker checks only itself.
    private func stoppedWorkers(for worker: RankWorker, step t: UInt64) -> [Int] {
        let ranks = worker.isServer ? 0..<plan.workers : worker.rank..<worker.rank + 1
        return ranks.filter { plan.options.faults.isStopped($0, round: t) }
    }

    /// Sends the server's model to each worker in `stopped` that returns at step `t`, and removes that worker from the
    /// list. Faults never drop this message, because a worker cannot rejoin without it.
    private func readmit(_ stopped: inout [Int], _ worker: RankWorker, step t: UInt64, over communicator: Communicator)
        throws
    {
        let returning = stopped.filter { !plan.options.faults.isStopped($0, round: t) }
        if returning.isEmpty { return }
        stopped.removeAll(where: returning.contains)
        let peers = worker.isServer ? Self.peers(to: returning, from: []) : Self.peers(to: [], from: [worker.server])
        let received = worker.gradient
        received.fill(with: 0)
        try communicator.exchange(worker.x, in: peers, at: t, under: .none) { received.add(times: $1) }
        if !worker.isServer { worker.x.copy(from: received) }
    }

    private static func peers(to targets: [Int], from sources: [Int]) -> NeighbourRound {
        NeighbourRound(targets: targets, sources: sources, receivingOrder: Array(sources.indices))
    }
}
