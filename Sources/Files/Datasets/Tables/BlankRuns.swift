// Replaces `::` or runs of blanks between fields with tabs. The reading thread calls it, and all cores copy.

internal import Glibc
package import Platform

/// A copy of a text in which a single tab separates fields. Line numbers are unchanged.
@safe package final class BlankRuns {
    private let buffer: PageBuffer<UInt8>
    private let count: Int

    /// The number of zero bytes after the end of the text, for parsers that read ahead.
    private static let readAhead = 64
    private static let pieceBytes = 256 << 10

    /// The copy, which is valid as long as `self` exists.
    package var text: UnsafeBufferPointer<UInt8> { unsafe UnsafeBufferPointer(start: buffer.pointer, count: count) }

    private static func isBlankByte(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }

    /// The number of words in a line. A quoted string counts as one word.
    static func words(in text: UnsafeBufferPointer<UInt8>, _ range: Range<Int>) -> Int {
        var count = 0
        var followsBlank = true
        var isQuoted = false
        var lastQuote: Int?
        let endsWithReturn = range.last.map { unsafe text[$0] == UInt8(ascii: "\r") } ?? false
        for k in endsWithReturn ? range.dropLast() : range {
            let byte = unsafe text[k]
            // A quote counts at the start of a word, at the end of quoted text, and as the second of a doubled quote.
            if byte == UInt8(ascii: "\"") && (followsBlank || isQuoted || lastQuote == k - 1) {
                isQuoted.toggle()
                lastQuote = k
            }
            let isSeparator = !isQuoted && isBlankByte(byte)
            if followsBlank && !isSeparator { count += 1 }
            followsBlank = isSeparator
        }
        return count
    }

    /// Copies the text. Each run of blanks and tabs becomes one tab, or nothing at the start or end of a line.
    package convenience init(_ text: UnsafeBufferPointer<UInt8>) throws(InputError) {
        // A quoted field may continue in the next line, so a text with quotes is processed as one piece.
        let hasQuoteByBlock = Blocks.map(of: text.count, length: Self.pieceBytes) { block in
            unsafe memchr(text.baseAddress! + block.lowerBound, Int32(UInt8(ascii: "\"")), block.count) != nil
        }
        let pieceBytes = hasQuoteByBlock.contains(true) ? text.count : Self.pieceBytes
        unsafe try self.init(text, pieceBytes: pieceBytes, Self.copyRuns)
    }

    /// Copies the text with a tab for each `::`.
    convenience init(doubleColonsIn text: UnsafeBufferPointer<UInt8>) throws(InputError) {
        unsafe try self.init(text, pieceBytes: Self.pieceBytes, Self.copyColons)
    }

    /// Cuts the text into pieces of whole lines, and copies them in parallel. `copy` writes one piece, and returns its
    /// new length. No piece grows, so each is written at its old offset, and the gaps are closed afterwards.
    private init(
        _ text: UnsafeBufferPointer<UInt8>, pieceBytes: Int,
        _ copy: (UnsafeBufferPointer<UInt8>, UnsafeMutablePointer<UInt8>) -> Int
    ) throws(InputError) {
        var buffer = try PageBuffer<UInt8>(count: text.count + Self.readAhead)
        let target = unsafe buffer.pointer
        var bounds = [0]
        while let start = bounds.last, start < text.count {
            let newline = unsafe text[min(start + pieceBytes, text.count)...].firstIndex(of: UInt8(ascii: "\n"))
            bounds.append(newline.map { $0 + 1 } ?? text.count)
        }
        let written = Blocks.elements(of: bounds.count - 1, length: 1) { k in
            let length = unsafe copy(UnsafeBufferPointer(rebasing: text[bounds[k]..<bounds[k + 1]]), target + bounds[k])
            return bounds[k]..<bounds[k] + length
        }
        let count = unsafe Blocks.closeGaps(between: written, in: target).last?.upperBound ?? 0
        unsafe (target + count).update(repeating: 0, count: Self.readAhead)
        try buffer.resize(to: count + Self.readAhead)
        self.buffer = buffer
        self.count = count
    }

    /// Copies `text` with one tab for each run of blanks between fields. Returns the number of bytes written.
    private static func copyRuns(_ text: UnsafeBufferPointer<UInt8>, _ target: UnsafeMutablePointer<UInt8>) -> Int {
        var count = 0
        var isQuoted = false
        // Blanks have followed a field. The tab is written only if another field follows.
        var isTabPending = false
        var isAtLineStart = true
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
                isTabPending = false
                isAtLineStart = true
                continue
            }
            if !isQuoted && Self.isBlankByte(byte) {
                isTabPending = !isAtLineStart
                continue
            }
            // Quoted text opens only at the start of a field. A doubled quote closes it and opens it again.
            let beginsField = isAtLineStart || isTabPending
            if byte == UInt8(ascii: "\"") && (beginsField || isQuoted || lastQuote == k - 1) {
                isQuoted.toggle()
                lastQuote = k
            }
            if isTabPending {
                unsafe target[count] = UInt8(ascii: "\t")
                count += 1
                isTabPending = false
            }
            isAtLineStart = false
            unsafe target[count] = byte
            count += 1
        }
        return count
    }

    private static func copyColons(_ text: UnsafeBufferPointer<UInt8>, _ target: UnsafeMutablePointer<UInt8>) -> Int {
        let colon = UInt8(ascii: ":")
        var count = 0
        var k = 0
        while k < text.count {
            let isDouble = unsafe text[k] == colon && k + 1 < text.count && text[k + 1] == colon
            unsafe target[count] = isDouble ? UInt8(ascii: "\t") : text[k]
            count += 1
            k += isDouble ? 2 : 1
        }
        return count
    }
}
