// Parses a chunk of LIBSVM text into the arrays of a data set: pass 2 of reading. Each worker thread fills the ranges
// of its own chunks.

internal import Glibc
internal import Platform

/// Pointers to the start of the arrays that receive the rows.
@unsafe struct RowTarget {
    let rowOffsets: UnsafeMutablePointer<Int>
    let indices: UnsafeMutablePointer<UInt32>
    let values: UnsafeMutablePointer<Float>
    let labels: UnsafeMutablePointer<Double>
    /// The field of each nonzero. It is written only for libffm's rows.
    let fields: UnsafeMutablePointer<UInt32>
}

/// An error in a line.
struct RowFault: Error, Equatable {
    /// The number of newlines in the chunk before the line.
    let line: Int
    let found: String
    let expected: String
}

/// The largest index in text: 2^32 - 2, so that the number of features fits into 32 bits.
private let greatestIndex: UInt64 = 4_294_967_294

/// Parses rows `LABEL INDEX:VALUE INDEX:VALUE … # comment` with ascending indices. It skips a `qid:QUERY` after the
/// label, which groups the rows for ranking.
///
/// It subtracts 1 from each index. If any index was 0, features count from 0, and the caller must add 1 to the indices
/// of all chunks. Until then, feature 0 has the index `UInt32.max`.
///
/// The hot loop reads 8 bytes at a time and computes the length of a run of digits from the bits, since a branch on it
/// would be mispredicted. Rare cases (signs, exponents, long numbers, bad input) are left to `Decimal.parse` and the
/// cold part.
///
/// `Decimal.load` gives 8 bytes as digit values, the first in the lowest byte. Shifting them left by the unused bytes
/// drops the text after the number, and leaves leading zeros for `Decimal.eightDigits`. For a single byte,
/// `byte &- 48` is below 10 only for a digit.
@unsafe struct RowParser {
    let begin: UnsafePointer<UInt8>
    /// The end of the chunk: the position after a newline, or the end of the text. The parser reads ahead, so 32 bytes
    /// from here must be readable, and no digit may follow the end of the text.
    let end: UnsafePointer<UInt8>
    /// Whether the rows have libffm's `FIELD:INDEX:VALUE`. Their indices may have any order.
    var hasFields = false

    /// Whether the text's first feature has libffm's form `FIELD:INDEX:VALUE`; nil if there is no feature.
    func detectFields() -> Bool? {
        var p = unsafe begin
        while unsafe startOfRow(&p) {
            if let first = unsafe longIndex(p) { return unsafe longIndex(p + first.length) != nil }
            while unsafe !isTokenEnd(p) { unsafe p += 1 }
        }
        return nil
    }

    /// Fills exactly these rows and nonzeros of the target. Labels that a Double cannot hold exactly also get an entry
    /// in `remainders`. Returns the largest index, and whether there is a feature 0. Throws at the first bad line.
    func parse(
        into target: RowTarget, rows: Range<Int>, nonzeros: Range<Int>, remainders: inout [LabelRemainder]
    ) throws(RowFault) -> (greatest: UInt32, hasZero: Bool) {
        // Each format gets its own loop, so that neither pays for the other's checks.
        unsafe hasFields
            ? try parse(target, rows, nonzeros, &remainders, hasFields: true)
            : try parse(target, rows, nonzeros, &remainders, hasFields: false)
    }

