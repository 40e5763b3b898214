import CodecKernels
import Compression
import Platform
import Testing

@Suite struct Float8CodecTests {
    /// The finite numbers of a format from 0 upwards, by its definition. The index is the byte.
    private func numbers(_ format: Float8Format) -> [Float] {
        let (steps, bias, count) = format == .e4m3 ? (8, 7, 0x7F) : (4, 15, 0x7C)
        return (0..<count).map { byte in
            let (exponent, fraction) = (byte / steps, Float(byte % steps) / Float(steps))
            return Float(sign: .plus, exponent: max(1, exponent) - bias, significand: fraction + (exponent > 0 ? 1 : 0))
        }
    }

    private func unscaled(_ format: Float8Format, _ count: Int, _ rounding: Rounding = .nearest) -> Float8Codec {
        Float8Codec(format, count: count, scaling: .unscaled, rounding: rounding)
    }

    @Test(arguments: Float8Format.allCases)
    func `floats go to the nearest number, ties to even, and larger ones to the largest`(format: Float8Format) throws {
        let numbers = numbers(format)
        var cases: [(value: Float, byte: Int)] = [(.leastNonzeroMagnitude, 0)]
        cases += [format.largest, 1.5 * format.largest, .greatestFiniteMagnitude].map { ($0, numbers.count - 1) }
        for byte in 0..<numbers.count - 1 {
            let middle = (numbers[byte] + numbers[byte + 1]) / 2
            cases += [
                (numbers[byte], byte), (middle.nextDown, byte), (middle, byte + byte % 2), (middle.nextUp, byte + 1),
            ]
        }
        cases += cases.map { (-$0.value, $0.byte + 0x80) }
        let codec = unscaled(format, cases.count)
        let bytes = try codec.encoded(cases.map(\.value))
        #expect(bytes.dropFirst(8).map(Int.init) == cases.map(\.byte))
        let expected = cases.map { $0.byte < 0x80 ? numbers[$0.byte] : -numbers[$0.byte - 0x80] }
        #expect(try codec.decoded(bytes).map(\.bitPattern) == expected.map(\.bitPattern))
    }

    @Test(arguments: Float8Format.allCases)
    func `stochastic rounding picks a neighbour with the probability that makes the mean exact`(format: Float8Format)
        throws
    {
        let (numbers, count) = (numbers(format), 4_000)
        for byte in [0, 3, 7, 8, 63, numbers.count - 2] {
            let value = 0.75 * numbers[byte] + 0.25 * numbers[byte + 1]
            let codes = try unscaled(format, count, .stochastic).encoded([Float](repeating: value, count: count))[8...]
            let (down, up) = (codes.count { $0 == byte }, codes.count { $0 == byte + 1 })
            // The tolerance of 110 is four standard errors.
            #expect(down + up == count && abs(up - count / 4) < 110, "\(value)")
        }
    }

    @Test func `each bucket begins with the scale that maps its largest magnitude to 448`() throws {
        let input: [Float] = [-896, 2, 3] + [Float](repeating: 0, count: 29) + [7, -1]
        let codec = try CodecSamples.codec("fp8:bucket=32", count: input.count)
        let bytes = try codec.encoded(input)
        #expect(bytes[..<15] == [1, 18, 1, 0, 34, 0, 0, 0, 0, 0, 0, 0x40, 0xFE, 0x38, 0x3C])
        #expect(bytes[44...] == [0, 0, 0x80, 0x3C, 0x7E, 0xE8])
        #expect(try codec.decoded(bytes) == input)
    }

    @Test(arguments: ["fp8", "fp8:format=e5m2", "fp8:scale=none", "fp8:rounding=stochastic"])
    func `the stated errors are reached and not exceeded`(name: String) throws {
        let input = (0...4_000).map { Float($0 * 1_237 % 4_001) / 4_000 - 0.5 }
        let codec = try CodecSamples.codec(name, count: input.count)
        let errors = try zip(codec.decoded(codec.encoded(input)), input).map { abs(Double($0) - Double($1)) }
        let (largest, bound) = (try #require(errors.max()), try #require(codec.largestError(within: 0.5)))
        #expect(largest <= bound && largest > 0.45 * bound)
        let ratio = errors.reduce(0) { $0 + $1 * $1 } / (codec.errorBound(for: input.span) ?? 0)
        #expect(codec.isUnbiased ? abs(ratio - 1) < 0.1 : ratio > 0.99 && ratio <= 1)
    }

    @Test func `without a scale, clipping leaves no bound on the error and makes stochastic rounding biased`() {
        #expect(unscaled(.e4m3, 1).largestError(within: 449) == nil && !unscaled(.e4m3, 1, .stochastic).isUnbiased)
    }

    @Test(arguments: InstructionSet.allCases.filter(\.isAvailable))
    func `bytes and decoded floats are the same with every instruction set`(instructions: InstructionSet) throws {
        let input = (0..<1_100).map(CodecSamples.heavyTailed)
        let codecs = Float8Format.allCases.flatMap { format in
            Rounding.allCases.map {
                Float8Codec(format, count: input.count, scaling: .bucket(512), rounding: $0, instructions: instructions)
            }
        }
        #expect(try CodecSamples.fingerprint(of: codecs, input) == 0x8D0D_2625_4CB1_E64E)
    }

    @Test(arguments: Float8Format.allCases, [8 + 5, 8 + 35])
    func `a byte that is not finite is refused with its place`(format: Float8Format, place: Int) throws {
        let codec = unscaled(format, 40)
        for byte in (0...255).filter({ $0 % 0x80 >= numbers(format).count }) {
            var bytes = try codec.encoded([Float](repeating: 1, count: 40))
            bytes[place] = UInt8(byte)
            let error = #expect(throws: CodecError.self) { try codec.decoded(bytes) }
            #expect(error?.description.hasPrefix("byte \(place): found an infinity or a NaN") == true)
        }
    }

    @Test(arguments: ["format=e3m4", "scale=2", "bucket=0", "bucket=48", "bucket=64,scale=none"])
    func `unusable settings are refused`(settings: String) {
        let error = #expect(throws: InputError.self) { try CodecConfiguration(parsing: "fp8:\(settings)") }
        #expect(error?.found.hasPrefix(settings.prefix { $0 != "," }) == true)
    }
}
