// Parses numbers as people and spreadsheets write them: 1,036 · 1.036,5 · $215.00 · 12.5% · (3.2) · −3.2 · 1.2D+01.
// The code works on UTF-8 bytes. 32 is a space, 48 is the digit 0, and characters beyond ASCII begin with 0xC2 or more.

/// The character before the fraction of a number.
public enum DecimalMark: String, Sendable, CaseIterable {
    /// A point, as in `3.14`.
    case point = "."
    /// A comma, as in `3,14`.
    case comma = ","

    var byte: UInt8 { rawValue.utf8.first! }
    var other: DecimalMark { self == .point ? .comma : .point }
}

/// A number that may have thousands separators, a unit or an unusual sign.
struct WrittenNumber {
    /// `%` or a currency. A column must not mix percentages with other numbers, or several currencies.
    enum Unit: Equatable {
        case none, percent
        /// The bytes of the currency's sign or of its three letters.
        case currency(UInt64)
    }

    /// The value, infinite beyond the range of Double.
    let value: Double
    let unit: Unit
    /// For an integer beyond 2^53, its difference from `value`, with which a label stays exact; otherwise 0. Nil if the
    /// number has too many digits for a label.
    let remainder: Int16?

    /// The number as plain digits, signs and an exponent, followed by zeros for parsers that read ahead.
    private typealias Plain = InlineArray<128, UInt8>
    /// Longer fields are rejected, so that every number fits into `Plain`.
    private static let mostBytes = 80

    /// Parses a whole field, without quotes and blanks around it; nil if it is not a number.
    ///
    /// Thousands may be separated by commas (points if the decimal mark is a comma), apostrophes or blanks of any kind.
    init?(_ text: UnsafeBufferPointer<UInt8>, decimal: DecimalMark) {
        // A number has a digit or a minus. Full-width digits begin with the byte 0xEF.
        guard text.count <= Self.mostBytes, !text.isEmpty,
            unsafe text.contains(where: { $0 &- 48 < 10 || $0 >= 0xEF || $0 == UInt8(ascii: "-") })
        else { return nil }
        var rest = unsafe Rest(text)
        unsafe rest.skipBlanks()
        var isNegative = false
        var isSigned = false
        // Accountants write a negative number in brackets.
        let isInBrackets = unsafe rest.take("(")
        var unit = Unit.none
        // A sign may stand before or after a currency.
        for _ in 0..<2 {
            if !isSigned, let minus = unsafe rest.takeSign() {
                isNegative = minus
                isSigned = true
            }
            if unit == .none, let currency = unsafe rest.takeCurrency() { unit = currency }
            unsafe rest.skipBlanks()
        }
        if isInBrackets && isSigned { return nil }
        // Clearing bit 5 turns a lower-case ASCII letter into a capital, 65 to 90.
        if unsafe isNegative && unit != .none && rest.isEmpty && !(65...90).contains(text[0] & 0xDF) {
            // Spreadsheets in accounting format write 0 as `$ -`. But `CAD-` is more likely a category.
            self.value = 0
            self.unit = unit
            self.remainder = 0
            return
        }
        var plain = Plain(repeating: 0)
        var count = 0
        if isNegative || isInBrackets {
            plain[0] = UInt8(ascii: "-")
            count = 1
        }
        guard unsafe rest.takeMantissa(decimal, into: &plain, &count) else { return nil }
        unsafe rest.takeExponent(into: &plain, &count)
        unsafe rest.skipBlanks()
        // Accounting programs put the minus last.
        if unsafe !isSigned && !isInBrackets && rest.take("-") {
            for k in (0..<count).reversed() { plain[k + 1] = plain[k] }
            plain[0] = UInt8(ascii: "-")
            count += 1
            unsafe rest.skipBlanks()
        }
        if unsafe unit == .none && rest.take("%") { unit = .percent }
        if unit == .none, let currency = unsafe rest.takeCurrency() { unit = currency }
        unsafe rest.skipBlanks()
        if unsafe isInBrackets && !rest.take(")") { return nil }
        guard unsafe rest.isEmpty else { return nil }
        self.unit = unit
        let (value, remainder) = unsafe plain.span.withUnsafeBufferPointer { plain -> (Double?, Int16?) in
            let digits = unsafe UnsafeBufferPointer(rebasing: plain[..<count])
            guard let value = unsafe Decimal.value(of: digits, point: UInt8(ascii: ".")) else { return (nil, nil) }
            return (value, unsafe Decimal.remainder(of: digits, from: value))
        }
        guard let value else { return nil }
        self.value = value
        self.remainder = remainder
    }
}

