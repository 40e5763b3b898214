// Parses the logs of updates that other programs write.

internal import Platform

/// One line of a log.
struct LoggedUpdate {
    var worker: Int
    let read: UInt64
    let write: UInt64

    var tau: UInt64 { write - read }
}

/// Reads a log line by line.
struct UpdateLogReader {
    static let columns = ["worker", "readVersion", "writeVersion"]

    private let name: String
    private var lineNumber = 0
    /// Nil until the first line with fields has been read.
    private var separator: UInt8?
    /// `places` has the position of each of `columns` in a line. `header` has the names of all columns of the file.
    private var places = [0, 1, 2]
    private var header = columns
    private var hasHeader = false
    /// The name of a column that seems to count updates.
    private var countName: String?

    private init(name: String) { self.name = name }

    /// Returns the updates in the order of the file. Skips empty lines and comments after `#`.
    static func updates(in bytes: ArraySlice<UInt8>, name: String) throws(InputError) -> [LoggedUpdate] {
        var notes: [String] = []
        return try updates(in: bytes, name: name, notes: &notes)
    }

    static func updates(in bytes: ArraySlice<UInt8>, name: String, notes: inout [String]) throws(InputError)
        -> [LoggedUpdate]
    {
        var reader = UpdateLogReader(name: name)
        // Check the memory for the updates and for the copy of them that the caller sorts.
        let lines = TextLines.lineCount(of: bytes)
        try TextLines.requireMemory(3 * MemoryLayout<LoggedUpdate>.stride * lines, toRead: name)
        var updates: [LoggedUpdate] = []
        updates.reserveCapacity(lines)
        for line in LogLine.all(in: bytes) {
            if let update = try reader.read(line) { updates.append(update) }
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

    /// The position of each of `columns` if `fields` name all three, in any spelling such as `read_version`.
    static func places(in fields: [LogLine.Field]) -> [Int]? {
        // With a number, the line is a row that was cut off, followed by a header.
        fields.contains { LogLine.number($0) != nil } ? nil : LogColumns(fields).ofUpdates
    }

    private mutating func read(_ line: LogLine) throws(InputError) -> LoggedUpdate? {
        lineNumber = line.number
        let isComment = line.isComment
        let mark = separator ?? line.separator
        let fields = line.fields(separator: mark)
        if fields.allSatisfy(\.isEmpty) { return nil }
        let numbers = !isComment && fields.count == header.count ? places.map { LogLine.number(fields[$0]) } : []
        guard numbers.count == 3, let worker = numbers[0], let read = numbers[1], let write = numbers[2] else {
            // A header can come again if logs were joined with `cat`.
            if takeHeader(fields) || isComment { return nil }
            guard let bad = numbers.firstIndex(of: nil), numbers.contains(where: { $0 != nil }) else {
                throw refusal(LogLine.shown(line.bytes), header.joined(separator: ","))
            }
            throw refusal("\(Self.columns[bad]) \(LogLine.shown(fields[places[bad]]))", "a whole number from 0")
        }
        guard write >= read else {
            throw refusal(
                "readVersion \(read) and writeVersion \(write)", "a writeVersion that is not below readVersion")
        }
        separator = mark
        return LoggedUpdate(worker: worker, read: UInt64(read), write: UInt64(write))
    }

    /// Takes the order of the columns from `fields` if they name all three.
    private mutating func takeHeader(_ fields: [LogLine.Field]) -> Bool {
        guard let found = Self.places(in: fields) else { return false }
        places = found
        header = fields.map(LogLine.text)
        countName = LogColumns(fields).count.map { header[$0] } ?? countName
        hasHeader = true
        return true
    }

    private func refusal(_ found: String, _ expected: String) -> InputError {
        InputError(at: "\(name):\(lineNumber)", found: found, expected: expected)
    }
}
