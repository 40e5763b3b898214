package import Platform

/// A graph from a file with one edge per line: `rank,rank` or `rank,rank,weight` for an edge both ways, `rank>rank` for
/// an edge from the first rank to the second.
///
/// The smallest number in the file is rank 0. Tabs, semicolons or spaces may replace the commas, and `#` begins a
/// comment. Either all lines have a weight or none has; edges that go one way cannot have weights. A rank keeps 1 minus
/// the sum of its weights for itself.
///
/// The file may also have a header, the number of nodes in its first line, every edge in both directions, the diagonal
/// and the zeros of a mixing matrix, or the attributes of NetworkX.
package struct FileGraph: Graph {
    package static let facts = GraphFacts(
        name: "file",
        summary: "edges from a file, one per line, such as `0,1`; `file:PATH`",
        source: "user-defined",
        settings: [SettingFacts("path", default: nil, "path of the file")])

    package let workers: Int
    package let isDirected: Bool
    /// Notes that tell the user how the file was read, one sentence each.
    package let notes: [String]
    /// The targets of each rank, in the order of their slots.
    private let neighbours: [[Int]]
    private let slots: [[Int?]]
    /// The sources of each rank; equal to `neighbours` if edges go both ways.
    private let sourcesByRank: [[Int]]
    /// The weight of each neighbour; nil if the file has no weights.
    private let weightsByRank: [[Double]]?

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        try self.init(&settings, workers: workers...workers, usual: workers)
    }

    /// Reads the graph from the file, which determines the number of workers. Throws if that number is outside
    /// `workers`. `usual` is the expected number, which decides an ambiguous first line.
    init(_ settings: inout NamedSettings, workers: ClosedRange<Int>, usual: Int) throws(InputError) {
        guard let path = settings.take("path") else {
            throw InputError(at: settings.place, found: "file without a path", expected: "file:PATH")
        }
        let text = try TextLines(reading: path, expected: "one edge per line")
        let list = try EdgeList(text, workers: usual)
        let nodes = list.nodes
        if usual > 1, list.edges.isEmpty {
            throw InputError(at: text.name, found: "no edge", expected: "one edge per line, such as 0,1")
        }
        if !list.edges.isEmpty, !workers.contains(nodes.count) {
            let usualWorkers = "\(nodes.count < usual ? "all " : "")\(usual) workers"
            throw InputError(
                at: text.name,
                found: "edges of \(nodes.count) workers, ranks \(nodes.lowerBound) to \(nodes.upperBound - 1)",
                expected: workers.count > 1
                    ? "at most \(workers.upperBound) workers"
                    : "edges of \(usualWorkers), or \(Setting.workers) \(nodes.count)"
            )
        }
        try self.init(list, name: text.name, workers: max(1, nodes.count))
    }

    /// Parses the graph from `text`. If there are more workers than nodes, the extra workers have no edges.
    package init(_ text: TextLines, workers: Int) throws(InputError) {
        try self.init(EdgeList(text, workers: workers), name: text.name, workers: workers)
    }

    private init(_ list: EdgeList, name: String, workers: Int) throws(InputError) {
        // For each rank, its targets and their weights. The weight is nil in a file without weights.
        var edges = [[Int: Double?]](repeating: [:], count: workers)
        let first = list.nodes.lowerBound
        for edge in list.edges {
            let a = edge.from - first
            let b = edge.to - first
            guard max(a, b) < workers else {
                throw list.refusal(edge.line, "two different ranks from \(first) to \(first + workers - 1)")
            }
            edges[a][b] = .some(edge.weight)
            if !edge.isOneWay { edges[b][a] = .some(edge.weight) }
        }
        let isWeighted = list.edges.first?.weight != nil
        notes = list.notes.map { "\(name): \($0)".printable }
        self.workers = workers
        isDirected = (0..<workers).contains { a in edges[a].keys.contains { edges[$0][a] == nil } }
        slots = Connections.slots(edges.map { $0.keys.sorted() })
        let ordered = slots.map { $0.compactMap(\.self) }
        neighbours = ordered
        var sourcesByRank = [[Int]](repeating: [], count: workers)
        if isDirected {
            for (rank, all) in ordered.enumerated() { for target in all { sourcesByRank[target].append(rank) } }
        } else {
            sourcesByRank = ordered
        }
        self.sourcesByRank = sourcesByRank
        weightsByRank = isWeighted ? ordered.indices.map { a in ordered[a].map { edges[a][$0]!! } } : nil
        for (rank, weights) in (weightsByRank ?? []).enumerated() where weights.reduce(0, +) > 1 + 1e-9 {
            throw InputError(
                at: name, found: "weights of rank \(rank + first) that sum to \(weights.reduce(0, +))",
                expected: "at most 1; the rank keeps the rest for itself")
        }
    }

    package func targets(of rank: Int, round: Int) -> [Int] { neighbours[rank] }
    package func slots(of rank: Int, round: Int) -> [Int?] { slots[rank] }
    package func sources(of rank: Int, round: Int) -> [Int] { sourcesByRank[rank] }
    package func weights(of rank: Int, round: Int) -> [Double]? { weightsByRank?[rank] }
}
