// Recognises the last lines of logs whose programs were killed while they wrote.

internal import Platform

/// The last line of a log, if it has no line break and may be incomplete. A number that has lost digits is still a
/// number, so only the lines above it can tell.
enum CutLine {
    /// Returns `text` without the lines that are cut off, and adds notes on them. It may be several joined logs.
    static func removed(from text: ArraySlice<UInt8>, name: String, notes: inout [String]) -> ArraySlice<UInt8> {
        let kept = withoutThoseBeforeHeaders(text, name: name, notes: &notes)
        guard kept.count < text.count,
            let end = kept.lastIndex(where: { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }),
            end + 1 < kept.endIndex
        else { return withoutLast(kept, name: name, notes: &notes) }
        // The other workers were killed, so the last one probably was, too.
        notes.append("\(name.printable): left out the last line, \(TableLine(bytes: kept[(end + 1)...]).shown), too")
        return kept[...end]
    }

    /// Removes the cut-off lines inside joined logs. `cat` puts the first line of the next log directly behind a line
    /// that is cut off. Line numbers do not change.
    private static func withoutThoseBeforeHeaders(_ text: ArraySlice<UInt8>, name: String, notes: inout [String])
        -> ArraySlice<UInt8>
    {
        guard let first = TableLine.all(in: text).first(where: { !$0.bytes.isEmpty }),
            String(decoding: first.bytes, as: UTF8.self).contains(where: \.isLetter),
            first.isComment || first.fields(separator: first.separator).allSatisfy({ Double($0) == nil })
        else { return text }
        let header = first.bytes
        let cut = TableLine.all(in: text).compactMap { line -> TableLine? in
            guard line.bytes.count > header.count, line.bytes.suffix(header.count) == header else { return nil }
            let beforeHeader = line.bytes.dropLast(header.count)
            let hasDigit = beforeHeader.contains { $0 &- UInt8(ascii: "0") < 10 }
            return hasDigit && !line.isComment ? TableLine(bytes: beforeHeader, number: line.number) : nil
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

    /// Returns `text`, without its last line if that is clearly incomplete. Adds a note in that case, and also if the
    /// last number only may have lost digits.
    private static func withoutLast(_ text: ArraySlice<UInt8>, name: String, notes: inout [String]) -> ArraySlice<UInt8>
    {
        guard text.last != UInt8(ascii: "\n"), text.last != UInt8(ascii: "\r") else { return text }
        // The first line of the suffix may itself be cut off.
        let tail = text.suffix(1 << 14)
        let lines = Array(TableLine.all(in: tail).dropFirst(tail.count < text.count ? 1 : 0))
        let above = lines.dropLast().filter { !$0.isComment && !$0.bytes.isEmpty }
        guard let last = lines.last, !last.isComment, let separator = above.last?.separator else { return text }
        let fields = last.fields(separator: separator)
        let earlier = above.map { $0.fields(separator: separator) }
        let numbers = earlier.compactMap { $0.last.flatMap(LogTable.number) }
        guard let least = numbers.suffix(20).min(), let most = numbers.max() else { return text }

        let value = fields.last.flatMap(LogTable.number)
        // In a short log, a faulty line is more likely a mistake, which the reader reports.
        let isLong = numbers.count >= 20
        let lacksField =
            fields.count < earlier[earlier.count - 1].count
            || fields.last?.isEmpty == true && earlier.allSatisfy { $0.last?.isEmpty == false }
        let lacksDigits = value.map { $0 < least / 5 && least >= 100 } ?? false
        if isLong, lacksField || lacksDigits {
            notes.append("\(name.printable): left out the last line, \(last.shown), which is cut off")
            return text[..<last.bytes.startIndex]
        }
        // With one more digit, the number would be at least ten times as large.
        if let value, value > 0, value <= most / 5 + 1 {
            notes.append(
                "\(name.printable): the last line, \(last.shown), has no line break; "
                    + "if the program was killed, its last number may be cut off")
        }
        return text
    }
}
