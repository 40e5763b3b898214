// Names the ways to average compressed vectors, for training, the advice and the benchmarks.

package import SwitchModel

/// A value of `--collective` in a run with a codec.
package enum ExchangeRoute: Hashable, Sendable {
    /// A collective that is made for compressed vectors.
    case coded(CompressedCollective)
    /// Each worker sends its message to all, whatever the codec.
    case allGather
    /// The same in ceil(log2 N) rounds, instead of the N - 1 of a ring.
    case doublingAllGather
    /// A plain AllReduce adds the encoded vectors: 16-bit floats, or the floats of a `SummedCodec`.
    case summed(AllReduceAlgorithm)
    /// The same with the hierarchical AllReduce. Any other codec compresses only what passes between the groups. `name`
    /// includes the settings.
    case hierarchical(name: String)

    /// All routes but the hierarchical ones.
    package static let all =
        CompressedCollective.allCases.map(Self.coded) + gathering + AllReduceAlgorithm.allCases.map(Self.summed)

    /// The routes on which every rank gets all messages. They give the same bits.
    package static let gathering: [Self] = [.allGather, .doublingAllGather]

    /// Nil for an unknown name. The settings of `hierarchical` are checked once N is known.
    package init?(named name: String) {
        if name.prefix(while: { $0 != ":" }) == Hierarchy.name {
            self = .hierarchical(name: name)
        } else if let found = Self.all.first(where: { $0.name == name }) {
            self = found
        } else {
            return nil
        }
    }

    package var name: String {
        switch self {
        case .coded(let collective): return collective.rawValue
        case .allGather: return Pattern.allGather.rawValue
        case .doublingAllGather: return "\(Pattern.allGather.rawValue):by=doubling"
        case .hierarchical(let name): return name
        case .summed(let algorithm):
            // A `CompressedCollective` of the same name takes precedence, so this route needs a longer name.
            let isTaken = CompressedCollective(rawValue: algorithm.rawValue) != nil
            return isTaken ? "natural:by=\(algorithm.rawValue)" : algorithm.rawValue
        }
    }

    /// The public name of the route's kind. All routes but the `coded` ones count as `natural`.
    package var collective: CompressedCollective {
        if case .coded(let collective) = self { collective } else { .natural }
    }

    /// A pattern of the switch model in which the same ranks exchange messages; nil for `hierarchical`. A route without
    /// a pattern of its own counts as a ring.
    package var pattern: Pattern? {
        switch self {
        case .coded, .allGather: collective.pattern ?? .ringAllReduce
        case .doublingAllGather: .halvingDoubling
        case .summed(let algorithm): algorithm.pattern ?? .ringAllReduce
        case .hierarchical: nil
        }
    }

    /// The number of ranks that N workers need: one more if there is a dedicated server.
    package func ranks(workers: Int) -> Int { pattern?.ranks(workers: workers) ?? workers }
}
