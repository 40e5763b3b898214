// Parses a chunk of CSV text: first numbers, then the categories of text columns. Each worker thread fills the rows of
// its own chunks.

internal import Glibc
internal import Platform

/// The arrays that receive the fields of a row, and the position of each field in them.
@unsafe struct CSVTarget {
    /// For each column of the file, its index in a row of `values`, or the negative constant `ignored` or `label`.
    let slots: [Int32]
    /// The number of values in a row.
    let width: Int
    let values: UnsafeMutablePointer<Double>
    let labels: UnsafeMutablePointer<Double>

    static let ignored: Int32 = -1
    static let label: Int32 = -2
}

/// A parser for a range of whole records.
@unsafe struct CSVParser {
    /// The start of the whole text, from which all positions count.
    let base: UnsafePointer<UInt8>
    let begin: UnsafePointer<UInt8>
    /// The end of the records to parse. `CSVCursor.end` says which bytes after it must be readable.
    let end: UnsafePointer<UInt8>
    let syntax: CSVSyntax

    /// Fills rows from `firstRow` on and returns their number.
    ///
    /// A field that is neither missing nor a plain number, such as `-1.5e3`, becomes NaN and marks its column in
    /// `textColumns`. The fields of marked columns are not parsed. The bytes of each record whose label is missing, and
    /// of each empty row, are added to `unlabelled`. `remainders` gets the rounding errors of huge integer labels.
    func parse(
        into target: CSVTarget, firstRow: Int, textColumns: inout [Bool], remainders: inout [LabelRemainder],
        unlabelled: inout [Range<Int>]
    ) throws(CSVFault) -> Int {
        let separator = unsafe syntax.separator
        let point = unsafe syntax.barePoint
        let missingNumbers = unsafe syntax.missingNumbers
        let powers = unsafe Decimal.powers
        let slots = unsafe target.slots
        let lastColumn = slots.count - 1
        var cursor = unsafe CSVCursor(base: base, end: end, separator: separator, p: begin)
        let emptyRows = unsafe syntax.emptyRows
        var row = firstRow
        while unsafe cursor.startRecord(keeping: emptyRows) {
            let start = unsafe cursor.p
            let values = unsafe target.values + row * target.width
            if unsafe cursor.skipEmptyRow() {
                unsafe values.update(repeating: .nan, count: target.width)
                unsafe unlabelled.append(start - base..<cursor.p - base)
                row += 1
                continue
            }
            var isUnlabelled = false
            for column in 0...lastColumn {
                let slot = slots[column]
                // The fast path reads ahead with `q`, and moves the cursor only if a short number fills the field.
                var q = unsafe cursor.p
                var value = Double.nan
                if unsafe slot == CSVTarget.ignored || textColumns[column] {
                    let field = unsafe try cursor.field()
                    if unsafe slot == CSVTarget.label && syntax.isMissing(field, in: column) { isUnlabelled = true }
                } else if let short = unsafe Self.shortNumber(&q, powers, point),
                    unsafe CSVCursor.endsField(&q, end, separator)
                {
                    value = short
                    unsafe cursor.p = unsafe q
                } else {
                    let fieldStart = unsafe cursor.p
                    let field = unsafe try cursor.field()
                    if let number = unsafe syntax.number(field) {
                        // The number overflows a float. Treat it as a string for now: the column's other fields decide
                        // whether it is an error or an ID such as 5939e862.
                        if !Float(number).isFinite { textColumns[column] = true }
                        value = number
                        if unsafe slot == CSVTarget.label && !textColumns[column] {
                            guard let remainder = unsafe Decimal.remainder(of: field.text, from: number) else {
                                throw unsafe fault(fieldStart, field, Label.expected)
                            }
                            if remainder != 0 { remainders.append(LabelRemainder(row: row, remainder: remainder)) }
                        }
                    } else if unsafe syntax.isMissing(field) {
                        if unsafe slot == CSVTarget.label { isUnlabelled = true }
                    } else {
                        textColumns[column] = true
                    }
                }
                if !missingNumbers.isEmpty && missingNumbers.contains(value) {
                    value = .nan
                    if unsafe slot == CSVTarget.label { isUnlabelled = true }
                }
                if slot >= 0 {
                    unsafe values[Int(slot)] = value
                } else if unsafe slot == CSVTarget.label {
                    unsafe target.labels[row] = value
                }
                let recordEnds = unsafe cursor.endRecord()
                if recordEnds != (column == lastColumn) { throw unsafe wrongFieldCount(start, lastColumn + 1) }
            }
            if isUnlabelled { unsafe unlabelled.append(start - base..<cursor.p - base) }
            row += 1
        }
        return row - firstRow
    }

    /// Replaces NaN in text columns with the number of the field's category, except for missing fields.
    ///
    /// - Precondition: `parse` has accepted the text.
    func categorise(
        into target: CSVTarget, firstRow: Int, textColumns: [Bool], tables: inout [CategoryTable]
    ) throws(CSVFault) {
        let slots = unsafe target.slots
        let separator = unsafe syntax.separator
        var cursor = unsafe CSVCursor(base: base, end: end, separator: separator, p: begin)
        let emptyRows = unsafe syntax.emptyRows
        var row = firstRow
        while unsafe cursor.startRecord(keeping: emptyRows) {
            if unsafe cursor.skipEmptyRow() {
                row += 1
                continue
            }
            let values = unsafe target.values + row * target.width
            for column in slots.indices {
                let start = unsafe cursor.p
                let field = unsafe try cursor.field()
                _ = unsafe cursor.endRecord()
                let slot = slots[column]
                if unsafe !textColumns[column] || slot == CSVTarget.ignored { continue }
                var value = Double.nan
                if unsafe !syntax.isMissing(field, in: column) {
                    let position = unsafe start - base
                    let (number, isNew) = unsafe tables[column].number(of: field)
                    // Validate each field the first time it is seen. A field that ends in a zero byte is always
                    // validated, because the table's key for it equals that of the same field without the zero.
                    if unsafe isNew || field.text.last == 0, let found = unsafe field.fault {
                        throw unsafe CSVFault(
                            position: position, found: "\(quoted(Array(field.text))), \(found)",
                            expected: CSVField.encoding)
                    }
                    value = Double(number)
                }
                if slot >= 0 {
                    unsafe values[Int(slot)] = value
                } else {
                    unsafe target.labels[row] = value
                }
            }
            row += 1
        }
    }

