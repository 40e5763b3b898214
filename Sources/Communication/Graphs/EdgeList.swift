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
    private static let numbers = 0..<Int(Int32.max)
    private static let form = "one edge per line, such as 0,1"

    /// `workers` is used only to decide whether a first line of two numbers is an edge.
    init(_ text: TextLines, workers: Int) throws(InputError) {
        self.text = text
        if let format = GraphFileFormat.name(of: text) {
            throw InputError(
                at: text.name, found: "a graph in the format \(format)",
                expected: "\(Self.form), as NetworkX's write_edgelist writes it")
        }
        // Allow 512 bytes per line, for its fields, its edge and its dictionary entries.
        try TextLines.requireMemory(512 * text.lines.count, toRead: text.name)
        let table = TextLines(text.lines.map(Self.withoutAttributes).joined(separator: "\n"), name: text.name)
        let columns = TableColumns(of: table, named: Self.columns, acceptsOtherNames: true)
        var rows = Array(table.rows)
        if columns == nil, GraphFileFormat.isAdjacencyList(rows) {
            throw InputError(
                at: text.name, found: "an adjacency list, with a node and its neighbours in each line",
                expected: "\(Self.form), as NetworkX's write_edgelist writes it")
        }
        if GraphFileFormat.isMatrix(rows, hasHeader: columns != nil) {
            throw InputError(
                at: text.name, found: "a matrix of \(rows.count) lines",
                expected: "\(Self.form), or 0,1,0.25 with a weight")
        }
        // The file may begin with one line for the number of nodes and one for the number of edges.
        var counts = rows.prefix(2).prefix { $0.fields.count == 1 && Self.number($0.fields[0]) != nil }
            .compactMap { Self.number($0.fields[0]) }
        rows.removeFirst(counts.count)
        if counts.isEmpty, columns == nil, let both = try countsInFirstRow(of: rows, workers: workers) {
            counts = both
            notes.append("line \(rows.removeFirst().line + 1) is read as the numbers of nodes and edges")
        }
        for row in rows { edges.append(try edge(row, fields: (columns?.chosen(from: row) ?? row).fields)) }
        // A file may list every entry of a mixing matrix. Its diagonal and its zeros are not edges, so remove them.
        let entries = edges
        edges.removeAll { $0.from == $0.to || $0.weight == 0 }
        if edges.isEmpty, let first = entries.first {
            throw refusal(first.line, "two different ranks, and a weight above 0 if there is one")
        }
        try mergeDirections()
        if counts.count == 2, counts[1] != rows.count, counts[1] != edges.count {
            throw InputError(
                at: text.name, found: "\(edges.count) edges", expected: "\(counts[1]), as the file says at its top")
        }
        try findNodes(of: entries, count: counts.first)
        if columns == nil, let first = rows.first, first.fields.count == 3, edges[0].weight != nil,
            table.lines[..<first.line].contains(where: { $0.first?.isLetter ?? false })
        {
            notes.append("the text above the edges is read as a title, and the third column as mixing weights")
        }
        // Other programs write an unweighted graph with a weight of 1 on every edge. Ignore those weights.
        if edges.count > nodes.count / 2, edges.allSatisfy({ $0.weight == 1 }) {
            edges = edges.map { Edge(line: $0.line, from: $0.from, to: $0.to, isOneWay: $0.isOneWay, weight: nil) }
            notes.append("all weights are 1, so they are not used as mixing weights")
        } else if let unused = columns?.unused, !unused.isEmpty, edges.first?.weight == nil {
            notes.append(
                "left out: \(unused.prefix(5).map { TextLines.shown($0) }.joined(separator: ", ")); "
                    + "only a column named weight sets mixing weights")
        }
        try check(diagonal: entries.filter { $0.from == $0.to })
    }

    /// Checks the diagonal entries of a mixing matrix. Throws unless each node's own weight and its edge weights sum to
    /// 1.
    private mutating func check(diagonal: [Edge]) throws(InputError) {
        if diagonal.isEmpty { return }
        guard edges[0].weight != nil else { return notes.append("edges from a node to itself are left out") }
        var edgeWeightSums: [Int: Double] = [:]
        for edge in edges { for node in [edge.from, edge.to] { edgeWeightSums[node, default: 0] += edge.weight ?? 0 } }
        // The tolerance admits weights that were rounded to two or three digits.
        for entry in diagonal where abs((entry.weight ?? 0) + edgeWeightSums[entry.from, default: 0] - 1) > 0.015 {
            let rest = Float(1 - edgeWeightSums[entry.from, default: 0])
            throw refusal(entry.line, "weights of node \(entry.from) that sum to 1; its edges leave \(rest)")
        }
    }

    func refusal(_ line: Int, _ expected: String) -> InputError {
        InputError(at: text.place(line), found: TextLines.shown(text.lines[line]), expected: expected)
    }

    private static func number(_ field: String) -> Int? {
        Int(whole: field).flatMap { numbers.contains($0) ? $0 : nil }
    }

    // MARK: Lines

    /// The attributes that NetworkX writes after an edge, from the opening brace on.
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

    private func edge(_ row: TextLines.Row, fields: [String]) throws(InputError) -> Edge {
        let isOneWay = fields.contains { $0.contains(">") }
        var words =
            isOneWay ? row.fields.joined(separator: " ").split { $0 == ">" || $0 == " " }.map(String.init) : fields
        if let attributes = Self.attributes(of: text.lines[row.line]) {
            guard attributes.contains("}") else { throw refusal(row.line, "attributes that end with }") }
            if let weight = Self.weight(in: attributes) { words.append(weight) }
        }
        guard words.count == 2 || words.count == 3 && !isOneWay, let from = Self.number(words[0]),
            let to = Self.number(words[1])
        else {
            if Self.hasNamedNodes(words) {
                throw refusal(
                    row.line, "nodes that are numbers, as NetworkX's convert_node_labels_to_integers makes them")
            }
            throw refusal(row.line, "two ranks and an optional weight, such as 0,1 or 0>1")
        }
        let weight = words.count == 3 ? Double(words[2]) : nil
        if words.count == 3, !(weight.map { $0 >= 0 && $0 <= 1 } ?? false) {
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
        guard rows.count > 1, rows[0].fields.count == 2, let nodes = Self.number(rows[0].fields[0]),
            let edges = Self.number(rows[0].fields[1])
        else { return nil }
        let pairs = rows.dropFirst().map { $0.fields.prefix(2).compactMap(Self.number) }
        // Whether each edge is listed in both directions.
        let isDoubled = pairs.count == 2 * edges && Set(pairs.map { $0.sorted() }).count == edges
        guard let least = pairs.joined().min(), let greatest = pairs.joined().max(), least <= 1,
            greatest - least + 1 == nodes
        else { return nil }
        // If the two numbers are equal, they must be counts, because no edge joins a node to itself. The caller checks
        // whether the counts are right.
        if nodes == edges { return [nodes, edges] }
        guard pairs.count == edges || isDoubled else { return nil }
        let cannotBeEdge = rows[1].fields.count != 2 || pairs.contains { $0.sorted() == [edges, nodes] }
        // The counts fit the list. As an edge, the row would add a node, so `workers` may tell which was meant.
        if edges > nodes || cannotBeEdge || least == 0 && workers == nodes { return [nodes, edges] }
        if least == 0 && workers == nodes + 1 { return nil }
        throw refusal(
            rows[0].line,
            "a first line that cannot be both an edge and the numbers of nodes and edges: "
                + "delete it, or write the edge as \(edges),\(nodes)")
    }

    // MARK: The whole list

    /// Removes the duplicates if the file lists every edge in both directions. Throws if it lists only some edges in
    /// both directions, because the user may then have meant a directed graph.
    private mutating func mergeDirections() throws(InputError) {
        var seen: [[Int]: Edge] = [:]
        var reversed: Set<Int> = []
        for edge in edges {
            guard seen.updateValue(edge, forKey: [edge.from, edge.to]) == nil else {
                throw refusal(edge.line, "each edge once")
            }
            guard let other = seen[[edge.to, edge.from]], !(edge.isOneWay && other.isOneWay) else { continue }
            guard edge.isOneWay == other.isOneWay else { throw refusal(edge.line, "each edge once") }
            guard edge.weight == other.weight else {
                throw refusal(edge.line, "the same weight as in the other direction, in line \(other.line + 1)")
            }
            reversed.insert(edge.line)
        }
        if let first = reversed.min(), 2 * reversed.count != edges.count(where: { !$0.isOneWay }) {
            throw refusal(first, "each edge once, or all edges in both directions; 0>1 is an edge that goes one way")
        }
        edges.removeAll { reversed.contains($0.line) }
    }

    /// Sets `nodes` to the range of nodes that occur in `entries`. `count` is the number of nodes, if the file states
    /// it.
    private mutating func findNodes(of entries: [Edge], count: Int?) throws(InputError) {
        let used = Set(edges.flatMap { [$0.from, $0.to] })
        let named = entries.flatMap { [$0.from, $0.to] }
        guard let least = named.min(), let greatest = named.max() else { return }
        nodes = least..<greatest + 1
        if let count {
            let first = least > 0 && greatest >= count ? 1 : 0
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
