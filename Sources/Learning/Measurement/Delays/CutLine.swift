// Recognises the last lines of logs whose programs were killed while they wrote.

internal import Platform

/// Removes the last line of a log, if it has no line break and seems incomplete. A number that has lost digits is still
/// a number, so only the lines above it can tell.
enum CutLine {
    /// The last line is compared with the lines in this many bytes at the end of the text.
    private static let tailBytes = 1 << 14

    /// Returns `text` without the lines that are cut off, and adds notes on them. It may be several joined logs.
    static func removed(from text: ArraySlice<UInt8>, name: String, notes: inout [String]) -> ArraySlice<UInt8> {
        let kept = withoutThoseBeforeHeaders(text, name: name, notes: &notes)
        let hadCutLines = kept.count < text.count
        guard hadCutLines,
            let end = kept.lastIndex(where: \.isLineBreak),
            end + 1 < kept.endIndex
        else { return withoutLast(kept, name: name, notes: &notes) }
        // Earlier logs were cut off, and the last one lacks its final line break. It was probably cut off, too.
        notes.append("\(name.printable): left out the last line, \(TableLine(bytes: kept[(end + 1)...]).shown), too")
        return kept[...end]
    }

    /// Removes the cut-off lines inside joined logs. `cat` puts the first line of the next log directly behind a line
    /// that is cut off. Line numbers do not change.
    private static func withoutThoseBeforeHeaders(_ text: ArraySlice<UInt8>, name: String, notes: inout [String])
        -> ArraySlice<UInt8>
    {
        guard let first = TableLine.all(in: text).first(where: { !$0.bytes.isEmpty }), isHeader(first) else {
            return text
        }
        let header = first.bytes
        var cut: [TableLine] = []
        TableLine.forEachWithLetters(in: text) { line in
            guard line.bytes.count > header.count, line.bytes.suffix(header.count) == header else { return }
            let beforeHeader = line.bytes.dropLast(header.count)
            let hasDigit = beforeHeader.contains { $0 >= UInt8(ascii: "0") && $0 <= UInt8(ascii: "9") }
            if hasDigit && !line.isComment { cut.append(TableLine(bytes: beforeHeader, number: line.number)) }
        }
        guard let example = cut.first else { return text }
        let more = cut.count > 1 ? ", and \(cut.count - 1) more" : ""
        notes.append(
            "\(name.printable): left out line \(example.number), \(example.shown)\(more); a line "
                + "without a line break before the next header may be cut off")
        var kept = [UInt8]()
        kept.reserveCapacity(text.count)
        var start = text.startIndex
        for line in cut {
            kept += text[start..<line.bytes.startIndex]
            start = line.bytes.endIndex
        }
        kept += text[start...]
        return kept[...]
    }

    /// Whether the line has a letter, and is a comment or has no numbers.
    private static func isHeader(_ line: TableLine) -> Bool {
        guard String(decoding: line.bytes, as: UTF8.self).contains(where: \.isLetter) else { return false }
        return line.isComment || line.fields(separator: line.separator).allSatisfy { Double($0) == nil }
    }

    /// Returns `text`, without its last line if that is clearly incomplete. Adds a note in that case, and also if the
    /// last number only may have lost digits.
    private static func withoutLast(_ text: ArraySlice<UInt8>, name: String, notes: inout [String]) -> ArraySlice<UInt8>
    {
        guard text.last?.isLineBreak != true else { return text }
        // The first line of the suffix may itself be cut off.
        let tail = text.suffix(tailBytes)
        let lines = Array(TableLine.all(in: tail).dropFirst(tail.count < text.count ? 1 : 0))
        let above = lines.dropLast().filter { !$0.isComment && !$0.bytes.isEmpty }
        guard let last = lines.last, !last.isComment, let separator = above.last?.separator else { return text }
        let fields = last.fields(separator: separator)
        let earlier = above.map { $0.fields(separator: separator) }
        // Empty if the last column has text.
        let lastColumn = earlier.compactMap { $0.last.flatMap(LogTable.number) }

        let value = fields.last.flatMap(LogTable.number)
        // In a short log, a faulty line is more likely a mistake, which the reader reports.
        let isLong = earlier.count { $0.contains { LogTable.number($0) != nil } } >= 20
        let lacksField = fields.count < earlier[earlier.count - 1].count
        let lacksLastValue = fields.last?.isEmpty == true && earlier.allSatisfy { $0.last?.isEmpty == false }
        // A lost digit divides a number by at least 10. Both tests below use 5, which leaves room for variation.
        let recentMinimum = lastColumn.suffix(20).min() ?? 0
        let lacksDigits = value.map { $0 < recentMinimum / 5 && recentMinimum >= 100 } ?? false
        if isLong, lacksField || lacksLastValue || lacksDigits {
            notes.append("\(name.printable): left out the last line, \(last.shown), which is cut off")
            return text[..<last.bytes.startIndex]
        }
        if let value, let maximum = lastColumn.max(), value > 0, value <= maximum / 5 + 1 {
            notes.append(
                "\(name.printable): the last line, \(last.shown), has no line break; "
                    + "if the program was killed, its last number may be cut off")
        }
        return text
    }
}
