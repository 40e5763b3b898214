// Lists the collectives that `relaxed bench collectives` can measure.

package import Collectives
package import Compression
import Reporting
package import SwitchModel

/// A collective that the benchmark can time: one of the AllReduce algorithms, or another exchange.
package enum SweptCollective: Hashable, Sendable {
    case allReduce(AllReduceAlgorithm)
    /// AllReduce within groups, then between them. If `groups` is nil, the groups follow the workers' placement.
    case hierarchical(groups: Int?)
    /// The mean of compressed vectors, with all encoding and decoding.
    case compressed(ExchangeRoute, CodecConfiguration)
    /// The sum of lists of nonzeros, as in sparse steps. `density` is the share of a vector's elements that they have.
    case lists(AllReduceAlgorithm, density: Double)
    /// A round of gossip. `name` is `gossip` with the graph's settings, or `ring-exchange`.
    case gossip(name: String, CodecConfiguration?)
    /// A program's own AllReduce.
    case own(OwnCollective)
    case reduceScatter, allGather, broadcast, barrier
    /// Rank r exchanges its vector with rank r + N/2, all pairs at once. With an odd N, the last rank is idle.
    case pairs
    /// `MPI_Allreduce`, for comparison. Only `--clock mpi` has it.
    case library

    static let gossipName = "gossip"
    static let ringExchange = Self.gossip(name: Pattern.ringExchange.rawValue, nil)

    /// The collectives that can be selected by name alone, without settings.
    package static let allCases =
        AllReduceAlgorithm.allCases.map(Self.allReduce) + [
            .hierarchical(groups: nil), .reduceScatter, .allGather, .broadcast, .ringExchange,
            .gossip(name: gossipName, nil), .pairs, .barrier,
            .library,
        ]

    /// The switch model's pattern with the same messages; nil if it has none.
    package var pattern: Pattern? {
        switch self {
        case .allReduce(let algorithm): algorithm.pattern
        case .reduceScatter: .reduceScatter
        case .allGather: .allGather
        case .broadcast: .broadcast
        case .gossip: self == .ringExchange ? .ringExchange : nil
        case .hierarchical, .compressed, .lists, .own, .barrier, .pairs, .library: nil
        }
    }

    /// Whether a formula gives the latencies and bytes that its time consists of.
    package var hasClosedForm: Bool {
        switch self {
        case .gossip, .lists, .own: pattern != nil
        default: true
        }
    }

    /// Whether its vectors or its graph can depend on the seed. `hierarchical` with a number of groups accepts a
    /// seed only because released commands give it one.
    package var acceptsSeed: Bool {
        switch self {
        case .compressed, .lists, .hierarchical(groups: _?): true
        case .gossip(_, let codec): codec != nil || pattern == nil
        default: false
        }
    }

    /// The name for `--algorithm`.
    package var name: String {
        switch self {
        case .allReduce(let algorithm): algorithm.rawValue
        case .hierarchical(let groups): Hierarchy.name + (groups.map { ":groups=\($0)" } ?? "")
        case .compressed(let route, _): route.name
        case .lists(let algorithm, let density): "\(algorithm.rawValue):density=\(Quantity.plain(density))"
        case .gossip(let name, _): name
        case .own(let own): own.name
        case .barrier: "barrier"
        case .pairs: "pairs"
        case .library: "mpi-allreduce"
        case .reduceScatter, .allGather, .broadcast: pattern!.rawValue
        }
    }

    package var codec: CodecConfiguration? {
        switch self {
        case .compressed(_, let codec): codec
        case .gossip(_, let codec): codec
        default: nil
        }
    }

    /// Whether the sizes of messages follow from the size of the vector, so that the switch model can predict them.
    package var isPredictable: Bool { density == nil && codec == nil && !isOwn }

    var isOwn: Bool { if case .own = self { true } else { false } }

    /// Whether every worker ends with the sum or the mean of all vectors.
    package var isAllReduce: Bool {
        switch self {
        case .allReduce, .hierarchical, .compressed, .lists, .own, .library: true
        case .gossip, .reduceScatter, .allGather, .broadcast, .barrier, .pairs: false
        }
    }

    /// The share of nonzeros, if the collective sums lists.
    var density: Double? { if case .lists(_, let density) = self { density } else { nil } }

    /// The name, and the codec if there is one.
    package var label: String { name + (codec.map { " \($0)" } ?? "") }

    /// Whether the collective sends messages. A modelled clock charges time only for messages.
    package var sendsMessages: Bool {
        if case .lists(let algorithm, _) = self { return algorithm != .direct }
        return ![.allReduce(.direct), .barrier, .library].contains(self)
    }

    /// The number of workers and dedicated servers.
    package func ranks(workers: Int) -> Int {
        switch self {
        case .compressed(let route, _): route.ranks(workers: workers)
        case .lists(let algorithm, _): algorithm.ranks(workers: workers)
        default: pattern?.ranks(workers: workers) ?? workers
        }
    }

    /// The number of ranks that take part, counted from rank 0. Only their times are reported.
    func busyRanks(workers: Int) -> Int { self == .pairs ? max(1, workers - workers % 2) : ranks(workers: workers) }

    /// The ratio of bus bandwidth to algorithm bandwidth, as defined in PERFORMANCE.md of nccl-tests. It is the minimum
    /// number of vectors that each worker must transfer. For gossip, the graph decides: see `CollectiveRow`.
    package func busFactor(workers: Int) -> Double {
        let shareOfOthers = Double(workers - 1) / Double(workers)
        return switch self {
        case .allReduce, .hierarchical, .compressed, .lists, .own, .library: 2 * shareOfOthers
        case .reduceScatter, .allGather: shareOfOthers
        case .broadcast, .pairs, .gossip: workers == 1 ? 0 : 1
        case .barrier: 0
        }
    }

    /// The rank with which `rank` exchanges its vector in `pairs`; nil if it is idle.
    static func partner(of rank: Int, workers: Int) -> Int? {
        let half = workers / 2
        if rank < half { return rank + half }
        return rank < 2 * half ? rank - half : nil
    }
}

extension SweptCollective: Encodable {
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(name)
    }
}

extension CodecConfiguration {
    /// Whether another thread runs the codec, as for a codec in Python.
    package var delegatesCoding: Bool { sampleCodec is any DelegatingCodec }

    /// Whether the size of a message does not depend on its values.
    package var hasFixedSize: Bool { (try? makeCodec(count: 1_024))?.hasFixedSize == true }
}

/// An AllReduce of another package. Two are equal if their names are.
package struct OwnCollective: Hashable, Sendable {
    let name: String
    let sum: BenchmarkRequest.AllReduce

    package init(name: String, sum: @escaping BenchmarkRequest.AllReduce) {
        self.name = name
        self.sum = sum
    }

    package static func == (a: Self, b: Self) -> Bool { a.name == b.name }
    package func hash(into hasher: inout Hasher) { hasher.combine(name) }
}
