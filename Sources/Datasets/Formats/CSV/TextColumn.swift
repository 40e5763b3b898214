// Joins the texts that the workers have found in a column. The reading thread calls it, and the workers merge.

internal import Platform

/// The distinct texts of a whole column.
struct TextColumn {
    private(set) var table = CategoryTable()
    /// For each chunk, the number in `table` of each text in the chunk's own table.
    private(set) var numbers: [[UInt32]] = []
    private(set) var areHexCodes = false
    private(set) var dates: DateColumn?

    /// The texts of `columns`, by the number of the column.
    static func merging(_ chunks: [CSVChunk], columns: [Int], team: WorkerTeam) -> [Int: TextColumn] {
        var merged = Array(repeating: TextColumn(), count: columns.count)
        // The chunks are only read.
        nonisolated(unsafe) let chunks = chunks
        team.share(&merged) { k, column in
            for table in unsafe chunks.map({ $0.tables[columns[k]] }) {
                column.numbers.append(column.table.merge(table))
            }
            (column.areHexCodes, column.dates) = (column.table.areHexCodes, DateColumn(column.table))
        }
        return Dictionary(uniqueKeysWithValues: zip(columns, merged))
    }

    /// Counts each text such as `1005.0` as the whole number that it is.
    mutating func joinWholeNumbers() {
        guard unsafe table.fields.contains(where: { unsafe $0.withoutZeroFraction != nil }) else { return }
        var joined = CategoryTable()
        let places = (0..<table.count).map { k in
            let field = unsafe table.fields[k]
            return unsafe UInt32(joined.number(of: field.withoutZeroFraction ?? field, times: table.counts[k]).number)
        }
        numbers = numbers.map { $0.map { places[Int($0)] } }
        table = joined
    }

    /// Whether any text is a whole number.
    var hasWholeNumbers: Bool { unsafe table.fields.contains { unsafe Spellings.isWholeNumber($0.text) } }

    /// The texts in the order of their UTF-8 bytes. Throws if they are too many for dense rows or for classes.
    func categories(of column: String, in file: String) throws(InputError) -> [String] {
        let limit = CategoryTable.limit
        guard table.count <= limit else {
            throw InputError(
                at: file, found: "more than \(limit) different texts in column \"\(column)\"",
                expected: "numbers, or at most \(limit) categories; \(Setting.ignore) leaves a column out")
        }
        return Spellings.distinct(table.strings).sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    /// The index of each text in `categories`, or -1.
    func places(in categories: [String]) -> [Double] {
        let places = Spellings(categories)
        return table.strings.map { Double(places[$0] ?? -1) }
    }
}
