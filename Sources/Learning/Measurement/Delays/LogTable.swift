// Finds the header and the rows of a log, as programs and spreadsheets save it.

internal import Platform

/// A log or a table of delays, without its titles and totals.
struct LogTable {
    /// A line that is not empty. It may still be a comment, or the header of a joined log.
    struct Row {
        let line: TableLine
        let fields: [String]
    }

    let name: String
    /// The line with the names of the columns; nil if there is none.
    private(set) var header: Row?

    private let text: ArraySlice<UInt8>
    private(set) var separator = TableLine.blank
    /// The lines above the table. Joined logs repeat them.
    private var titles: [TableLine] = []
    /// The line numbers of the rows of totals or means.
    private var totalLines: Set<Int> = []

    /// The header and the first row are searched for in this many lines, apart from comments.
    private static let mostLinesAbove = 12
    private static let wordsForTotals = TextLines.wordsForTotals + ["mean", "average"]

    /// Adds notes on the lines that are left out.
    init(_ text: ArraySlice<UInt8>, name: String, notes: inout [String]) {
        self.text = text
        self.name = name
        let top = Self.top(of: text)
        header = Self.header(among: top)
        let content = top.filter { !$0.line.isComment }
        guard let first = header ?? Self.firstRow(among: content) else { return }
        // A header in a comment need not have the separator of the rows.
        let rowBelowComment = first.line.isComment ? content.first { !$0.hasNames } : nil
        separator = (rowBelowComment ?? first).line.separator
        titles = content.map(\.line).filter { $0.number < first.line.number }
        notes += titles.map { "\(name.printable): line \($0.number) is left out: \($0.shown) is a title" }
        totalLines = findTotals()
        if let number = totalLines.min() {
            let more = totalLines.count > 1 ? ", and \(totalLines.count - 1) more like it" : ""
            notes.append("\(name.printable): line \(number) is left out\(more): it sums up the rows above it")
        }
    }

    /// The lines below the header, split into fields, without titles, totals and empty lines.
    var rows: some Sequence<Row> {
        let headerLine = header?.line.number ?? 0
        return TableLine.all(in: text).lazy.filter { $0.number > headerLine }.compactMap(row(of:))
    }

    /// The first of `rows` that is no comment.
    var firstRow: Row? { rows.first { !$0.line.isComment } }

    /// Splits a line below the header. Nil for a title, a total or an empty line.
    func row(of line: TableLine) -> Row? {
        if line.bytes.isEmpty || leavesOut(line) { return nil }
        // Only a table with several named columns can have text, in which a `#` is no comment.
        let hasNamedColumns = (header?.fields.count ?? 0) > 1
        let content = hasNamedColumns || line.isComment ? line : line.withoutComment
        let fields = content.fields(separator: line.isComment ? line.separator : separator)
        return fields.allSatisfy(\.isEmpty) ? nil : Row(line: line, fields: fields)
    }

    /// Whether the table has titles or totals.
    var leavesOutLines: Bool { !titles.isEmpty || !totalLines.isEmpty }

    /// Whether the line is a title or a total.
    func leavesOut(_ line: TableLine) -> Bool {
        totalLines.contains(line.number) || titles.contains { $0.bytes == line.bytes }
    }

    /// All of the text if there is no header.
    var textBelowHeader: ArraySlice<UInt8> {
        guard let header else { return text }
        let rest = text[header.line.bytes.endIndex...].drop { !$0.isLineBreak }
        return rest.dropFirst(rest.starts(with: "\r\n".utf8) ? 2 : 1)
    }

    /// Throws unless the memory has room for `bytesPerLine` per line, and `bytesPerField` per field after its first.
    /// Returns the number of lines.
    @discardableResult func requireMemory(bytesPerLine: Int, bytesPerField: Int = 0) throws(InputError) -> Int {
        let lines = TextLines.lineCount(of: text)
        let fields = bytesPerField == 0 ? 0 : text.count { $0 == separator }
        try TextLines.requireMemory(bytesPerLine * lines + bytesPerField * fields, toRead: name)
        return lines
    }

    /// The error for a row that cannot be read.
    func refusal(_ row: Row, found: String? = nil, expected: String) -> InputError {
        InputError(at: "\(name):\(row.line.number)", found: found ?? row.line.shown, expected: expected)
    }

    // MARK: Fields

    /// Reads `12`, and also `12.0` and `1.2e+01`, as NumPy writes it. `12.000` is refused: it could mean 12000.
    static func number(_ field: String) -> Int? {
        if field.utf8.contains(0) || field.hasSuffix(".000") { return nil }
        return Int(whole: field).flatMap { $0 >= 0 ? $0 : nil }
    }

    /// Whether a field is empty, or says that its number is missing. An infinite delay is not a missing one.
    static func isMissing(_ field: String) -> Bool {
        guard let first = field.utf8.first else { return true }
        // Setting the bit 0x20 turns an ASCII letter into lower case.
        let mayBeMissing = first == UInt8(ascii: "#") || first | 0x20 == UInt8(ascii: "n")
        return mayBeMissing && TextLines.isMissingNumber(field)
    }

