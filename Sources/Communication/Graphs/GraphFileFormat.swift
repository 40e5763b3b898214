// Recognises graph files that are not edge lists.

internal import Platform

/// The file formats of other graph tools. They are not supported, and are recognised so that the error can name them.
enum GraphFileFormat {
    /// How many lines at the start of a file are examined, and how many characters of each.
    private static let headLines = 20
    private static let headWidth = 400

    /// The name of the text's format; nil if the text may be a list of edges.
    static func name(of text: TextLines) -> String? {
        let lines = text.lines.prefix(headLines).map { $0.prefix(headWidth).drop(while: \.isWhitespace).lowercased() }
            .filter { !$0.isEmpty && !$0.hasPrefix("#") }
        guard let first = lines.first else { return nil }
        let joined = lines.joined().filter { !$0.isWhitespace }
        if first.hasPrefix("<") {
            if joined.contains("<graphml") { return "GraphML" }
            return joined.contains("<gexf") ? "GEXF" : "XML"
        }
        if first.hasPrefix("%%matrixmarket") { return "Matrix Market" }
        if ["{\"", "[{", "[["].contains(where: { joined.hasPrefix($0) }) { return "JSON" }
        if joined.contains("graph[") && !joined.contains("{") { return "GML" }
        if ["graph", "digraph", "strict"].contains(where: { first.hasPrefix($0) && first.contains("{") }) {
            return "DOT"
        }
        if lines.contains(where: { $0.hasPrefix("*vertices") }) { return "Pajek" }
        return lines.contains { $0.hasPrefix("p edge ") || $0.hasPrefix("p sp ") } ? "DIMACS" : nil
    }

    /// Whether the rows are an adjacency list, as NetworkX's `write_adjlist` writes it: a node, then its neighbours.
    /// Returns false if all rows have two fields, because those rows are also a valid edge list.
    static func isAdjacencyList(_ rows: [TextLines.Row]) -> Bool {
        // In an edge list, only the first two rows may have a single field: the numbers of nodes and edges.
        let hasShortRow = rows.dropFirst(2).contains { $0.fields.count == 1 }
        let hasLongRow = rows.contains { $0.fields.count > 2 }
        guard hasShortRow || hasLongRow else { return false }
        let names = rows.map { ($0.fields.first ?? "").filter { $0 != ":" } }
        let nodes = Set(names)
        // A one-way edge such as `0>1` is a single field, too.
        let hasOneWayEdge = names.contains { $0.contains(">") }
        guard nodes.count == rows.count, !hasOneWayEdge else { return false }
        // Each row begins with a different node. Its other fields must name the nodes of other rows.
        return zip(names, rows).allSatisfy { name, row in
            row.fields.dropFirst().allSatisfy { $0 != name && nodes.contains($0) }
        }
    }

    /// Whether the rows are a square matrix, possibly with a row and a column of names.
    static func isMatrix(_ rows: [TextLines.Row], hasHeader: Bool) -> Bool {
        guard rows.count > 2, let width = rows.last?.fields.count, width == rows.count || width == rows.count + 1
        else { return false }
        // Without a header, a row of an edge list has at most three fields.
        if width > 3 && !hasHeader { return true }
        // A list of three or more edges must have a rank above 1 in its first two columns.
        func isAtMostOne(_ field: String) -> Bool { Double(field).map { $0 <= 1 } ?? false }
        return rows.allSatisfy { $0.fields.count == width && $0.fields.prefix(2).allSatisfy(isAtMostOne) }
    }
}
