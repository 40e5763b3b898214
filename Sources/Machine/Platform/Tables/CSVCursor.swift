// Splits the records of tables, logs and all other CSV files into fields (RFC 4180).

internal import Glibc

/// Whether a byte is a space, a tab or a carriage return, which may separate the parts of a line.
@inlinable @inline(__always) package func isSpace(_ byte: UInt8) -> Bool {
    byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") || byte == UInt8(ascii: "\r")
}

/// An error at a position of the text.
@usableFromInline package struct CSVFault: Error {
    /// Bytes from the start of the text.
    package let position: Int
    package let found: String
    package let expected: String

    @usableFromInline package init(position: Int, found: String, expected: String) {
        self.position = position
        self.found = found
        self.expected = expected
    }
}

/// A field without its quotes and the blanks around it.
@usableFromInline @unsafe package struct CSVField {
    @usableFromInline package let text: UnsafeBufferPointer<UInt8>
    @usableFromInline package let isQuoted: Bool
    /// Whether `text` contains doubled quotes, each of which stands for one quote.
    @usableFromInline package let hasDoubledQuotes: Bool

    @inlinable package init(text: UnsafeBufferPointer<UInt8>, isQuoted: Bool = false, hasDoubledQuotes: Bool = false) {
        unsafe self.text = unsafe text
        unsafe self.isQuoted = isQuoted
        unsafe self.hasDoubledQuotes = hasDoubledQuotes
    }

    /// The field as a string. A leading apostrophe that protects a formula from spreadsheets is removed.
    package var string: String {
        let string = unsafe String(decoding: text, as: UTF8.self).restoringFormula
        if unsafe !hasDoubledQuotes { return string }
        return string.split(separator: "\"\"", omittingEmptySubsequences: false).joined(separator: "\"")
    }
}

/// A position in the text, from which fields are read one by one. The readers of tables call it for most fields, so it
/// is inlinable.
@usableFromInline @unsafe package struct CSVCursor {
    /// The start of the whole text, from which the positions of faults count.
    @usableFromInline package let base: UnsafePointer<UInt8>
    /// The end of a record or of the text. The byte here must be readable. If numbers are parsed, 32 bytes from here
    /// must be readable, and no digit may follow the text.
    @usableFromInline package let end: UnsafePointer<UInt8>
    @usableFromInline package let separator: UInt8
    /// The next byte to read.
    @usableFromInline package var p: UnsafePointer<UInt8>
    /// The length of the record at `p` if it has only blanks and separators, but counts as a row; otherwise 0. The
    /// readers of tables set it in `startRecord`.
    @usableFromInline package var emptyRowBytes: Int

    @inlinable package init(
        base: UnsafePointer<UInt8>, end: UnsafePointer<UInt8>, separator: UInt8, p: UnsafePointer<UInt8>
    ) {
        unsafe self.base = unsafe base
        unsafe self.end = unsafe end
        unsafe self.separator = separator
        unsafe self.p = unsafe p
        unsafe emptyRowBytes = 0
    }

    /// Whether a field ends at `q`. Moves `q` past a carriage return before a newline.
    @inlinable @inline(__always) package static func endsField(
        _ q: inout UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>, _ separator: UInt8
    ) -> Bool {
        let byte = unsafe q[0]
        if byte == separator || byte == UInt8(ascii: "\n") { return true }
        if unsafe q >= end { return true }
        if unsafe byte == UInt8(ascii: "\r") && (q[1] == UInt8(ascii: "\n") || q + 1 >= end) {
            unsafe q += 1
            return true
        }
        return false
    }

    /// Moves past the separator or newline that ends a field. Returns true if that field was the last of its record.
    @inlinable package mutating func endRecord() -> Bool {
        if unsafe p >= end { return true }
        let isLast = unsafe p[0] == UInt8(ascii: "\n")
        unsafe p += 1
        return isLast
    }

    /// Reads the next field, quoted or not. Afterwards the cursor is at the separator, newline or end that follows the
    /// field.
    @inlinable package mutating func field() throws(CSVFault) -> CSVField {
        let start = unsafe p
        unsafe skipBlanks()
        if unsafe p < end && p[0] == UInt8(ascii: "\"") { return unsafe try quotedField(start) }
        let textStart = unsafe p
        var q = unsafe p
        // The last carriage return that no newline follows. If there is none, this points to another byte.
        var bareReturn = unsafe p
        while unsafe !Self.endsField(&q, end, separator) {
            if unsafe q[0] == UInt8(ascii: "\"") {
                throw unsafe fault(start, "a quote inside a field without quotes")
            }
            if unsafe q[0] == UInt8(ascii: "\r") { unsafe bareReturn = unsafe q }
            unsafe q += 1
        }
        unsafe p = unsafe q
        // Leave out blanks and a carriage return at the end.
        while unsafe q > textStart && (isSpace(q[-1])) { unsafe q -= 1 }
        if unsafe bareReturn < q && bareReturn[0] == UInt8(ascii: "\r") {
            throw unsafe CSVFault(
                position: start - base, found: "a carriage return without a newline",
                expected: "lines that end with a newline, or with a carriage return and a newline")
        }
        return unsafe CSVField(text: UnsafeBufferPointer(start: textStart, count: q - textStart))
    }

    /// Reads the field whose opening quote is at `p`. Errors point to `start`.
    @usableFromInline mutating func quotedField(_ start: UnsafePointer<UInt8>) throws(CSVFault) -> CSVField {
        let textStart = unsafe p + 1
        var q = unsafe textStart
        var hasDoubledQuotes = false
        let quoteInASCII: Int32 = 0x22
        while true {
            guard let quote = unsafe memchr(q, quoteInASCII, end - q) else {
                throw unsafe fault(start, "a quoted field without a closing quote")
            }
            let quoteAt = unsafe UnsafePointer(quote.assumingMemoryBound(to: UInt8.self))
            if unsafe quoteAt + 1 < end && quoteAt[1] == UInt8(ascii: "\"") {
                hasDoubledQuotes = true
                unsafe q = unsafe quoteAt + 2
                continue
            }
            unsafe p = unsafe quoteAt + 1
            unsafe skipBlanks()
            if unsafe !Self.endsField(&p, end, separator) {
                throw unsafe fault(start, "text after the closing quote of a field")
            }
            return unsafe CSVField(
                text: UnsafeBufferPointer(start: textStart, count: quoteAt - textStart), isQuoted: true,
                hasDoubledQuotes: hasDoubledQuotes)
        }
    }

    @inlinable mutating func skipBlanks() {
        while unsafe p < end && p[0] != separator && (p[0] == UInt8(ascii: " ") || p[0] == UInt8(ascii: "\t")) {
            unsafe p += 1
        }
    }

    @usableFromInline func fault(_ p: UnsafePointer<UInt8>, _ found: String) -> CSVFault {
        unsafe CSVFault(
            position: p - base, found: found,
            expected: "a quoted field, with quotes inside it doubled, up to a separator or the end of the line")
    }
}
