// The hierarchical average with a codec between the groups only, as in BytePS and ZeRO++. The thread of one rank uses
// this code.
//
// Each group sums plain floats, so that each of its K workers has one K-th of the group's sum. The G workers with the same
// part average it as `multi-server` does. Last, each group gathers the parts, again as plain floats.

internal import Messaging
internal import SwitchModel

extension CompressedAverage {
    func average(
        _ vector: FloatVector, _ iteration: Iteration, _ communicator: Communicator, between hierarchy: Hierarchy
    ) throws {
        let plain = unsafe FloatPayload(vector, communicator)
        try plain.runRounds(of: hierarchy, in: hierarchy.roundsWithinGroups.first)
        try unsafe payload(vector, iteration, communicator).average(among: hierarchy.peers(of: rank))
        try plain.runRounds(of: hierarchy, in: hierarchy.roundsWithinGroups.last)
    }
}

extension CodedPayload {
    /// Has the order of `sendToServers` and `receiveFromServers`, whose programs predict its time.
    fileprivate func average(among peers: (ranks: [Int], own: Int, firstChunk: Int)) throws {
        let (ranks, own, firstChunk) = peers
        let others = 1..<ranks.count
        func served(by index: Int) -> Chunk { chunk(firstChunk + index, of: communicator.count) }
        func right(by distance: Int) -> Int { (own + distance) % ranks.count }
        func left(by distance: Int) -> Int { right(by: ranks.count - distance) }
        let isPaired = ranks.count.nonzeroBitCount == 1
        for server in others.map({ isPaired ? own ^ $0 : right(by: $0) }) {
            try pack(served(by: server))
            try communicator.awaitSendPort()
            _ = try post(served(by: server), to: ranks[server])
        }
        try pack(served(by: own))
        try unpack(served(by: own), as: .firstTerm)
        for sender in others.map({ isPaired ? own ^ $0 : left(by: $0) }) {
            try receive(served(by: own), from: ranks[sender], as: .term, releasing: true)
        }
        let mean = Chunk(range: served(by: own).range, site: communicator.count)
        try pack(mean)
        for peer in others.map(right) {
            try communicator.awaitSendPort()
            _ = try post(mean, to: ranks[peer])
        }
        try unpack(mean, as: .result)
        for server in others.map(left) {
            try receive(served(by: server), from: ranks[server], as: .result, releasing: true)
        }
    }
}

/// The middle phase for the switch model: each set of peers runs the programs of a small `multi-server` average.
struct PeerPrograms: RankPrograms {
    let rankCount: Int
    private let places: [(ranks: [Int], own: Int, part: Int)]
    private let byPart: [any RankPrograms]

    /// `programs` gets the ranks of some peers, and the first chunk of their part.
    init(_ hierarchy: Hierarchy, programs: (_ ranks: [Int], _ firstChunk: Int) -> any RankPrograms) {
        rankCount = hierarchy.workers
        let peers = hierarchy.groups[0].map(hierarchy.peers)
        byPart = peers.map { programs($0.ranks, $0.firstChunk) }
        let all = peers.indices.flatMap { part in peers[part].ranks.indices.map { (peers[part].ranks, $0, part) } }
        places = all.sorted { $0.0[$0.1] < $1.0[$1.1] }
    }

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        let (ranks, own, part) = places[rank]
        return switch byPart[part].operation(of: own, at: step) {
        case .send(let peer, let megabytes): .send(to: ranks[peer], megabytes: megabytes)
        case .receive(let peer): .receive(from: ranks[peer])
        case let other: other
        }
    }
}
