// Reads the text files of delays that other programs write, for all commands alike.

internal import Platform

/// The content of a log of updates, or of a table of delays.
enum DelayText {
    case updates([LoggedUpdate])
    case columns(DelayColumns)

    /// A zero among these bytes marks a binary file. A crash can leave zeros later in a text file.
    private static let bytesOfHead = 16

    /// Reads text in UTF-8, and adds notes on how it was understood. With `keepsOrder`, columns also have `inOrder`.
    init(_ text: ArraySlice<UInt8>, name: String, keepsOrder: Bool, notes: inout [String]) throws(InputError) {
        if text.prefix(Self.bytesOfHead).contains(0) {
            throw InputError(at: name, found: "bytes that are not text", expected: StalenessSummary.expectedDelays)
        }
        let bytes = CutLine.removed(from: text, name: name, notes: &notes)
        switch DelayFile(bytes) {
        case .json, .histograms:
            throw InputError(at: name, found: "a summary of staleness", expected: StalenessSummary.expectedDelays)
        case .log: self = .updates(try UpdateLogReader.updates(in: bytes, name: name, notes: &notes))
        case .columns: self = .columns(try Self.columns(bytes, name: name, keepsOrder: keepsOrder))
        case .threeColumns: self = try Self.threeColumns(bytes, name: name, keepsOrder: keepsOrder, notes: &notes)
        }
        guard case .columns(let columns) = self else { return }
        if let note = columns.note { notes.append("\(name.printable): \(note)") }
        if columns.hasColumnForEachWorker {
            notes.append("\(name.printable): each column was read as the delays of one worker")
        }
    }

    private static func columns(_ bytes: ArraySlice<UInt8>, name: String, keepsOrder: Bool) throws(InputError)
        -> DelayColumns
    {
        do { return try DelayColumns(bytes, name: name, keepsOrder: keepsOrder) } catch {
            guard let plain = typedColumn(bytes, name: name),
                let columns = try? DelayColumns(plain, name: name, keepsOrder: keepsOrder)
            else { throw error }
            return columns
        }
    }

    /// A single column as people type it, without its titles, comments and stray separators. Nil for other tables, and
    /// if the titles do not mention delays.
    private static func typedColumn(_ bytes: ArraySlice<UInt8>, name: String) -> ArraySlice<UInt8>? {
        // A longer file was not typed, and its lines would take much memory as strings.
        let mostBytes = 1 << 24
        guard bytes.count <= mostBytes else { return nil }
        let text = TextLines(String(decoding: bytes, as: UTF8.self), name: name)
        let rows = Array(text.rows)
        guard let first = rows.first, rows.allSatisfy({ $0.fields.count == 1 }) else { return nil }
        let titles = text.lines[..<first.line].flatMap(text.fields).joined(separator: " ").lowercased()
        guard !titles.contains(where: \.isLetter) || DelayColumns.mentionsDelays(titles) else { return nil }
        return Array(rows.map { $0.fields[0] + "\n" }.joined().utf8)[...]
    }

    /// Reads three columns without a header. They are normally read as a log of updates. If many lines would then have
    /// a write version below their read version, the columns are read as the delays of three workers instead.
    private static func threeColumns(
        _ bytes: ArraySlice<UInt8>, name: String, keepsOrder: Bool, notes: inout [String]
    ) throws(InputError) -> DelayText {
        let updates: [LoggedUpdate]
        do {
            updates = try UpdateLogReader.updates(in: bytes, name: name)
        } catch {
            guard let columns = try? DelayColumns(bytes, name: name, keepsOrder: keepsOrder) else { throw error }
            let pairs = Array(zip(columns.byWorker[1] ?? [], columns.byWorker[2] ?? []))
            guard 20 * pairs.count(where: { $1 < $0 }) > max(20, pairs.count) else { throw error }
            return .columns(columns)
        }
        if UpdateLogReader.repeatsVersions(updates) {
            notes.append(
                "\(name.printable): read as \(StalenessSummary.form). If the columns are the delays of three workers, "
                    + "add a header such as w0,w1,w2")
        }
        return .updates(updates)
    }
}
