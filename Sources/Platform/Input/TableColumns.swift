// Finds the columns of a small table by the names in its header. Any thread may use it.

/// The positions of the wanted columns in a table with a header.
///
/// The first two columns are required, and further ones are optional. A column with another name never stands in for
/// an optional one. Numbers in a column without a name do.
package struct TableColumns: Sendable {
    private let text: TextLines
    /// The names in the header, as they are written.
    private let names: [String]
    private let places: [Int]
    private let lacksOptional: Bool

    /// How many lines above the first row may be the header.
    private static let mostLines = 10

    /// Finds the header. `columns` lists the possible names of each column, in lower-case letters and digits.
    ///
    /// Returns nil if no line names the first two columns. With `acceptsOtherNames`, a line that has a name for each
    /// field is a header, too. The required columns are then the first ones that do not number the rows. Words between
    /// blanks are a title, unless the first two are a pair such as `n1 n2`.
    package init?(of text: TextLines, named columns: [[String]], acceptsOtherNames: Bool = false) {
        guard let first = text.rows.first(where: { _ in true }) else { return nil }
        let above = text.lines[..<first.line].suffix(Self.mostLines)
        func places(in names: [String]) -> [Int?] {
            columns.map { wanted in names.firstIndex { wanted.contains(Self.key($0)) } }
        }
        // NumPy writes the header as a comment. A comment with more words than the rows have fields is prose.
        let headers = above.compactMap { line -> [String]? in
            let names = text.fields(of: line.drop { $0 == "#" })
            return line.first == "#" && names.count != first.fields.count ? nil : names
        }
        // A title such as "Edges from A to B" has the names in places where the rows have no fields.
        let width = max(2, text.fields(of: text.lines[first.line], keepsGaps: true).count)
        var found: [Int?]
        if let known = headers.last(where: { places(in: $0).prefix(2).allSatisfy { ($0 ?? width) < width } }) {
            names = known
            found = places(in: known)
        } else {
            let lines = above.compactMap { line -> [String]? in
                let names = text.fields(of: line)
                guard names.count == width, names.count(where: { !$0.isEmpty }) > 1 else { return nil }
                return line.contains { ",;\t".contains($0) } || names[0].dropLast() == names[1].dropLast() ? names : nil
            }
            guard acceptsOtherNames, let other = lines.last else { return nil }
            names = other
            found = places(in: other)
            for role in 0..<2 where found[role] == nil {
                let free = other.indices.first {
                    !found.contains($0) && !["", "id", "index"].contains(Self.key(other[$0]))
                }
                guard let free else { return nil }
                found[role] = free
            }
        }
        self.text = text
        self.places = found.compactMap(\.self)
        lacksOptional = found.contains(nil)
    }

    /// The names of the columns that are left out.
    package var unused: [String] {
        names.indices.filter { !places.contains($0) && !names[$0].isEmpty }.map { names[$0] }
    }

    /// The row with the wanted fields only. Missing fields at the end are left out, and others are empty.
    package func chosen(from row: TextLines.Row) -> TextLines.Row {
        let line = text.lines[row.line]
        var all = text.fields(of: line, keepsGaps: true)
        // R writes row names in quotes, and no name for their column.
        if all.count == names.count + 1, line.first == "\"", line.last != "\"" { all.removeFirst() }
        let nameless = all.indices.dropFirst(places.min() ?? 0).filter { k in
            lacksOptional && (k >= names.count || names[k].isEmpty) && all[k].contains(where: \.isNumber)
        }
        var fields = (places + nameless).map { $0 < all.count ? all[$0] : "" }
        while fields.last?.isEmpty == true { fields.removeLast() }
        return TextLines.Row(line: row.line, fields: fields)
    }

    private static func key(_ name: String) -> String { name.lowercased().filter { $0.isLetter || $0.isNumber } }
}
