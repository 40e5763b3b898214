// Holds the options for parsing a table, which come from the file format and from the user.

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
    /// The columns that the user or a model reads as categories, by name or number.
    var categories: [String] = []
    /// Whether lines without values count as rows, so that line k of the predictions belongs to row k. Empty lines at
    /// the end never count.
    var keepsEmptyRows = false

    /// The training file's separator, header and decimal mark. They apply where neither the user nor the text decides.
    var trainingDialect: TableDialect?

    // MARK: Set by the format

    /// The number of lines at the top that the format has already read.
    var linesAbove = 0
    /// Whether each row has at least two values. If so, the table must have a separator, and a line with a single
    /// string is a title.
    var needsSeveralValues = false
    /// Whether rows may have more fields than there are names.
    var allowsExtraFields = false
    /// Whether colons separate fields only as `::`, as in MovieLens.
    var pairsColons = false
    /// Decides from the fields of a line whether they are column names. Returns nil if the fields alone do not tell.
    var areNames: ([String]) -> Bool? = { _ in nil }
}
