// Finds the collectives that a list of names stands for. The names and settings are those of training.

package import Collectives
package import Compression
import Graphs
package import Platform
import Reporting
import SwitchModel
import Training

extension SweptCollective {
    /// The collectives with these names. With `codecs`, each comes without a codec for comparison, and then with each
    /// codec. Errors are at `place`.
    package static func all(named names: [String], codecs: [CodecConfiguration], at place: String) throws(InputError)
        -> [SweptCollective]
    {
        if let twice = names.grouped(by: \.self).first(where: { $0.count > 1 }) {
            throw InputError(at: place, found: "\(twice[0]) twice", expected: "each algorithm once")
        }
        var all: [SweptCollective] = []
        for name in names {
            if let route = ExchangeRoute(named: name), !codecs.isEmpty {
                all += [try SweptCollective(withoutCodec: route, at: place)] + codecs.map { .compressed(route, $0) }
                continue
            }
            let plain = try SweptCollective(parsing: name, at: place)
            all.append(plain)
            if codecs.isEmpty { continue }
            guard case .gossip(let nameWithGraph, _) = plain else {
                throw InputError(
                    at: place, found: "\(name), which takes no \(Setting.codec)",
                    expected: "an AllReduce, natural, all-gather or \(gossipName)")
            }
            all += codecs.map { .gossip(name: nameWithGraph, $0) }
        }
        return all.distinct
    }

    package init(_ exchange: Exchange) throws(InputError) {
        self =
            if let coded = exchange.compressed { .compressed(coded.route, coded.codec) } else {
                try Self(parsing: exchange.name, at: exchange.name)
            }
    }

    /// The plain AllReduce that is most like a route.
    package init(withoutCodec route: ExchangeRoute, at place: String) throws(InputError) {
        switch route {
        case .summed(let algorithm): self = .allReduce(algorithm)
        case .hierarchical(let name): self = try SweptCollective(parsing: name, at: place)
        case .doublingAllGather: self = .allReduce(.halvingDoubling)
        case .coded, .allGather: self = .allReduce(AllReduceAlgorithm(rawValue: route.name) ?? .ring)
        }
    }

    private init(parsing text: String, at place: String) throws(InputError) {
        if let plain = Self.allCases.first(where: { $0.name == text }) {
            self = plain
            return
        }
        var settings = try NamedSettings(SettingTree(parsing: text, Algorithm.syntax), at: place)
        if settings.name == Self.gossipName {
            // The graph's settings are checked once N is known.
            self = .gossip(name: text, nil)
            return
        }
        if settings.name == Hierarchy.name {
            self = .hierarchical(groups: try settings.integer("groups", default: 1, in: 1...65_536))
        } else if let algorithm = AllReduceAlgorithm(rawValue: settings.name) {
            // An AllReduce with settings sums sparse lists. One without settings has matched `allCases` above.
            let given = settings.take("density")
            try settings.finish()
            guard let density = given.flatMap(Double.init), density > 0, density <= 1 else {
                throw InputError(at: place, found: "density=\(given ?? "")", expected: "a share above 0 and up to 1")
            }
            self = .lists(algorithm, density: density)
        } else {
            throw InputError(at: place, unknown: text, expected: Self.allCases.map(\.name))
        }
        try settings.finish()
    }

    package var standsForAllGraphs: Bool { name == Self.gossipName }

    /// The contestants for N `workers`. A plain `gossip` stands for every built-in graph that suits N and the codec.
    package func contestants(workers: Int, seed: UInt64) -> [SweptCollective] {
        guard standsForAllGraphs else { return [self] }
        return GraphChoice.builtIn.map { .gossip(name: "\(Self.gossipName):topology=\($0.facts.name)", codec) }
            .filter { (try? $0.graph(workers: workers, seed: seed, at: "")) != nil }
    }

    /// The graph of gossip, as training would make it; nil for other collectives.
    func graph(workers: Int, seed: UInt64, at place: String) throws(InputError) -> GraphSettings? {
        guard case .gossip(let name, let codec) = self else { return nil }
        var settings = try NamedSettings(SettingTree(parsing: name, Algorithm.syntax), at: place)
        let graph = try GraphSettings(&settings, workers: workers, seed: seed)
        try settings.finish()
        if codec != nil { try graph.requireSymmetric(for: "a codec", at: place) }
        return graph
    }
}
