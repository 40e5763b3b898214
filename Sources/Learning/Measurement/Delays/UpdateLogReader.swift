// Parses the logs of updates that other programs write.

internal import Platform

/// Reads the wanted values from each line of a log.
struct UpdateLogReader {
    /// Where a line has a value, and how to read it.
    typealias Place = (column: Int, reading: LogCursor.Column)

    private let table: LogTable
    private var cursor: LogCursor
    /// The names of the wanted values.
    private let names: [String]
    /// Finds these values in a header; nil if it lacks one.
    private let layout: (LogColumns) -> [Place]?
    private var places: [Place]
    /// The names of all columns of the file.
    private var header: [String]
    private(set) var hasHeader = false
    /// The name of a column that seems to count updates.
    private var countName: String?
    /// The values of the last line, unless it was plain.
    private var parsed: [Int]?

    /// Without a header, the lines must have just the wanted values, as whole numbers.
    init(_ table: LogTable, names: [String], layout: @escaping (LogColumns) -> [Place]?) throws(InputError) {
        self.table = table
        self.names = names
        self.layout = layout
        header = names
        places = names.indices.map { ($0, .whole) }
        cursor = LogCursor(table)
        cursor.columns = places.map(\.reading)
        if let header = table.header, !takeHeader(header.fields) {
            throw table.refusal(header, expected: names.joined(separator: ","))
        }
    }

    /// Moves to the next update. Returns false at the end.
    mutating func next() throws(InputError) -> Bool {
        parsed = nil
        while let line = cursor.next() {
            guard case .other(let row) = line else { return true }
            parsed = try values(in: row)
            if parsed != nil { return true }
        }
        return false
    }

    /// The value of this update that is at `index` of `names`.
    func value(_ index: Int) -> Int { parsed?[index] ?? cursor.numbers[places[index].column] }

    /// The error for this update.
    func refusal(found: String, expected: String) -> InputError {
        table.refusal(cursor.row, found: found, expected: expected)
    }

    var notes: [String] {
        guard let countName else { return [] }
        return [
            "\(table.name.printable): each line is one update, and the column \(TextLines.shown(countName)) is not used"
        ]
    }

    /// Returns nil for a comment or a header.
    private mutating func values(in row: LogTable.Row) throws(InputError) -> [Int]? {
        let fields = row.fields
        let hasAllColumns = fields.count >= header.count && fields.dropFirst(header.count).allSatisfy(\.isEmpty)
        let numbers = hasAllColumns && !row.line.isComment ? places.map { Self.number(in: fields, at: $0) } : []
        if !numbers.isEmpty && !numbers.contains(nil) { return numbers.compactMap(\.self) }
        // A header can come again if logs were joined with `cat`.
        if row.hasNames && takeHeader(fields) { return nil }
        if row.line.isComment { return nil }
        // Name the faulty field only if another one is a number. Otherwise the whole line has the wrong form.
        guard let bad = numbers.firstIndex(of: nil), numbers.contains(where: { $0 != nil }) else {
            throw table.refusal(row, expected: header.joined(separator: ","))
        }
        let isWhole = places[bad].reading == .whole
        throw table.refusal(
            row,
            found:
                "\(isWhole ? names[bad] : header[places[bad].column]) \(TextLines.shown(fields[places[bad].column]))",
            expected: isWhole ? "a whole number from 0" : "a time from 0 to 9e9 seconds")
    }

    private static func number(in fields: [String], at place: Place) -> Int? {
        guard case .scaled(let decimals) = place.reading else { return LogTable.number(fields[place.column]) }
        return DecimalText(fields[place.column])?.scaled(by: Int(decimals))
    }

    /// Takes the order of the columns from `fields` if they name all values, in any spelling such as `read_version`.
    private mutating func takeHeader(_ fields: [String]) -> Bool {
        let columns = LogColumns(fields)
        guard let found = layout(columns) else { return false }
        places = found
        header = fields
        cursor.columns = fields.indices.map { column in found.first { $0.column == column }?.reading ?? .skipped }
        countName = columns.count.map { fields[$0] } ?? countName
        hasHeader = true
        return true
    }
}
