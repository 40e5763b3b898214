// Parses the logs of updates that other programs write.

internal import Platform

/// One line of a log.
struct LoggedUpdate {
    var worker: Int
    /// The model's version, which is its number of updates, at the worker's read and just before its write.
    let read: UInt64
    let write: UInt64

    var tau: UInt64 { write - read }
}

/// Reads a log line by line.
struct UpdateLogReader {
    static let columns = ["worker", "readVersion", "writeVersion"]

    private let table: LogTable
    /// `places` has the position of each of `columns` in a line. `header` has the names of all columns of the file.
    private var places = [0, 1, 2]
    private var header = columns
    private var hasHeader = false
    /// The name of a column that seems to count updates.
    private var countName: String?

    private init(_ table: LogTable) { self.table = table }

    /// Returns the updates in the order of the file.
    static func updates(in table: LogTable, notes: inout [String]) throws(InputError) -> [LoggedUpdate] {
        let name = table.name
        var reader = UpdateLogReader(table)
        if let header = table.header, !reader.takeHeader(header.fields) {
            throw table.refusal(header, expected: StalenessSummary.form)
        }
        // Check the memory for the updates and for the copy of them that the caller sorts.
        try table.requireMemory(bytesPerLine: 3 * MemoryLayout<LoggedUpdate>.stride)
        var updates: [LoggedUpdate] = []
        for row in table.rows {
            if let update = try reader.read(row) { updates.append(update) }
        }
        if !reader.hasHeader, !updates.isEmpty, updates.allSatisfy({ $0.read >= DelayColumns.leastTimeStamp }) {
            throw InputError(
                at: name, found: "columns without a header that look like time stamps",
                expected: "counts of updates, or the header \(StalenessSummary.form)")
        }
        if let column = reader.countName {
            notes.append(
                "\(name.printable): each line is one update, and the column \(TextLines.shown(column)) is not used")
        }
        return updates
    }

    /// Whether most updates share their `writeVersion` with another one, as three columns of delays would.
    static func repeatsVersions(_ updates: [LoggedUpdate]) -> Bool {
        2 * Set(updates.lazy.map(\.write)).count < updates.count
    }

    /// Returns nil for a comment or a header.
    private mutating func read(_ row: LogTable.Row) throws(InputError) -> LoggedUpdate? {
        let fields = row.fields
        let hasAllColumns = fields.count >= header.count && fields.dropFirst(header.count).allSatisfy(\.isEmpty)
        let numbers = hasAllColumns && !row.line.isComment ? places.map { LogTable.number(fields[$0]) } : []
        guard numbers.count == 3, let worker = numbers[0], let read = numbers[1], let write = numbers[2] else {
            // A header can come again if logs were joined with `cat`.
            if row.hasNames && takeHeader(fields) { return nil }
            if row.line.isComment { return nil }
            // Name the faulty field only if another one is a number. Otherwise the whole line has the wrong form.
            guard let bad = numbers.firstIndex(of: nil), numbers.contains(where: { $0 != nil }) else {
                throw table.refusal(row, expected: header.joined(separator: ","))
            }
            throw table.refusal(
                row, found: "\(Self.columns[bad]) \(TextLines.shown(fields[places[bad]]))",
                expected: "a whole number from 0")
        }
        guard write >= read else {
            throw table.refusal(
                row, found: "readVersion \(read) and writeVersion \(write)",
                expected: "a writeVersion that is not below readVersion")
        }
        return LoggedUpdate(worker: worker, read: UInt64(read), write: UInt64(write))
    }

    /// Takes the order of the columns from `fields` if they name all three, in any spelling such as `read_version`.
    private mutating func takeHeader(_ fields: [String]) -> Bool {
        let columns = LogColumns(fields)
        guard let found = columns.ofUpdates else { return false }
        places = found
        header = fields
        countName = columns.count.map { fields[$0] } ?? countName
        hasHeader = true
        return true
    }
}
