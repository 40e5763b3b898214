// Assigns numbers to the distinct strings of a column. One thread at a time fills a table.

internal import Platform
internal import Synchronization

/// The distinct strings of a column, numbered in the order in which they first occur.
@safe struct CategoryTable {
    /// The maximum number of classes, and of categories in a column of dense rows.
    static let limit = 1_000

    private(set) var names = NameTable()
    /// The strings, as pointers into the text of the file.
    private(set) var fields: [CSVField] = unsafe []
    /// How often each string occurs.
    private(set) var counts: [Int] = []

    var count: Int { counts.count }
    var strings: [String] { unsafe fields.map { unsafe $0.string } }

    /// Whether any string might be another spelling of the same category; see `Spellings`.
    var hasOtherSpellings: Bool { unsafe contains { unsafe Spellings.mayVary($0.text) } }
    /// Whether any string changes in Unicode's composed form (NFC), as a letter with a separate accent does.
    var hasDecomposedAccents: Bool { unsafe contains { unsafe Spellings.isDecomposed($0.text) } }
    /// Whether all strings are spellings of true and false, such as `True` or `0`.
    var areTruthValues: Bool { Spellings.areTruthValues((0..<count).lazy.map { names[$0] }) }

    /// The names of the categories, with different spellings of the same string merged.
    func codes(composingAccents: Bool = true) -> NameTable {
        let composes = composingAccents && hasDecomposedAccents
        guard composes || hasOtherSpellings else { return names }
        return NameTable(Spellings.distinct((0..<count).map { composes ? Spellings.composed(names[$0]) : names[$0] }))
    }

    /// Counts a string, which must not be empty. Returns its number, and whether it is new.
    @inline(__always) mutating func number(of field: CSVField, times: Int = 1) -> (number: Int, isNew: Bool) {
        let (number, isNew) = unsafe names.number(NameTable.key(field.text.baseAddress!, field.text.count), field.text)
        if isNew {
            unsafe fields.append(field)
            counts.append(0)
        }
        counts[Int(number)] += times
        return (Int(number), isNew)
    }

    /// Whether any string satisfies a condition. The condition is called on several threads at once.
    func contains(where isChosen: (CSVField) -> Bool) -> Bool {
        Blocks.firstIndex(of: count, length: Blocks.shortLength) { unsafe isChosen(fields[$0]) } != nil
    }

    /// The number of strings that satisfy a condition. The condition is called on several threads at once.
    func matches(where isChosen: (CSVField) -> Bool) -> Int {
        Blocks.matches(of: count, length: Blocks.shortLength) { unsafe isChosen(fields[$0]) }
    }

    /// Merges the tables of consecutive parts of a column. Also returns, for each part, the new numbers of its strings.
    static func merging(_ parts: [CategoryTable]) -> (table: CategoryTable, numbers: [[UInt32]]) {
        if parts.count == 1 { return (parts[0], [Array(0..<UInt32(parts[0].count))]) }
        let names = MergedNames(parts.map(\.names.list))
        let table = unsafe counting(
            Blocks.concatenated(parts.map { unsafe $0.fields }), times: Blocks.concatenated(parts.map(\.counts)), names)
        return (table, names.numbersByList)
    }

    /// Returns the table with each string replaced, and the new number of each string. Strings that become equal are
    /// merged.
    func replacingTexts(_ replace: (_ number: Int, CSVField) -> CSVField) -> (table: CategoryTable, numbers: [UInt32]) {
        let replaced = unsafe Blocks.elements(of: count, length: Blocks.shortLength) { unsafe replace($0, fields[$0]) }
        let names = MergedNames([NameList(count: count) { unsafe $1.append(contentsOf: replaced[$0].text) }])
        return (unsafe Self.counting(replaced, times: counts, names), names.numbers)
    }

    /// Builds the table of `fields`, among which strings may repeat. Field k occurs `times[k]` times, and has the
    /// number `names.numbers[k]` in the new table.
    private static func counting(_ fields: [CSVField], times: [Int], _ names: MergedNames) -> CategoryTable {
        let firstOccurrences = names.firsts
        let numbers = names.numbers
        var table = CategoryTable()
        table.names = names.table
        unsafe table.fields = Blocks.elements(of: firstOccurrences.count) { unsafe fields[firstOccurrences[$0]] }
        table.counts = Blocks.elements(of: firstOccurrences.count) { _ in 0 }
        unsafe table.counts.withUnsafeMutableBufferPointer { counts in
            guard let counts = counts.baseAddress else { return }
            Blocks.forEach(of: times.count, length: Blocks.shortLength) { block in
                // Relaxed ordering suffices: the end of the loop orders the additions.
                for k in block { unsafe (counts + Int(numbers[k])).atomic.pointee.add(times[k], ordering: .relaxed) }
            }
        }
        return table
    }

    /// Whether all strings are hexadecimal IDs of the same length, at least 8. Some of these look like numbers:
    /// `5939e862`.
    var areHexCodes: Bool {
        guard let length = unsafe fields.first?.text.count, length >= 8 else { return false }
        // A byte below the range wraps around to a large value. Setting bit 0x20 makes a letter lowercase.
        func isDigit(_ byte: UInt8) -> Bool { byte &- UInt8(ascii: "0") < 10 }
        func isHexLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- UInt8(ascii: "a") < 6 }
        func isCode(_ field: CSVField) -> Bool {
            unsafe field.text.count == length && field.text.allSatisfy { isDigit($0) || isHexLetter($0) }
        }
        if unsafe contains(where: { unsafe !isCode($0) }) { return false }
        // If over three quarters have only digits, the few with letters are more likely typing errors.
        return unsafe 4 * matches { unsafe $0.text.allSatisfy(isDigit) } <= 3 * count
    }

    /// Counts how many of the strings are numbers. `base` is the start of the file's text.
    func tally(_ syntax: CSVSyntax, base: UnsafePointer<UInt8>) -> FieldTally {
        var tally = FieldTally()
        for k in 0..<count {
            unsafe tally.count(fields[k], times: counts[k], at: fields[k].text.baseAddress! - base, syntax)
        }
        return tally
    }
}
