// Parses ratings from text straight into their array. Each worker thread fills the rows of its own chunks.

internal import Glibc
import Platform

/// A parser for a range of whole lines.
@unsafe struct RatingsParser {
    let base: UnsafePointer<UInt8>
    let begin: UnsafePointer<UInt8>
    /// The end of the lines. The parser reads ahead; `CSVCursor.end` says which bytes after it must be readable.
    let end: UnsafePointer<UInt8>
    let layout: RatingsLayout

    /// Fills `rows` and returns their number. The tables `users` and `items` assign numbers to the names.
    ///
    /// A line without a rating, or an empty row, gets the value NaN, and its byte range is added to `unrated`.
    func parse(
        into rows: UnsafeMutablePointer<Rating>, users: inout NameTable, items: inout NameTable,
        unrated: inout [Range<Int>]
    ) throws(CSVFault) -> Int {
        let roles = unsafe layout.roles
        let separators = unsafe Word.repeating(layout.syntax.separator)
        let separator = unsafe layout.syntax.separator
        let powers = unsafe Decimal.powers
        let point = unsafe layout.syntax.barePoint
        var cursor = unsafe CSVCursor(base: base, end: end, separator: separator, p: begin)
        var row = 0
        var lastUserKey: UInt64 = 0
        var lastUser: UInt32 = 0
        let emptyRows = unsafe layout.syntax.emptyRows
        lines: while unsafe cursor.startRecord(keeping: emptyRows) {
            var q = unsafe cursor.p
            if unsafe cursor.skipEmptyRow() {
                // Use the empty name, which no model has, so that the user and the item count as unknown.
                unsafe rows[row] = Rating(user: UInt32(users.insert("")), item: UInt32(items.insert("")), value: .nan)
                unsafe unrated.append(q - base..<cursor.p - base)
                row += 1
                continue
            }
            var rating = Rating(user: 0, item: 0, value: .nan)
            // The fast path. `continue` goes on to the next field, and `break` falls to the slow path below.
            for role in roles {
                switch role {
                case .rating:
                    guard let value = unsafe Self.shortRating(&q, powers, separator, point) else { break }
                    rating.value = value
                    continue
                case .user, .item:
                    guard let length = unsafe Self.plainLength(q, separators, end), length > 0 else { break }
                    let text = unsafe UnsafeBufferPointer(start: q, count: length)
                    let key = unsafe NameTable.key(q, length)
                    let isNew: Bool
                    if role == .item {
                        unsafe (rating.item, isNew) = items.number(key, text)
                    } else if key == lastUserKey && length <= 8 {
                        // Files are often sorted by user, so reuse the previous line's number without a lookup. A name
                        // of up to 8 bytes is its own key, so equal keys mean equal names.
                        rating.user = lastUser
                        isNew = false
                    } else {
                        unsafe (rating.user, isNew) = users.number(key, text)
                        lastUserKey = key
                        lastUser = rating.user
                    }
                    if isNew { unsafe try checkText(CSVField(text: text), at: q) }
                    unsafe q += length + 1
                    continue
                case .ignored:
                    guard let length = unsafe Self.plainLength(q, separators, end) else { break }
                    unsafe q += length + 1
                    continue
                }
                // Use the slow path, because the line has quotes, spaces, unusual numbers or too few fields.
                unsafe rows[row] = try parseSlowly(&cursor, &users, &items, &unrated)
                row += 1
                continue lines
            }
            if unsafe !Self.skipLine(&q, end) {
                unsafe rows[row] = try parseSlowly(&cursor, &users, &items, &unrated)
            } else {
                unsafe cursor.p = unsafe q
                unsafe rows[row] = rating
            }
            row += 1
        }
        return row
    }

    // MARK: Eight bytes at a time

    private enum Word {
        @inline(__always) static func repeating(_ byte: UInt8) -> UInt64 { UInt64(byte) &* 0x0101_0101_0101_0101 }

        @inline(__always) static func load(_ p: UnsafePointer<UInt8>) -> UInt64 {
            unsafe UInt64(littleEndian: UnsafeRawPointer(p).loadUnaligned(as: UInt64.self))
        }

        /// Finds the first zero byte in `word`. The lowest set bit of the result is the high bit of that byte. The bits
        /// above it are arbitrary.
        @inline(__always) static func zeros(_ word: UInt64) -> UInt64 {
            (word &- 0x0101_0101_0101_0101) & ~word & 0x8080_8080_8080_8080
        }

        /// Nonzero if a byte is below `#`, such as a space, a control character or a quote. Such fields need the slow
        /// path.
        @inline(__always) static func special(_ word: UInt64) -> UInt64 {
            (word &- 0x2323_2323_2323_2323) & ~word & 0x8080_8080_8080_8080
        }
    }

