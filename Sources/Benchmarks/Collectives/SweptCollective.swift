// Lists the collectives that `relaxed bench collectives` can measure. Any thread may use them.

package import Collectives
package import Compression
package import SwitchModel

/// A collective that the benchmark can time: one of the AllReduce algorithms, or another exchange.
package enum SweptCollective: Hashable, Sendable {
    case allReduce(AllReduceAlgorithm)
    /// AllReduce within groups, then between them. If `groups` is nil, the groups follow the workers' placement.
    case hierarchical(groups: Int?)
    /// The mean of compressed vectors, with all encoding and decoding.
    case compressed(CompressedCollective, CodecConfiguration)
    case reduceScatter, allGather, broadcast, ringExchange, barrier
    /// Rank r exchanges its vector with rank r + N/2, all pairs at once. With an odd N, the last rank is idle.
    case pairs
    /// `MPI_Allreduce`, for comparison. Only `--clock mpi` has it.
    case library

    /// The collectives that can be selected by name alone, without settings.
    package static let allCases =
        AllReduceAlgorithm.allCases.map(Self.allReduce) + [
            .hierarchical(groups: nil), .reduceScatter, .allGather, .broadcast, .ringExchange, .pairs, .barrier,
            .library,
        ]

    /// The switch model's pattern with the same messages; nil if it has none.
    package var pattern: Pattern? {
        switch self {
        case .allReduce(let algorithm): algorithm.pattern
        case .reduceScatter: .reduceScatter
        case .allGather: .allGather
        case .broadcast: .broadcast
        case .ringExchange: .ringExchange
        case .hierarchical, .compressed, .barrier, .pairs, .library: nil
        }
    }

    /// The name for `--algorithm`.
    package var name: String {
        switch self {
        case .allReduce(let algorithm): algorithm.rawValue
        case .hierarchical(let groups): Hierarchy.name + (groups.map { ":groups=\($0)" } ?? "")
        case .compressed(let collective, _): collective.rawValue
        case .barrier: "barrier"
        case .pairs: "pairs"
        case .library: "mpi-allreduce"
        case .reduceScatter, .allGather, .broadcast, .ringExchange: pattern!.rawValue
        }
    }

    package var codec: CodecConfiguration? { if case .compressed(_, let codec) = self { codec } else { nil } }

    /// The name, and the codec if there is one.
    package var label: String { name + (codec.map { " \($0)" } ?? "") }

    /// Whether the collective sends messages. A modelled clock charges time only for messages.
    package var sendsMessages: Bool { ![.allReduce(.direct), .barrier, .library].contains(self) }

    package func ranks(workers: Int) -> Int {
        if case .compressed(let collective, _) = self { return collective.ranks(workers: workers) }
        return pattern?.ranks(workers: workers) ?? workers
    }

    /// The number of ranks that take part, counted from rank 0. Only their times are reported.
    func busyRanks(workers: Int) -> Int { self == .pairs ? max(1, workers / 2 * 2) : ranks(workers: workers) }

    /// The ratio of bus bandwidth to algorithm bandwidth, as defined in PERFORMANCE.md of nccl-tests. It is the minimum
    /// number of vectors that each worker must transfer.
    package func busFactor(workers: Int) -> Double {
        let others = Double(workers - 1) / Double(workers)
        return switch self {
        case .allReduce, .hierarchical, .compressed, .library: 2 * others
        case .reduceScatter, .allGather: others
        case .broadcast, .pairs: workers == 1 ? 0 : 1
        case .ringExchange: workers == 1 ? 0 : 2
        case .barrier: 0
        }
    }

    /// The rank with which `rank` exchanges its vector in `pairs`; nil if it is idle.
    static func partner(of rank: Int, workers: Int) -> Int? {
        let half = workers / 2
        return rank < half ? rank + half : rank < 2 * half ? rank - half : nil
    }
}

extension SweptCollective: Encodable {
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(name)
    }
}
