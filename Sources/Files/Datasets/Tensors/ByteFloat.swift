// Converts the floats of 8 bits in checkpoints.

/// A format of floats with 8 bits (Micikevicius et al. 2022). A code is such a byte: sign, exponent and mantissa.
package struct ByteFloat: Sendable {
    static let e4m3 = ByteFloat(mantissaBits: 3, leastExponent: -6, largestCode: 0x7E)
    static let e5m2 = ByteFloat(mantissaBits: 2, leastExponent: -14, largestCode: 0x7B)

    /// The value of each code. Infinities count as NaN.
    let values: [Float]
    private let mantissaBits: Int
    /// The exponent of the smallest normal number.
    private let leastExponent: Int
    private let largest: Float

    private init(mantissaBits: Int, leastExponent: Int, largestCode: Int) {
        self.mantissaBits = mantissaBits
        self.leastExponent = leastExponent
        let magnitudes = (0..<128).map { code -> Float in
            // A binade is the range between two powers of 2. Subnormal numbers have the spacing of binade 0.
            // `steps` is the value in multiples of its binade's spacing: the mantissa with its implicit leading bit.
            let binade = max(0, (code >> mantissaBits) - 1)
            let steps = Float(code - (binade << mantissaBits))
            let value = Float(sign: .plus, exponent: leastExponent + binade - mantissaBits, significand: steps)
            return code <= largestCode ? value : .nan
        }
        values = magnitudes + magnitudes.map { -$0 }
        largest = magnitudes[largestCode]
    }

    /// Returns the code of the nearest finite value for each float. Ties go to the even code.
    package func codes(of floats: Span<Float>) -> [UInt8] {
        var codes = [UInt8](repeating: 0, count: floats.count)
        for i in floats.indices {
            let magnitude = Float.minimum(floats[i].magnitude, largest)
            // A Float has an exponent bias of 127, and 23 mantissa bits.
            let exponent = max(leastExponent, Int(magnitude.exponentBitPattern) - 127)
            let stepsPerUnit = Float(bitPattern: UInt32(127 + mantissaBits - exponent) << 23)
            let steps = Int((magnitude * stepsPerUnit).rounded(.toNearestOrEven))
            // The inverse of the formulas in `init`. If `steps` was rounded up, it may carry into the next binade.
            let binade = exponent - leastExponent
            let signBit: UInt8 = floats[i].sign == .minus ? 0x80 : 0
            codes[i] = UInt8((binade << mantissaBits) + steps) | signBit
        }
        return codes
    }
}
