// Decides which lines without any value are rows of a table.

internal import Platform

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

    /// Finds the end of the last row. Blank lines after it are not rows, even in a table of one column.
    static func end(of rows: Range<Int>, in text: UnsafeBufferPointer<UInt8>, separator: UInt8) -> Int {
        func isContent(_ byte: UInt8) -> Bool { byte == separator || (byte != UInt8(ascii: "\n") && !isSpace(byte)) }
        let last = unsafe text[rows].lastIndex(where: isContent)
        return last.map { unsafe min(rows.upperBound, endOfLine(in: text, from: $0)) } ?? rows.lowerBound
    }
}
