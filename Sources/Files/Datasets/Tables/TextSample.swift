// Examines the first lines of a text to find what separates their fields. The reading thread uses this code.

internal import Platform

/// The possible separators of fields, in the order in which they are tried.
enum FieldSeparator: Int, CaseIterable {
    case tab, semicolon, bar, comma, colon
    /// Runs of blanks and tabs.
    case blanks

    /// The byte of the separator; a blank for runs of blanks.
    var byte: UInt8 {
        switch self {
        case .tab: UInt8(ascii: "\t")
        case .semicolon: UInt8(ascii: ";")
        case .bar: UInt8(ascii: "|")
        case .comma: UInt8(ascii: ",")
        case .colon: UInt8(ascii: ":")
        case .blanks: UInt8(ascii: " ")
        }
    }
}

/// The first 1,000 lines of a text, or fewer if they are long.
struct TextSample {
    /// A line without its newline. A newline in quotes does not end it.
    struct Line {
        var range = 0..<0
        /// How often each `FieldSeparator` occurs outside quotes. For blanks, it is the number of gaps between words.
        var counts = [Int](repeating: 0, count: FieldSeparator.allCases.count)
        /// Whether the line has only blanks and separators.
        var isBare = true
        /// Whether the line begins with `#` or `%`.
        var isComment = false

        func count(of separator: FieldSeparator) -> Int { counts[separator.rawValue] }
    }

    private(set) var lines: [Line] = []
    /// Whether `lines` are all lines of the text.
    let isWhole: Bool

    private static let mostLines = 1_000
    private static let mostBytes = 1 << 20

    /// Examines the text from `start` on. The first line is included even if it is very long.
    init(_ text: UnsafeBufferPointer<UInt8>, from start: Int = 0) {
        var position = start
        while position < text.count && lines.count < Self.mostLines && position - start < Self.mostBytes {
            let line = unsafe Self.line(text, from: position)
            lines.append(line)
            position = line.range.upperBound + 1
        }
        isWhole = position >= text.count
    }

    private static func line(_ text: UnsafeBufferPointer<UInt8>, from start: Int) -> Line {
        var line = Line()
        var isQuoted = false
        // A quote opens a quoted field only at the start of a field.
        var beginsField = true
        var k = start
        while k < text.count {
            let byte = unsafe text[k]
            if isQuoted {
                if byte == UInt8(ascii: "\"") { isQuoted = false }
                k += 1
                continue
            }
            if byte == UInt8(ascii: "\n") { break }
            k += 1
            // Test for letters first, because most bytes of a text are letters. The mask makes them uppercase. The test
            // also passes other bytes above `A`, of which only the bar is a separator.
            if byte > UInt8(ascii: "|") || ((byte & 0xDF) >= UInt8(ascii: "A") && byte != UInt8(ascii: "|")) {
                beginsField = false
                line.isBare = false
                continue
            }
            switch byte {
            case UInt8(ascii: "\t"): line.counts[FieldSeparator.tab.rawValue] += 1
            case UInt8(ascii: ";"): line.counts[FieldSeparator.semicolon.rawValue] += 1
            case UInt8(ascii: "|"): line.counts[FieldSeparator.bar.rawValue] += 1
            case UInt8(ascii: ","): line.counts[FieldSeparator.comma.rawValue] += 1
            case UInt8(ascii: ":"): line.counts[FieldSeparator.colon.rawValue] += 1
            case UInt8(ascii: " "), UInt8(ascii: "\r"): break
            case UInt8(ascii: "\"") where beginsField:
                isQuoted = true
                line.isBare = false
                continue
            default:
                if line.isBare && (byte == UInt8(ascii: "#") || byte == UInt8(ascii: "%")) { line.isComment = true }
                beginsField = false
                line.isBare = false
                continue
            }
            beginsField = true
        }
        line.range = start..<k
        line.counts[FieldSeparator.blanks.rawValue] = unsafe max(0, BlankRuns.words(in: text, line.range) - 1)
        return line
    }

    /// Removes the last line if it may be incomplete, because it reaches `end`, where the text was cut off. The line is
    /// kept if it is the only row.
    mutating func removeLine(endingAt end: Int) {
        guard lines.last?.range.upperBound == end, lines.dropLast().contains(where: { !$0.isBare && !$0.isComment })
        else { return }
        lines.removeLast()
    }

    /// The lines that may be rows or column names.
    var rows: [Line] {
        let lines = lines.filter { !$0.isBare }
        let rows = lines.filter { !$0.isComment }
        // If all lines begin with `#` or `%`, they are not comments but data, such as colours or tags.
        return rows.isEmpty ? lines : rows
    }

