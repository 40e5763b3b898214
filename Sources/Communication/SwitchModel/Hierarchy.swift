public import Platform

/// The schedule of the hierarchical AllReduce (section 6.5 of the book), for G groups of K workers. It has three
/// phases:
///
/// 1. Each group runs a reduce-scatter on a ring. Each worker then has its group's sum of one K-th of the vector.
/// 2. The G workers that have the same K-th sum it on a ring of their own.
/// 3. Each group runs an all-gather on its ring.
///
/// A worker sends only 2 (G - 1) / N of the vector to other groups.
public struct Hierarchy: Sendable {
    /// The name on the command line.
    public static let name = "hierarchical"

    /// The ranks of each group. Together they are 0..<N.
    public let groups: [[Int]]
    /// By rank: the index of its group, and its index in that group.
    private let positions: [(group: Int, member: Int)]

    /// Throws unless all groups have the same size. `place` names the option in that error.
    ///
    /// - Precondition: the groups have each of the ranks 0..<N once.
    public init(groups: [[Int]], at place: String) throws(InputError) {
        let ranks = groups.flatMap(\.self).sorted()
        precondition(!ranks.isEmpty && ranks.elementsEqual(ranks.indices), "groups \(groups)")
        if let other = groups.first(where: { $0.count != groups[0].count }) {
            throw InputError(
                at: place, found: "groups of \(groups[0].count) and of \(other.count) workers",
                expected: "groups of equal size")
        }
        var positions = ranks.map { _ in (group: 0, member: 0) }
        for (group, members) in groups.enumerated() {
            for (member, rank) in members.enumerated() { positions[rank] = (group, member) }
        }
        self.groups = groups
        self.positions = positions
    }

    /// Parses `hierarchical`, which takes the groups of `links`, or `hierarchical:groups=G`, which makes G groups of
    /// consecutive ranks. Nil for other names.
    public init?(parsing text: String, workers: Int, links: NetworkLinks?, at place: String) throws(InputError) {
        guard SettingTree(parsing: text).name == Self.name else { return nil }
        var settings = try NamedSettings(parsing: text, at: place)
        // The default, 0, means that the setting is absent.
        let groupCount = try settings.integer("groups", default: 0, in: 1...workers)
        try settings.finish()
        if groupCount > 0 {
            try self.init(groups: Self.consecutiveGroups(count: groupCount, workers: workers), at: place)
        } else if let links, !links.groups.isEmpty {
            try self.init(groups: links.groups(workers: workers), at: place)
        } else {
            throw InputError(at: "\(place) \(text)", "needs a network file with groups, or \(Self.name):groups=G")
        }
    }

    /// Groups the workers by socket, by memory node or by L3 cache, trying these in order. A grouping is accepted if it
    /// gives several groups of equal size, with more than one worker each. If none is accepted, the result is about
    /// sqrt(N) groups of consecutive ranks.
    package init(following workers: [Placement.Worker], at place: String) throws(InputError) {
        let domains: [(Placement.Worker) -> Int?] = [\.package, \.node, \.cache]
        let groupings = domains.map { domain in
            Dictionary(grouping: workers.indices) { domain(workers[$0]) }.values.sorted { $0[0] < $1[0] }
        }
        let evenGrouping = groupings.first { groups in
            groups.count > 1 && groups.allSatisfy { $0.count == groups[0].count && $0.count > 1 }
        }
        // The largest divisor of N that is at most sqrt(N). There is one, because 1 divides N.
        let groupCount = (1...workers.count).prefix { $0 * $0 <= workers.count }.last(where: workers.count.isMultiple)!
        let groups = evenGrouping ?? Self.consecutiveGroups(count: groupCount, workers: workers.count)
        try self.init(groups: groups, at: place)
    }

    private static func consecutiveGroups(count: Int, workers: Int) -> [[Int]] {
        (0..<count).map { Array(workers * $0 / count..<workers * ($0 + 1) / count) }
    }

    /// The number of workers, N.
    public var workers: Int { positions.count }
    /// The number of rounds. In each of them, every worker sends one message and receives one.
    public var rounds: Int { 2 * (groups[0].count - 1) + 2 * (groups.count - 1) }

    /// The rounds of the first and of the last phase, which stay within the groups.
    package var roundsWithinGroups: (first: Range<Int>, last: Range<Int>) {
        (0..<groups[0].count - 1, rounds - (groups[0].count - 1)..<rounds)
    }

    /// The workers that sum the same part of the vector as `rank`, one from each group. `own` is its index among them.
    /// The part has a chunk for each of them, beginning with `firstChunk`.
    package func peers(of rank: Int) -> (ranks: [Int], own: Int, firstChunk: Int) {
        let (group, member) = positions[rank]
        return (groups.map { $0[member] }, group, (member + 1) % groups[0].count * groups.count)
    }

