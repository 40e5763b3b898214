// Finds the columns of a small table by the names in its header.

/// The positions of the requested columns in a table with a header.
///
/// The first two requested columns are required, and further ones are optional. If the header does not name an optional
/// column, a column of numbers without a name is used for it. A column with a different name is never used.
package struct TableColumns: Sendable {
    private let text: TextLines
    /// The names in the header, as they are written.
    private let names: [String]
    /// The index in a row of each requested column that the header has.
    private let places: [Int]
    private let lacksOptional: Bool

    /// The header is searched for in at most this many lines above the first row.
    private static let mostLines = 10

    /// Finds the header. `columns` lists the possible names of each column, in lower-case letters and digits. Returns
    /// nil if no line names the first two columns.
    ///
    /// With `acceptsOtherNames`, any line with one name per field can be the header. The required columns are then the
    /// first ones that are not an index or an ID. A line of words separated only by blanks counts as a title, unless
    /// its first two words form a pair such as `n1 n2`.
    package init?(of text: TextLines, named columns: [[String]], acceptsOtherNames: Bool = false) {
        guard let first = text.rows.first(where: { _ in true }) else { return nil }
        let above = text.lines[..<first.line].suffix(Self.mostLines)
        func places(in names: [String]) -> [Int?] {
            columns.map { wanted in names.firstIndex { wanted.contains(Self.key($0)) } }
        }
        // NumPy writes the header as a comment. So a comment can be the header, if it has as many words as the rows
        // have fields.
        let headers = above.compactMap { line -> [String]? in
            let names = text.fields(of: line.drop { $0 == "#" })
            return line.first == "#" && names.count != first.fields.count ? nil : names
        }
        // The required names must be among the first `width` names, where `width` is the number of fields in a row.
        // This rules out a title such as "Edges from A to B".
        let width = max(2, first.fields.count)
        var positions: [Int?]
        if let known = headers.last(where: { places(in: $0).prefix(2).allSatisfy { ($0 ?? width) < width } }) {
            names = known
            positions = places(in: known)
        } else {
            let lines = above.compactMap { line -> [String]? in
                let names = text.fields(of: line)
                guard names.count == width, names.count(where: { !$0.isEmpty }) > 1 else { return nil }
                let hasSeparator = line.contains { ",;\t".contains($0) }
                return hasSeparator || names[0].dropLast() == names[1].dropLast() ? names : nil
            }
            guard acceptsOtherNames, let other = lines.last else { return nil }
            names = other
            positions = places(in: other)
            for role in 0..<2 where positions[role] == nil {
                let free = other.indices.first {
                    !positions.contains($0) && !["", "id", "index"].contains(Self.key(other[$0]))
                }
                guard let free else { return nil }
                positions[role] = free
            }
        }
        self.text = text
        self.places = positions.compactMap(\.self)
        lacksOptional = positions.contains(nil)
    }

    /// The names of the columns that are left out.
    package var unused: [String] {
        names.indices.filter { !places.contains($0) && !names[$0].isEmpty }.map { names[$0] }
    }

    /// Returns the row with only the requested columns. A missing field becomes an empty string. Missing fields at the
    /// end of the row are dropped.
    package func chosen(from row: TextLines.Row) -> TextLines.Row {
        let line = text.lines[row.line]
        var all = row.fields
        // Drops R's row name, which is a quoted first field that has no name in the header.
        if all.count == names.count + 1, line.first == "\"", line.last != "\"" { all.removeFirst() }
        // The columns of numbers without a name, which stand in for missing optional ones.
        let nameless = all.indices.dropFirst(places.min() ?? 0).filter { k in
            lacksOptional && (k >= names.count || names[k].isEmpty) && all[k].contains(where: \.isNumber)
        }
        var fields = (places + nameless).map { $0 < all.count ? all[$0] : "" }
        while fields.last?.isEmpty == true { fields.removeLast() }
        return TextLines.Row(line: row.line, fields: fields)
    }

    /// A column's name in the form in which names are compared.
    private static func key(_ name: String) -> String { name.lowercased().filter { $0.isLetter || $0.isNumber } }
}
