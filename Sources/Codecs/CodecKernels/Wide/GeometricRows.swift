// Draws the distances between elements that are kept independently with the same probability. Each thread runs this
// code on its own memory.

internal import CPlatformShims

/// Draws 8 * `rows` geometric numbers: how many elements are skipped before the next kept one, if each is kept with
/// probability p. Each number is floor(log(u) / log(1 - p)) for u uniform in (0, 1].
///
/// Uses only additions, multiplications and divisions of doubles, which give the same bits on every machine.
///
/// - `perLogarithm`: 1 / log(1 - p), or 0 for p = 1. No number may exceed 2^50.
/// - `draw`: base and key of a `DrawBits`. Each number takes 64 bits.
/// - `block`: the first block to draw from.
package func wideGeometric(
    perLogarithm: Double, rows: Int, draw: UnsafePointer<UInt64>, block: UInt64, into out: UnsafeMutablePointer<UInt64>
) {
    var drawn = unsafe RandomWords(draw, block: block)
    let bitsOfOne = SIMD8<UInt64>(repeating: 0x3FF0_0000_0000_0000)
    let fractionMask = SIMD8<UInt64>(repeating: 0x000F_FFFF_FFFF_FFFF)
    // An integer in the fraction bits of 2^52 gives the double 2^52 + integer. This converts the exponent field.
    let bitsOf2To52 = SIMD8<UInt64>(repeating: 0x4330_0000_0000_0000)
    let bias = SIMD8<Double>(repeating: 0x1p52 + 1023)
    let half = SIMD8<Double>(repeating: 0.5)
    // To round down, subtract this constant and round to the nearest integer. It is 2^-40 less than 1/2, so that a
    // result which is slightly negative because of rounding errors becomes 0 and not -1.
    let almostHalf = SIMD8<Double>(repeating: 0.5 - 0x1p-40)
    let sqrt2 = SIMD8<Double>(repeating: 1.414_213_562_373_095_1)
    let logOf2 = SIMD8<Double>(repeating: 0.693_147_180_559_945_3)
    // Adding this number rounds to an integer, which is then in the low bits.
    let roundingOffset = SIMD8<Double>(repeating: 0x1.8p52)
    var row = 0
    while row < rows {
        let words = unsafe unsafeBitCast(drawn.next(), to: SIMD8<UInt64>.self)
        // 52 random fraction bits give a number in [1, 2). Subtracting it from 2 gives u.
        let uniform =
            unsafe SIMD8<Double>(repeating: 2) - unsafeBitCast(words &>> 12 | bitsOfOne, to: SIMD8<Double>.self)
        let bits = unsafe unsafeBitCast(uniform, to: SIMD8<UInt64>.self)
        // u = 2^(integer + 1/2) m with m between sqrt(1/2) and sqrt(2). With f = (m - 1) / (m + 1),
        // log m = 2 f (1 + f^2 / 3 + f^4 / 5 + ...). `mantissa` is m sqrt(2), and `exponent` includes the 1/2.
        let mantissa = unsafe unsafeBitCast(bits & fractionMask | bitsOfOne, to: SIMD8<Double>.self)
        let exponent = unsafe unsafeBitCast(bits &>> 52 | bitsOf2To52, to: SIMD8<Double>.self) - bias + half
        let f = (mantissa - sqrt2) / (mantissa + sqrt2)
        let fSquared = f * f
        // |f| is at most 0.172, and the first omitted term is 2 f^19/19.
        var sum = SIMD8<Double>(repeating: 1.0 / 17)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 15)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 13)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 11)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 9)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 7)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 5)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0 / 3)
        sum = sum * fSquared + SIMD8<Double>(repeating: 1.0)
        let logarithm = exponent * logOf2 + (f + f) * sum
        let roundedDown = logarithm * SIMD8<Double>(repeating: perLogarithm) - almostHalf + roundingOffset
        let offsetBits = unsafe unsafeBitCast(roundingOffset, to: SIMD8<UInt64>.self)
        let number = unsafe unsafeBitCast(roundedDown, to: SIMD8<UInt64>.self) &- offsetBits
        unsafe UnsafeMutableRawPointer(out + 8 &* row).storeBytes(of: number, as: SIMD8<UInt64>.self)
        row &+= 1
    }
}
