// Assigns numbers to the distinct texts of a column. Each worker thread has tables of its own.

import Platform

/// The distinct texts of a column, numbered in the order in which they first occur.
@safe struct CategoryTable {
    /// The greatest number of distinct texts in a column of categories.
    static let limit = 1_000

    /// The texts, as pointers into the text of the file.
    private var fields: [CSVField] = unsafe []
    private var hashes: [UInt64] = []
    /// How often each text occurs, and where it occurs first.
    private var counts: [Int] = []
    private var positions: [Int] = []
    /// A hash table with the number of a text in each bucket, or -1. It has four times as many buckets as there can be texts.
    private var buckets = [Int16](repeating: -1, count: 4096)

    /// Whether the column has more texts than the limit.
    private(set) var hasMore = false

    var strings: [String] { unsafe fields.map { unsafe $0.string } }

    /// The number of a text, and whether it is new. All texts beyond the limit get the same number: a column with
    /// more texts is not read as categories, so their numbers are never used.
    mutating func number(of field: CSVField, at position: Int) -> (number: Int, isNew: Bool) {
        // FNV-1a.
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for k in unsafe field.text.indices { unsafe hash = (hash ^ UInt64(field.text[k])) &* 0x0000_0100_0000_01B3 }
        var bucket = Int(truncatingIfNeeded: hash ^ hash &>> 32) & 4095
        while buckets[bucket] >= 0 {
            let number = Int(buckets[bucket])
            if unsafe hashes[number] == hash && fields[number].text.elementsEqual(field.text) {
                counts[number] += 1
                return (number, false)
            }
            bucket = (bucket + 1) & 4095
        }
        if hashes.count == Self.limit {
            hasMore = true
            return (Self.limit, false)
        }
        buckets[bucket] = Int16(hashes.count)
        hashes.append(hash)
        counts.append(1)
        positions.append(position)
        unsafe fields.append(field)
        return (hashes.count - 1, true)
    }

    /// Adds each text to a tally, as often as it occurs.
    func count(in tally: inout FieldTally, _ syntax: CSVSyntax) {
        for k in unsafe fields.indices {
            unsafe tally.count(fields[k], times: counts[k], at: positions[k], syntax)
        }
    }

    static func tooMany(in column: String) -> String { "more than \(limit) different texts in column \"\(column)\"" }

    static let expected = "numbers, or at most \(limit) categories; \(Setting.ignore) leaves a column out"
}
