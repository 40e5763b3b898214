// Decides which lines without any value are rows of a table.

/// Which lines without any value count as rows. All values of such a row are missing.
enum EmptyRows {
    /// None of them count. This is used for training.
    case skipped
    /// Lines such as `,,`.
    case withSeparator
    /// Empty lines, too: in a table of one column, they are its missing values.
    case withEmptyLines

    /// Whether a line that has only blanks and separators is a row.
    func includes(_ line: UnsafeBufferPointer<UInt8>, separator: UInt8) -> Bool {
        if self == .skipped { return false }
        if unsafe line.contains(separator) { return true }
        return unsafe self == .withEmptyLines
            && line.allSatisfy { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") }
    }

    /// Finds the end of the last row that has a value, and returns it with a note on the empty rows after it.
    /// Spreadsheets write such rows for cells that have formatting but no content.
    static func trimming(
        _ rows: Range<Int>, of text: UnsafeBufferPointer<UInt8>, separator: UInt8
    ) -> (end: Int, note: String?) {
        func isValue(_ byte: UInt8) -> Bool { byte != separator && byte != UInt8(ascii: "\n") && !isSpace(byte) }
        let last = unsafe text[rows].lastIndex(where: isValue)
        let end = last.map { unsafe min(rows.upperBound, endOfLine(in: text, from: $0)) } ?? rows.lowerBound
        let count = unsafe text[end...].split(separator: UInt8(ascii: "\n")).count { line in
            unsafe line.contains(separator) && !line.contains(where: isValue)
        }
        if count == 0 { return (end, nil) }
        return (end, "left out: \(count) empty row\(count == 1 ? "" : "s") at the end")
    }
}