    // MARK: Around the rows

    /// The first lines that have values, each split at its own separator. They end with the first row of numbers.
    private static func top(of text: ArraySlice<UInt8>) -> [Row] {
        var top: [Row] = []
        var contentLines = 0
        for whole in TableLine.all(in: text) where !whole.bytes.isEmpty {
            // Remove a trailing comment only if blanks separate the fields. Otherwise `#` may belong to a field.
            let staysWhole = whole.isComment || whole.withoutComment.separator != TableLine.blank
            let line = staysWhole ? whole : whole.withoutComment
            let row = Row(line: line, fields: line.fields(separator: line.separator))
            let isPlainComment = line.isComment && !row.namesKnownColumns
            if row.fields.allSatisfy(isMissing) || isPlainComment { continue }
            top.append(row)
            if !line.isComment { contentLines += 1 }
            let isRowOfNumbers = !row.hasNames && row.hasOnlyNumbers
            if isRowOfNumbers || contentLines > mostLinesAbove { break }
        }
        return top
    }

    /// The line of names that has the shape of the row below it. A title or a line of units may have that shape, too, so
    /// well-known names are preferred, and then the line with the most names.
    private static func header(among top: [Row]) -> Row? {
        let candidates = top.enumerated().filter { index, row in
            guard row.hasNames else { return false }
            guard let below = top[index...].first(where: { !$0.hasNames }) else { return !row.line.isComment }
            let hasSameSeparator = row.line.isComment || below.line.separator == row.line.separator
            return hasSameSeparator && below.fields.count == row.fields.count
                && (row.namesKnownColumns || !row.isPaddedTitle)
        }.map(\.element)
        // NumPy writes the header as a comment. But a comment may also be prose, so other lines come first.
        let uncommented = candidates.filter { !$0.line.isComment }
        return uncommented.first(where: \.namesKnownColumns) ?? uncommented.max { $0.valueCount < $1.valueCount }
            ?? candidates.last
    }

    /// The first row of a table without a header. The lines above it are left out only if they are clearly titles.
    private static func firstRow(among content: [Row]) -> Row? {
        guard let row = content.last, row.hasOnlyNumbers else { return content.first }
        let above = content.dropLast()
        let areTitles =
            switch row.valueCount {
            // Above a single column, a title must mention delays.
            case 1: DelayColumns.mentionsDelays(above.flatMap(\.fields).joined().lowercased())
            // `1,5` below a single name may have a decimal comma.
            case 2: false
            // Above several columns, a title has one field only.
            default: above.allSatisfy { $0.line.fields(separator: row.line.separator).count { !$0.isEmpty } == 1 }
            }
        return areTitles ? row : content.first
    }

    /// The lines that begin with a word such as `Total`. Returns none if two successive lines begin with the same
    /// word, because it is then a value of its column.
    private func findTotals() -> Set<Int> {
        var wordByLine: [Int: String] = [:]
        let initials = Set(Self.wordsForTotals.compactMap(\.utf8.first))
        var isColumn = false
        TableLine.forEachWithLetters(in: textBelowHeader, firstNumber: (header?.line.number ?? 0) + 1) { line in
            // Check the first letter, in lower case, before splitting the line.
            guard !isColumn, let initial = line.bytes.first(where: { !" \t\",;".utf8.contains($0) }),
                initials.contains(initial | 0x20),
                let word = line.fields(separator: separator).first(where: { !$0.isEmpty })?.lowercased(),
                Self.wordsForTotals.contains(word)
            else { return }
            isColumn = wordByLine[line.number - 1] == word
            wordByLine[line.number] = word
        }
        return isColumn ? [] : Set(wordByLine.keys)
    }
}

extension LogTable.Row {
    /// Whether the fields may be the names of columns. pandas writes the names `,0,1,2` by default.
    var hasNames: Bool {
        let hasNoNumbers = fields.allSatisfy { Double($0) == nil }
        if hasNoNumbers && !fields.allSatisfy(LogTable.isMissing) { return true }
        return fields.count > 1 && fields == [""] + (0..<fields.count - 1).map { "\($0)" }
    }

    var hasOnlyNumbers: Bool { fields.allSatisfy { Double($0) != nil || LogTable.isMissing($0) } }

    fileprivate var valueCount: Int { fields.count { !$0.isEmpty } }

    /// A spreadsheet fills the line of a title with separators.
    fileprivate var isPaddedTitle: Bool { fields.count > 2 && valueCount == 1 }

    fileprivate var namesKnownColumns: Bool {
        let columns = LogColumns(fields)
        // One known word in a comment is not enough, as in `# staleness log`.
        let isProse = line.isComment && fields.count > 1 && columns.worker == nil && columns.count == nil
        return columns.ofUpdates != nil || columns.ofStamps != nil || (columns.tau != nil && !isProse)
    }
}
