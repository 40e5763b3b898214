internal import CommandOptions
public import Platform

/// A graph from a file with one edge per line: `rank,rank` or `rank,rank,weight` for an edge both ways, `rank>rank` for an edge from the first rank
/// to the second.
///
/// Ranks count from 0. Tabs, semicolons or spaces may replace the commas, and `#` begins a comment. Either all lines have a weight or none has; edges
/// that go one way cannot have weights. A rank keeps 1 minus the sum of its weights for itself.
public struct FileGraph: Graph {
    public static let facts = GraphFacts(
        name: "file",
        summary: "edges from a file, one per line, such as `0,1`; `file:PATH`",
        source: "user-defined",
        settings: [SettingFacts("path", default: nil, "path of the file")])

    public let workers: Int
    public let isDirected: Bool
    /// The targets of each rank, in the order of their slots.
    private let neighbours: [[Int]]
    private let slots: [[Int?]]
    /// The sources of each rank; equal to `neighbours` if edges go both ways.
    private let heard: [[Int]]
    private let ownWeights: [[Double]]?

    public init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        guard let path = settings.take("path") else {
            throw InputError(at: settings.place, found: "file without a path", expected: "file:PATH")
        }
        let text = try TextLines(reading: path, expected: "one edge per line")
        try self.init(text, workers: workers)
        if workers > 1, neighbours.allSatisfy(\.isEmpty) {
            throw InputError(at: text.name, found: "no edge", expected: "one edge per line, such as 0,1")
        }
        // A file made for fewer workers would leave the others without edges.
        let last = neighbours.indices.last { !neighbours[$0].isEmpty || !heard[$0].isEmpty } ?? 0
        if last + 1 < workers {
            throw InputError(
                at: text.name, found: "edges of \(last + 1) workers, ranks 0 to \(last)",
                expected: "edges of all \(workers) workers, or \(Options.run.workers) \(last + 1)")
        }
    }

    init(_ text: TextLines, workers: Int) throws(InputError) {
        var edges = [[Int: Double?]](repeating: [:], count: workers)
        var isWeighted: Bool?
        for row in text.rows(columns: [["from", "source"], ["to", "target"], ["weight"]]) {
            let line = text.lines[row.line]
            let isOneWay = line.prefix { $0 != "#" }.contains(">")
            // NetworkX writes `{}` for an edge without attributes.
            let words =
                isOneWay
                ? row.fields.joined(separator: " ").split { $0 == ">" || $0 == " " }.map(String.init)
                : row.fields.filter { $0 != "{}" }
            func refuse(_ expected: String) -> InputError {
                InputError(at: text.place(row.line), found: "\"\(line.prefix(60))\"".printable, expected: expected)
            }
            guard words.count == 2 || words.count == 3 && !isOneWay, let a = Int(whole: words[0]),
                let b = Int(whole: words[1])
            else {
                throw refuse("two ranks and an optional weight, such as 0,1 or 0>1")
            }
            guard (0..<workers).contains(a), (0..<workers).contains(b), a != b else {
                throw refuse("two different ranks from 0 to \(workers - 1)")
            }
            let weight = words.count == 3 ? Double(words[2]) : nil
            if words.count == 3, !(weight.map { $0 > 0 && $0 <= 1 } ?? false) {
                throw refuse("a weight above 0, at most 1")
            }
            if let isWeighted, isWeighted != (weight != nil) { throw refuse("weights in all lines or in none") }
            isWeighted = weight != nil
            if edges[a][b] != nil || !isOneWay && edges[b][a] != nil { throw refuse("each edge once") }
            edges[a][b] = .some(weight)
            if !isOneWay { edges[b][a] = .some(weight) }
        }
        self.workers = workers
        isDirected = (0..<workers).contains { a in edges[a].keys.contains { edges[$0][a] == nil } }
        slots = Connections.slots(edges.map { $0.keys.sorted() })
        let ordered = slots.map { $0.compactMap(\.self) }
        neighbours = ordered
        var heard = [[Int]](repeating: [], count: workers)
        if isDirected {
            for (rank, all) in ordered.enumerated() { for target in all { heard[target].append(rank) } }
        } else {
            heard = ordered
        }
        self.heard = heard
        ownWeights = isWeighted == true ? ordered.indices.map { a in ordered[a].map { edges[a][$0]!! } } : nil
        for (rank, weights) in (ownWeights ?? []).enumerated() where weights.reduce(0, +) > 1 + 1e-9 {
            throw InputError(
                at: text.name, found: "weights of rank \(rank) that sum to \(weights.reduce(0, +))",
                expected: "at most 1; the rank keeps the rest for itself")
        }
    }

    public func targets(of rank: Int, round: Int) -> [Int] { neighbours[rank] }
    public func slots(of rank: Int, round: Int) -> [Int?] { slots[rank] }
    public func sources(of rank: Int, round: Int) -> [Int] { heard[rank] }
    public func weights(of rank: Int, round: Int) -> [Double]? { ownWeights?[rank] }
}
