// Recognises graph files that are not edge lists.

internal import Platform

/// The file formats of other graph tools. They are not supported, and are recognised so that the error can name them.
enum GraphFileFormat {
    /// How many lines at the start of a file are examined.
    private static let headLines = 20

    /// The name of the text's format; nil if the text may be a list of edges.
    static func name(of text: TextLines) -> String? {
        let lines = text.lines.prefix(headLines).map { $0.prefix(400).drop(while: \.isWhitespace).lowercased() }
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
        // A row with a single field suggests an adjacency list. The first two rows are an exception: in an edge list,
        // they may hold the numbers of nodes and edges.
        guard
            rows.contains(where: { $0.fields.count > 2 }) || rows.dropFirst(2).contains(where: { $0.fields.count == 1 })
        else { return false }
        let names = rows.map { ($0.fields.first ?? "").filter { $0 != ":" } }
        let nodes = Set(names)
        // A one-way edge such as `0>1` is a single field, too.
        return nodes.count == rows.count && !names.contains { $0.contains(">") }
            && zip(names, rows).allSatisfy { name, row in
                row.fields.dropFirst().allSatisfy { $0 != name && nodes.contains($0) }
            }
    }

    /// Whether the rows are a square matrix, possibly with a row and a column of names.
    static func isMatrix(_ rows: [TextLines.Row], hasHeader: Bool) -> Bool {
        guard rows.count > 2, let width = rows.last?.fields.count, width == rows.count || width == rows.count + 1
        else { return false }
        // Distinguish a matrix from an edge list in two ways. Without a header, a row of an edge list has at most three
        // fields. And a list of three or more edges must have a rank above 1 in its first two columns.
        return width > 3 && !hasHeader
            || rows.allSatisfy { row in
                row.fields.count == width && row.fields.prefix(2).allSatisfy { Double($0).map { $0 <= 1 } ?? false }
            }
    }
}
