// Parses lists of edges, as people and graph tools write them.

internal import Platform

/// The edges of a file, with the numbers that the file gives its nodes.
struct EdgeList {
    struct Edge {
        /// The index of the line, counted from 0.
        let line: Int
        let from: Int
        let to: Int
        let isOneWay: Bool
        let weight: Double?
    }

    /// Each edge once, even if the file lists it in both directions.
    private(set) var edges: [Edge] = []
    /// The numbers of the nodes. The first one is rank 0.
    private(set) var nodes = 0..<0
    /// Notes that tell the user how the file was read, one sentence each.
    private(set) var notes: [String] = []
    private let text: TextLines

    /// The header names that are accepted for the source, the target and the weight.
    private static let columns = [
        ["from", "source", "src", "u", "i", "node1", "fromnodeid", "sender"],
        ["to", "target", "dst", "dest", "destination", "v", "j", "node2", "tonodeid", "receiver"],
        ["weight", "weights", "w", "wij", "mixingweight", "edgeweight"],
    ]
    private static let validNumbers = 0..<Int(Int32.max)
    private static let expectedForm = "one edge per line, such as 0,1"

    /// `workers` is used only to decide whether a first line of two numbers is an edge.
    init(_ text: TextLines, workers: Int) throws(InputError) {
        self.text = text
        if let format = GraphFileFormat.name(of: text) {
            throw InputError(
                at: text.name, found: "a graph in the format \(format)",
                expected: "\(Self.expectedForm), as NetworkX's write_edgelist writes it")
        }
        // Allow 512 bytes per line, for its fields, its edge and its dictionary entries.
        try TextLines.requireMemory(512 * text.lines.count, toRead: text.name)
        let table = TextLines(text.lines.map(Self.withoutAttributes).joined(separator: "\n"), name: text.name)
        let header = TableColumns(of: table, named: Self.columns, acceptsOtherNames: true)
        var rows = Array(table.rows)
        try refuseOtherLayouts(rows, hasHeader: header != nil)
        let stated = try removeCounts(from: &rows, hasHeader: header != nil, workers: workers)
        for row in rows { edges.append(try edge(row, fields: (header?.chosen(from: row) ?? row).fields)) }
        // A file may list every entry of a mixing matrix. Its diagonal and its zeros are not edges, so remove them.
        let entries = edges
        edges.removeAll { $0.from == $0.to || $0.weight == 0 }
        if edges.isEmpty, let first = entries.first {
            throw refusal(first.line, "two different ranks, and a weight above 0 if there is one")
        }
        try mergeDirections()
        // The stated number may count the lines, or the edges that remain of them.
        if let edgeCount = stated.edges, edgeCount != rows.count, edgeCount != edges.count {
            throw InputError(
                at: text.name, found: "\(edges.count) edges", expected: "\(edgeCount), as the file says at its top")
        }
        try findNodes(of: entries, count: stated.nodes)
        if header == nil, let firstRow = rows.first, firstRow.fields.count == 3, edges[0].weight != nil {
            let hasTitle = table.lines[..<firstRow.line].contains { $0.first?.isLetter ?? false }
            if hasTitle {
                notes.append("the text above the edges is read as a title, and the third column as mixing weights")
            }
        }
        settleWeights(header: header)
        try check(diagonal: entries.filter { $0.from == $0.to })
    }

    private func refuseOtherLayouts(_ rows: [TextLines.Row], hasHeader: Bool) throws(InputError) {
        if !hasHeader, GraphFileFormat.isAdjacencyList(rows) {
            throw InputError(
                at: text.name, found: "an adjacency list, with a node and its neighbours in each line",
                expected: "\(Self.expectedForm), as NetworkX's write_edgelist writes it")
        }
        if GraphFileFormat.isMatrix(rows, hasHeader: hasHeader) {
            throw InputError(
                at: text.name, found: "a matrix of \(rows.count) lines",
                expected: "\(Self.expectedForm), or 0,1,0.25 with a weight")
        }
    }

    /// Removes and returns the numbers of nodes and edges that a file may state at its top, in one row or in one each.
    private mutating func removeCounts(
        from rows: inout [TextLines.Row], hasHeader: Bool, workers: Int
    ) throws(InputError) -> (nodes: Int?, edges: Int?) {
        var counts = rows.prefix(2).prefix { $0.fields.count == 1 && Self.number($0.fields[0]) != nil }
            .compactMap { Self.number($0.fields[0]) }
        rows.removeFirst(counts.count)
        if counts.isEmpty, !hasHeader, let both = try countsInFirstRow(of: rows, workers: workers) {
            counts = both
            notes.append("line \(rows.removeFirst().line + 1) is read as the numbers of nodes and edges")
        }
        return (counts.first, counts.dropFirst().first)
    }

