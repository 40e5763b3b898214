// Replaces `::` or runs of blanks between fields with tabs. The reading thread uses it.

internal import Platform

/// A copy of a text in which a single tab separates fields. Line numbers are unchanged.
@safe final class BlankRuns {
    private let buffer: PageBuffer<UInt8>
    private let count: Int

    /// The number of zero bytes after the end of the text, for parsers that read ahead.
    private static let readAhead = 64

    /// The copy, which is valid as long as `self` exists.
    var text: UnsafeBufferPointer<UInt8> { unsafe UnsafeBufferPointer(start: buffer.pointer, count: count) }

    private static func isBlankByte(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }

    /// The number of words, or of texts in quotes, in a line.
    static func words(in text: UnsafeBufferPointer<UInt8>, _ range: Range<Int>) -> Int {
        var count = 0
        var isBlank = true
        var isQuoted = false
        var lastQuote: Int?
        let last = range.last.map { unsafe text[$0] == UInt8(ascii: "\r") } ?? false
        for k in last ? range.dropLast() : range {
            let byte = unsafe text[k]
            if byte == UInt8(ascii: "\"") && (isBlank || isQuoted || lastQuote == k - 1) {
                (isQuoted, lastQuote) = (!isQuoted, k)
            }
            let isSeparator = !isQuoted && isBlankByte(byte)
            if isBlank && !isSeparator { count += 1 }
            isBlank = isSeparator
        }
        return count
    }

    /// Copies the text. Each run of blanks and tabs becomes one tab, or nothing at the start or end of a line.
    init(_ text: UnsafeBufferPointer<UInt8>) throws(InputError) {
        let buffer = try PageBuffer<UInt8>(count: text.count + Self.readAhead)
        let target = unsafe buffer.pointer
        var count = 0
        var isQuoted = false
        // Whether blanks have followed a field of this line.
        var isWaiting = false
        var isAtStart = true
        var lastQuote: Int?
        for k in text.indices {
            let byte = unsafe text[k]
            // Leaves out a carriage return at the end of a line.
            if unsafe byte == UInt8(ascii: "\r") && (k + 1 == text.count || text[k + 1] == UInt8(ascii: "\n")) {
                continue
            }
            if byte == UInt8(ascii: "\n") && !isQuoted {
                unsafe target[count] = byte
                count += 1
                (isWaiting, isAtStart) = (false, true)
                continue
            }
            if !isQuoted && Self.isBlankByte(byte) {
                isWaiting = !isAtStart
                continue
            }
            // A doubled quote closes the quoted text and opens it again.
            let toggles = byte == UInt8(ascii: "\"") && (isAtStart || isWaiting || isQuoted || lastQuote == k - 1)
            if toggles { (isQuoted, lastQuote) = (!isQuoted, k) }
            if isWaiting {
                unsafe target[count] = 9
                count += 1
                isWaiting = false
            }
            isAtStart = false
            unsafe target[count] = byte
            count += 1
        }
        self.buffer = buffer
        self.count = count
    }

    /// Copies the text with a tab for each `::`.
    init(doubleColonsIn text: UnsafeBufferPointer<UInt8>) throws(InputError) {
        let buffer = try PageBuffer<UInt8>(count: text.count + Self.readAhead)
        let target = unsafe buffer.pointer
        let colon = UInt8(ascii: ":")
        var (count, k) = (0, 0)
        while k < text.count {
            let isDouble = unsafe text[k] == colon && k + 1 < text.count && text[k + 1] == colon
            unsafe target[count] = isDouble ? 9 : text[k]
            count += 1
            k += isDouble ? 2 : 1
        }
        self.buffer = buffer
        self.count = count
    }
}
