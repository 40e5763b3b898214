// Tracks which workers of a host program's algorithm are absent, and which messages are lost. Only used in virtual
// time, where one thread runs all ranks.

internal import Messaging

/// The error of a collective that cannot complete, because a message was lost or a worker is absent.
struct MissedMessage: Error, CustomStringConvertible {
    let rank, peer: Int
    let step: UInt64

    var description: String {
        "a collective of rank \(rank) missed a message of rank \(peer) at step \(step); with faults or leave, use send, "
            + "and receive with a timeout"
    }
}

/// The state of injected faults and of departures, which all ranks of a hosted algorithm share.
final class HostedMembership: @unchecked Sendable {
    // Sendable: only one rank runs at a time.

    let faults: Faults
    /// The ranks that are still running.
    var members: [Int: RankWorker] = [:]
    /// For each worker that has left: the step from which it is absent.
    var departureSteps: [Int: UInt64] = [:]
    /// The latest step that a rank has begun.
    private(set) var newestStep: UInt64 = 0
    /// The number of workers that have not ended and are not waiting in `skip`.
    private var activeWorkers: Int
    /// The ranks that wait in `skip`.
    private var skipping: [Int] = []
    /// The number of messages so far, by sender and receiver.
    private var messageCounts: [SIMD2<Int>: UInt64] = [:]

    init(workers: Int, faults: Faults) {
        activeWorkers = workers
        self.faults = faults
    }

    /// Decides whether the next message from one rank to another arrives.
    func passage(from: Int, to: Int, at step: UInt64) -> Faults.Passage {
        if departureSteps[to] != nil { return .missing }
        if faults.isNone || to < 0 { return .arrives }
        defer { messageCounts[SIMD2(from, to), default: 0] += 1 }
        return faults.passage(from: from, to: to, round: step, message: messageCounts[SIMD2(from, to)] ?? 0)
    }

    /// Throws if one of `peers` takes no part in this step.
    func require(_ peers: some Sequence<Int>, at step: UInt64, for rank: Int) throws(MissedMessage) {
        if faults.isNone && departureSteps.isEmpty { return }
        func isAbsent(_ peer: Int) -> Bool {
            if let departure = departureSteps[peer], departure < step { return true }
            return faults.isStopped(peer, round: step)
        }
        if let peer = peers.first(where: isAbsent) {
            throw MissedMessage(rank: rank, peer: peer, step: step)
        }
    }

    /// Records that a rank begins `step`. If it is the first to do so, wakes the workers that wait in `skip`.
    func begin(_ step: UInt64, on link: VirtualRank) {
        guard step > newestStep else { return }
        newestStep = step
        wakeAbsentWorkers(by: link)
    }

    /// Suspends an absent worker until another worker has finished `step`. An absence thus lasts as long as the steps
    /// of the other workers.
    func skip(_ step: UInt64, on link: VirtualRank) throws {
        while newestStep <= step && activeWorkers > 1 {
            let rank = link.communicator.rank
            skipping.append(rank)
            activeWorkers -= 1
            while skipping.contains(rank) { try link.suspend() }
        }
        begin(step + 1, on: link)
    }

    /// Records that the rank of `link` has finished its program.
    func end(on link: VirtualRank) {
        members[link.communicator.rank] = nil
        activeWorkers -= 1
        wakeAbsentWorkers(by: link)
    }

    private func wakeAbsentWorkers(by link: VirtualRank) {
        skipping.forEach(link.resume)
        activeWorkers += skipping.count
        skipping = []
    }
}
