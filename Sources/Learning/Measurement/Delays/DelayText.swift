// Reads the text files of delays that other programs write, for all commands alike.

internal import Platform

/// The content of a log of updates, or of a table of delays.
enum DelayText {
    /// A log, with a line `worker,readVersion,writeVersion` for each update.
    case updates([LoggedUpdate])
    case columns(DelayColumns)

    /// The bytes after the byte order mark. Throws unless they are text in UTF-8, apart from a last line that is cut off.
    static func text(of bytes: [UInt8], name: String, expected: String) throws(InputError) -> ArraySlice<UInt8> {
        let text = bytes[try ByteOrderMark.length(in: bytes, name: name)...]
        let lastBreak = text.lastIndex { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }
        let wholeLines = lastBreak.map { text[...$0] } ?? text
        try TextLines.requireText(wholeLines, name: name, expected: expected)
        return text
    }

    /// Reads the text, and adds notes on how it was understood. With `keepsOrder`, columns also have `inOrder`.
    init(_ text: ArraySlice<UInt8>, name: String, keepsOrder: Bool, notes: inout [String]) throws(InputError) {
        guard DelayFile(text) == .table else {
            throw InputError(at: name, found: "a summary of staleness", expected: StalenessSummary.expectedDelays)
        }
        let table = LogTable(CutLine.removed(from: text, name: name, notes: &notes), name: name, notes: &notes)
        if Self.namesVersions(table) {
            self = .updates(try UpdateLogReader.updates(in: table, notes: &notes))
        } else if table.header == nil, Self.hasThreeColumns(table) {
            self = try Self.threeColumns(table, keepsOrder: keepsOrder, notes: &notes)
        } else {
            self = .columns(try DelayColumns(table, keepsOrder: keepsOrder))
        }
        guard case .columns(let columns) = self else { return }
        if let note = columns.note { notes.append("\(name.printable): \(note)") }
        if columns.hasColumnForEachWorker {
            notes.append("\(name.printable): each column was read as the delays of one worker")
        }
    }

    /// Whether the first line names the columns of a log. Misspelt names count, so that such a log is refused and not
    /// read as delays.
    private static func namesVersions(_ table: LogTable) -> Bool {
        guard let first = table.header ?? table.rows.first(where: { !$0.line.isComment }), first.hasNames else {
            return false
        }
        let columns = LogColumns(first.fields)
        let words = first.fields.map { $0.lowercased() }
        let isMisspelt = words.count > 2 && words.contains { $0.hasPrefix("write") || $0.hasSuffix("version") }
        return columns.ofUpdates != nil || (columns.tau == nil && isMisspelt)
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
        let updates: [LoggedUpdate]
        do {
            updates = try UpdateLogReader.updates(in: table, notes: &notes)
        } catch {
            guard let columns = try? DelayColumns(table, keepsOrder: keepsOrder) else { throw error }
            // In a log, the second and third column would be the read version and the write version.
            let pairs = Array(zip(columns.byWorker[1] ?? [], columns.byWorker[2] ?? []))
            // More than one line, and more than 5% of all, must be impossible in a log.
            let writesBeforeReads = pairs.count { read, write in write < read }
            guard writesBeforeReads > 1, 20 * writesBeforeReads > pairs.count else { throw error }
            return .columns(columns)
        }
        if UpdateLogReader.repeatsVersions(updates) {
            notes.append(
                "\(table.name.printable): read as \(StalenessSummary.form). If the columns are the delays of three workers, "
                    + "add a header such as w0,w1,w2")
        }
        return .updates(updates)
    }
}
