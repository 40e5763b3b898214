// Tells LIBSVM text, tables and ratings apart by their first lines.

internal import Platform

/// Detects the format of a text by a majority vote of its first lines, so that a title or an unusual row cannot mislead
/// it.
package struct TextFormat {
    package let format: DataFormat
    /// Whether the sample was the whole text or had enough complete rows. If not, more bytes may change `format`.
    let isCertain: Bool

    /// The number of rows that make the result certain. The vote also ends when one side leads by this many.
    private static let leastRows = 25

    /// Examines the first bytes of a text. Unless `isWhole`, they may end in the middle of a line. `isNamedTable` means
    /// that the file's name ends in `.csv` or `.tsv`.
    package init(head: [UInt8], isWhole: Bool, isNamedTable: Bool) {
        // Data with a zero byte are not text, so their lines cannot vote.
        if head.contains(0) {
            format = isNamedTable ? .csv : .libsvm
            isCertain = true
            return
        }
        (format, isCertain) = unsafe head.withUnsafeBufferPointer { head in
            var sample = unsafe TextSample(head)
            if !isWhole { sample.removeLine(endingAt: head.count) }
            let rows = sample.lines.count { !$0.isBare && !$0.isComment }
            let isCertain = isWhole || rows >= Self.leastRows
            // The first 256 bytes of a line are enough to classify it, however wide the rows are.
            let lines = sample.rows.map { unsafe Array(head[$0.range.prefix(256)]) }
            if Self.areRatings(lines) { return (.ratings, isCertain) }
            if isNamedTable { return (.csv, true) }
            let isTable = unsafe !Self.areSparse(lines) && sample.separator(in: head) != nil
            return (isTable ? .csv : .libsvm, isCertain)
        }
    }

    /// Whether the lines are ratings separated by `::`. At least half of the lines must have `::` in their first field.
    ///
    /// An ordinary table may also have `::` in its first column, as in `std::map`. So the result is false if the first
    /// line has no `::` there and all lines share another separator.
    private static func areRatings(_ lines: [[UInt8]]) -> Bool {
        let separators = Array("\t,;|".utf8)
        func isRating(_ line: [UInt8]) -> Bool { TextSample.hasDoubleColons(line.prefix { !separators.contains($0) }) }
        guard let first = lines.first, 2 * lines.count(where: isRating) >= lines.count else { return false }
        return isRating(first) || !separators.contains { mark in lines.allSatisfy { $0.contains(mark) } }
    }

    /// Whether at least half of the lines are `LABEL INDEX:VALUE …`. Lines with only a label are not counted.
    private static func areSparse(_ lines: [[UInt8]]) -> Bool {
        var sparse = 0
        var others = 0
        for line in lines where abs(sparse - others) < leastRows {
            let tokens = line.prefix { $0 != UInt8(ascii: "#") }.split(whereSeparator: isSpace)
                .filter { !$0.starts(with: "qid:".utf8) }
            if isSparse(tokens) {
                sparse += 1
            } else if tokens.count != 1 || !isNumber(tokens[0]) {
                others += 1
            }
        }
        return sparse > 0 && sparse >= others
    }

    private typealias Token = ArraySlice<UInt8>

    private static func isNumber(_ token: Token) -> Bool { Double(String(decoding: token, as: UTF8.self)) != nil }

    /// Whether a line is `LABEL INDEX:VALUE …`, possibly with another token, such as a weight, before the first pair.
    private static func isSparse(_ tokens: [Token]) -> Bool {
        let secondAndThird = tokens.indices.dropFirst().prefix(2)
        guard let firstPair = secondAndThird.first(where: { isPair(tokens[$0], after: tokens[0]) }) else {
            return false
        }
        // A date and a time, such as `2023-05-04 10:00`, look like a label and a pair.
        if tokens.prefix(2).contains(where: isDate) { return false }
        // A time of day can also look like INDEX:VALUE, as in `7,lunch at 12:30` or `7 12:30 0.5`. So if all pairs
        // could be times, the line must consist of a numeric label and pairs only.
        let pairs = tokens[firstPair...].filter { $0.contains(UInt8(ascii: ":")) }
        guard pairs.allSatisfy({ WrittenDate(Array($0), isDayFirst: false) != nil }) else { return true }
        return isNumber(tokens[0]) && pairs.count == tokens.count - firstPair
    }

    /// Whether a token has one of `-/.` at least twice after its first byte, and neither a colon nor a comma.
    private static func isDate(_ token: Token) -> Bool {
        if token.contains(UInt8(ascii: ":")) || token.contains(UInt8(ascii: ",")) { return false }
        return "-/.".utf8.contains { mark in token.dropFirst().count { $0 == mark } > 1 }
    }

    /// Whether a token is INDEX:VALUE.
    ///
    /// A comma usually means that the line is CSV, as in `12:30,lunch`. The exception is a decimal comma in VALUE,
    /// after a numeric label. That token counts as a pair, so that the LIBSVM reader can report the comma as an error.
    private static func isPair(_ token: Token, after label: Token) -> Bool {
        let isDigit = { (byte: UInt8) in byte &- UInt8(ascii: "0") < 10 }
        guard token.first.map(isDigit) == true, token.contains(UInt8(ascii: ":")) else { return false }
        if !token.contains(UInt8(ascii: ",")) { return true }
        let value = token.drop(while: isDigit).dropFirst()
        let fraction = value.drop(while: isDigit)
        return !value.isEmpty && fraction.first == UInt8(ascii: ",") && fraction.dropFirst().allSatisfy(isDigit)
            && isNumber(label)
    }
}
