// Names the ways to scale the columns of any data.

/// How columns are scaled. In sparse rows, a column that is 0 in at least half of the rows keeps its zeros.
public enum ColumnScaling: String, Codable, Sendable, CaseIterable {
    /// Measurements get mean 0 and standard deviation 1, and categories stay 0 and 1.
    case byKind = "by-kind"
    /// Like `byKind`, but measurements with heavy tails first become sign(x) ln(1 + |x|).
    case logarithmic = "log"
    /// Categories are scaled, too.
    case all
    /// All columns keep the values that the file gives. Its name in text is `none`.
    case unscaled = "none"
}
