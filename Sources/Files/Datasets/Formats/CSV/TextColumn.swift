// Merges the strings that the workers have found in a column. The reading thread calls it, and the workers merge.

internal import Platform

/// The distinct strings of a whole column.
struct TextColumn {
    private(set) var table = CategoryTable()
    /// For each chunk, maps the chunk's own string numbers to those of `table`.
    private(set) var numbers: [[UInt32]] = []
    /// Whether all strings are hexadecimal IDs of one length.
    private(set) var areHexCodes = false
    /// Nil unless the strings are dates or times.
    private(set) var dates: DateColumn?
    /// Owns the strings of `table` that do not point into the file.
    private var storage: DigitStorage?

    /// Merges the strings of all chunks for each of `columns`. The result is indexed by column number.
    static func merging(_ chunks: [CSVChunk], columns: [Int], team: WorkerTeam) -> [Int: TextColumn] {
        var merged = Array(repeating: TextColumn(), count: columns.count)
        // The chunks are only read.
        nonisolated(unsafe) let chunks = chunks
        let sizes = columns.map { column in unsafe chunks.reduce(0) { $0 + $1.tables[column].count } }
        team.share(columns: &merged, sizes: sizes) { k, column in
            (column.table, column.numbers) = unsafe CategoryTable.merging(chunks.map { $0.tables[columns[k]] })
            column.areHexCodes = column.table.areHexCodes
            column.dates = DateColumn(column.table)
        }
        return Dictionary(uniqueKeysWithValues: zip(columns, merged))
    }

    /// Merges each string such as `1005.0` with its integer form, `1005`.
    mutating func joinWholeNumbers() {
        guard unsafe table.contains(where: { unsafe Spellings.wholeNumber($0.text) != nil }) else { return }
        let storage = DigitStorage(slots: table.count)
        let (joined, places) = unsafe table.replacingTexts { number, field in
            guard let digits = unsafe Spellings.wholeNumber(field.text) else { return unsafe field }
            return unsafe storage.field(digits, slot: number) ?? field
        }
        self.storage = storage
        numbers = Blocks.elements(of: numbers.count, length: 1) { [numbers] in numbers[$0].map { places[Int($0)] } }
        table = joined
    }

    /// Whether any text is a whole number.
    var hasWholeNumbers: Bool { unsafe table.contains { unsafe Spellings.isWholeNumber($0.text) } }

    /// The strings, sorted by their UTF-8 bytes. Throws if there are too many for dense rows or for classes.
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

/// Memory for the digits of whole numbers. Threads may fill different slots at once.
@safe private final class DigitStorage {
    private static let mostDigits = 41
    /// Each slot has 7 spare bytes, which `NameTable.key` reads.
    private static let slotBytes = 48
    private let bytes: UnsafeMutablePointer<UInt8>

    init(slots: Int) { unsafe bytes = .allocate(capacity: slots * Self.slotBytes) }

    deinit { unsafe bytes.deallocate() }

    /// A field with a copy of `digits`, valid as long as `self` exists; nil if they do not fit.
    func field(_ digits: [UInt8], slot: Int) -> CSVField? {
        guard digits.count <= Self.mostDigits else { return nil }
        let start = unsafe bytes + slot * Self.slotBytes
        unsafe start.initialize(repeating: 0, count: Self.slotBytes)
        unsafe start.update(from: digits, count: digits.count)
        return unsafe CSVField(text: UnsafeBufferPointer(start: start, count: digits.count))
    }
}
