// Reads the text files of delays that other programs write, for all commands alike.

internal import Platform

/// The content of a log of updates, or of a table of delays.
enum DelayText {
    case versions(VersionLog)
    case stamps(StampLog)
    case columns(DelayColumns)

    /// The bytes after the byte order mark. Throws unless they are text in UTF-8, apart from a last line that is cut off.
    static func text(of bytes: [UInt8], name: String, expected: String) throws(InputError) -> ArraySlice<UInt8> {
        let text = bytes[try ByteOrderMark.length(in: bytes, name: name)...]
        let lastBreak = text.lastIndex(where: \.isLineBreak)
        let wholeLines = lastBreak.map { text[...$0] } ?? text
        try TextLines.requireText(wholeLines, name: name, expected: expected)
        return text
    }

    /// Reads the text, and adds notes on how it was understood. With `keepsOrder`, columns also have `inOrder`.
    ///
    /// The result includes `earlier`, the content of other files of the same run.
    init(
        _ text: ArraySlice<UInt8>, after earlier: consuming DelayText? = nil, name: String, keepsOrder: Bool,
        notes: inout [String]
    ) throws(InputError) {
        guard DelayFile(text) == .table else {
            throw InputError(at: name, found: "a summary of staleness", expected: StalenessLog.expected)
        }
        let table = LogTable(CutLine.removed(from: text, name: name, notes: &notes), name: name, notes: &notes)
        let kind = Self.kind(of: table)
        let mayHaveVersions = table.header == nil && Self.hasThreeColumns(table)
        switch consume earlier {
        case .versions(var log) where kind == .versions || mayHaveVersions:
            try log.read(table, notes: &notes)
            self = .versions(log)
        case .stamps(var log) where kind == .stamps:
            try log.read(table, notes: &notes)
            self = .stamps(log)
        case .columns(var columns) where kind == .delays:
            let added = try DelayColumns(table, keepsOrder: keepsOrder)
            try columns.append(added)
            notes += added.notes
            self = .columns(columns)
        case .some:
            throw InputError(at: name, found: kind.rawValue, expected: "the same kind of log as in the first file")
        case nil where kind == .stamps:
            var log = StampLog()
            try log.read(table, notes: &notes)
            self = .stamps(log)
        case nil where kind == .versions:
            var log = VersionLog()
            try log.read(table, notes: &notes)
            self = .versions(log)
        case nil:
            self =
                mayHaveVersions
                ? try Self.threeColumns(table, keepsOrder: keepsOrder, notes: &notes)
                : .columns(try DelayColumns(table, keepsOrder: keepsOrder))
            if case .columns(let columns) = self { notes += columns.notes }
        }
    }

    private enum Kind: String {
        case versions, delays
        case stamps = "time stamps"
    }

    /// What the names in the first line say. Misspelt names count, so that such a log is refused and not read as delays.
    private static func kind(of table: LogTable) -> Kind {
        guard let first = table.header ?? table.firstRow, first.hasNames else { return .delays }
        let columns = LogColumns(first.fields)
        if columns.ofUpdates != nil { return .versions }
        if columns.tau != nil { return .delays }
        if columns.mentionsStamps { return .stamps }
        let words = first.fields.map { $0.lowercased() }
        guard words.count > 2 else { return .delays }
        if words.contains(where: { $0.hasSuffix("version") }) { return .versions }
        guard words.contains(where: { $0.hasPrefix("write") }) else { return .delays }
        return words.count == StampLog.columns.count ? .stamps : .versions
    }

    /// Whether the first row has three whole numbers. Further fields are allowed if they are empty in the first 1,000
    /// rows.
    private static func hasThreeColumns(_ table: LogTable) -> Bool {
        let rows = Array(table.rows.lazy.filter { !$0.line.isComment }.prefix(1_000))
        guard let first = rows.first?.fields, first.prefix(3).compactMap(LogTable.number).count == 3 else {
            return false
        }
        return first.count == 3 || rows.allSatisfy { $0.fields.dropFirst(3).allSatisfy(\.isEmpty) }
    }

    /// Reads three columns without a header. They are normally read as a log of updates. If many lines would then have
    /// a write version below their read version, the columns are read as the delays of three workers instead.
    private static func threeColumns(_ table: LogTable, keepsOrder: Bool, notes: inout [String]) throws(InputError)
        -> DelayText
    {
        var log = VersionLog()
        do {
            try log.read(table, notes: &notes)
        } catch {
            guard let columns = try? DelayColumns(table, keepsOrder: keepsOrder) else { throw error }
            // In a log, the second and third column would be the read version and the write version.
            let pairs = Array(zip(columns.byWorker[1] ?? [], columns.byWorker[2] ?? []))
            // More than one line, and more than 5% of all, must be impossible in a log.
            let writesBeforeReads = pairs.count { read, write in write < read }
            guard writesBeforeReads > 1, 20 * writesBeforeReads > pairs.count else { throw error }
            return .columns(columns)
        }
        if log.repeatsVersions {
            notes.append(
                "\(table.name.printable): read as \(VersionLog.form). If the columns are the delays of three workers, "
                    + "add a header such as w0,w1,w2")
        }
        return .versions(log)
    }
}