    /// Replaces category numbers with the numeric values of the fields, in columns that have a decimal mark in `marks`.
    ///
    /// - Precondition: `categorise` has found that all fields of these columns are numbers with this mark, or missing.
    func convert(
        into target: CSVTarget, firstRow: Int, marks: [DecimalMark?], remainders: inout [LabelRemainder]
    ) throws(CSVFault) {
        let slots = unsafe target.slots
        let separator = unsafe syntax.separator
        var cursor = unsafe CSVCursor(base: base, end: end, separator: separator, p: begin)
        let emptyRows = unsafe syntax.emptyRows
        var row = firstRow
        while unsafe cursor.startRecord(keeping: emptyRows) {
            if unsafe cursor.skipEmptyRow() {
                row += 1
                continue
            }
            for column in slots.indices {
                let start = unsafe cursor.p
                let field = unsafe try cursor.field()
                _ = unsafe cursor.endRecord()
                guard let mark = marks[column], unsafe !syntax.isMissing(field) else { continue }
                guard let number = unsafe WrittenNumber(field.text, decimal: mark) else {
                    throw unsafe fault(start, field, "a number, as in the first pass")
                }
                let slot = slots[column]
                if slot >= 0 {
                    let isMissing = unsafe syntax.missingNumbers.contains(number.value)
                    unsafe target.values[row * target.width + Int(slot)] = isMissing ? .nan : number.value
                } else {
                    unsafe target.labels[row] = number.value
                    guard let remainder = number.remainder else { throw unsafe fault(start, field, Label.expected) }
                    if remainder != 0 { remainders.append(LabelRemainder(row: row, remainder: remainder)) }
                }
            }
            row += 1
        }
    }

    /// Parses a short number: up to 7 digits, optionally followed by the decimal mark and up to 7 more digits. Returns
    /// nil for any other text. It moves `q` past what it has read, and 32 bytes from `q` on must be readable. `powers`
    /// is the table of the powers of ten, and `point` the decimal mark.
    ///
    /// The digits are counted with bit operations, because a loop over them would cause mispredicted branches.
    @inline(__always)
    static func shortNumber(
        _ q: inout UnsafePointer<UInt8>, _ powers: UnsafePointer<Double>, _ point: UInt8
    ) -> Double? {
        let isNegative = unsafe q[0] == UInt8(ascii: "-")
        unsafe q += isNegative ? 1 : 0
        // `load` gives 8 bytes with the first one lowest, in which digits have the values 0 to 9. The lowest set bit of
        // `nonDigits` is in the first other byte, so its index divided by 8 is the number of digits.
        let text = unsafe Decimal.load(q)
        let length = Decimal.nonDigits(text).trailingZeroBitCount &>> 3
        // One unsigned comparison rejects both 0 digits and 8.
        if UInt(bitPattern: length &- 1) > 6 { return nil }
        // The shift drops the bytes after the digits, and fills up to eight digits with leading zeros.
        let integer = Decimal.eightDigits(text &<< UInt64(truncatingIfNeeded: 64 &- 8 &* length))
        unsafe q += length
        let whole = Double(Int64(bitPattern: integer))
        if unsafe q[0] != point { return isNegative ? -whole : whole }
        let fraction = unsafe Decimal.load(q + 1)
        let places = Decimal.nonDigits(fraction).trailingZeroBitCount &>> 3
        if places > 7 { return nil }
        // Shift in two steps. Without digits the total is 64 bits, and a single `&<<` by 64 would not shift at all.
        let digits = Decimal.eightDigits((fraction &<< 8) &<< UInt64(truncatingIfNeeded: 56 &- 8 &* places))
        let power = unsafe powers[places]
        let mantissa = Int64(bitPattern: integer) &* Int64(power) &+ Int64(bitPattern: digits)
        // The mantissa and the power of ten are both exact, so their quotient is the nearest Double.
        let value = Double(mantissa) / power
        unsafe q += 1 &+ places
        return isNegative ? -value : value
    }

    private func fault(_ p: UnsafePointer<UInt8>, _ field: CSVField, _ expected: String) -> CSVFault {
        unsafe CSVFault(position: p - base, found: quoted(Array(field.text)), expected: expected)
    }

    /// The error for the record at `start`, which does not have the `expected` number of fields.
    private func wrongFieldCount(_ start: UnsafePointer<UInt8>, _ expected: Int) -> CSVFault {
        var cursor = unsafe CSVCursor(base: base, end: end, separator: syntax.separator, p: start)
        var count = 0
        repeat {
            // The fields after a malformed one cannot be counted.
            guard unsafe (try? cursor.field()) != nil else { break }
            count += 1
        } while unsafe !cursor.endRecord()
        return unsafe CSVFault(
            position: start - base, found: "\(count) field\(count == 1 ? "" : "s")",
            expected: "\(expected), as in the first line")
    }
}