    /// The length of the field at `q`, up to its separator; nil if it has a space, a control character or a quote.
    @inline(__always)
    private static func plainLength(_ q: UnsafePointer<UInt8>, _ separators: UInt64, _ end: UnsafePointer<UInt8>)
        -> Int?
    {
        var length = 0
        while unsafe q + length < end {
            let word = unsafe Word.load(q + length)
            let found = Word.zeros(word ^ separators)
            if found == 0 {
                if Word.special(word) != 0 { return nil }
                length &+= 8
                continue
            }
            // The mask rounds down to whole bytes.
            let fieldBits = UInt64(truncatingIfNeeded: found.trailingZeroBitCount & 0x38)
            // Set the high bit of the bytes after the field, so that they do not count as special.
            if Word.special(word | (0x8080_8080_8080_8080 &<< fieldBits)) != 0 { return nil }
            return length &+ Int(fieldBits &>> 3)
        }
        return nil
    }

    /// Parses a short rating, with up to 7 digits on each side of the decimal mark. Returns nil for any other field.
    /// Moves `q` to the next field or to the end of the line.
    @inline(__always)
    private static func shortRating(
        _ q: inout UnsafePointer<UInt8>, _ powers: UnsafePointer<Double>, _ separator: UInt8, _ point: UInt8
    ) -> Float? {
        let zeroDigit: UInt8 = 48
        let newline: UInt8 = 10
        let carriageReturn: UInt8 = 13
        let digit = unsafe q[0] &- zeroDigit
        let value: Float
        if unsafe digit < 10 && (q[1] == separator || q[1] == newline) {
            value = Float(digit)
            unsafe q += 1
        } else if let number = unsafe CSVParser.shortNumber(&q, powers, point) {
            value = Float(number)
        } else {
            return nil
        }
        if unsafe q[0] == separator {
            unsafe q += 1
        } else if unsafe q[0] != newline && (q[0] != carriageReturn || q[1] != newline) {
            return nil
        }
        return value
    }

    /// Moves `q` past the next newline; returns false if a quote comes first, since quoted fields may have newlines.
    @inline(__always) private static func skipLine(_ q: inout UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>) -> Bool
    {
        while unsafe q < end {
            let word = unsafe Word.load(q)
            let newline = Word.zeros(word ^ Word.repeating(10))
            let quote = Word.zeros(word ^ Word.repeating(0x22))
            if newline | quote != 0 {
                if quote.trailingZeroBitCount < newline.trailingZeroBitCount { return false }
                unsafe q += 1 &+ newline.trailingZeroBitCount &>> 3
                return true
            }
            unsafe q += 8
        }
        return true
    }

    // MARK: Field by field

    /// Parses the rating at the cursor, whatever notation its fields use.
    private func parseSlowly(
        _ cursor: inout CSVCursor, _ users: inout NameTable, _ items: inout NameTable, _ unrated: inout [Range<Int>]
    ) throws(CSVFault) -> Rating {
        let roles = unsafe layout.roles
        let start = unsafe cursor.p
        var rating = Rating(user: 0, item: 0, value: .nan)
        var column = 0
        var isUnrated = false
        while true {
            let place = unsafe cursor.p
            let field = unsafe try cursor.field()
            switch column < roles.count ? roles[column] : .ignored {
            case .user: rating.user = unsafe try number(field, at: place, "user", &users)
            case .item: rating.item = unsafe try number(field, at: place, "item", &items)
            case .rating where unsafe field.isMissing: isUnrated = true
            case .rating:
                guard let value = unsafe WrittenNumber(field.text, decimal: layout.syntax.decimal ?? .point)?.value,
                    Float(value).isFinite
                else {
                    throw unsafe fault(
                        place, quoted(Array(field.text)), "a rating (\(Setting.columns) chooses the columns)")
                }
                rating.value = Float(value)
            case .ignored: break
            }
            column += 1
            if unsafe cursor.endRecord() { break }
        }
        if column < roles.count {
            throw unsafe fault(start, "\(column) field\(column == 1 ? "" : "s")", RatingsLayout.expected)
        }
        if isUnrated { unsafe unrated.append(start - base..<cursor.p - base) }
        return rating
    }

    private func number(
        _ field: CSVField, at place: UnsafePointer<UInt8>, _ kind: String, _ names: inout NameTable
    ) throws(CSVFault) -> UInt32 {
        if unsafe field.text.isEmpty {
            if unsafe layout.syntax.emptyRows != .skipped { return UInt32(names.insert("")) }
            throw unsafe fault(place, "an empty field", "the name of \(kind == "user" ? "a" : "an") \(kind)")
        }
        unsafe try checkText(field, at: place)
        return UInt32(unsafe names.insert(field.string))
    }

    /// Checks that a name is valid text on a single line, as the file of a model requires.
    private func checkText(_ field: CSVField, at place: UnsafePointer<UInt8>) throws(CSVFault) {
        if let found = unsafe field.fault {
            throw unsafe fault(place, "\(quoted(Array(field.text))), \(found)", CSVField.encoding)
        }
        if unsafe field.text.contains(10) {
            throw unsafe fault(place, "\(quoted(Array(field.text))), a name with a line break", "a name on one line")
        }
    }

    private func fault(_ p: UnsafePointer<UInt8>, _ found: String, _ expected: String) -> CSVFault {
        unsafe CSVFault(position: p - base, found: found, expected: expected)
    }
}
