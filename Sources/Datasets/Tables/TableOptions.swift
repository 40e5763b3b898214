// Describes what a format and its user say about a table. Any thread may use it.

/// What is known about a table before it is read. `Table` detects the rest.
struct TableOptions {
    /// `InputError.expected` for a text without rows.
    let expected: String

    // MARK: Set by the user

    /// Whether the table has a line of column names.
    var hasNames: Bool?
    /// The byte between fields; a blank for runs of blanks and tabs.
    var separator: UInt8?
    var decimal: DecimalMark?
    /// Additional fields that mean a missing value.
    var missing: [String] = []
    /// Whether lines without values are rows, except at the end, so that line k of predictions belongs to row k.
    var keepsEmptyRows = false

    // MARK: Set by the format

    /// The number of lines at the top that the format has already read.
    var linesAbove = 0
    /// Whether each row has at least two values. A line with one text is then a title, and a table has a separator.
    var needsSeveralValues = false
    /// Whether rows may have more fields than there are names.
    var allowsExtraFields = false
    /// Whether colons separate fields only as `::`, as in MovieLens.
    var pairsColons = false
    /// Whether the fields of a line are column names, if the format can tell from them alone.
    var areNames: ([String]) -> Bool? = { _ in nil }
}
