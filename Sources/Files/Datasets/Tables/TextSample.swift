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
        /// How often each `FieldSeparator` occurs outside quotes.
        var counts = [Int](repeating: 0, count: FieldSeparator.allCases.count)
        /// Whether the line has only blanks and separators.
        var isBare = true
        /// Whether the line begins with `#` or `%`.
        var isComment = false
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
            if byte > UInt8(ascii: "|") || byte & 0xDF >= 0x41 && byte != UInt8(ascii: "|") {
                // Test for letters first, because most bytes of a text are letters. The mask makes them uppercase.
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
        var best: (separator: FieldSeparator, above: Int)?
        for separator in FieldSeparator.allCases where last.counts[separator.rawValue] > 0 {
            let count = last.counts[separator.rawValue]
            let above = rows.count - rows.reversed().prefix { $0.counts[separator.rawValue] == count }.count
            // Colons and spaces are common inside fields, so they count as the separator only if nothing else fits.
            if best != nil && (separator == .colon || separator == .blanks) { break }
            if let best, above >= best.above { continue }
            if above <= min(Self.mostLinesAbove, rows.count / 2) { best = (separator, above) }
        }
        if let best {
            let fields = last.counts[best.separator.rawValue] + 1
            if best.separator == .comma, last.counts[FieldSeparator.blanks.rawValue] > 0,
                unsafe hasDecimalCommas(between: rows, text)
            {
                return (.blanks, last.counts[FieldSeparator.blanks.rawValue] + 1)
            }
            return (best.separator, fields)
        }
        return unsafe Self.mostAgreed(rows) ?? Self.blanksBetweenNumbers(rows, text)
    }

    /// Whether `::` separates the fields. `found` is the result of `separator`.
    func hasDoubleColons(in text: UnsafeBufferPointer<UInt8>, found: FieldSeparator?) -> Bool {
        let rows = rows
        // The first line may be a title.
        return [rows.first, found == .colon ? rows.last : nil].contains { line in
            line.map { unsafe Self.hasDoubleColons(text[$0.range]) } ?? false
        }
    }

    /// Whether a line has `::`.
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
        return FieldSeparator.allCases.first { $0 != .colon && last.counts[$0.rawValue] > 0 }
    }

    /// The greatest number of lines above a table that are skipped.
    static let mostLinesAbove = 10

    /// Whether all commas are decimal commas, as in `1,5 2,5 0`.
    private func hasDecimalCommas(between rows: [Line], _ text: UnsafeBufferPointer<UInt8>) -> Bool {
        // Samples the second half of the lines, to skip titles and column names.
        let sample = rows.suffix((rows.count + 1) / 2).prefix(50)
        let blanks = sample.first?.counts[FieldSeparator.blanks.rawValue]
        // In a row `1 234,5` below the names `x,y`, the comma separates fields, and the blank separates thousands.
        let comma = FieldSeparator.comma.rawValue
        if let first = rows.first, first.counts[FieldSeparator.blanks.rawValue] != blanks,
            first.counts[comma] == sample.first?.counts[comma]
        {
            return false
        }
        return sample.allSatisfy { line in
            if line.counts[FieldSeparator.blanks.rawValue] != blanks { return false }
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
        let blanks = FieldSeparator.blanks.rawValue
        let usual = rows.map { $0.counts[blanks] }.sorted()[rows.count / 2]
        guard usual > 0, let row = rows.last(where: { $0.counts[blanks] == usual }) else { return nil }
        func isNumber(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
            unsafe WrittenNumber(CSVField.trimmed(UnsafeBufferPointer(rebasing: bytes)), decimal: .point) != nil
        }
        // `1 036` is a single number.
        let line = unsafe text[row.range]
        return unsafe !isNumber(line) && line.split(whereSeparator: isSpace).allSatisfy(isNumber)
            ? (.blanks, usual + 1) : nil
    }

    /// The separator, other than blanks, that splits the most rows into the same number of fields.
    private static func mostAgreed(_ rows: [Line]) -> (separator: FieldSeparator, fields: Int)? {
        var best: (separator: FieldSeparator, fields: Int, rows: Int)?
        for separator in FieldSeparator.allCases where separator != .blanks {
            var byCount: [Int: Int] = [:]
            for row in rows { byCount[row.counts[separator.rawValue], default: 0] += 1 }
            byCount[0] = nil
            guard let usual = byCount.max(by: { ($0.value, $0.key) < ($1.value, $1.key) }) else { continue }
            if usual.value > best?.rows ?? 0 { best = (separator, usual.key + 1, usual.value) }
        }
        return best.map { ($0.separator, $0.fields) }
    }
}
