// Lists the ways in which workers can average their gradients. Training, the benchmarks and the advice choose among them.

package import Compression
package import Platform
package import SwitchModel

/// What each worker sends in a step.
package struct Workload: Sendable {
    /// The floats of a gradient.
    package let count: Int
    /// Set if messages without a codec are lists of nonzeros.
    package let lists: ListSizes?

    package init(count: Int, lists: ListSizes? = nil) {
        self.count = count
        self.lists = lists
    }
}

/// A codec or none, a collective, and the error feedback.
package enum Exchange: Sendable {
    /// `name` is the value of `--collective`.
    case plain(SumCollective, name: String)
    case coded(CompressedExchange)

    /// With more workers, 16-bit floats lose too much if they are added one after the other.
    private static let mostHalvesInRow = 64

    /// All exchanges without a codec that suit N `workers` on the network. Of equally fast ones, the first is preferred.
    package static func all(workers: Int, over cost: NetworkCost) -> [Exchange] {
        let preferred: [AllReduceAlgorithm] = [.ring, .halvingDoubling, .recursiveDoubling]
        let others = AllReduceAlgorithm.allCases.filter { !preferred.contains($0) && $0 != .direct }
        // On equal links, about sqrt(N) groups need the fewest steps. Take the largest divisor of N up to that.
        let groupCount = (1...workers).prefix { $0 * $0 <= workers }.last(where: workers.isMultiple) ?? 1
        let grouped = [Hierarchy.name, "\(Hierarchy.name):groups=\(groupCount)"].compactMap { name -> Exchange? in
            guard let hierarchy = try? Hierarchy(parsing: name, workers: workers, links: cost.links, at: name),
                (2..<max(2, workers)).contains(hierarchy.groups.count)
            else { return nil }
            return .plain(.hierarchical(hierarchy), name: name)
        }
        return (preferred + others).map { .plain(.flat($0), name: $0.rawValue) } + grouped
    }

    /// All exchanges with a codec, for gradients of `count` floats. By default, a biased codec has error feedback.
    package static func all(
        with codec: CodecConfiguration, count: Int, hasFeedback: Bool? = nil, workers: Int, over cost: NetworkCost
    ) throws(InputError) -> [Exchange] {
        let hasFeedback = if let hasFeedback { hasFeedback } else { try codec.needsFeedback(count: count) }
        func exchange(by route: ExchangeRoute, in hierarchy: Hierarchy? = nil) -> Exchange {
            .coded(CompressedExchange(codec, by: route, in: hierarchy, hasFeedback: hasFeedback))
        }
        let isSummable = codec.isSummable
        let needsTree = codec.hasHalfFloats && workers > mostHalvesInRow
        let sums = all(workers: workers, over: cost).compactMap { plain -> Exchange? in
            switch plain.sum {
            case .hierarchical(let groups)?: return exchange(by: .hierarchical(name: plain.name), in: groups)
            case .flat(let algorithm)? where isSummable:
                let isTree = [.halvingDoubling, .recursiveDoubling, .tree].contains(algorithm)
                return isTree || !needsTree ? exchange(by: .summed(algorithm)) : nil
            default: return nil
            }
        }
        if isSummable { return sums }
        let gathering = ExchangeRoute.gathering.map { exchange(by: $0) }
        guard codec.mayEncodeChunks(count: count) else { return gathering }
        return gathering + [.multiServer, .parameterServer].map { exchange(by: .coded($0)) } + sums
            + [exchange(by: .coded(.ring))]
    }

    package var compressed: CompressedExchange? { if case .coded(let exchange) = self { exchange } else { nil } }

    /// The AllReduce that adds the vectors or their messages; nil if a codec needs a collective of its own.
    package var sum: SumCollective? { if case .plain(let sum, _) = self { sum } else { compressed?.sum } }

    /// How often a worker's vector is compressed: see `CompressedExchange.stages`.
    package var stages: Int { compressed?.stages ?? 0 }

    /// The value of `--collective`.
    package var name: String {
        switch self {
        case .plain(_, let name): name
        case .coded(let exchange): exchange.route.name
        }
    }

    /// The messages of one exchange, and its times for encoding and decoding. `factors` has each worker's slowdown.
    /// Messages whose size depends on their values have that of normally distributed numbers.
    package func programs(for workload: Workload, workers: Int, codecSecondsPerMegabyte: Double, factors: [Double])
        throws(InputError) -> any RankPrograms
    {
        switch self {
        case .plain(let sum, _):
            return workload.lists?.programs(of: sum) ?? sum.programs(elements: workload.count, workers: workers)
        case .coded(let exchange):
            return try CompressedAverage(
                exchange, elements: workload.count, rank: 0, workers: workers, seed: 1, codecTime: .none,
                isOnlyPriced: true
            ).programs(codecSecondsPerMegabyte: codecSecondsPerMegabyte, factors: factors, isTypical: true)
        }
    }
}
