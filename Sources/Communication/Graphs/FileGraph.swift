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
        try self.init(&settings, workers: workers...workers, expected: workers)
    }

    /// Reads the graph from the file, which determines the number of workers. Throws if that number is outside
    /// `allowed`. The `expected` number of workers decides how an ambiguous first line is read.
    init(_ settings: inout NamedSettings, workers allowed: ClosedRange<Int>, expected: Int) throws(InputError) {
        guard let path = settings.take("path") else {
            throw InputError(at: settings.place, found: "file without a path", expected: "file:PATH")
        }
        let text = try TextLines(reading: path, expected: "one edge per line")
        let list = try EdgeList(text, workers: expected)
        let nodes = list.nodes
        if expected > 1, list.edges.isEmpty {
            throw InputError(at: text.name, found: "no edge", expected: "one edge per line, such as 0,1")
        }
        if !list.edges.isEmpty, !allowed.contains(nodes.count) {
            let expectedWorkers = "\(nodes.count < expected ? "all " : "")\(expected) workers"
            throw InputError(
                at: text.name,
                found: "edges of \(nodes.count) workers, ranks \(nodes.lowerBound) to \(nodes.upperBound - 1)",
                expected: allowed.count > 1
                    ? "at most \(allowed.upperBound) workers"
                    : "edges of \(expectedWorkers), or \(Setting.workers) \(nodes.count)"
            )
        }
        try self.init(list, name: text.name, workers: max(1, nodes.count))
    }

    /// Parses the graph from `text`. If there are more workers than nodes, the extra workers have no edges.
    package init(_ text: TextLines, workers: Int) throws(InputError) {
        try self.init(EdgeList(text, workers: workers), name: text.name, workers: workers)
    }

    private init(_ list: EdgeList, name: String, workers: Int) throws(InputError) {
        // `edges[source][target]` is the weight of an edge, or nil if there is no edge. Without weights it is 0.
        var edges = [[Int: Double]](repeating: [:], count: workers)
        let firstNode = list.nodes.lowerBound
        for edge in list.edges {
            let source = edge.from - firstNode
            let target = edge.to - firstNode
            guard max(source, target) < workers else {
                throw list.refusal(edge.line, "two different ranks from \(firstNode) to \(firstNode + workers - 1)")
            }
            let weight: Double = edge.weight ?? 0
            edges[source][target] = weight
            if !edge.isOneWay { edges[target][source] = weight }
        }
        let isWeighted = list.edges.first?.weight != nil
        notes = list.notes.map { "\(name): \($0)".printable }
        self.workers = workers
        isDirected = (0..<workers).contains { rank in edges[rank].keys.contains { peer in edges[peer][rank] == nil } }
        slots = Connections.slots(edges.map { $0.keys.sorted() })
        let targets = slots.map { $0.compactMap(\.self) }
        neighbours = targets
        var sourcesByRank = [[Int]](repeating: [], count: workers)
        if isDirected {
            for rank in targets.indices { for target in targets[rank] { sourcesByRank[target].append(rank) } }
        } else {
            sourcesByRank = targets
        }
        self.sourcesByRank = sourcesByRank
        weightsByRank = isWeighted ? targets.indices.map { rank in targets[rank].map { edges[rank][$0]! } } : nil
        let tolerance = 1e-9
        for (rank, weights) in (weightsByRank ?? []).enumerated() where weights.reduce(0, +) > 1 + tolerance {
            throw InputError(
                at: name, found: "weights of rank \(rank + firstNode) that sum to \(weights.reduce(0, +))",
                expected: "at most 1; the rank keeps the rest for itself")
        }
    }

    package func targets(of rank: Int, round: Int) -> [Int] { neighbours[rank] }
    package func slots(of rank: Int, round: Int) -> [Int?] { slots[rank] }
    package func sources(of rank: Int, round: Int) -> [Int] { sourcesByRank[rank] }
    package func weights(of rank: Int, round: Int) -> [Double]? { weightsByRank?[rank] }
}
