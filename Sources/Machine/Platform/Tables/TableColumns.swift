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
    private let positions: [Int]
    /// Whether the header lacks an optional column.
    private let lacksOptional: Bool

    /// The header is searched for in at most this many lines above the first row.
    private static let mostLines = 10

    /// Finds the header. `columns` lists the possible names of each column, in lower-case letters and digits. Returns
    /// nil if no line names the first two columns.
    ///
    /// With `acceptsOtherNames`, any line with one name per field can be the header. The required columns are then the
    /// first ones that are not an index or an ID.
    package init?(of text: TextLines, named columns: [[String]], acceptsOtherNames: Bool = false) {
        guard let firstRow = text.rows.first(where: { _ in true }) else { return nil }
        let linesAbove = text.lines[..<firstRow.line].suffix(Self.mostLines)
        let rowWidth = max(2, firstRow.fields.count)
        func findColumns(in names: [String]) -> [Int?] {
            columns.map { wanted in names.firstIndex { wanted.contains(Self.key($0)) } }
        }
        // A required name must stand above a field of the rows. This rules out a title such as "Edges from A to B".
        func hasRequiredColumns(_ names: [String]) -> Bool {
            findColumns(in: names).prefix(2).allSatisfy { position in
                guard let position else { return false }
                return position < rowWidth
            }
        }
        // NumPy writes the header as a comment. So a comment can be the header, if it has as many words as the rows
        // have fields.
        let candidates = linesAbove.compactMap { line -> [String]? in
            let names = text.fields(of: line.drop { $0 == "#" })
            return line.first == "#" && names.count != firstRow.fields.count ? nil : names
        }
        var found: [Int?]
        if let header = candidates.last(where: hasRequiredColumns) {
            names = header
            found = findColumns(in: header)
        } else {
            let others = linesAbove.compactMap { Self.otherNames(in: $0, of: text, rowWidth: rowWidth) }
            guard acceptsOtherNames, let header = others.last else { return nil }
            names = header
            found = findColumns(in: header)
            for requiredColumn in 0..<2 where found[requiredColumn] == nil {
                let firstFree = header.indices.first {
                    !found.contains($0) && !["", "id", "index"].contains(Self.key(header[$0]))
                }
                guard let firstFree else { return nil }
                found[requiredColumn] = firstFree
            }
        }
        self.text = text
        positions = found.compactMap(\.self)
        lacksOptional = found.contains(nil)
    }

    /// The fields of a line that could be a header with unknown names; nil for any other line. A line of words
    /// separated only by blanks counts as a title, unless its first two words form a pair such as `n1 n2`.
    private static func otherNames(in line: Substring, of text: TextLines, rowWidth: Int) -> [String]? {
        let names = text.fields(of: line)
        guard names.count == rowWidth, names.count(where: { !$0.isEmpty }) > 1 else { return nil }
        let hasSeparator = line.contains { ",;\t".contains($0) }
        let beginsWithPair = names[0].dropLast() == names[1].dropLast()
        return hasSeparator || beginsWithPair ? names : nil
    }

    /// The names of the columns that are left out.
    package var unused: [String] {
        names.indices.filter { !positions.contains($0) && !names[$0].isEmpty }.map { names[$0] }
    }

    /// Returns the row with only the requested columns. A missing field becomes an empty string. Missing fields at the
    /// end of the row are dropped.
    package func chosen(from row: TextLines.Row) -> TextLines.Row {
        let line = text.lines[row.line]
        var allFields = row.fields
        // Drops R's row name, which is a quoted first field that has no name in the header.
        if allFields.count == names.count + 1, line.first == "\"", line.last != "\"" { allFields.removeFirst() }
        // The columns of numbers without a name, which stand in for missing optional ones.
        let nameless = allFields.indices.dropFirst(positions.min() ?? 0).filter { k in
            let hasName = k < names.count && !names[k].isEmpty
            return lacksOptional && !hasName && allFields[k].contains(where: \.isNumber)
        }
        var fields = (positions + nameless).map { $0 < allFields.count ? allFields[$0] : "" }
        while fields.last?.isEmpty == true { fields.removeLast() }
        return TextLines.Row(line: row.line, fields: fields)
    }

    /// A column's name in the form in which names are compared.
    private static func key(_ name: String) -> String { name.lowercased().filter { $0.isLetter || $0.isNumber } }
}
