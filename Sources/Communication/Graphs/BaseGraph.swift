package import Platform

/// The Base-(k+1) graph: each rank has at most k neighbours per round, and after one period all ranks have the exact
/// mean, for any N.
///
/// If N is a product of factors up to k + 1, the graph is the k-peer hyper-hypercube. It has one round for each factor,
/// and uses as few factors as possible.
///
/// Any other N is written in base k + 1: N = a_1 (k+1)^p_1 + a_2 (k+1)^p_2 + …. The ranks are divided into one part for
/// each term, and all parts compute their own means at the same time. Then each part in turn exchanges values with the
/// smaller parts in one round, and averages within itself again in p more rounds. In total, that takes at most
/// 2 log_(k+1) N + 2 rounds.
///
/// A shortcut may exist if N = m q, where all prime factors of m are at most k + 1. The ranks then average within m
/// groups of q ranks, and afterwards across the groups with hyper-hypercubes.
package struct BaseGraph: Graph {
    package static let facts = GraphFacts(
        name: "base", summary: "at most k neighbours per round; the exact mean after one period",
        source: "Takezawa et al. 2023",
        settings: [SettingFacts("k", default: "1", "largest number of neighbours per round")])

    package let workers: Int
    /// The edges, indexed as [round][rank][time slot]. An entry is nil if the rank sends nothing in that slot.
    private let rounds: [[[Edge?]]]

    struct Edge: Sendable {
        let peer: Int
        let weight: Double
    }

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        let k = try settings.integer("k", default: 1, in: 1...1_000)
        self.workers = workers
        var edgesByRound: [[[Edge?]]] = []
        for round in Self.baseGraph(Array(0..<workers), k) {
            var edges = [[Edge]](repeating: [], count: workers)
            for (a, b, weight) in round {
                edges[a].append(Edge(peer: b, weight: weight))
                edges[b].append(Edge(peer: a, weight: weight))
            }
            let peersBySlot = Connections.slots(edges.map { $0.map(\.peer) })
            var edgesBySlot: [[Edge?]] = []
            for (peers, ownEdges) in zip(peersBySlot, edges) {
                edgesBySlot.append(peers.map { peer in ownEdges.first { $0.peer == peer } })
            }
            edgesByRound.append(edgesBySlot)
        }
        // A single worker needs no round, but a period has at least one.
        rounds = edgesByRound.isEmpty ? [Array(repeating: [], count: workers)] : edgesByRound
    }

    package var period: Int { rounds.count }
    package func targets(of rank: Int, round: Int) -> [Int] { rounds[round][rank].compactMap { $0?.peer } }
    package func slots(of rank: Int, round: Int) -> [Int?] { rounds[round][rank].map { $0?.peer } }
    package func weights(of rank: Int, round: Int) -> [Double]? { rounds[round][rank].compactMap { $0?.weight } }

    // MARK: Rounds of edges

    private typealias Round = [(a: Int, b: Int, weight: Double)]

    /// Returns n as a product of as few factors up to `largest` as possible; nil if a prime factor is larger.
    static func factors(_ n: Int, upTo largest: Int) -> [Int]? {
        if n == 1 { return [] }
        var best: [Int]?
        for factor in stride(from: min(n, largest), through: 2, by: -1) where n.isMultiple(of: factor) {
            guard let rest = factors(n / factor, upTo: largest) else { continue }
            let fewestSoFar = best?.count ?? Int.max
            if rest.count + 1 < fewestSoFar { best = [factor] + rest }
        }
        return best
    }

    /// Builds the rounds of a hyper-hypercube. Each rank's index is written with one digit per factor. In round l, the
    /// ranks that differ only in digit l average their values. Nil if the rank count has a prime factor above k + 1.
    private static func hyperHypercube(_ ranks: [Int], _ k: Int) -> [Round]? {
        guard let factors = factors(ranks.count, upTo: k + 1) else { return nil }
        var placeValue = 1
        var rounds: [Round] = []
        for factor in factors {
            var round: Round = []
            for i in ranks.indices {
                let digit = i / placeValue % factor
                for higherDigit in digit + 1..<max(digit + 1, factor) {
                    round.append((ranks[i], ranks[i + (higherDigit - digit) * placeValue], 1 / Double(factor)))
                }
            }
            rounds.append(round)
            placeValue *= factor
        }
        return rounds
    }

    /// The non-zero digits of n in `base`, highest first. n is the sum of digit * power.
    private static func digits(_ n: Int, base: Int) -> [(digit: Int, power: Int)] {
        var digits: [(digit: Int, power: Int)] = []
        var rest = n
        var power = 1
        while rest > 0 {
            if rest % base > 0 { digits.insert((rest % base, power), at: 0) }
            rest /= base
            // Only the power after the highest digit can overflow, and it is not used.
            power = power.multipliedReportingOverflow(by: base).partialValue
        }
        return digits
    }

    /// Builds the simple Base-(k+1) graph (Algorithm 2 of the paper).
    private static func simpleBaseGraph(_ ranks: [Int], _ k: Int) -> [Round] {
        if let rounds = hyperHypercube(ranks, k) { return rounds }
        let n = ranks.count
        // Split the ranks into parts. Part V_l has a_l groups, and each group has (k+1)^p_l ranks.
        var parts: [[[Int]]] = []
        var rest = ranks[...]
        for (groupCount, groupSize) in digits(n, base: k + 1) {
            var groups: [[Int]] = []
            for _ in 0..<groupCount {
                groups.append(Array(rest.prefix(groupSize)))
                rest = rest.dropFirst(groupSize)
            }
            parts.append(groups)
        }
        // The sizes of parts and groups have no prime factor above k + 1, so their hyper-hypercubes exist.
        let roundsOfParts = parts.map { groups in hyperHypercube(Array(groups.joined()), k)! }
        let roundsOfGroups = parts.map { groups in groups.map { hyperHypercube($0, k)! } }
        // Part l exchanges with the smaller parts in round `firstExchange + l`. Part 0 is the largest.
        let firstExchange = roundsOfParts[0].count
        let endOfLargestPart = firstExchange + 1 + roundsOfGroups[0][0].count
        var rounds = [Round](repeating: [], count: max(endOfLargestPart, firstExchange + parts.count))
        // Each part computes its own mean, all at the same time.
        for partRounds in roundsOfParts {
            for (index, round) in partRounds.enumerated() { rounds[index] += round }
        }
        var remainingRanks = n
        for (l, groups) in parts.enumerated() where l + 1 < parts.count {
            let size = groups.reduce(0) { $0 + $1.count }
            // Connect each rank of the smaller parts to one rank in each group of this part. Over these edges, this
            // part's mean gets a total weight of `size / remainingRanks`.
            let weight = Double(size) / Double(remainingRanks) / Double(groups.count)
            let ranksOfSmallerParts = parts[(l + 1)...].joined().joined()
            for (index, rank) in ranksOfSmallerParts.enumerated() {
                for group in groups { rounds[firstExchange + l].append((group[index], rank, weight)) }
            }
            // Then the ranks of each group take their mean.
            for groupRounds in roundsOfGroups[l] {
                for (index, round) in groupRounds.enumerated() { rounds[firstExchange + l + 1 + index] += round }
            }
            remainingRanks -= size
        }
        // Drop empty final rounds: the last part's ranks have already received the mean from the other parts.
        while rounds.last?.isEmpty == true { rounds.removeLast() }
        return rounds
    }

    /// Builds the Base-(k+1) graph (Algorithm 3 of the paper). It is the simple graph, or groups joined by
    /// hyper-hypercubes, whichever has fewer rounds.
    private static func baseGraph(_ ranks: [Int], _ k: Int) -> [Round] {
        let simple = simpleBaseGraph(ranks, k)
        let n = ranks.count
        // Factor n as m q, where m collects all prime factors up to k + 1.
        var m = 1
        var q = n
        for factor in 2...max(2, k + 1) {
            while q.isMultiple(of: factor) && q > 1 {
                q /= factor
                m *= factor
            }
        }
        guard m > 1 && q > 1 else { return simple }
        // All m groups average at the same time. Then the ranks with the same position in their groups do so.
        let groups = (0..<m).map { Array(ranks[$0 * q..<($0 + 1) * q]) }
        let within = groups.map { simpleBaseGraph($0, k) }
        var rounds = (0..<within[0].count).map { index in within.flatMap { $0[index] } }
        let across = (0..<q).map { member in hyperHypercube(groups.map { $0[member] }, k)! }
        rounds += (0..<across[0].count).map { index in across.flatMap { $0[index] } }
        return rounds.count < simple.count ? rounds : simple
    }
}
