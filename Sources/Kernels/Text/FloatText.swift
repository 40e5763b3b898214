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

    /// 10^decimals, and half the gap between two floats times that.
    private struct Scale {
        var power = 0.0
        var halfGap = 0.0
        var decimals = 0
    }

    /// The scale for each exponent field of a Float. The table never changes.
    private nonisolated(unsafe) static let scales: UnsafePointer<Scale> = {
        let table = UnsafeMutablePointer<Scale>.allocate(capacity: 256)
        for field in 0..<256 {
            let gap = Double(sign: .plus, exponent: field - 150, significand: 1)
            // log10(2) is 0.30103.
            let decimals = Int((Double(150 - field) * 0.301_029_995_663_981_2).rounded(.up))
            let power = Double("1e\(decimals)")!
            unsafe (table + field).initialize(to: Scale(power: power, halfGap: gap * power / 2, decimals: decimals))
        }
        return unsafe UnsafePointer(table)
    }()

    /// Writes lines of `columns` values each to `text`, and moves it to their end. A blank follows each value if
    /// `hasLastBlank`, and otherwise stands only between two.
    package static func writeLines(
        _ values: UnsafeBufferPointer<Float>, columns: Int, hasLastBlank: Bool,
        to text: inout UnsafeMutablePointer<UInt8>
    ) {
        let (scales, back) = unsafe (scales, hasLastBlank ? 0 : 1)
        var p = unsafe text
        var left = columns
        for k in 0..<values.count {
            unsafe write(values[k], scales, to: &p)
            unsafe p.pointee = UInt8(ascii: " ")
            unsafe p += 1
            left &-= 1
            if left > 0 { continue }
            unsafe p -= back
            unsafe p.pointee = UInt8(ascii: "\n")
            unsafe p += 1
            left = columns
        }
        unsafe text = p
    }

    /// Writes one value to `text`, and moves it to the end.
    package static func write(_ value: Float, to text: inout UnsafeMutablePointer<UInt8>) {
        unsafe write(value, scales, to: &text)
    }

    package static func write(_ value: Double, to text: inout UnsafeMutablePointer<UInt8>) {
        unsafe text = copy(value.isNaN ? "nan" : value.description, to: text)
    }

    @inline(__always)
    private static func write(_ value: Float, _ scales: UnsafePointer<Scale>, to p: inout UnsafeMutablePointer<UInt8>) {
        let bits = value.bitPattern & 0x7FFF_FFFF
        let start = unsafe p
        unsafe p.pointee = UInt8(ascii: "-")
        unsafe p += Int(value.bitPattern &>> 31)
        if bits == 0 {
            unsafe store(zeroPoint, at: p)
            unsafe p += 3
            return
        }
        let scale = unsafe scales[Int(bits &>> 23)]
        let scaled = Double(Float(bitPattern: bits)) * scale.power
        let nearest = scaled.rounded(.toNearestOrEven)
        let multiple = (scaled * 0.1).rounded(.toNearestOrEven) * 10
        let excess = abs(scaled - multiple) - scale.halfGap
        // Left out: subnormal numbers, those from 2^23, and powers of two, whose gap below is smaller.
        guard bits &- (1 << 23) < 149 << 23, bits & 0x7F_FFFF != 0, abs(excess) > 1e-6,
            abs(scaled - nearest) < 0.5 - 1e-6
        else {
            unsafe p = writeRare(value, to: start)
            return
        }
        // Arithmetic, because a branch would often be mispredicted. The low bits of 2^52 + n are n.
        let isMultiple = 0 &- (excess.bitPattern &>> 63)
        let chosen = (multiple + 0x1p52).bitPattern & isMultiple | (nearest + 0x1p52).bitPattern & ~isMultiple
        let digits = chosen & 0xFFFF_FFFF
        // The number has 7 to 9 digits.
        let (lacksOne, lacksTwo) = ((digits &- 100_000_000) &>> 63, (digits &- 10_000_000) &>> 63)
        unsafe write(
            nineDigits: digits &* (1 &+ 9 &* lacksOne &+ 90 &* lacksTwo),
            exponent: 8 &- Int(truncatingIfNeeded: lacksOne &+ lacksTwo) &- scale.decimals, to: &p)
    }

    /// Writes d.dddddddd times ten to the `exponent`, which is at most 6, without the zeros at the end.
    @inline(__always)
    private static func write(nineDigits: UInt64, exponent: Int, to p: inout UnsafeMutablePointer<UInt8>) {
        let first = nineDigits / 100_000_000
        let rest = eightDigits(nineDigits &- first &* 100_000_000)
        let restCount = 8 &- rest.leadingZeroBitCount &>> 3
        let (head, tail) = (UInt8(truncatingIfNeeded: first &+ 48), rest | 0x3030_3030_3030_3030)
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

    /// The digits of a number below 10^8, the first in the lowest byte. Each step divides all its lanes at once.
    @inline(__always) private static func eightDigits(_ number: UInt64) -> UInt64 {
        let high = number / 10_000
        let fours = high | (number &- high &* 10_000) &<< 32
        let hundreds = (fours &* 10_486) &>> 20 & 0x0000_007F_0000_007F
        let pairs = hundreds | (fours &- hundreds &* 100) &<< 16
        let tens = (pairs &* 103) &>> 10 & 0x000F_000F_000F_000F
        return tens | (pairs &- tens &* 10) &<< 8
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