    /// Returns the separator that splits all lines into equally many fields (at least two), and that number of fields.
    ///
    /// Lines above the table, such as a title, may have other numbers of fields. If several separators fit, the one
    /// that needs the fewest such exceptions wins. If none fits, the result is the separator on which most lines agree,
    /// or nil.
    func separator(in text: UnsafeBufferPointer<UInt8>) -> (separator: FieldSeparator, fields: Int)? {
        let rows = rows
        guard let last = rows.last else { return nil }
        // The table is the lines at the end that have as many separators as the last one. `above` counts the others.
        var best: (separator: FieldSeparator, above: Int)?
        for separator in FieldSeparator.allCases where last.count(of: separator) > 0 {
            let count = last.count(of: separator)
            let above = rows.count - rows.reversed().prefix { $0.count(of: separator) == count }.count
            // Colons and spaces are common inside fields, so they count as the separator only if nothing else fits.
            if best != nil && (separator == .colon || separator == .blanks) { break }
            if let best, above >= best.above { continue }
            if above <= min(Self.mostLinesAbove, rows.count / 2) { best = (separator, above) }
        }
        if let best {
            let fields = last.count(of: best.separator) + 1
            if best.separator == .comma, last.count(of: .blanks) > 0,
                unsafe hasDecimalCommas(between: rows, text)
            {
                return (.blanks, last.count(of: .blanks) + 1)
            }
            return (best.separator, fields)
        }
        return unsafe Self.mostAgreed(rows) ?? Self.blanksBetweenNumbers(rows, text)
    }

    /// Whether `::` separates the fields. `found` is the result of `separator`.
    func hasDoubleColons(in text: UnsafeBufferPointer<UInt8>, found: FieldSeparator?) -> Bool {
        let rows = rows
        guard let first = rows.first, let last = rows.last else { return false }
        if unsafe Self.hasDoubleColons(text[first.range]) { return true }
        // The first line may be a title.
        return unsafe found == .colon && Self.hasDoubleColons(text[last.range])
    }

    static func hasDoubleColons(_ line: some Sequence<UInt8>) -> Bool {
        var previous: UInt8 = 0
        for byte in line {
            if byte == UInt8(ascii: ":") && previous == byte { return true }
            previous = byte
        }
        return false
    }

    /// The first separator, other than a colon, that occurs in the last row. It is the fallback if rows have different
    /// numbers of fields.
    var separatorOfLastRow: FieldSeparator? {
        guard let last = rows.last else { return nil }
        return FieldSeparator.allCases.first { $0 != .colon && last.count(of: $0) > 0 }
    }

    /// The greatest number of lines above a table that are skipped.
    static let mostLinesAbove = 10

    /// Whether all commas are decimal commas, as in `1,5 2,5 0`.
    private func hasDecimalCommas(between rows: [Line], _ text: UnsafeBufferPointer<UInt8>) -> Bool {
        // Samples the second half of the lines, to skip titles and column names.
        let sample = rows.suffix((rows.count + 1) / 2).prefix(50)
        let blanks = sample.first?.count(of: .blanks)
        // In a row `1 234,5` below the names `x,y`, the comma separates fields, and the blank separates thousands.
        if let first = rows.first, first.count(of: .blanks) != blanks,
            first.count(of: .comma) == sample.first?.count(of: .comma)
        {
            return false
        }
        return sample.allSatisfy { line in
            if line.count(of: .blanks) != blanks { return false }
            return unsafe text[line.range].split(whereSeparator: isSpace).allSatisfy { word in
                unsafe WrittenNumber(UnsafeBufferPointer(rebasing: word), decimal: .comma) != nil
            }
        }
    }

    /// Returns blanks as the separator if they split most rows into the same number of numeric fields. The reader then
    /// reports any line that differs.
    private static func blanksBetweenNumbers(_ rows: [Line], _ text: UnsafeBufferPointer<UInt8>)
        -> (separator: FieldSeparator, fields: Int)?
    {
        let median = rows.map { $0.count(of: .blanks) }.sorted()[rows.count / 2]
        guard median > 0, let row = rows.last(where: { $0.count(of: .blanks) == median }) else { return nil }
        func isNumber(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
            unsafe WrittenNumber(CSVField.trimmed(UnsafeBufferPointer(rebasing: bytes)), decimal: .point) != nil
        }
        // `1 036` is a single number.
        let line = unsafe text[row.range]
        let hasSeveralNumbers = unsafe !isNumber(line) && line.split(whereSeparator: isSpace).allSatisfy(isNumber)
        return hasSeveralNumbers ? (.blanks, median + 1) : nil
    }

    /// The separator, other than blanks, that splits the most rows into the same number of fields.
    private static func mostAgreed(_ rows: [Line]) -> (separator: FieldSeparator, fields: Int)? {
        var best: (separator: FieldSeparator, fields: Int, rows: Int)?
        for separator in FieldSeparator.allCases where separator != .blanks {
            var rowsByCount: [Int: Int] = [:]
            for row in rows { rowsByCount[row.count(of: separator), default: 0] += 1 }
            // Rows without this separator do not vote. Among equally common counts, the larger wins.
            rowsByCount[0] = nil
            guard let commonest = rowsByCount.max(by: { ($0.value, $0.key) < ($1.value, $1.key) }) else { continue }
            let (count, agreeingRows) = commonest
            if agreeingRows > (best?.rows ?? 0) { best = (separator, count + 1, agreeingRows) }
        }
        return best.map { ($0.separator, $0.fields) }
    }
}
