// Implements the syntax of CSV files: separator, decimal mark, missing values and quotes (RFC 4180).

internal import Glibc
internal import Platform

/// The separator, the decimal mark and the missing values of a CSV file.
struct CSVSyntax {
    let separator: UInt8
    /// The decimal mark of the file; nil if neither the options nor the first lines determine it. Individual columns
    /// may use another mark.
    let decimal: DecimalMark?
    /// The decimal mark of plain numbers.
    private let point: UInt8
    /// Additional fields that mean a missing value (`TableOptions.missing`).
    private let missing: Set<[UInt8]>
    /// The numbers among `missing`.
    let missingNumbers: [Double]
    let emptyRows: EmptyRows
    /// The columns in which words such as `NA` are categories.
    var literalColumns: Set<Int> = []

    private static let never: UInt8 = 0xFF

    init(separator: UInt8, decimal: DecimalMark?, missing: [String], emptyRows: EmptyRows = .skipped) {
        self.emptyRows = emptyRows
        self.separator = separator
        self.decimal = decimal
        point = (decimal ?? .point).byte
        self.missing = Set(missing.map { Array($0.utf8) })
        missingNumbers = missing.compactMap { Double($0) }
    }

    /// Whether a field means a missing value, according to `CSVField.isMissing` or to the options.
    func isMissing(_ field: CSVField) -> Bool {
        unsafe field.isMissing || !missing.isEmpty && missing.contains(Array(field.text))
    }

    /// Like `isMissing`, but a literal column has only the empty field and the words of the options.
    func isMissing(_ field: CSVField, in column: Int) -> Bool {
        guard unsafe isMissing(field) else { return false }
        return unsafe field.text.isEmpty || !literalColumns.contains(column) || missing.contains(Array(field.text))
    }

    /// The decimal mark of unquoted numbers. If the mark is also the field separator, unquoted numbers cannot contain
    /// it. The result is then 0xFF, which never occurs in UTF-8 text.
    var barePoint: UInt8 { point == separator ? Self.never : point }

    /// The value of a plain number, infinite beyond the range of Double; nil for any other field.
    func number(_ field: CSVField) -> Double? {
        unsafe Decimal.value(of: field.text, point: field.isQuoted ? point : barePoint)
    }

    /// Whether a field is a number in any notation.
    func looksNumeric(_ field: CSVField) -> Bool {
        unsafe number(field) != nil
            || DecimalMark.allCases.contains { unsafe WrittenNumber(field.text, decimal: $0) != nil }
    }

    /// Whether a field is the usual text for a number that is not finite: `inf`, `-Infinity`, `-nan`.
    func isUnbounded(_ field: CSVField) -> Bool {
        guard unsafe field.text.count < 10, let first = unsafe field.text.first else { return false }
        let isSigned = first == UInt8(ascii: "-") || first == UInt8(ascii: "+")
        let word = unsafe String(decoding: field.text.dropFirst(isSigned ? 1 : 0), as: UTF8.self)
        return ["inf", "infinity", "nan"].contains(word.lowercased())
    }
}

/// An error at a position of the text.
struct CSVFault: Error {
    /// Bytes from the start of the text.
    let position: Int
    let found: String
    let expected: String
}

/// A field without its quotes and the blanks around it.
@unsafe struct CSVField {
    let text: UnsafeBufferPointer<UInt8>
    var isQuoted = false
    /// Whether it contains doubled quotes.
    var hasQuotes = false

    /// The field as a string. A leading apostrophe that protects a formula from spreadsheets is removed.
    var string: String {
        let string = unsafe String(decoding: text, as: UTF8.self).restoringFormula
        if unsafe !hasQuotes { return string }
        return string.split(separator: "\"\"", omittingEmptySubsequences: false).joined(separator: "\"")
    }

    /// `InputError.expected` in errors about bytes that are not text.
    static let encoding = "text in UTF-8"

    /// A description of why the bytes are not valid text; nil if they are valid. Invalid bytes are refused, because
    /// decoding would map different invalid fields to the same string.
    var fault: String? {
        if unsafe text.contains(0) { return "a zero byte" }
        return unsafe String(validating: text, as: UTF8.self) == nil ? "text that is not UTF-8" : nil
    }

    /// Whether the field is empty, `NA`, `N/A`, `NaN`, `null` or `?`, in upper or lower case.
    var isMissing: Bool {
        if unsafe text.isEmpty { return true }
        if unsafe text.count > 4 || text[0] | 0x20 != UInt8(ascii: "n") && text[0] != UInt8(ascii: "?") { return false }
        return unsafe ["na", "n/a", "nan", "null", "?"].contains(String(decoding: text, as: UTF8.self).lowercased())
    }

    /// The text without the blanks around it.
    static func trimmed(_ text: UnsafeBufferPointer<UInt8>) -> UnsafeBufferPointer<UInt8> {
        let isBlank = { isSpace($0) || $0 == UInt8(ascii: "\n") }
        guard let first = unsafe text.firstIndex(where: { !isBlank($0) }),
            let last = unsafe text.lastIndex(where: { !isBlank($0) })
        else { return unsafe UnsafeBufferPointer(start: nil, count: 0) }
        return unsafe UnsafeBufferPointer(rebasing: text[first...last])
    }
}