/// The part of a field that is not parsed yet.
@unsafe private struct Rest {
    private var text: Slice<UnsafeBufferPointer<UInt8>>

    init(_ text: UnsafeBufferPointer<UInt8>) { unsafe self.text = unsafe text[...] }

    var isEmpty: Bool { unsafe text.isEmpty }

    /// Consumes `mark` if the text begins with it, and returns whether it does.
    mutating func take(_ mark: StaticString) -> Bool {
        let bytes = unsafe UnsafeBufferPointer(start: mark.utf8Start, count: mark.utf8CodeUnitCount)
        guard unsafe text.starts(with: bytes) else { return false }
        unsafe text = unsafe text.dropFirst(bytes.count)
        return true
    }

    /// Consumes a space, including the no-break and thin spaces that spreadsheets put between thousands. Returns false
    /// if there is none.
    mutating func takeBlank() -> Bool {
        guard let first = unsafe text.first, first == 32 || first >= 0xC2 else { return false }
        return unsafe take(" ") || take("\u{A0}") || take("\u{202F}") || take("\u{2009}")
    }

    mutating func skipBlanks() { while unsafe takeBlank() {} }

    /// Takes a sign and returns whether it is a minus; nil if there is none.
    mutating func takeSign() -> Bool? {
        // Also accepts the minus sign, the en dash and the full-width hyphen.
        if unsafe take("-") || take("\u{2212}") || take("\u{2013}") || take("\u{FF0D}") { return true }
        return unsafe take("+") ? false : nil
    }

    mutating func takeCurrency() -> WrittenNumber.Unit? {
        let before = unsafe text
        // Most fields have no currency.
        guard let first = unsafe text.first, unsafe first >= 0xC2 || Self.currencyInitials[Int(first)] else {
            return nil
        }
        let isCurrency =
            unsafe take("US$") || take("$") || take("€") || take("£") || take("¥") || take("₹") || take("₩")
            || take("₽") || take("R$") || take("kr") || take("Kč") || take("zł")
            || take("USD") || take("EUR") || take("GBP") || take("CHF") || take("JPY") || take("CAD") || take("AUD")
            || take("SEK") || take("NOK") || take("DKK") || take("PLN") || take("INR") || take("CNY") || take("BRL")
        if !isCurrency { return nil }
        let mark = unsafe before[..<text.startIndex]
        return .currency(unsafe mark.reduce(0) { $0 << 8 | UInt64($1) })
    }

    /// For each byte, whether it is an ASCII character that may begin a currency.
    private static let currencyInitials = (0...UInt8.max).map("$USEGCJANDPIBRKkz".utf8.contains)

    /// Consumes a digit, which may be a full-width Unicode digit.
    private mutating func takeDigit() -> UInt8? {
        guard let byte = unsafe text.first else { return nil }
        if byte &- 48 < 10 {
            unsafe text = unsafe text.dropFirst()
            return byte
        }
        // The full-width digits are EF BC 90 to EF BC 99 in UTF-8.
        if unsafe byte == 0xEF && text.count > 2 {
            let start = unsafe text.startIndex
            let last = unsafe text[start + 2] &- 0x90
            if unsafe text[start + 1] == 0xBC && last < 10 {
                unsafe text = unsafe text.dropFirst(3)
                return 48 + last
            }
        }
        return nil
    }

