// Records how a table was written, and applies that to later tables.

/// The separator, the header and the decimal mark with which a table was read, whether they were given or detected.
///
/// A later table is read in the same way, unless it clearly has another spelling. So a few rows that are ambiguous on
/// their own mean what they meant in the training file.
package struct TableDialect: Codable, Sendable, Equatable {
    /// The byte between fields; a blank for runs of blanks and tabs.
    var separator: UInt8
    let isSeparatorGiven: Bool
    /// The names of all columns. A column without a name is called by its number, from 1.
    package let columns: [String]
    /// Whether the table has a line of column names.
    let hasNames: Bool
    let hasDecimalComma: Bool
    /// The columns whose numbers have the other decimal mark; nil if there are none.
    var otherDecimalColumns: [String]?
    /// The label's column if the table has declared it as categories; otherwise nil.
    var categoricalLabel: String?
    /// The columns in which a word such as `NA` is a category instead of a missing value, because a data frame declared
    /// it as one. Nil if such words always mean a missing value, as for a file or a model of an earlier version.
    package var literalColumns: [String]?
    /// How the Python package reads the entries that a data frame's sparse column does not store: as 0 if true, and as
    /// the column's fill value if nil.
    var fillsGapsWithZeros: Bool?
    /// The columns without any value, which may have numbers or dates in later files. Nil in models up to version 0.10,
    /// some of which do not say which columns had dates.
    var emptyColumns: [String]?
    /// The columns with times of day or durations, as opposed to dates. Nil in models up to version 0.10.
    var timeColumns: [String]?
    /// The type of the labels in the program that passed the table. A saved model stores it in its `ReadingRules`.
    package var labels: DeclaredLabels?
    /// For ratings: the indices of the user, the item and the rating.
    var ratingColumns: [Int]?

    var decimal: DecimalMark { hasDecimalComma ? .comma : .point }

    /// Whether `ratingColumns` are three existing columns, or nil. A damaged model file may have others.
    var isValid: Bool { ratingColumns.map { $0.count == 3 && $0.allSatisfy(columns.indices.contains) } ?? true }

    /// Whether a line repeats the column names. It may have fewer or more names, in any order.
    func areNames(_ fields: [String]) -> Bool {
        let names = fields.filter { !$0.isEmpty }.map(\.withoutMargins)
        let distinctNames = Set(names)
        guard hasNames, !names.isEmpty, distinctNames.count == names.count else { return false }
        return distinctNames.isSubset(of: columns) || distinctNames.isSuperset(of: columns)
    }

    /// Whether to read a later file with this table's separator instead of `detected`, which the file's first lines
    /// (`sample`) suggest. False if the two are the same, because there is then nothing to override.
    func keepsSeparator(in text: UnsafeBufferPointer<UInt8>, _ sample: TextSample, detected: UInt8?) -> Bool {
        let rows = sample.rows
        guard detected != separator, let first = rows.first else { return false }
        /// The number of fields in each row if `byte` separates them.
        func fieldCounts(_ byte: UInt8) -> [Int] {
            let counted = FieldSeparator.allCases.first { $0.byte == byte }
            return rows.map { row in
                if let counted { return row.count(of: counted) + 1 }
                return unsafe text[row.range].count { $0 == byte } + 1
            }
        }
        /// Whether all lines have the columns of this table, with or without the label.
        func matchesColumns(_ counts: [Int]) -> Bool {
            Set(counts).count == 1 && (0...1).contains(columns.count - counts[0])
        }

        let countsWithSeparator = fieldCounts(separator)
        if countsWithSeparator.last == 1 {
            // The values of a single column may contain other separators, as `1,5` and `New York` do.
            // So keep the separator if the whole first line is the name of a known column.
            return unsafe areNames([String(decoding: text[first.range], as: UTF8.self)])
        }
        guard let detected else { return true }
        guard matchesColumns(fieldCounts(detected)) else {
            return matchesColumns(countsWithSeparator) || isSeparatorGiven
        }
        // The detected separator gives the right number of columns, but ours may do so too. In `1,5;2,5`, the commas are
        // decimal marks, so the detected separator wins.
        let isComma = separator == UInt8(ascii: ",")
        if isComma, unsafe TableForm.decimal(in: text, sample, detected).isKnown { return false }
        // In `1, 2, 3`, blanks match only by chance, so they win only if the user chose them.
        let isGuessedBlank = !isSeparatorGiven && separator == UInt8(ascii: " ")
        return matchesColumns(countsWithSeparator) && !isGuessedBlank
    }
}

extension TableDialect {
    /// Whether there is clear evidence that a file uses another format, such as another decimal mark: at least a fifth
    /// of its fields contradict the expected format. Fewer count as typos, so that they cannot change how the rest is read.
    static func isClear(_ contradicting: Int, of total: Int) -> Bool { 5 * contradicting >= total }
}
