package import Platform

/// All ranks but the last are connected to each other, and the last is alone. So no training reaches consensus.
///
/// The last rank and rank 0 do exchange messages, with weight 0, so that the end of a run reaches every rank.
package struct Disconnected: Graph {
    package static let facts = GraphFacts(
        name: "disconnected", summary: "control case: all ranks are connected except the last", source: "5.1, W_3"
    )

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        guard workers >= 2 else {
            throw InputError(at: settings.place, found: "disconnected for 1 worker", expected: "at least 2")
        }
        self.workers = workers
    }

    package var isDisconnectedOnPurpose: Bool { true }

    package func targets(of rank: Int, round: Int) -> [Int] {
        let last = workers - 1
        if rank == last { return [0] }
        return (1..<max(1, last)).map { (rank + $0) % last } + (rank == 0 ? [last] : [])
    }

    package func slots(of rank: Int, round: Int) -> [Int?] {
        // There are N - 1 time slots. The last rank and rank 0 exchange their messages in the final one.
        let last = workers - 1
        let peers = targets(of: rank, round: round)
        let idleSlots = [Int?](repeating: nil, count: last - peers.count)
        return rank == last ? idleSlots + peers : peers + idleSlots
    }

    package func weights(of rank: Int, round: Int) -> [Double]? {
        let last = workers - 1
        if rank == last { return [0] }
        return Array(repeating: 1 / Double(last), count: last - 1) + (rank == 0 ? [0] : [])
    }
}