    @inline(__always) private func parse(
        _ target: RowTarget, _ rows: Range<Int>, _ nonzeros: Range<Int>, _ remainders: inout [LabelRemainder],
        hasFields: Bool
    ) throws(RowFault) -> (greatest: UInt32, hasZero: Bool) {
        let powers = unsafe Decimal.powers
        let indices = unsafe target.indices
        let values = unsafe target.values
        let nonzeroEnd = nonzeros.upperBound
        var row = rows.lowerBound
        var nonzero = nonzeros.lowerBound
        var greatest: UInt32 = 0
        var hasZero = false
        var p = unsafe begin
        while unsafe startOfRow(&p) {
            if row == rows.upperBound { throw unsafe textChangedFault(at: p) }
            let start = unsafe p
            let label = unsafe Decimal.parseDouble(&p, powers: powers)
            if unsafe !Float(label).isFinite || !isTokenEnd(p) { throw unsafe labelFault(at: start) }
            // From 2^53 on, a Double cannot hold every integer.
            if label.magnitude >= 0x1p53 {
                let text = unsafe UnsafeBufferPointer(start: start, count: p - start)
                guard let remainder = unsafe Decimal.remainder(of: text, from: label) else {
                    throw unsafe fault(at: start, found: quoted(Array(text)), expected: Label.expected)
                }
                if remainder != 0 { remainders.append(LabelRemainder(row: row, remainder: remainder)) }
            }
            unsafe target.labels[row] = label
            var previousIndex: UInt32 = 0
            let rowStart = nonzero
            while true {
                if unsafe p[0] == UInt8(ascii: " ") { unsafe p += 1 }
                if hasFields {
                    if unsafe !startOfToken(&p) { break }
                    guard let field = unsafe longIndex(p), unsafe longIndex(p + field.length) != nil else {
                        throw unsafe fault(
                            at: p, found: quoted(token(at: p)), expected: "FIELD:INDEX:VALUE, as in the first row")
                    }
                    if nonzero < nonzeroEnd { unsafe target.fields[nonzero] = field.index }
                    unsafe p += field.length
                    // With fields, the indices need not ascend, so forget the previous one.
                    greatest = max(greatest, previousIndex)
                    previousIndex = 0
                }
                // The fast path: an index of 1 to 8 digits, followed by a colon.
                let text = unsafe Decimal.load(p)
                let length = Decimal.nonDigits(text).trailingZeroBitCount &>> 3
                var index = UInt32(
                    truncatingIfNeeded: Decimal.eightDigits(text &<< UInt64(truncatingIfNeeded: 64 &- 8 &* length)))
                var q = unsafe p + (length &+ 1)
                // The slow path: no digit (`length &- 1` wraps around), no colon after them, or the end of the row.
                if unsafe UInt(bitPattern: length &- 1) > 7 || p[length] != UInt8(ascii: ":") {
                    if unsafe !startOfToken(&p) { break }
                    guard let long = unsafe longIndex(p) else {
                        if nonzero == rowStart, unsafe skipQuery(&p) { continue }
                        throw unsafe pairFault(at: p, previousIndex)
                    }
                    index = long.index
                    unsafe q = unsafe p + long.length
                }
                if index <= previousIndex {
                    // Index 0 is allowed at the start of a row, or anywhere with fields. Other indices must ascend.
                    if index > 0 || nonzero > rowStart && !hasFields { throw unsafe pairFault(at: p, previousIndex) }
                    hasZero = true
                }
                if nonzero == nonzeroEnd { throw unsafe textChangedFault(at: p) }
                guard let value = unsafe shortValue(&q, powers) ?? longValue(&q, powers) else {
                    throw unsafe pairFault(at: p, previousIndex)
                }
                unsafe indices[nonzero] = index &- 1
                unsafe values[nonzero] = value
                nonzero &+= 1
                previousIndex = index
                unsafe p = unsafe q
            }
            greatest = max(greatest, previousIndex)
            row &+= 1
            unsafe target.rowOffsets[row] = nonzero
        }
        if row != rows.upperBound || nonzero != nonzeroEnd { throw unsafe textChangedFault(at: p) }
        return (greatest, hasZero)
    }

    // MARK: The hot part

    /// Parses the common short values: a single digit, or a digit, a point and up to 15 digits. Returns nil for
    /// anything else.
    @inline(__always)
    private func shortValue(_ q: inout UnsafePointer<UInt8>, _ powers: UnsafePointer<Double>) -> Float? {
        let integer = unsafe q[0] &- 48
        if integer > 9 { return nil }
        let following = unsafe q[1]
        if following <= UInt8(ascii: " ") {
            unsafe q += 1
            return Float(integer)
        }
        if following != UInt8(ascii: ".") { return nil }
        let text = unsafe Decimal.load(q + 2)
        var length = Decimal.nonDigits(text).trailingZeroBitCount &>> 3
        var mantissa: UInt64
        if length < 8 {
            // Put the integer digit in front of the fraction, and convert both at once.
            let digits = text &<< 8 | UInt64(integer)
            mantissa = Decimal.eightDigits(digits &<< UInt64(truncatingIfNeeded: 56 &- 8 &* length))
        } else {
            let rest = unsafe Decimal.load(q + 10)
            let restLength = Decimal.nonDigits(rest).trailingZeroBitCount &>> 3
            if restLength == 8 { return nil }
            // Shift in two steps. Without digits the total is 64 bits, and a single `&<<` by 64 would not shift at all.
            let fraction = Decimal.eightDigits((rest &<< 8) &<< UInt64(truncatingIfNeeded: 56 &- 8 &* restLength))
            mantissa = UInt64(integer) &* 100_000_000 &+ Decimal.eightDigits(text)
            mantissa = unsafe mantissa &* UInt64(truncatingIfNeeded: Int(powers[restLength])) &+ fraction
            length = 8 &+ restLength
        }
        let value = unsafe Double(Int64(bitPattern: mantissa)) / powers[length]
        let last = unsafe q + (2 &+ length)
        // The slow path handles exponents, and values so close between two Floats that rounding twice may err.
        if unsafe last[0] > UInt8(ascii: " ") || Decimal.isDoubtful(value) { return nil }
        unsafe q = unsafe last
        return Float(value)
    }

    // MARK: The cold part

    /// Moves to the next line that has a row; returns false at the end of the text.
    @inline(__always)
    private func startOfRow(_ p: inout UnsafePointer<UInt8>) -> Bool {
        while unsafe p < end {
            if unsafe startOfToken(&p) { return true }
        }
        return false
    }

