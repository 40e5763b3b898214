// Finds the rows of small tables of numbers, as people and spreadsheets save them.

extension TextLines {
    /// A line of a table and its fields.
    public struct Row: Sendable, Equatable {
        /// The index of the line, counted from 0. `TextLines.place` turns it into a location for errors.
        package let line: Int
        /// The fields without surrounding quotes and blanks. A decimal comma is replaced by a point.
        package let fields: [String]
    }

    /// The rows of a table. It skips empty lines, lines with only separators or a `#` comment, and the titles and
    /// column names above the first number.
    ///
    /// Fields are separated by tabs, semicolons, commas or blanks. With any other separator than the comma, a comma
    /// counts as a decimal comma.
    public var rows: some Sequence<Row> {
        sequence(state: (index: 0, hasRow: false)) { state -> Row? in
            while state.index < lines.count {
                let index = state.index
                state.index += 1
                let fields = self.fields(of: lines[index])
                let isAboveFirstRow = !state.hasRow
                // A line such as `-,-,-` under the header counts as empty.
                let isEmpty = fields.allSatisfy { $0.isEmpty || (isAboveFirstRow && $0 == "-") }
                if isEmpty || (isAboveFirstRow && isTitle(fields, at: index)) { continue }
                state.hasRow = true
                return Row(line: index, fields: fields)
            }
            return nil
        }
    }

    /// The rows, reduced to the requested `columns` and in their order. `columns` lists the possible names of each
    /// column.
    ///
    /// If no header names the first two columns, the rows stay as they are. Further columns are optional (see
    /// `TableColumns`).
    package func rows(columns: [[String]]) -> some Sequence<Row> {
        let header = TableColumns(of: self, named: columns)
        return rows.lazy.map { header?.chosen(from: $0) ?? $0 }
    }

    /// The fields of a line, split as in `rows`.
    package func fields(of line: Substring) -> [String] {
        let line = TableLine(bytes: ArraySlice(line.utf8)).withoutComment
        func withDecimalPoints(separator: UInt8) -> [String] {
            line.fields(separator: separator).map {
                $0.utf8.contains(TableLine.comma) ? $0.replacing(",", with: ".") : $0
            }
        }
        // The fields of a line such as `1,5 2`, whose comma is a decimal comma. Nil for `1, 5`, which has two fields.
        func numbersBetweenBlanks() -> [String]? {
            guard line.bytes.contains(TableLine.blank) else { return nil }
            let words = withDecimalPoints(separator: TableLine.blank)
            return words.count > 1 && words.allSatisfy({ Double($0) != nil && $0.last != "." }) ? words : nil
        }
        var fields: [String]
        if line.separator != TableLine.comma {
            fields = withDecimalPoints(separator: line.separator)
        } else {
            fields = numbersBetweenBlanks() ?? line.fields(separator: TableLine.comma)
        }
        while fields.last?.isEmpty == true { fields.removeLast() }
        return fields
    }

    /// Whether the line at `index` has no number in its `fields`, while one of the next ten lines begins with a number.
    private func isTitle(_ fields: [String], at index: Int) -> Bool {
        if fields.contains(where: { Self.beginsWithNumber($0) || Self.isMissingNumber($0) }) { return false }
        return lines[(index + 1)...].prefix(10).contains { line in
            Self.beginsWithNumber(line.drop { " \"\t".contains($0) })
        }
    }

    /// Whether a field says that a number is missing. Such a field is neither a column name nor a comment.
    package static func isMissingNumber(_ text: some StringProtocol) -> Bool {
        let word = text.lowercased()
        return ["nan", "na", "n/a", "null", "none", "inf", "-inf", "infinity", "-infinity"].contains(word)
            || spreadsheetErrors.contains(word)
    }

    /// The words, in lower case, with which a row of totals begins.
    package static let wordsForTotals = ["total", "totals", "grand total", "sum"]

    /// What spreadsheets write for a value that they could not compute, in lower case. The last ones are German.
    private static let spreadsheetErrors: Set = [
        "#div/0!", "#n/a", "#name?", "#null!", "#num!", "#ref!", "#value!", "#calc!", "#spill!", "#error!",
        "#nv", "#wert!", "#zahl!", "#bezug!",
    ]

    private static func beginsWithNumber(_ text: some StringProtocol) -> Bool {
        text.first.map { $0.isNumber || $0 == "-" } ?? false
    }
}

extension Int {
    /// Parses an integer that is written as `3` or `3.0`. Some programs write a column of integers as decimals if it
    /// has missing values.
    package init?(whole text: String) {
        if let number = Int(text) {
            self = number
        } else if let number = Double(text), let whole = Int(exactly: number) {
            self = whole
        } else {
            return nil
        }
    }
}
