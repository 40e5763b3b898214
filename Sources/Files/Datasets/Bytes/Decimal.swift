// Converts decimal text to the nearest Float or Double: the innermost loop of reading. Each worker thread runs it on
// its own chunk.
//
// A number is a mantissa of at most 18 digits times a power of ten. Computing it in Double takes at most three
// roundings (mantissa, power, product), and dropping the digits after the 18th causes a smaller error than one
// rounding. The result is therefore within 3 ulp of the true value, and rounding it to Float is correct unless the
// midpoint between two Floats is equally close. Those few cases, and results outside Float's normal range, are left to
// the standard library.
//
// Two idioms for ASCII: `byte &- 48` is below 10 only for a digit, and `byte | 0x20` makes a letter lower-case.

package enum Decimal {
    static let tableLimit = 60
    /// A table of 10^0 ... 10^tableLimit, each as the nearest Double. It never changes. Callers fetch the pointer once
    /// per chunk, because each access to a global checks whether it is initialised.
    package nonisolated(unsafe) static let powers: UnsafePointer<Double> = {
        let table = UnsafeMutablePointer<Double>.allocate(capacity: tableLimit + 1)
        for k in 0...tableLimit { unsafe (table + k).initialize(to: Double("1e\(k)")!) }
        return unsafe UnsafePointer(table)
    }()

    /// Whether rounding this Double to Float may give the wrong result: it is within 8 ulp of the midpoint between two
    /// Floats.
    @inline(__always) static func isDoubtful(_ value: Double) -> Bool {
        // A Float drops the low 29 bits of a Double, and the midpoint has 0x1000_0000 in them. The subtraction maps
        // the midpoint ± 8 to 0...16, and wraps around for smaller values.
        (value.bitPattern & 0x1FFF_FFFF) &- 0x0FFF_FFF8 <= 16
    }

    /// Finds the first of 8 bytes that is not a digit. `text` holds the bytes, xored with "00000000".
    ///
    /// The lowest set bit of the result is the high bit of that byte. The bits above it are arbitrary.
    @inline(__always) static func nonDigits(_ text: UInt64) -> UInt64 {
        // A digit is now 0 to 9, and adding 0x76 sets the high bit from 10 on. The OR covers bytes that overflow.
        ((text &+ 0x7676_7676_7676_7676) | text) & 0x8080_8080_8080_8080
    }

    /// Converts 8 digits to their number. The first digit is in the lowest byte, and each is 0 to 9. Digits are
    /// combined within the word: into pairs, then fours, then all eight.
    @inline(__always) static func eightDigits(_ digits: UInt64) -> UInt64 {
        let pairs = digits &* 10 &+ digits &>> 8
        // Bytes 0, 2, 4 and 6 now hold the pairs a, b, c and d. The upper halves of the two products are
        // a * 1,000,000 (0xF4240) + c * 100 (0x64), and b * 10,000 (0x2710) + d.
        let fromAAndC = (pairs & 0x0000_00FF_0000_00FF) &* 0x000F_4240_0000_0064
        let fromBAndD = (pairs &>> 16 & 0x0000_00FF_0000_00FF) &* 0x0000_2710_0000_0001
        return (fromAAndC &+ fromBAndD) &>> 32
    }

    /// Eight bytes of text xor "00000000", the first in the lowest byte.
    @inline(__always) static func load(_ p: UnsafePointer<UInt8>) -> UInt64 {
        unsafe UInt64(littleEndian: UnsafeRawPointer(p).loadUnaligned(as: UInt64.self)) ^ 0x3030_3030_3030_3030
    }

    /// The value of a text that is exactly one plain number; otherwise nil.
    static func value(of text: UnsafeBufferPointer<UInt8>, point: UInt8) -> Double? {
        guard var p = text.baseAddress, !text.isEmpty else { return nil }
        let end = unsafe p + text.count
        let value = unsafe parseDouble(&p, powers: powers, point: point)
        return unsafe p == end && !value.isNaN ? value : nil
    }

    /// A number as parsed: `mantissa` times ten to the `exponent`.
    private struct Written {
        var isNegative: Bool
        /// The first 18 significant digits.
        var mantissa: Int64 = 0
        var exponent = 0
        /// Whether the number has more digits than the mantissa holds.
        var isCut = false
    }

    /// Parses `[+-] digits [. digits] [e [+-] digits]` at `p` and moves `p` past it; nil if there is no such number.
    ///
    /// The text must be readable up to a byte that cannot continue a number.
    @inline(__always)
    private static func scan(_ p: inout UnsafePointer<UInt8>, point: UInt8) -> Written? {
        var number = Written(isNegative: unsafe p[0] == UInt8(ascii: "-"))
        if unsafe number.isNegative || p[0] == UInt8(ascii: "+") { unsafe p += 1 }
        var leftOut = 0
        let integerStart = unsafe p
        unsafe appendDigits(&p, &number.mantissa, leftOut: &leftOut)
        number.exponent = leftOut
        var digitCount = unsafe p - integerStart
        if unsafe p[0] == point {
            unsafe p += 1
            let fractionStart = unsafe p
            var leftOutOfFraction = 0
            unsafe appendDigits(&p, &number.mantissa, leftOut: &leftOutOfFraction)
            let count = unsafe p - fractionStart
            digitCount += count
            number.exponent -= count - leftOutOfFraction
            leftOut += leftOutOfFraction
        }
        if digitCount == 0 { return nil }
        number.isCut = leftOut > 0
        if unsafe p[0] | 0x20 == UInt8(ascii: "e") {
            var q = unsafe p + 1
            let isMinus = unsafe q[0] == UInt8(ascii: "-")
            if unsafe isMinus || q[0] == UInt8(ascii: "+") { unsafe q += 1 }
            var writtenExponent = 0
            let exponentStart = unsafe q
            while unsafe q[0] &- 48 < 10 {
                // The limit prevents an overflow.
                writtenExponent = unsafe min(writtenExponent * 10 + Int(q[0] &- 48), 1_000_000_000)
                unsafe q += 1
            }
            if unsafe q == exponentStart { return nil }
            number.exponent += isMinus ? -writtenExponent : writtenExponent
            unsafe p = unsafe q
        }
        return number
    }

    /// The number at `p`, in the syntax of `scan`, as the nearest Float.
    ///
    /// NaN if there is none; infinite beyond Float's range.
    @inline(never)
    package static func parse(_ p: inout UnsafePointer<UInt8>, powers: UnsafePointer<Double>) -> Float {
        let start = unsafe p
        guard let number = unsafe scan(&p, point: UInt8(ascii: ".")) else { return .nan }
        if number.mantissa == 0 { return number.isNegative ? -0.0 : 0 }
        if abs(number.exponent) <= tableLimit {
            let power = unsafe powers[abs(number.exponent)]
            let magnitude = number.exponent < 0 ? Double(number.mantissa) / power : Double(number.mantissa) * power
            let isInNormalRange = magnitude >= 0x1p-125 && magnitude < 0x1p128
            if isInNormalRange && !isDoubtful(magnitude) {
                return Float(number.isNegative ? -magnitude : magnitude)
            }
        }
        return unsafe Float(String(decoding: UnsafeBufferPointer(start: start, count: p - start), as: UTF8.self))
            ?? .nan
    }

    /// The number at `p`, with `point` as the decimal mark, as the nearest Double.
    ///
    /// NaN if there is none; infinite beyond Double's range.
    @inline(never)
    package static func parseDouble(
        _ p: inout UnsafePointer<UInt8>, powers: UnsafePointer<Double>, point: UInt8 = UInt8(ascii: ".")
    ) -> Double {
        let start = unsafe p
        guard let number = unsafe scan(&p, point: point) else { return .nan }
        if number.mantissa == 0 { return number.isNegative ? -0.0 : 0 }
        if !number.isCut, let magnitude = unsafe nearest(number.mantissa, number.exponent, powers) {
            return number.isNegative ? -magnitude : magnitude
        }
        let text = unsafe String(decoding: UnsafeBufferPointer(start: start, count: p - start), as: UTF8.self)
        let textWithPoint = point == UInt8(ascii: ".") ? text : text.replacing(String(UnicodeScalar(point)), with: ".")
        return Double(textWithPoint) ?? .nan
    }

    /// Returns the Double nearest to `mantissa` * 10^`exponent`, or nil if 64-bit arithmetic cannot determine it.
    /// `mantissa` must be positive.
    @inline(__always)
    private static func nearest(_ mantissa: Int64, _ exponent: Int, _ powers: UnsafePointer<Double>) -> Double? {
        if mantissa <= 1 << 53 && abs(exponent) <= 22 {
            // The mantissa and the power of ten are both exact as Doubles, so the result is rounded only once.
            let power = unsafe powers[abs(exponent)]
            return exponent < 0 ? Double(mantissa) / power : Double(mantissa) * power
        }
        // 5^27 is the largest power of five that fits into 64 bits.
        if exponent > 0 || exponent < -27 { return nil }
        // 10^-n is 5^-n * 2^-n, so divide by 5^n and adjust the binary exponent. The quotient has at least 63 bits. Its
        // last bit is set if there is a remainder, so that the conversion to Double rounds correctly.
        var powerOfFive = UInt64(1)
        var square = UInt64(5)
        var remainingExponent = -exponent
        while remainingExponent > 0 {
            if remainingExponent & 1 == 1 { powerOfFive &*= square }
            square &*= square
            remainingExponent &>>= 1
        }
        // Both numbers are shifted until their top bit is set. The 128-bit dividend is `numerator` * 2^63.
        let mantissaShift = mantissa.leadingZeroBitCount
        let divisorShift = powerOfFive.leadingZeroBitCount
        let numerator = UInt64(mantissa) &<< UInt64(mantissaShift)
        let divisor = powerOfFive &<< UInt64(divisorShift)
        let (quotient, remainder) = divisor.dividingFullWidth((numerator &>> 1, numerator &<< 63))
        return Double(sign: .plus, exponent: exponent - 63 - mantissaShift + divisorShift, significand: 1)
            * Double(quotient | (remainder == 0 ? 0 : 1))
    }

    /// Returns the error of rounding the integer in `text` to `value`, its nearest Double.
    ///
    /// Only integers beyond 2^53 have such an error; any other number gives 0. The result is nil if the text is a plain
    /// run of digits, and so long that the error does not fit into 16 bits. An integer of more than 64 bits that has a
    /// decimal mark or an exponent counts as a real number, and gives 0.
    static func remainder(of text: UnsafeBufferPointer<UInt8>, from value: Double) -> Int16? {
        if value.magnitude < 0x1p53 { return 0 }
        // Larger numbers are not followed further, so that `whole` cannot overflow.
        let limit = Int128(1) << 70
        // `whole` has the digits so far without their trailing zeros, `zeros` is the number of these zeros, and
        // `fractionDigits` is the number of digits after the decimal mark.
        var whole = Int128(0)
        var zeros = 0
        var fractionDigits = 0
        var exponent = 0
        var hasOnlyDigits = true
        let isSigned = unsafe text[0] == UInt8(ascii: "-") || text[0] == UInt8(ascii: "+")
        for k in (isSigned ? 1 : 0)..<text.count {
            let byte = unsafe text[k]
            if byte | 0x20 == UInt8(ascii: "e") {
                // The exponent of a finite value is small enough to compute with.
                guard value.isFinite else { return 0 }
                hasOnlyDigits = false
                exponent = unsafe Int(String(decoding: text[(k + 1)...], as: UTF8.self)) ?? 0
                break
            }
            let digit = byte &- 48
            if digit > 9 {
                if byte != UInt8(ascii: ".") && byte != UInt8(ascii: ",") { return 0 }
                hasOnlyDigits = false
                continue
            }
            if !hasOnlyDigits { fractionDigits += 1 }
            zeros += 1
            if digit == 0 { continue }
            guard let longer = timesPowerOfTen(whole, zeros, limit: limit) else { return hasOnlyDigits ? nil : 0 }
            whole = longer + Int128(digit)
            zeros = 0
        }
        let scale = zeros + exponent - fractionDigits
        // Returns here if the number is not an integer, or is too large for a label.
        guard scale >= 0, let number = timesPowerOfTen(whole, scale, limit: limit), hasOnlyDigits || number >> 64 == 0
        else {
            return hasOnlyDigits ? nil : 0
        }
        return Int16(exactly: (value < 0 ? -number : number) - Int128(value))
    }

    /// Returns `number` * 10^`zeros`, or nil if the result exceeds `limit`.
    private static func timesPowerOfTen(_ number: Int128, _ zeros: Int, limit: Int128) -> Int128? {
        var number = number
        // Only 0 stays within the limit for 40 steps, and further steps would not change it.
        for _ in 0..<min(zeros, 40) {
            number *= 10
            if number > limit { return nil }
        }
        return number
    }

    /// Appends digits to the mantissa, up to 18 significant ones, and counts the others.
    @inline(__always)
    private static func appendDigits(_ p: inout UnsafePointer<UInt8>, _ mantissa: inout Int64, leftOut: inout Int) {
        while true {
            let digit = unsafe p[0] &- 48
            if digit > 9 { return }
            if mantissa < 100_000_000_000_000_000 {
                mantissa = mantissa &* 10 &+ Int64(digit)
            } else {
                leftOut &+= 1
            }
            unsafe p += 1
        }
    }
}