    /// Drops weights that are all 1, which is how other programs write an unweighted graph. For a file without weights,
    /// notes which of its columns are left out.
    private mutating func settleWeights(header: TableColumns?) {
        // If a node has several edges, then 1 cannot be the mixing weight of each.
        let someNodeHasSeveralEdges = edges.count > nodes.count / 2
        if someNodeHasSeveralEdges, edges.allSatisfy({ $0.weight == 1 }) {
            edges = edges.map { Edge(line: $0.line, from: $0.from, to: $0.to, isOneWay: $0.isOneWay, weight: nil) }
            notes.append("all weights are 1, so they are not used as mixing weights")
        } else if let unused = header?.unused, !unused.isEmpty, edges.first?.weight == nil {
            notes.append(
                "left out: \(unused.prefix(5).map { TextLines.shown($0) }.joined(separator: ", ")); "
                    + "only a column named weight sets mixing weights")
        }
    }

    /// Checks the diagonal of a mixing matrix. Throws unless each node's own weight and its edge weights sum to 1.
    private mutating func check(diagonal: [Edge]) throws(InputError) {
        if diagonal.isEmpty { return }
        guard edges[0].weight != nil else { return notes.append("edges from a node to itself are left out") }
        var edgeWeightSums: [Int: Double] = [:]
        for edge in edges { for node in [edge.from, edge.to] { edgeWeightSums[node, default: 0] += edge.weight ?? 0 } }
        // The tolerance admits weights that were rounded to two or three digits.
        let tolerance = 0.015
        for entry in diagonal {
            let total = (entry.weight ?? 0) + edgeWeightSums[entry.from, default: 0]
            guard abs(total - 1) > tolerance else { continue }
            let rest = Float(1 - edgeWeightSums[entry.from, default: 0])
            throw refusal(entry.line, "weights of node \(entry.from) that sum to 1; its edges leave \(rest)")
        }
    }

    func refusal(_ line: Int, _ expected: String) -> InputError {
        InputError(at: text.place(line), found: TextLines.shown(text.lines[line]), expected: expected)
    }

    private static func number(_ field: String) -> Int? {
        Int(whole: field).flatMap { validNumbers.contains($0) ? $0 : nil }
    }

    // MARK: Lines

    /// The attributes that NetworkX writes after an edge, from the opening brace on. A brace after `#` does not count.
    private static func attributes(of line: Substring) -> Substring? {
        line.firstIndex { $0 == "{" || $0 == "#" }.flatMap { line[$0] == "{" ? line[$0...] : nil }
    }

    /// The line without attributes. A comment that begins with `%` becomes an empty line.
    private static func withoutAttributes(_ line: Substring) -> Substring {
        line.first == "%" ? "" : line[..<(attributes(of: line)?.startIndex ?? line.endIndex)]
    }

    /// The value of the attribute `weight`. With NumPy 2, it is written as `np.float64(0.5)`.
    private static func weight(in attributes: Substring) -> String? {
        guard let key = attributes.firstRange(of: "'weight':") ?? attributes.firstRange(of: "\"weight\":") else {
            return nil
        }
        let value = attributes[key.upperBound...].prefix { !",})".contains($0) }
        return String(value.split(separator: "(").last ?? "").filter { !" '\"".contains($0) }
    }

    /// Parses one row. `fields` are its source, target and weight, without any other columns.
    private func edge(_ row: TextLines.Row, fields: [String]) throws(InputError) -> Edge {
        let isOneWay = fields.contains { $0.contains(">") }
        var words =
            isOneWay ? row.fields.joined(separator: " ").split { $0 == ">" || $0 == " " }.map(String.init) : fields
        if let attributes = Self.attributes(of: text.lines[row.line]) {
            guard attributes.contains("}") else { throw refusal(row.line, "attributes that end with }") }
            if let weight = Self.weight(in: attributes) { words.append(weight) }
        }
        let hasWeight = words.count == 3 && !isOneWay
        guard words.count == 2 || hasWeight, let from = Self.number(words[0]), let to = Self.number(words[1]) else {
            if Self.hasNamedNodes(words) {
                throw refusal(
                    row.line, "nodes that are numbers, as NetworkX's convert_node_labels_to_integers makes them")
            }
            throw refusal(row.line, "two ranks and an optional weight, such as 0,1 or 0>1")
        }
        let weight = hasWeight ? Double(words[2]) : nil
        let isMixingWeight = weight.map { $0 >= 0 && $0 <= 1 } ?? false
        if hasWeight, !isMixingWeight {
            throw refusal(row.line, "a mixing weight of at least 0, at most 1, or edges without weights")
        }
        if let first = edges.first, (first.weight == nil) != (weight == nil) {
            throw refusal(row.line, "weights in all lines or in none")
        }
        return Edge(line: row.line, from: from, to: to, isOneWay: isOneWay, weight: weight)
    }