    /// Skips blanks up to the next token. If the line ends first, moves past its newline and returns false.
    private func startOfToken(_ p: inout UnsafePointer<UInt8>) -> Bool {
        while unsafe p < end {
            let byte = unsafe p[0]
            if byte == UInt8(ascii: "\n") {
                unsafe p += 1
                return false
            }
            if byte == UInt8(ascii: "#") {
                unsafe p = unsafe endOfLine(p)
            } else if isSpace(byte) {
                unsafe p += 1
            } else {
                return true
            }
        }
        return false
    }

    private func endOfLine(_ p: UnsafePointer<UInt8>) -> UnsafePointer<UInt8> {
        guard let newline = unsafe memchr(p, 10, end - p) else { return unsafe end }
        return unsafe UnsafePointer(newline.assumingMemoryBound(to: UInt8.self))
    }

    @inline(__always)
    private func isTokenEnd(_ p: UnsafePointer<UInt8>) -> Bool {
        let byte = unsafe p[0]
        return unsafe isSpace(byte) || byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "#") || p >= end
    }

    /// Whether `qid:` stands at `p`, from where 4 bytes must be readable.
    static func beginsQuery(_ p: UnsafePointer<UInt8>) -> Bool {
        unsafe UnsafeBufferPointer(start: p, count: 4).elementsEqual("qid:".utf8)
    }

    /// Moves past `qid:` and a whole number. Returns false if the token is something else.
    @inline(never)
    private func skipQuery(_ p: inout UnsafePointer<UInt8>) -> Bool {
        guard unsafe end - p > 4, unsafe Self.beginsQuery(p) else { return false }
        var q = unsafe p + 4
        while unsafe q[0] &- 48 < 10 { unsafe q += 1 }
        guard unsafe q > p + 4, unsafe isTokenEnd(q) else { return false }
        unsafe p = unsafe q
        return true
    }

    /// An index with any number of digits, and the length of `INDEX:`; nil if it is malformed or out of range.
    @inline(never)
    private func longIndex(_ p: UnsafePointer<UInt8>) -> (index: UInt32, length: Int)? {
        var index: UInt64 = 0
        var length = 0
        while unsafe p[length] &- 48 < 10 {
            index = unsafe min(index * 10 + UInt64(p[length] &- 48), greatestIndex + 1)
            length += 1
        }
        guard length > 0, index <= greatestIndex, unsafe p[length] == UInt8(ascii: ":") else { return nil }
        return (UInt32(index), length + 1)
    }

    @inline(never)
    private func longValue(_ q: inout UnsafePointer<UInt8>, _ powers: UnsafePointer<Double>) -> Float? {
        let value = unsafe Decimal.parse(&q, powers: powers)
        return unsafe value.isFinite && isTokenEnd(q) ? value : nil
    }

    // MARK: Errors

    private func fault(at p: UnsafePointer<UInt8>, found: String, expected: String) -> RowFault {
        var line = 0
        var q = unsafe begin
        while unsafe q < p {
            if unsafe q[0] == UInt8(ascii: "\n") { line += 1 }
            unsafe q += 1
        }
        return RowFault(line: line, found: found, expected: expected)
    }

    /// The error for text that does not have the rows and nonzeros that pass 1 has counted.
    private func textChangedFault(at p: UnsafePointer<UInt8>) -> RowFault {
        unsafe fault(
            at: p, found: "text that changed while it was read", expected: "a file that no program is writing to")
    }

    private func labelFault(at p: UnsafePointer<UInt8>) -> RowFault {
        unsafe fault(at: p, found: quoted(token(at: p)), expected: "a label that is a finite number")
    }

    private func pairFault(at p: UnsafePointer<UInt8>, _ previousIndex: UInt32) -> RowFault {
        let token = unsafe token(at: p)
        let digits = token.prefix { $0 &- 48 < 10 }
        let index = digits.reduce(UInt64(0)) { min($0 * 10 + UInt64($1 &- 48), greatestIndex + 1) }
        let expected: String
        if digits.isEmpty || digits.count == token.count || token[digits.count] != UInt8(ascii: ":") {
            expected = "INDEX:VALUE"
        } else if index > greatestIndex {
            expected = "an index from 0 to \(greatestIndex)"
        } else if unsafe index <= previousIndex && !hasFields {
            expected = "an index above the previous index \(previousIndex)"
        } else {
            expected = "a value that is a finite 32-bit float"
        }
        return unsafe fault(at: p, found: quoted(token), expected: expected)
    }

    /// The bytes from `p` up to space, a newline or the end.
    private func token(at p: UnsafePointer<UInt8>) -> [UInt8] {
        var q = unsafe p
        while unsafe q < end && !isSpace(q[0]) && q[0] != UInt8(ascii: "\n") { unsafe q += 1 }
        return unsafe Array(UnsafeBufferPointer(start: p, count: q - p))
    }
}
