// Writes floats as decimal text: the innermost loop of saving a model.
//
// The float is multiplied by a power of ten, so that the gap to the neighbouring floats is between 1 and 10. The
// interval of numbers that round to this float then includes an integer, and at most one multiple of 10. If there is
// such a multiple, it has the fewest digits; otherwise the nearest integer does (Giulietti 2020, "The Schubfach way to
// render doubles"). The scaled value is below 2^28, so Double arithmetic is accurate to 10^-7. The few cases that need
// more accuracy are left to the standard library.

/// Formats a number as the shortest text that parses back to it. The text equals the number's `description`, except
/// that NaN has no sign.
package enum FloatText {
    /// The maximum length in bytes of a Float's text, and of a Double's.
    package static let mostBytes = 15
    package static let mostDoubleBytes = 24
    /// How many bytes after the end of the text may be overwritten.
    package static let spareBytes = 16

    /// Up to nine digits, padded to nine with zeros at their end.
    private struct Digits {
        /// Digits 2 to 5 (`middle`) and 6 to 9 (`last`), one per byte, with the leftmost digit in the lowest byte.
        let middle: UInt32
        let last: UInt32
        let first: UInt32
        /// The number of zeros that were added.
        let padding: UInt32
    }

    /// Values are formatted in batches of this size, one stage at a time. The compiler can then vectorise each stage,
    /// and the processor need not wait for one long chain of instructions.
    private static let batchLength = 64
    /// The bit that marks a value which the standard library must format.
    private static var rareBit: UInt32 { 1 << 31 }

    /// A table of 10^decimals(field:) for each of the 256 values of a Float's exponent field. The table never changes.
    private nonisolated(unsafe) static let powersOfTen: UnsafePointer<Double> = {
        let table = UnsafeMutablePointer<Double>.allocate(capacity: 256)
        for field in 0..<256 { unsafe (table + field).initialize(to: Double("1e\(decimals(field: field))")!) }
        return unsafe UnsafePointer(table)
    }()

    /// Returns the smallest n for which 10^n times the gap between neighbouring floats is at least 1. For the exponent
    /// field `field`, that gap is 2^(field - 150). So n = ceil((150 - field) log10(2)), with 1233 / 4096 for log10(2).
    @inline(__always) private static func decimals(field: Int) -> Int { ((150 &- field) &* 1_233 &+ 4_095) &>> 12 }

    /// Writes lines of `columns` values each, and advances `text` past them. Values are separated by spaces. With
    /// `hasLastBlank`, the last value of a line is followed by a space too.
    package static func writeLines(
        _ values: UnsafeBufferPointer<Float>, columns: Int, hasLastBlank: Bool,
        to text: inout UnsafeMutablePointer<UInt8>
    ) {
        let powersOfTen = unsafe powersOfTen
        let droppedBlanks = hasLastBlank ? 0 : 1
        var p = unsafe text
        var columnsLeft = columns
        @inline(__always) func separate() {
            unsafe p.pointee = UInt8(ascii: " ")
            unsafe p += 1
            columnsLeft &-= 1
            if columnsLeft > 0 { return }
            unsafe p -= droppedBlanks
            unsafe p.pointee = UInt8(ascii: "\n")
            unsafe p += 1
            columnsLeft = columns
        }
        let scales = UnsafeMutablePointer<Double>.allocate(capacity: batchLength)
        let significands = UnsafeMutablePointer<UInt32>.allocate(capacity: batchLength)
        let digitsOfBatch = UnsafeMutablePointer<Digits>.allocate(capacity: batchLength)
        defer {
            unsafe scales.deallocate()
            unsafe significands.deallocate()
            unsafe digitsOfBatch.deallocate()
        }
        for start in stride(from: 0, to: values.count, by: batchLength) {
            let batch = unsafe values.baseAddress! + start
            let count = min(batchLength, values.count - start)
            let isAllZero = (0..<count).reduce(0, { unsafe $0 | batch[$1].bitPattern }) == 0
            if isAllZero {
                for _ in 0..<count {
                    unsafe store(zeroText, at: p)
                    unsafe p += 3  // keeps "0.0"
                    separate()
                }
                continue
            }
            for k in 0..<count { unsafe scales[k] = powersOfTen[Int(batch[k].exponentBitPattern)] }
            for k in 0..<count { unsafe significands[k] = shortest(batch[k], scale: scales[k]) }
            for k in 0..<count { unsafe digitsOfBatch[k] = digits(of: significands[k]) }
            for k in 0..<count {
                unsafe write(batch[k], significand: significands[k], digitsOfBatch[k], to: &p)
                separate()
            }
        }
        unsafe text = p
    }

    /// Writes one value, and advances `text` past it.
    package static func write(_ value: Float, to text: inout UnsafeMutablePointer<UInt8>) {
        let significand = unsafe shortest(value, scale: powersOfTen[Int(value.exponentBitPattern)])
        unsafe write(value, significand: significand, digits(of: significand), to: &text)
    }

    package static func write(_ value: Double, to text: inout UnsafeMutablePointer<UInt8>) {
        unsafe text = copy(value.isNaN ? "nan" : value.description, to: text)
    }

    /// Returns the shortest digits of a value, as an integer near |value| * `scale` with as many trailing zeros as
    /// possible. It is 0 or has 7 to 9 digits. The bit `rareBit` is set if the standard library must format the value.
    ///
    /// Uses arithmetic instead of conditions, which the compiler would turn into branches.
    @inline(__always) private static func shortest(_ value: Float, scale: Double) -> UInt32 {
        let bits = value.bitPattern & 0x7FFF_FFFF
        let scaled = Double(Float(bitPattern: bits)) * scale
        // The exponent bits alone give a power of two, and the gap between floats is 2^-23 of that.
        let halfGap = Double(Float(bitPattern: bits & 0x7F80_0000)) * scale * 0x1p-24
        let nearest = scaled.rounded(.toNearestOrEven)
        let multipleOfTen = (scaled * 0.1).rounded(.toNearestOrEven) * 10
        // `excess` is negative if the multiple of ten parses back to this float. `takesMultiple` is then 1, else 0.
        let excess = abs(scaled - multipleOfTen) - halfGap
        let takesMultiple = 0.5 - Double(signOf: excess, magnitudeOf: 0.5)
        let chosen = nearest + (multipleOfTen - nearest) * takesMultiple
        // Each of the next four values has its sign bit set in one rare case. `nearTie`: one of the two choices above
        // was within 1e-6 of a tie. `large`: at least 2^23, or NaN. `powerOfTwo`: the gap below is only half as wide.
        let nearTie = (abs(excess) - 1e-6).bitPattern | (0.5 - 1e-6 - abs(scaled - nearest)).bitPattern
        let subnormal = bits &- (1 << 23)
        let large = (150 << 23) &- 1 &- bits
        let powerOfTwo = (bits & 0x7F_FFFF) &- 1
        let anyRareCase = UInt32(truncatingIfNeeded: nearTie &>> 32) | subnormal | large | powerOfTwo
        // The value 0 is not rare: only for it, 0 - bits has no sign bit.
        let isRare = anyRareCase & (0 &- bits) & rareBit
        // After adding 2^52, the low bits of the Double hold the integer.
        return UInt32(truncatingIfNeeded: (chosen + 0x1p52).bitPattern) | isRare
    }

    /// Splits a number from `shortest` into its digits. A number with 7 or 8 digits is first padded to nine.
    @inline(__always) private static func digits(of number: UInt32) -> Digits {
        // Each flag is 1 if the subtraction wraps around, and else 0. So the factor is 1, 10 or 100.
        let lacksOne = (number &- 100_000_000) &>> 31
        let lacksTwo = (number &- 10_000_000) &>> 31
        let nineDigits = number &* (1 &+ 9 &* lacksOne &+ 90 &* lacksTwo)
        let firstDigit = nineDigits / 100_000_000
        let firstFive = nineDigits / 10_000
        return Digits(
            middle: fourDigits(firstFive &- 10_000 &* firstDigit), last: fourDigits(nineDigits &- 10_000 &* firstFive),
            first: firstDigit, padding: lacksOne &+ lacksTwo)
    }

    /// Returns the four decimal digits of a number below 10,000, one per byte, with the leftmost digit in the lowest
    /// byte. The number is split into two pairs of digits, and one multiplication divides both pairs by 10.
    @inline(__always) private static func fourDigits(_ number: UInt32) -> UInt32 {
        // 10,486 / 2^20 stands for 1 / 100, and 103 / 2^10 for 1 / 10.
        let hundreds = (number &* 10_486) &>> 20
        let pairs = hundreds | (number &- hundreds &* 100) &<< 16
        let tens = (pairs &* 103) &>> 10 & 0x000F_000F
        return tens | (pairs &- tens &* 10) &<< 8
    }

    /// Writes a value with these digits, without their trailing zeros.
    @inline(__always)
    private static func write(
        _ value: Float, significand: UInt32, _ digits: Digits, to p: inout UnsafeMutablePointer<UInt8>
    ) {
        guard significand < rareBit else {
            unsafe p = writeRare(value, to: p)
            return
        }
        // The minus sign is overwritten unless the sign bit is set.
        unsafe p.pointee = UInt8(ascii: "-")
        unsafe p += Int(value.bitPattern &>> 31)
        // The decimal exponent is at most 6. For the value 0 it becomes -1, which produces the text 0.0 without a
        // special case.
        let field = Int(value.exponentBitPattern)
        let allOnesIfZero = (field &- 1) &>> 63
        let exponent = (8 &- Int(digits.padding) &- decimals(field: field)) | allOnesIfZero
        // Digits 2 to 9, and their number without the trailing zeros, which are in the highest bytes.
        let rest = UInt64(digits.middle) | UInt64(digits.last) &<< 32
        let restCount = 8 &- (rest.leadingZeroBitCount &>> 3)
        // Adding 48, or 0x30, turns a digit into its ASCII character.
        let head = UInt8(truncatingIfNeeded: digits.first &+ 48)
        let tail = rest | 0x3030_3030_3030_3030
        if exponent >= 0 {  // as in 123.45
            unsafe p[0] = head
            unsafe store(tail, at: p + 1)
            unsafe p += 1 &+ exponent
            unsafe p[0] = UInt8(ascii: ".")
            unsafe store(tail &>> UInt64(truncatingIfNeeded: 8 &* exponent), at: p + 1)
            unsafe p += 1 &+ max(1, restCount &- exponent)
        } else if exponent >= -4 {  // as in 0.00123
            unsafe store(zeroText, at: p)
            unsafe p += 1 &- exponent
            unsafe p[0] = head
            unsafe store(tail, at: p + 1)
            unsafe p += 1 &+ restCount
        } else {  // as in 1.23e-05
            unsafe p[0] = head
            unsafe p[1] = UInt8(ascii: ".")
            unsafe store(tail, at: p + 2)
            unsafe p += restCount == 0 ? 1 : 2 &+ restCount
            unsafe p[0] = UInt8(ascii: "e")
            unsafe p[1] = UInt8(ascii: "-")
            unsafe p[2] = UInt8(truncatingIfNeeded: 48 &- exponent / 10)
            unsafe p[3] = UInt8(truncatingIfNeeded: 48 &- exponent % 10)
            unsafe p += 4
        }
    }

    /// The bytes of `0.000000`.
    private static var zeroText: UInt64 { 0x3030_3030_3030_2E30 }

    @inline(__always) private static func store(_ bytes: UInt64, at p: UnsafeMutablePointer<UInt8>) {
        unsafe UnsafeMutableRawPointer(p).storeBytes(of: bytes.littleEndian, as: UInt64.self)
    }

    @inline(never)
    private static func writeRare(_ value: Float, to p: UnsafeMutablePointer<UInt8>) -> UnsafeMutablePointer<UInt8> {
        unsafe copy(value.isNaN ? "nan" : value.description, to: p)
    }

    private static func copy(_ text: String, to p: UnsafeMutablePointer<UInt8>) -> UnsafeMutablePointer<UInt8> {
        var text = text
        return text.withUTF8 { bytes in
            unsafe p.update(from: bytes.baseAddress!, count: bytes.count)
            return unsafe p + bytes.count
        }
    }
}
