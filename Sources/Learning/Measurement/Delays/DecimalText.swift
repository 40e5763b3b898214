// Parses decimal numbers exactly, because a Double would lose the nanoseconds of a time stamp.

/// A number such as `12`, `0.25` or `1.2e+01`, without a sign. Its value is digits * 10^exponent.
struct DecimalText {
    private var digits = 0
    private var exponent = 0
    /// Whether the text clearly states that value. It does not if it has more digits than fit, or is like `12.000`,
    /// which could mean 12000.
    private var isExact = true

    /// Reads the number at `offset`, and moves past it. Nil if there is none.
    @inline(__always) init?(_ text: Span<UInt8>, at offset: inout Int) {
        let start = offset
        // This many digits cannot overflow.
        let safeEnd = start + 18
        while offset < safeEnd, let digit = Self.digit(text.byte(at: offset)) {
            digits = 10 &* digits &+ digit
            offset &+= 1
        }
        if offset == start { return nil }
        let next = text.byte(at: offset)
        let mayContinue = offset == safeEnd || next == UInt8(ascii: ".") || next >= UInt8(ascii: "E")
        guard mayContinue else { return }
        // The call gets copies, so that the loop above can keep the originals in registers.
        var (number, end) = (self, offset)
        guard number.readRest(of: text, at: &end) else { return nil }
        self = number
        offset = end
    }

    /// Nil unless the whole field is such a number.
    init?(_ field: String) {
        let bytes = Array(field.utf8)
        var offset = 0
        guard let number = DecimalText(bytes.span, at: &offset), offset == bytes.count else { return nil }
        self = number
    }

    /// The value, if it is a whole number that fits.
    @inline(__always) var whole: Int? {
        if exponent == 0 { return isExact ? digits : nil }
        guard isExact, let value = scaled(by: 0) else { return nil }
        return exponent > 0 || Self.shifted(value, by: -exponent) == digits ? value : nil
    }

    /// The value times 10^decimals, rounded down; nil if that does not fit.
    @inline(__always) func scaled(by decimals: Int) -> Int? { Self.shifted(digits, by: exponent + decimals) }

    private static func shifted(_ number: Int, by places: Int) -> Int? {
        var value = number
        for _ in 0..<abs(places) where value > 0 {
            if places > 0 && value > Int.max / 10 { return nil }
            value = places > 0 ? value * 10 : value / 10
        }
        return value
    }

    @inline(__always) private static func digit(_ byte: UInt8) -> Int? {
        let value = byte &- UInt8(ascii: "0")
        return value < 10 ? Int(value) : nil
    }

    /// Reads further digits, a fraction and an exponent. Returns false if the exponent is malformed.
    private mutating func readRest(of text: Span<UInt8>, at offset: inout Int) -> Bool {
        readDigits(of: text, at: &offset)
        if text.byte(at: offset) == UInt8(ascii: ".") {
            offset += 1
            let fractionStart = offset
            readDigits(of: text, at: &offset)
            exponent -= offset - fractionStart
            if offset - fractionStart == 3 { isExact = false }
        }
        guard text.byte(at: offset) == UInt8(ascii: "e") || text.byte(at: offset) == UInt8(ascii: "E") else {
            return true
        }
        offset += 1
        let isNegative = text.byte(at: offset) == UInt8(ascii: "-")
        if isNegative || text.byte(at: offset) == UInt8(ascii: "+") { offset += 1 }
        let powerStart = offset
        var power = 0
        while offset < powerStart + 3, let digit = Self.digit(text.byte(at: offset)) {
            power = 10 * power + digit
            offset += 1
        }
        exponent += isNegative ? -power : power
        return offset > powerStart
    }

    /// Appends digits. Those that do not fit become zeros.
    private mutating func readDigits(of text: Span<UInt8>, at offset: inout Int) {
        while let digit = Self.digit(text.byte(at: offset)) {
            if digits < Int.max / 10 {
                digits = 10 * digits + digit
            } else {
                exponent += 1
                if digit > 0 { isExact = false }
            }
            offset += 1
        }
    }
}