/// A position in the text, from which fields are read one by one.
@unsafe struct CSVCursor {
    /// The start of the whole text, from which the positions of faults count.
    let base: UnsafePointer<UInt8>
    /// The end of a record or of the text. 32 bytes from here must be readable, and no digit may follow the end of the
    /// text.
    let end: UnsafePointer<UInt8>
    let separator: UInt8
    var p: UnsafePointer<UInt8>
    /// The number of bytes in the record at `p` if it is an empty row; otherwise 0.
    var emptyRowBytes = 0

    /// Whether a field ends at `q`. Moves `q` past a carriage return before a newline.
    @inline(__always) static func endsField(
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

    /// Moves to the start of the next record. Returns false at the end of the text.
    ///
    /// Lines with only blanks and separators are skipped, unless `emptyRows` counts them as rows. If the cursor stops
    /// at an empty row, the caller must call `skipEmptyRow`.
    mutating func startRecord(keeping emptyRows: EmptyRows = .skipped) -> Bool {
        while unsafe p < end {
            let byte = unsafe p[0]
            if unsafe byte != separator && byte != UInt8(ascii: "\n") && !isSpace(byte) { return true }
            guard let line = unsafe Self.bareLine(p, end, separator) else { return true }
            if unsafe emptyRows.includes(line, separator: separator) {
                unsafe emptyRowBytes = line.count
                return true
            }
            unsafe p += line.count
        }
        return false
    }

    /// Moves past the record if it is an empty row; returns whether it is.
    @inline(__always) mutating func skipEmptyRow() -> Bool {
        if unsafe emptyRowBytes == 0 { return false }
        unsafe p += emptyRowBytes
        unsafe emptyRowBytes = 0
        return true
    }

    /// Returns the line at `p`, with its newline, if it has only separators and blanks. Spreadsheets write such lines
    /// below a table.
    @inline(never) private static func bareLine(
        _ p: UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>, _ separator: UInt8
    ) -> UnsafeBufferPointer<UInt8>? {
        var q = unsafe p
        while unsafe q < end && q[0] != UInt8(ascii: "\n") {
            if unsafe q[0] != separator && !isSpace(q[0]) { return nil }
            unsafe q += 1
        }
        return unsafe UnsafeBufferPointer(start: p, count: q - p + (q < end ? 1 : 0))
    }

    /// Moves past the separator or newline that ends a field. Returns true if that field was the last of its record.
    mutating func endRecord() -> Bool {
        if unsafe p >= end { return true }
        let isLast = unsafe p[0] == UInt8(ascii: "\n")
        unsafe p += 1
        return isLast
    }

    /// Reads the next field, quoted or not. Afterwards the cursor is at the separator, newline or end that follows the
    /// field.
    mutating func field() throws(CSVFault) -> CSVField {
        let start = unsafe p
        unsafe skipBlanks()
        if unsafe p < end && p[0] == UInt8(ascii: "\"") { return unsafe try quotedField(start) }
        let first = unsafe p
        var q = unsafe p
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
        while unsafe q > first && (isSpace(q[-1])) { unsafe q -= 1 }
        if unsafe bareReturn < q && bareReturn[0] == UInt8(ascii: "\r") {
            throw unsafe CSVFault(
                position: start - base, found: "a carriage return without a newline",
                expected: "lines that end with a newline, or with a carriage return and a newline")
        }
        return unsafe CSVField(text: UnsafeBufferPointer(start: first, count: q - first))
    }

    private mutating func quotedField(_ start: UnsafePointer<UInt8>) throws(CSVFault) -> CSVField {
        let first = unsafe p + 1
        var q = unsafe first
        var hasQuotes = false
        while true {
            guard let quote = unsafe memchr(q, 0x22, end - q) else {
                throw unsafe fault(start, "a quoted field without a closing quote")
            }
            let last = unsafe UnsafePointer(quote.assumingMemoryBound(to: UInt8.self))
            if unsafe last + 1 < end && last[1] == UInt8(ascii: "\"") {
                hasQuotes = true
                unsafe q = unsafe last + 2
                continue
            }
            unsafe p = unsafe last + 1
            unsafe skipBlanks()
            if unsafe !Self.endsField(&p, end, separator) {
                throw unsafe fault(start, "text after the closing quote of a field")
            }
            return unsafe CSVField(
                text: UnsafeBufferPointer(start: first, count: last - first), isQuoted: true, hasQuotes: hasQuotes)
        }
    }

    private mutating func skipBlanks() {
        while unsafe p < end && p[0] != separator && (p[0] == UInt8(ascii: " ") || p[0] == UInt8(ascii: "\t")) {
            unsafe p += 1
        }
    }

    private func fault(_ p: UnsafePointer<UInt8>, _ found: String) -> CSVFault {
        unsafe CSVFault(
            position: p - base, found: found,
            expected: "a quoted field, with quotes inside it doubled, up to a separator or the end of the line")
    }
}
