// Lists the levels of each block format, and what follows from them.

extension BlockFormat {
    /// The level of each code: the value that it stands for before scaling. A code that no encoder writes has a NaN.
    package var levels: [Float] {
        switch self {
        case .e2m1: Self.floats(bits: 4, fractionBits: 1, smallest: 0.5, largest: 6)
        case .e4m3: Self.floats(.e4m3)
        case .e5m2: Self.floats(.e5m2)
        case .int8: (0..<256).map { $0 == 128 ? .nan : Float(Int8(truncatingIfNeeded: $0)) }
        case .nf4:
            // The levels of Dettmers et al. (2023), as float32.
            [
                -1, -0.696_192_8, -0.525_073_05, -0.394_917_5, -0.284_441_38, -0.184_773_43, -0.091_050_036, 0,
                0.079_580_3, 0.160_930_2, 0.246_112_3, 0.337_915_24, 0.440_709_83, 0.562_617, 0.722_956_84, 1,
            ]
        }
    }

    private static func floats(_ format: Float8Format) -> [Float] {
        floats(bits: 8, fractionBits: format.fractionBits, smallest: format.smallest, largest: format.largest)
    }

    /// The numbers of a format with a sign, an exponent and a fraction, from the highest bit down.
    private static func floats(bits: Int, fractionBits: Int, smallest: Float, largest: Float) -> [Float] {
        let magnitudes = (0..<1 << (bits - 1)).map { code in
            // The exponents 0 (subnormal) and 1 have steps of `smallest`. Each further exponent doubles the step.
            let doublings = max(0, (code >> fractionBits) - 1)
            let significand = code - (doublings << fractionBits)
            let magnitude = Float(significand << doublings) * smallest
            return magnitude <= largest ? magnitude : .nan
        }
        return magnitudes + magnitudes.map { -$0 }
    }

    package var largestLevel: Float {
        switch self {
        case .e2m1: 6
        case .e4m3: Float8Format.e4m3.largest
        case .e5m2: Float8Format.e5m2.largest
        case .nf4: 1
        case .int8: 127
        }
    }

    /// The largest scale whose product with the largest level is finite.
    var largestScale: Float {
        // A Microscaling scale is a power of two, and 2^127 is the largest finite one.
        if isMicroscaling { return 0x1p127 / largestLevel.binade }
        let scale = Float.greatestFiniteMagnitude / largestLevel
        return (scale * largestLevel).isFinite ? scale : scale.nextDown
    }

    /// The table that the SIMD kernels read (see `BlockTable`).
    func table(stochastic: Bool) -> [Float] {
        var table = [Float](repeating: 0, count: BlockTable.count)
        table[BlockTable.largestLevel] = largestLevel
        table[BlockTable.largestScale] = largestScale
        guard bits == 4 else { return table }
        let levels = levels
        for code in levels.indices { table[BlockTable.levels + code] = levels[code] }
        if self == .nf4 { Self.addNF4Pairs(to: &table, levels: levels, stochastic: stochastic) }
        return table
    }

    /// Adds the entries with which `nf4` is rounded: first to one of eight pairs of codes, and then within the pair.
    private static func addNF4Pairs(to table: inout [Float], levels: [Float], stochastic: Bool) {
        // A float is above the exact midpoint if and only if it is above the midpoint rounded down.
        func midpoint(above code: Int) -> Float {
            let exact = (Double(levels[code]) + Double(levels[code + 1])) / 2
            return Double(Float(exact)) > exact ? Float(exact).nextDown : Float(exact)
        }
        // How fast the code, in fixed point with 16 fraction bits, grows between two levels.
        func slope(above code: Int) -> Float { 0x1p16 / (levels[code + 1] - levels[code]) }
        table[BlockTable.ends + 7] = .infinity
        for pair in 0..<8 {
            let odd = 2 * pair + 1
            if pair < 7 { table[BlockTable.ends + pair] = stochastic ? levels[odd + 1] : midpoint(above: odd) }
            table[BlockTable.pivots + pair] = stochastic ? levels[odd] : midpoint(above: odd - 1)
            let below = slope(above: odd - 1)
            // No level follows code 15, so it has the same slope on both sides.
            let above = slope(above: min(odd, 14))
            table[BlockTable.codes + pair] = Float(odd << 16)
            // slopes * t + bends * |t| is above * t for a distance t > 0, and below * t for t < 0.
            table[BlockTable.slopes + pair] = (above + below) / 2
            table[BlockTable.bends + pair] = (above - below) / 2
        }
    }
}
