// Records how a table was written, and applies that to later tables.

/// The separator, the header and the decimal mark with which a table was read, whether they were given or detected.
///
/// A later table is read in the same way, unless it clearly has another spelling. So a few rows that are ambiguous on
/// their own mean what they meant in the training file.
package struct TableSpelling: Codable, Sendable, Equatable {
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
    /// The columns in which a data frame had a declared category such as `NA`, which is then no missing value. Nil if
    /// such words are missing values even in declared categories: for a file, and in the models of earlier versions.
    package var literalColumns: [String]?
    /// True if the entries that a data frame's sparse column does not store are 0. Only the Python package uses this
    /// rule. In a model that lacks it, they have the column's fill value.
    var fillsGapsWithZeros: Bool?
    /// What the table has declared about its labels. A model keeps that in its `ReadingRules` instead.
    package var labels: DeclaredLabels?
    /// For ratings: the indices of the user, the item and the rating.
    var ratingColumns: [Int]?

    var decimal: DecimalMark { hasDecimalComma ? .comma : .point }

    /// Whether values that were read from a file are consistent.
    var isValid: Bool { ratingColumns.map { $0.count == 3 && $0.allSatisfy(columns.indices.contains) } ?? true }

    /// Whether a line repeats the column names. It may have fewer or more names, in any order.
    func areNames(_ fields: [String]) -> Bool {
        let names = fields.filter { !$0.isEmpty }.map(\.withoutMargins)
        let distinctNames = Set(names)
        guard hasNames, !names.isEmpty, distinctNames.count == names.count else { return false }
        return distinctNames.isSubset(of: columns) || distinctNames.isSuperset(of: columns)
    }

    /// Whether a later text has this separator, although its first lines suggest `detected`.
    func keepsSeparator(in text: UnsafeBufferPointer<UInt8>, _ sample: TextSample, detected: UInt8?) -> Bool {
        let rows = sample.rows
        guard detected != separator, let first = rows.first else { return false }
        func fieldCounts(_ separator: UInt8) -> [Int] {
            let known = FieldSeparator.allCases.first { $0.byte == separator }
            return rows.map { row in
                if let known { return row.counts[known.rawValue] + 1 }
                return unsafe text[row.range].count { $0 == separator } + 1
            }
        }
        /// Whether all lines have the columns of this table, with or without the label.
        func fit(_ counts: [Int]) -> Bool { Set(counts).count == 1 && (0...1).contains(columns.count - counts[0]) }

        let countsWithSeparator = fieldCounts(separator)
        if countsWithSeparator.last == 1 {
            // The values of a single column may contain other separators, as `1,5` and `New York` do.
            return unsafe areNames([String(decoding: text[first.range], as: UTF8.self)])
        }
        guard let detected else { return true }
        guard fit(fieldCounts(detected)) else { return fit(countsWithSeparator) || isSeparatorGiven }
        // Both separators may fit by chance, as in `1,5;2,5` or `1, 2, 3`.
        if separator == UInt8(ascii: ","), unsafe TableForm.decimal(in: text, sample, detected).isKnown { return false }
        return fit(countsWithSeparator) && (isSeparatorGiven || separator != UInt8(ascii: " "))
    }
}

extension TableSpelling {
    /// Whether a file clearly has a new spelling: at least a fifth of `all` fields contradict the old one. Fewer
    /// fields count as mistakes, because they would otherwise change the meaning of all the others.
    static func isClear(_ contradicting: Int, of all: Int) -> Bool { 5 * contradicting >= all }
}