    /// Consumes a thousands separator and returns its kind: 1 for an apostrophe, 2 for a blank, 3 for a comma or point,
    /// and 0 if there is none.
    private mutating func takeGroupMark(_ decimal: DecimalMark) -> Int {
        if unsafe take("'") || take("\u{2019}") { return 1 }
        if unsafe takeBlank() { return 2 }
        let hasOtherMark = unsafe take(decimal == .point ? "," : ".")
        return hasOtherMark ? 3 : 0
    }

    /// Copies the digits, with `.` as the decimal mark; returns false if there are none, or if thousands separators are
    /// in the wrong places.
    mutating func takeMantissa(
        _ decimal: DecimalMark, into plain: inout InlineArray<128, UInt8>, _ count: inout Int
    ) -> Bool {
        // A number that begins with 0, such as `0,125`, cannot have a thousands separator.
        let beginsWithZero = unsafe text.first == 48
        // The kind of the thousands separators so far (see `takeGroupMark`), and their number.
        var separatorKind = 0
        var separatorCount = 0
        var groupLength = 0
        var digits = 0
        // Whether the inner groups of digits have two digits, as in the Indian `1,23,456`, or the usual three.
        var hasPairs = false
        var hasTriples = false
        while true {
            groupLength = 0
            while let digit = unsafe takeDigit() {
                plain[count] = digit
                count += 1
                groupLength += 1
            }
            digits += groupLength
            let before = unsafe self
            let nextKind = unsafe takeGroupMark(decimal)
            if nextKind == 0 { break }
            // The character is a thousands separator only if a digit follows. In `12 USD`, for example, the space
            // precedes a unit.
            let isDigitNext = unsafe text.first.map { $0 &- 48 < 10 } ?? false
            let changesKind = separatorKind > 0 && separatorKind != nextKind
            if !isDigitNext || beginsWithZero || changesKind || groupLength == 0 || groupLength > 3 {
                unsafe self = unsafe before
                break
            }
            if separatorCount > 0 {
                if groupLength == 2 { hasPairs = true } else { hasTriples = true }
                if groupLength == 1 { return false }
            }
            separatorKind = nextKind
            separatorCount += 1
        }
        if separatorCount > 0 {
            // Pairs must be separated by commas, and not mixed with inner triples. The last group has three digits.
            let isSeparatedByCommas = separatorKind == 3 && decimal == .point
            let hasMisplacedPairs = hasPairs && (hasTriples || !isSeparatedByCommas)
            if groupLength != 3 || hasMisplacedPairs { return false }
        }
        // U+FF0E and U+FF0C are the full-width point and comma.
        if unsafe take(decimal == .point ? "." : ",") || take(decimal == .point ? "\u{FF0E}" : "\u{FF0C}") {
            plain[count] = UInt8(ascii: ".")
            count += 1
            while let digit = unsafe takeDigit() {
                plain[count] = digit
                count += 1
                digits += 1
            }
        }
        return digits > 0
    }

    /// Copies an exponent: `e`, or `d` as in Fortran, an optional sign and digits.
    mutating func takeExponent(into plain: inout InlineArray<128, UInt8>, _ count: inout Int) {
        let before = unsafe self
        guard unsafe take("e") || take("E") || take("d") || take("D") else { return }
        let start = count
        plain[count] = UInt8(ascii: "e")
        count += 1
        if let isMinus = unsafe takeSign() {
            plain[count] = UInt8(ascii: isMinus ? "-" : "+")
            count += 1
        }
        let firstDigit = count
        while let digit = unsafe takeDigit() {
            plain[count] = digit
            count += 1
        }
        if count == firstDigit {
            count = start
            unsafe self = unsafe before
        }
    }
}

extension WrittenNumber {
    /// Whether a text is a number with this decimal mark.
    static func isOne(_ text: String, _ decimal: DecimalMark) -> Bool {
        var text = text
        return text.withUTF8 { unsafe WrittenNumber($0, decimal: decimal) != nil }
    }
}
