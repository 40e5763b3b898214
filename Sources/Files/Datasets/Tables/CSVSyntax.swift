// Implements the syntax of CSV files: separator, decimal mark, missing values and empty rows.

internal import Platform

/// The separator, the decimal mark and the missing values of a CSV file.
struct CSVSyntax {
    let separator: UInt8
    /// The decimal mark of the file; nil if neither the options nor the first lines determine it. Individual columns
    /// may use another mark.
    let decimal: DecimalMark?
    /// The byte of the decimal mark in plain numbers, which have no thousands separator or unit. It may be a comma.
    private let point: UInt8
    /// Additional fields that mean a missing value (`TableOptions.missing`).
    private let missing: Set<[UInt8]>
    /// The numbers among `missing`.
    let missingNumbers: [Double]
    let emptyRows: EmptyRows
    /// The columns in which words such as `NA` are categories.
    var literalColumns: Set<Int> = []

    private static let absentByte: UInt8 = 0xFF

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

    /// Like `isMissing`, but in one of the `literalColumns`, only an empty field or a word of the options is missing.
    func isMissing(_ field: CSVField, in column: Int) -> Bool {
        guard unsafe isMissing(field) else { return false }
        return unsafe field.text.isEmpty || !literalColumns.contains(column) || missing.contains(Array(field.text))
    }

    /// The decimal mark of unquoted numbers. If the mark is also the field separator, unquoted numbers cannot contain
    /// it. The result is then 0xFF, which never occurs in UTF-8 text.
    var barePoint: UInt8 { point == separator ? Self.absentByte : point }

    /// The value of a plain number, infinite beyond the range of Double; nil for any other field.
    func number(_ field: CSVField) -> Double? {
        unsafe Decimal.value(of: field.text, point: field.isQuoted ? point : barePoint)
    }

    /// Whether a field is a number in any notation, such as `1.5`, `1,036` or `$5`.
    func looksNumeric(_ field: CSVField) -> Bool {
        unsafe number(field) != nil
            || DecimalMark.allCases.contains { unsafe WrittenNumber(field.text, decimal: $0) != nil }
    }

    /// Whether a field names a number that is not finite: `inf`, `-nan`, or `-Infinity`, the longest with 9 bytes.
    func isUnbounded(_ field: CSVField) -> Bool {
        guard unsafe field.text.count < 10, let first = unsafe field.text.first else { return false }
        let isSigned = first == UInt8(ascii: "-") || first == UInt8(ascii: "+")
        let word = unsafe String(decoding: field.text.dropFirst(isSigned ? 1 : 0), as: UTF8.self)
        return ["inf", "infinity", "nan"].contains(word.lowercased())
    }
}

extension CSVField {
    /// `InputError.expected` in errors about bytes that are not text.
    static let encoding = "text in UTF-8; \(TextLines.remedyForEncoding)"

    /// A description of why the bytes are not valid text; nil if they are valid. Invalid bytes are refused, because
    /// decoding would map different invalid fields to the same string.
    var fault: String? {
        if unsafe text.contains(0) { return "a zero byte" }
        return unsafe String(validating: text, as: UTF8.self) == nil ? "text that is not UTF-8" : nil
    }

    /// Whether the field is empty, `NA`, `N/A`, `NaN`, `null` or `?`, in upper or lower case.
    var isMissing: Bool {
        if unsafe text.isEmpty { return true }
        // Reject most fields without making a string. Setting bit 0x20 makes an ASCII letter lowercase.
        if unsafe text.count > 4 { return false }
        let first = unsafe text[0]
        if (first | 0x20) != UInt8(ascii: "n") && first != UInt8(ascii: "?") { return false }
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

extension CSVCursor {
    /// Moves to the start of the next record. Returns false at the end of the text.
    ///
    /// Lines with only blanks and separators are skipped, unless `emptyRows` counts them as rows. If the cursor stops
    /// at an empty row, the caller must call `skipEmptyRow`.
    mutating func startRecord(keeping emptyRows: EmptyRows = .skipped) -> Bool {
        while unsafe p < end {
            let byte = unsafe p[0]
            if unsafe byte != separator && byte != UInt8(ascii: "\n") && !isSpace(byte) { return true }
            guard let line = unsafe Self.lineWithoutValues(p, end, separator) else { return true }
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
    @inline(never) private static func lineWithoutValues(
        _ p: UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>, _ separator: UInt8
    ) -> UnsafeBufferPointer<UInt8>? {
        var q = unsafe p
        while unsafe q < end && q[0] != UInt8(ascii: "\n") {
            if unsafe q[0] != separator && !isSpace(q[0]) { return nil }
            unsafe q += 1
        }
        return unsafe UnsafeBufferPointer(start: p, count: q - p + (q < end ? 1 : 0))
    }
}
