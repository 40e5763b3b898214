// Assigns numbers to the distinct texts of a column. One thread at a time uses a table.

/// The distinct texts of a column, numbered in the order in which they first occur.
@safe struct CategoryTable {
    /// The greatest number of categories in a column of dense rows, and of classes.
    static let limit = 1_000

    private(set) var names = NameTable()
    /// The texts, as pointers into the text of the file.
    private(set) var fields: [CSVField] = unsafe []
    /// How often each text occurs.
    private(set) var counts: [Int] = []

    var count: Int { counts.count }
    var strings: [String] { unsafe fields.map { unsafe $0.string } }

    var hasOtherSpellings: Bool { unsafe fields.contains { unsafe Spellings.mayVary($0.text) } }
    /// `names` with one spelling of each text.
    var codes: NameTable { hasOtherSpellings ? NameTable(Spellings.distinct((0..<count).map { names[$0] })) : names }

    /// Counts a text that is not empty. Returns its number, and whether it is new.
    @inline(__always) mutating func number(of field: CSVField, times: Int = 1) -> (number: Int, isNew: Bool) {
        let (number, isNew) = unsafe names.number(NameTable.key(field.text.baseAddress!, field.text.count), field.text)
        if isNew {
            unsafe fields.append(field)
            counts.append(0)
        }
        counts[Int(number)] += times
        return (Int(number), isNew)
    }

    /// Counts the texts of later rows. Returns the number that each has in this table.
    mutating func merge(_ later: CategoryTable) -> [UInt32] {
        if count > 0 {
            return (0..<later.count).map { unsafe UInt32(number(of: later.fields[$0], times: later.counts[$0]).number) }
        }
        self = later
        return Array(0..<UInt32(count))
    }

    /// Whether all texts are hexadecimal codes of one length, at least 8. Some of these look like numbers: `5939e862`.
    var areHexCodes: Bool {
        guard let length = unsafe fields.first?.text.count, length >= 8 else { return false }
        // A few letters among many numbers are typing errors.
        let decimals = unsafe fields.count { unsafe $0.text.allSatisfy { $0 &- 48 < 10 } }
        return unsafe 4 * decimals <= 3 * count
            && fields.allSatisfy { field in
                unsafe field.text.count == length && field.text.allSatisfy { $0 &- 48 < 10 || ($0 | 0x20) &- 97 < 6 }
            }
    }

    /// Counts which texts are numbers. `base` is the start of the file's text.
    func tally(_ syntax: CSVSyntax, base: UnsafePointer<UInt8>) -> FieldTally {
        var tally = FieldTally()
        for k in 0..<count {
            unsafe tally.count(fields[k], times: counts[k], at: fields[k].text.baseAddress! - base, syntax)
        }
        return tally
    }
}
