// Knows which workers of a host's algorithm are absent, and which messages arrive. The thread of all ranks uses it.

internal import Messaging

/// A collective of a host's algorithm that a fault has kept from completing.
struct MissedMessage: Error, CustomStringConvertible {
    let rank, peer: Int
    let step: UInt64

    var description: String {
        "a collective of rank \(rank) missed a message of rank \(peer) at step \(step); with faults or leave, use send, "
            + "and receive with a timeout"
    }
}

final class HostedMembership: @unchecked Sendable {
    // Sendable: only one rank runs at a time.

    let faults: Faults
    /// The ranks whose programs run.
    var members: [Int: RankWorker] = [:]
    /// The step from which each worker that has left is absent.
    var departureSteps: [Int: UInt64] = [:]
    /// The latest step that a rank has begun.
    private(set) var newestStep: UInt64 = 0
    /// The workers that neither wait in a skipped step nor have ended.
    private var active: Int
    private var skipping: [Int] = []
    /// The messages so far, by sender and receiver.
    private var messages: [SIMD2<Int>: UInt64] = [:]

    init(workers: Int, faults: Faults) { (active, self.faults) = (workers, faults) }

    /// What happens to the next message of a pair.
    func passage(from: Int, to: Int, at step: UInt64) -> Faults.Passage {
        if departureSteps[to] != nil { return .missing }
        if faults.isNone || to < 0 { return .arrives }
        defer { messages[SIMD2(from, to), default: 0] += 1 }
        return faults.passage(from: from, to: to, round: step, message: messages[SIMD2(from, to)] ?? 0)
    }

    /// Throws if one of `peers` takes no part in this step.
    func require(_ peers: some Sequence<Int>, at step: UInt64, for rank: Int) throws(MissedMessage) {
        if faults.isNone && departureSteps.isEmpty { return }
        if let peer = peers.first(where: { departureSteps[$0] ?? .max < step || faults.isStopped($0, round: step) }) {
            throw MissedMessage(rank: rank, peer: peer, step: step)
        }
    }

    func begin(_ step: UInt64, on link: VirtualRank) {
        guard step > newestStep else { return }
        newestStep = step
        wakeAbsentWorkers(by: link)
    }

    /// Waits until another worker has ended this step, so that an absence lasts as long as the others' steps.
    func skip(_ step: UInt64, on link: VirtualRank) throws {
        while newestStep <= step && active > 1 {
            let rank = link.communicator.rank
            skipping.append(rank)
            active -= 1
            while skipping.contains(rank) { try link.suspend() }
        }
        begin(step + 1, on: link)
    }

    func end(on link: VirtualRank) {
        members[link.communicator.rank] = nil
        active -= 1
        wakeAbsentWorkers(by: link)
    }

    private func wakeAbsentWorkers(by link: VirtualRank) {
        skipping.forEach(link.resume)
        (active, skipping) = (active + skipping.count, [])
    }
}
