// Finds the columns of a table by their names.

/// The names of a table's columns, with a lookup in constant time.
struct ColumnNames {
    private let count: Int
    private let exact: [String: Int]
    /// The columns by their lowercase names. The value is nil if several columns share that name.
    private let lowercase: [String: Int?]
    /// The columns by their names without a comment mark. The value is nil if several columns share that name.
    private let unmarked: [String: Int?]

    init(_ names: [String]) {
        count = names.count
        exact = Dictionary(zip(names, names.indices)) { first, _ in first }
        lowercase = Dictionary(names.enumerated().map { ($1.lowercased(), Int?.some($0)) }) { _, _ in nil }
        unmarked = Dictionary(names.enumerated().map { (Self.withoutMark($1), Int?.some($0)) }) { _, _ in nil }
    }

    /// The name without a leading `# ` or `% `. A header that was read as a comment has lost this mark.
    private static func withoutMark(_ name: String) -> String {
        name.hasPrefix("# ") || name.hasPrefix("% ") ? String(name.dropFirst(2)).withoutMargins : name
    }

    /// The index of the column named `wanted`. Case is ignored unless several names match, because spreadsheets and
    /// people change it.
    func place(of wanted: String) -> Int? {
        if let index = exact[wanted] ?? exact[wanted.withoutMargins] { return index }
        if let index = lowercase[wanted.withoutMargins.lowercased(), default: nil] { return index }
        return unmarked[Self.withoutMark(wanted), default: nil]
    }

    /// Like `place(of:)`, but `wanted` may also be the number of a column, from 1.
    func place(ofNameOrNumber wanted: String) -> Int? {
        place(of: wanted) ?? Int(wanted).flatMap { $0 >= 1 && $0 <= count ? $0 - 1 : nil }
    }
}
