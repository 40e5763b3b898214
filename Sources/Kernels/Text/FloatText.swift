// Writes floats as decimal text: the innermost loop of saving a model. Any thread may use it.
//
// A power of ten scales the float so that the gap to its neighbours is between 1 and 10. The numbers that read back as
// the float then include an integer, and at most one multiple of 10. That multiple, or else the nearest integer, has
// the fewest digits (Giulietti 2020, "The Schubfach way to render doubles"). The scaled value is below 2^28, so Double
// arithmetic is right to 10^-7. The few cases that are closer than that are left to the standard library.

/// The shortest text that reads back as a number. It equals the number's `description`, except that NaN has no sign.
package enum FloatText {
    /// The most bytes of a Float's text, and of a Double's.
    package static let mostBytes = 15
    package static let mostDoubleBytes = 24
    /// How many bytes after the end of the text may be overwritten.
    package static let spareBytes = 16

    /// Up to nine digits, padded to nine with zeros at their end.
    private struct Digits {
        /// Digits 2 to 5 and 6 to 9, each with the earliest in the lowest byte.
        let middle: UInt32
        let last: UInt32
        let first: UInt32
        /// The number of zeros that were added.
        let padding: UInt32
    }

    /// Each step is done for this many values before the next one. The compiler can then use vectors, and the
    /// processor need not wait for one long chain of instructions.
    private static let batchLength = 64
    /// The bit that marks a value which the standard library must format.
    private static var rare: UInt32 { 1 << 31 }

    /// For each exponent field of a Float, 10 to the power of its `decimals`. The table never changes.
    private nonisolated(unsafe) static let powers: UnsafePointer<Double> = {
        let table = UnsafeMutablePointer<Double>.allocate(capacity: 256)
        for field in 0..<256 { unsafe (table + field).initialize(to: Double("1e\(decimals(field: field))")!) }
        return unsafe UnsafePointer(table)
    }()

    /// The decimals that make the gap 2^(field - 150) at least 1. 1233 / 4096 is log10(2), rounded down.
    @inline(__always) private static func decimals(field: Int) -> Int { ((150 &- field) &* 1_233 &+ 4_095) &>> 12 }

    /// Writes lines of `columns` values each to `text`, and moves it to their end. A blank follows each value if
    /// `hasLastBlank`, and otherwise stands only between two.
    package static func writeLines(
        _ values: UnsafeBufferPointer<Float>, columns: Int, hasLastBlank: Bool,
        to text: inout UnsafeMutablePointer<UInt8>
    ) {
        let (powers, back) = unsafe (powers, hasLastBlank ? 0 : 1)
        var p = unsafe text
        var left = columns
        @inline(__always) func separate() {
            unsafe p.pointee = UInt8(ascii: " ")
            unsafe p += 1
            left &-= 1
            if left > 0 { return }
            unsafe p -= back
            unsafe p.pointee = UInt8(ascii: "\n")
            unsafe p += 1
            left = columns
        }
        let scales = UnsafeMutablePointer<Double>.allocate(capacity: batchLength)
        let numbers = UnsafeMutablePointer<UInt32>.allocate(capacity: batchLength)
        let found = UnsafeMutablePointer<Digits>.allocate(capacity: batchLength)
        defer {
            unsafe scales.deallocate()
            unsafe numbers.deallocate()
            unsafe found.deallocate()
        }
        for start in stride(from: 0, to: values.count, by: batchLength) {
            let (batch, count) = unsafe (values.baseAddress! + start, min(batchLength, values.count - start))
            if (0..<count).reduce(0, { unsafe $0 | batch[$1].bitPattern }) == 0 {
                for _ in 0..<count {
                    unsafe store(zeroPoint, at: p)
                    unsafe p += 3
                    separate()
                }
                continue
            }
            for k in 0..<count { unsafe scales[k] = powers[Int(batch[k].exponentBitPattern)] }
            for k in 0..<count { unsafe numbers[k] = shortest(batch[k], scale: scales[k]) }
            for k in 0..<count { unsafe found[k] = digits(of: numbers[k]) }
            for k in 0..<count {
                unsafe write(batch[k], number: numbers[k], found[k], to: &p)
                separate()
            }
        }
        unsafe text = p
    }

    /// Writes one value to `text`, and moves it to the end.
    package static func write(_ value: Float, to text: inout UnsafeMutablePointer<UInt8>) {
        let number = unsafe shortest(value, scale: powers[Int(value.exponentBitPattern)])
        unsafe write(value, number: number, digits(of: number), to: &text)
    }

    package static func write(_ value: Double, to text: inout UnsafeMutablePointer<UInt8>) {
        unsafe text = copy(value.isNaN ? "nan" : value.description, to: text)
    }

    /// The integer with the most zeros at its end that stands for the magnitude times `scale`: 0, or 7 to 9 digits. It
    /// may have the bit `rare`. Uses arithmetic instead of conditions, which the compiler would turn into branches.
    @inline(__always) private static func shortest(_ value: Float, scale: Double) -> UInt32 {
        let bits = value.bitPattern & 0x7FFF_FFFF
        let scaled = Double(Float(bitPattern: bits)) * scale
        let halfGap = Double(Float(bitPattern: bits & 0x7F80_0000)) * scale * 0x1p-24
        let nearest = scaled.rounded(.toNearestOrEven)
        let multiple = (scaled * 0.1).rounded(.toNearestOrEven) * 10
        let excess = abs(scaled - multiple) - halfGap
        let chosen = nearest + (multiple - nearest) * (0.5 - Double(signOf: excess, magnitudeOf: 0.5))
        // Each of these is negative in its rare case. Below a power of two, the gap is smaller.
        let margins = (abs(excess) - 1e-6).bitPattern | (0.5 - 1e-6 - abs(scaled - nearest)).bitPattern
        let subnormal = bits &- (1 << 23)
        let large = (150 << 23) &- 1 &- bits
        let powerOfTwo = (bits & 0x7F_FFFF) &- 1
        let isRare = (UInt32(truncatingIfNeeded: margins &>> 32) | subnormal | large | powerOfTwo) & (0 &- bits) & rare
        // The low bits of 2^52 + n are n.
        return UInt32(truncatingIfNeeded: (chosen + 0x1p52).bitPattern) | isRare
    }

    @inline(__always) private static func digits(of number: UInt32) -> Digits {
        let (lacksOne, lacksTwo) = ((number &- 100_000_000) &>> 31, (number &- 10_000_000) &>> 31)
        let nine = number &* (1 &+ 9 &* lacksOne &+ 90 &* lacksTwo)
        let (one, five) = (nine / 100_000_000, nine / 10_000)
        return Digits(
            middle: fourDigits(five &- 10_000 &* one), last: fourDigits(nine &- 10_000 &* five), first: one,
            padding: lacksOne &+ lacksTwo)
    }

    /// The digits of a number below 10,000, the first in the lowest byte. Both pairs are divided by 10 at once.
    @inline(__always) private static func fourDigits(_ number: UInt32) -> UInt32 {
        let hundreds = (number &* 10_486) &>> 20
        let pairs = hundreds | (number &- hundreds &* 100) &<< 16
        let tens = (pairs &* 103) &>> 10 & 0x000F_000F
        return tens | (pairs &- tens &* 10) &<< 8
    }

    /// Writes a value with these digits, without the zeros at their end.
    @inline(__always)
    private static func write(_ value: Float, number: UInt32, _ digits: Digits, to p: inout UnsafeMutablePointer<UInt8>)
    {
        guard number < rare else {
            unsafe p = writeRare(value, to: p)
            return
        }
        unsafe p.pointee = UInt8(ascii: "-")
        unsafe p += Int(value.bitPattern &>> 31)
        // The exponent is at most 6. For 0 it becomes -1, which gives the text 0.0 without a branch of its own.
        let field = Int(value.exponentBitPattern)
        let exponent = (8 &- Int(digits.padding) &- decimals(field: field)) | (field &- 1) &>> 63
        let rest = UInt64(digits.middle) | UInt64(digits.last) &<< 32
        let restCount = 8 &- rest.leadingZeroBitCount &>> 3
        let (head, tail) = (UInt8(truncatingIfNeeded: digits.first &+ 48), rest | 0x3030_3030_3030_3030)
        if exponent >= 0 {
            unsafe p[0] = head
            unsafe store(tail, at: p + 1)
            unsafe p += 1 &+ exponent
            unsafe p[0] = UInt8(ascii: ".")
            unsafe store(tail &>> UInt64(truncatingIfNeeded: 8 &* exponent), at: p + 1)
            unsafe p += 1 &+ max(1, restCount &- exponent)
        } else if exponent >= -4 {
            unsafe store(zeroPoint, at: p)
            unsafe p += 1 &- exponent
            unsafe p[0] = head
            unsafe store(tail, at: p + 1)
            unsafe p += 1 &+ restCount
        } else {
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
    private static var zeroPoint: UInt64 { 0x3030_3030_3030_2E30 }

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