    /// What one worker does in one round. The vector has N chunks, and `sent` and `received` are ranges of them.
    package struct Round: Sendable {
        package let target: Int
        package let sent: Range<Int>
        package let source: Int
        package let received: Range<Int>
        /// Whether the received chunks are added to the worker's own; otherwise they replace them.
        package let adds: Bool
    }

    /// What `rank` sends and receives in round `index`.
    package func round(_ index: Int, of rank: Int) -> Round {
        let g = groups.count
        let k = groups[0].count
        let (group, member) = positions[rank]
        // In step s of a ring of n, the worker at position p sends part p - s and receives part p - s - 1 (mod n).
        // Adding 2 n keeps these numbers from being negative. Within a group, a part is G chunks.
        let stepAcrossGroups = index - (k - 1)
        if (0..<2 * (g - 1)).contains(stepAcrossGroups) {
            // Phase 2 sums part member + 1, for which phase 1 left the group's sum at this worker, chunk by chunk.
            let firstChunk = ((member + 1) % k) * g
            let sent = firstChunk + (group + 2 * g - stepAcrossGroups) % g
            let received = firstChunk + (group + 2 * g - stepAcrossGroups - 1) % g
            return Round(
                target: groups[(group + 1) % g][member], sent: sent..<sent + 1,
                source: groups[(group + g - 1) % g][member], received: received..<received + 1,
                adds: stepAcrossGroups < g - 1)
        }
        // Phases 1 and 3 are the two halves of one ring AllReduce within the group.
        let isReduceScatter = stepAcrossGroups < 0
        let step = isReduceScatter ? index : index - 2 * (g - 1)
        let sent = ((member + 2 * k - step) % k) * g
        let received = ((member + 2 * k - step - 1) % k) * g
        return Round(
            target: groups[group][(member + 1) % k], sent: sent..<sent + g,
            source: groups[group][(member + k - 1) % k], received: received..<received + g, adds: isReduceScatter)
    }

    /// The programs for a vector in N chunks. By default, they have all rounds.
    package func programs(_ chunks: VectorChunks, rounds some: Range<Int>? = nil) -> some RankPrograms {
        precondition(chunks.count == workers, "\(chunks.count) chunks for \(workers) workers")
        return HierarchyPrograms(hierarchy: self, chunks: chunks, rounds: some ?? 0..<rounds)
    }

    /// The total time for a vector of `megabytes` in equal chunks, computed by a formula.
    ///
    /// The formula needs one kind of link within groups and one kind between groups, and no `access` or `site` lines in
    /// the network file. Otherwise the result is nil.
    package func closedForm(megabytes: Double, over cost: NetworkCost) -> ClosedForm? {
        if cost.hasCapacities { return nil }
        let g = groups.count
        let k = groups[0].count
        var seconds = 0.0
        // The rings within groups, then the rings across groups. Each of their messages is 1 / `parts` of the vector.
        for (ringLength, firstRound, parts) in [(k, 0, k), (g, k - 1, workers)] where ringLength > 1 {
            let links = Set((0..<workers).map { cost.between($0, round(firstRound, of: $0).target) })
            guard links.count == 1, let link = links.first else { return nil }
            seconds += 2 * Double(ringLength - 1) * link.messageSeconds(megabytes: megabytes / Double(parts))
        }
        return ClosedForm(
            seconds: seconds,
            formula: "2 (K-1) (t_latency + t_transfer / K) within groups "
                + "+ 2 (G-1) (t_latency + t_transfer / N) between them")
    }
}

/// Each round takes two steps: a send, then a receive.
private struct HierarchyPrograms: RankPrograms {
    let hierarchy: Hierarchy
    let chunks: VectorChunks
    let rounds: Range<Int>

    var rankCount: Int { hierarchy.workers }

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        guard step / 2 < rounds.count else { return nil }
        let index = rounds.lowerBound + step / 2
        let round = hierarchy.round(index, of: rank)
        guard step.isMultiple(of: 2) else { return .receive(from: round.source) }
        // The sum gains a worker in each round of the first phase, and then a group.
        let size = hierarchy.groups[0].count
        let terms = index < size ? index + 1 : min(rankCount, size * (index - size + 2))
        return .send(to: round.target, megabytes: chunks.megabytes(of: round.sent, from: rank, terms: terms))
    }

    func formula(over cost: NetworkCost) -> ExchangePrice? {
        guard rounds.count == hierarchy.rounds, let form = hierarchy.closedForm(megabytes: chunks.megabytes, over: cost)
        else { return nil }
        return ExchangePrice(
            seconds: form.seconds, megabytes: 2 * Double(rankCount - 1) * chunks.megabytes, isExact: !chunks.areLists)
    }
}