    /// Whether the fields of an edge begin with two names, or with a pair such as `(0, 1)` from a grid.
    private static func hasNamedNodes(_ fields: [String]) -> Bool {
        let nodes = fields.prefix(2)
        let isName = { (field: String) in Double(field) == nil && field.contains { $0.isLetter || "().".contains($0) } }
        return nodes.count == 2 && nodes.allSatisfy(isName)
    }

    /// Returns the numbers of nodes and edges if the first row states them, or nil if the first row is an edge. Throws
    /// if the row is ambiguous.
    private func countsInFirstRow(of rows: [TextLines.Row], workers: Int) throws(InputError) -> [Int]? {
        guard rows.count > 1, rows[0].fields.count == 2, let nodeCount = Self.number(rows[0].fields[0]),
            let edgeCount = Self.number(rows[0].fields[1])
        else { return nil }
        let pairs = rows.dropFirst().map { $0.fields.prefix(2).compactMap(Self.number) }
        let listsBothDirections = pairs.count == 2 * edgeCount && Set(pairs.map { $0.sorted() }).count == edgeCount
        // The other rows must number their nodes from 0 or 1, and span `nodeCount` of them.
        guard let least = pairs.joined().min(), let greatest = pairs.joined().max(), least <= 1,
            greatest - least + 1 == nodeCount
        else { return nil }
        // If the two numbers are equal, they must be counts, because no edge joins a node to itself. The caller checks
        // whether the counts are right.
        if nodeCount == edgeCount { return [nodeCount, edgeCount] }
        guard pairs.count == edgeCount || listsBothDirections else { return nil }
        // The counts fit the list. The row is read as counts if it would be an implausible edge.
        let exceedsAllNodes = edgeCount > nodeCount
        let differsInWidth = rows[1].fields.count != 2
        let repeatsAnEdge = pairs.contains { $0.sorted() == [edgeCount, nodeCount] }
        if exceedsAllNodes || differsInWidth || repeatsAnEdge { return [nodeCount, edgeCount] }
        // If nodes count from 0, the edge would add the node `nodeCount`. So `workers` may tell which was meant.
        if least == 0 && workers == nodeCount { return [nodeCount, edgeCount] }
        if least == 0 && workers == nodeCount + 1 { return nil }
        throw refusal(
            rows[0].line,
            "a first line that cannot be both an edge and the numbers of nodes and edges: "
                + "delete it, or write the edge as \(edgeCount),\(nodeCount)")
    }

    // MARK: The whole list

    /// Removes the duplicates if the file lists every edge in both directions. Throws if it lists only some edges in
    /// both directions, because the user may then have meant a directed graph.
    private mutating func mergeDirections() throws(InputError) {
        var seen: [[Int]: Edge] = [:]
        var reversedLines: Set<Int> = []
        for edge in edges {
            guard seen.updateValue(edge, forKey: [edge.from, edge.to]) == nil else {
                throw refusal(edge.line, "each edge once")
            }
            // `0>1` and `1>0` are two different edges.
            guard let other = seen[[edge.to, edge.from]], !(edge.isOneWay && other.isOneWay) else { continue }
            guard edge.isOneWay == other.isOneWay else { throw refusal(edge.line, "each edge once") }
            guard edge.weight == other.weight else {
                throw refusal(edge.line, "the same weight as in the other direction, in line \(other.line + 1)")
            }
            reversedLines.insert(edge.line)
        }
        let areAllListedTwice = 2 * reversedLines.count == edges.count(where: { !$0.isOneWay })
        if let first = reversedLines.min(), !areAllListedTwice {
            throw refusal(first, "each edge once, or all edges in both directions; 0>1 is an edge that goes one way")
        }
        edges.removeAll { reversedLines.contains($0.line) }
    }

    /// Sets `nodes` to the range of nodes in `entries`. `count` is the number of nodes, if the file states it.
    private mutating func findNodes(of entries: [Edge], count: Int?) throws(InputError) {
        let used = Set(edges.flatMap { [$0.from, $0.to] })
        let named = entries.flatMap { [$0.from, $0.to] }
        guard let least = named.min(), let greatest = named.max() else { return }
        nodes = least..<greatest + 1
        if let count {
            let countsFromOne = least > 0 && greatest >= count
            let first = countsFromOne ? 1 : 0
            nodes = first..<first + count
            if let edge = entries.first(where: { max($0.from, $0.to) >= first + count }) {
                throw refusal(edge.line, "one of \(count) nodes from \(first) on, as the file says at its top")
            }
        }
        if nodes.lowerBound > 0 { notes.append("nodes count from \(nodes.lowerBound), which is rank 0") }
        if let lonely = nodes.first(where: { !used.contains($0) }) {
            notes.append("nodes without an edge: \(nodes.count - used.count), such as \(lonely)")
        }
    }
}
