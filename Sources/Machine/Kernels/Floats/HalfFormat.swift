// Describes the 16-bit formats into which `HalfFloats` encodes vectors.

/// A 16-bit floating-point format.
package enum HalfFormat: Sendable {
    /// IEEE binary16: 5 bits of exponent, 10 of fraction.
    case fp16
    /// bfloat16, the upper half of a float32: 8 bits of exponent, 7 of fraction.
    case bf16

    /// The largest finite number.
    package var largest: Float { self == .fp16 ? 65_504 : Float(bitPattern: 0x7F7F_0000) }
    package var fractionBits: Int { self == .fp16 ? 10 : 7 }
    /// The smallest positive number.
    package var smallest: Double { self == .fp16 ? 0x1p-24 : 0x1p-133 }
    /// `HalfFloats.encode` divides a vector by 2^exponent to make it fit the format. This is the limit on that
    /// exponent: the format's largest number times 2^largestExponent still fits in a float32.
    package var largestExponent: Int { self == .fp16 ? 112 : 0 }

    /// The smallest exponent for which x / 2^exponent fits in float16. Always 0 for bfloat16.
    package func exponent(forMagnitude x: Float) -> Int {
        guard self == .fp16, x > largest else { return 0 }
        // Scales x to the exponent of the largest float16, 15. If x is then still too large, it is halved once more.
        let extraHalving = x.significand * 0x1p15 > largest ? 1 : 0
        return min(largestExponent, Int(x.exponent) - 15 + extraHalving)
    }
}
