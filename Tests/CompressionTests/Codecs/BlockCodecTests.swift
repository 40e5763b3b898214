import CodecKernels
import Compression
import Kernels
import Platform
import Testing

/// `Tests/Checks/Python/test_codecs.py` also compares these codecs with numpy and ml_dtypes.
@Suite struct BlockCodecTests {
    private static let formats: [BlockFormat] = [.e2m1, .e4m3, .e5m2, .nf4, .int8]
    private static let instructionSets = InstructionSet.allCases.filter(\.isAvailable)

    private func codec(
        _ format: BlockFormat, _ count: Int, bucket: Int = 32, _ rounding: Rounding = .nearest,
        _ instructions: InstructionSet = .best
    ) -> BlockCodec {
        BlockCodec(format, count: count, bucket: bucket, scale: .floor, rounding: rounding, instructions: instructions)
    }

    /// The levels in ascending order, each with its first code.
    private func ladder(_ format: BlockFormat) -> [(code: Int, level: Float)] {
        format.levels.enumerated().filter { !$1.isNaN && $1.bitPattern != 0x8000_0000 }
            .map { (code: $0, level: $1) }.sorted { $0.level < $1.level }
    }

    /// Encodes and decodes floats with a scale of 1, which the largest level at the start of each bucket enforces.
    private func unscaled(
        _ floats: [Float], _ format: BlockFormat, _ rounding: Rounding, _ instructions: InstructionSet
    ) throws -> [Float] {
        let input = stride(from: 0, to: floats.count, by: 31).flatMap {
            [format.largestLevel] + floats[$0..<min(floats.count, $0 + 31)]
        }
        let codec = codec(format, input.count, rounding, instructions)
        return try codec.decoded(codec.encoded(input)).enumerated().filter { $0.offset % 32 != 0 }.map(\.element)
    }

    @Test func `small vectors have the documented bytes`() throws {
        // The scale is 2^(128 - 127). The quotients round to 0.5, -6 (clipped) and 2 (a tie).
        #expect(try codec(.e2m1, 3).encoded([1, -15, 5]) == [1, 19, 1, 0, 3, 0, 0, 0] + [128, 0xF1, 0x04])
        #expect(try codec(.e4m3, 2).encoded([-1, 0.75]) == [1, 20, 1, 0, 2, 0, 0, 0] + [119, 0xF8, 0x74])
        #expect(try codec(.e5m2, 2).encoded([-1, 0.75]) == [1, 20, 1, 0x80, 2, 0, 0, 0] + [112, 0xF8, 0x76])
        #expect(
            try codec(.nf4, 3, bucket: 64).encoded([2, 0, -1])
                == [1, 21, 2, 0, 3, 0, 0, 0] + [0, 0, 0, 0x40] + [0x7F, 0x02])
        #expect(
            try codec(.int8, 3).encoded([-254, 5, 7]) == [1, 22, 1, 0, 3, 0, 0, 0] + [0, 0, 0, 0x40] + [0x81, 2, 4])
    }

    @Test(arguments: formats, instructionSets)
    func `floats go to the nearest level of the table`(format: BlockFormat, instructions: InstructionSet) throws {
        let steps = ladder(format)
        var input: [Float] = []
        var expected: [Float] = []
        for (lower, upper) in zip(steps, steps.dropFirst()) {
            let exact = (Double(lower.level) + Double(upper.level)) / 2
            let between = (0...40).map { lower.level + (upper.level - lower.level) * Float($0) / 41 }
            for x in between + [Float(exact).nextDown, Float(exact), Float(exact).nextUp, upper.level] {
                let tieGoesUp = format != .nf4 && upper.code % 2 == 0
                input.append(x)
                expected.append(Double(x) > exact || Double(x) == exact && tieGoesUp ? upper.level : lower.level)
            }
        }
        let found = try unscaled(input, format, .nearest, instructions)
        #expect(input.indices.filter { found[$0] != expected[$0] }.map { input[$0] } == [])
    }

    @Test(arguments: formats, instructionSets)
    func `stochastic rounding keeps levels, and picks neighbours with the probability that makes the mean exact`(
        format: BlockFormat, instructions: InstructionSet
    ) throws {
        let levels = ladder(format).map(\.level)
        let repeated = Array(repeatElement(levels, count: 20).joined())
        #expect(try unscaled(repeated, format, .stochastic, instructions) == repeated)
        let draws = 1_000
        for gap in stride(from: 0, to: levels.count - 1, by: format.bits == 4 ? 1 : 17) {
            let (lower, upper) = (levels[gap], levels[gap + 1])
            for share: Float in [0.1, 0.9] {
                let input = [Float](repeating: lower + share * (upper - lower), count: draws)
                let found = try unscaled(input, format, .stochastic, instructions)
                let uppers = found.count { $0 == upper }
                #expect(uppers + found.count { $0 == lower } == draws)
                let standardError = (share * (1 - share) / Float(draws)).squareRoot()
                #expect(abs(Float(uppers) / Float(draws) - share) < 4 * standardError, "\(input[0])")
            }
        }
    }

    @Test func `the specified scale clips, and a scale that is rounded up does not`() throws {
        func decoded(_ name: String, _ input: [Float]) throws -> [Float] {
            let codec = try CodecSamples.codec(name, count: input.count)
            return try codec.decoded(codec.encoded(input))
        }
        #expect(try decoded("mxfp4", [7.5, 0.5]) == [6, 0.5])
        #expect(try decoded("mxfp4:scale=ceil", [7.5, 0.5]) == [8, 0])
        #expect(try decoded("mxfp4:scale=ceil", [6, 0.5]) == [6, 0.5])
        // The next scale would overflow.
        #expect(try decoded("mxfp4:scale=ceil", [.greatestFiniteMagnitude]) == [0x1.8p127])
        #expect(try !CodecSamples.codec("mxfp4:rounding=stochastic", count: 1).isUnbiased)
    }

    @Test(arguments: ["mxfp4", "mxfp4:scale=ceil,rounding=stochastic", "mxfp8", "nf4:rounding=stochastic", "int8"])
    func `the stated errors are reached and not exceeded`(name: String) throws {
        let input = (0...4_000).map { 0.99 * (Float($0 * 1_237 % 4_001) / 2_000 - 1) }
        let codec = try CodecSamples.codec(name, count: input.count)
        let errors = try zip(codec.decoded(codec.encoded(input)), input).map { abs(Double($0) - Double($1)) }
        let (largest, bound) = (try #require(errors.max()), try #require(codec.largestError(within: 0.99)))
        #expect(largest <= bound && largest > 0.4 * bound)
        let ratio = errors.reduce(0) { $0 + $1 * $1 } / (codec.errorBound(for: input.span) ?? 0)
        #expect(codec.isUnbiased ? abs(ratio - 1) < 0.1 : ratio > 0.99 && ratio <= 1)
    }

    @Test(arguments: instructionSets)
    func `bytes and decoded floats are the same with every instruction set`(instructions: InstructionSet) throws {
        let input = (0..<1_101).map(CodecSamples.heavyTailed)
        let codecs = Self.formats.flatMap { format in
            Rounding.allCases.flatMap { rounding in
                [32, 96].map { codec(format, input.count, bucket: $0, rounding, instructions) }
            }
        }
        #expect(try CodecSamples.fingerprint(of: codecs, input) == 0x2AEA_989D_B8EC_2996)
    }

    @Test(arguments: formats, instructionSets)
    func `invalid codes, scales and padding are refused with their place`(
        format: BlockFormat, instructions: InstructionSet
    ) throws {
        let codec = codec(format, 41, .nearest, instructions)
        let intact = try codec.encoded([Float](repeating: 1, count: 41))
        func refusal(_ bytes: [UInt8], at place: Int) -> String? {
            var message = intact
            message.replaceSubrange(place..<place + bytes.count, with: bytes)
            do { _ = try codec.decoded(message) } catch { return error.description }
            return nil
        }
        let scales: [[UInt8]] =
            format.isMicroscaling ? [[253], [255]] : [[0, 0, 0x80, 0xBF], [0, 0, 0x80, 0x7F], [0, 0, 0xC0, 0x7F]]
        let levels = format.levels
        for start in [8, 8 + format.scaleBytes + 4 * format.bits] {
            for scale in scales {
                #expect(refusal(scale, at: start)?.hasPrefix("byte \(start): found an invalid scale") == true)
            }
            let place = start + format.scaleBytes + 3
            for code in levels.indices {
                let found = refusal([UInt8(code)], at: place)
                #expect(found?.hasPrefix("byte \(place): found an invalid code") == (levels[code].isNaN ? true : nil))
            }
        }
        #expect((refusal([0x10], at: intact.count - 1) != nil) == (format.bits == 4))
    }

    @Test(arguments: [
        "mxfp4:bucket=48", "nf4:bucket=0", "int8:bucket=8192", "mxfp8:format=e2m1", "mxfp4:format=e4m3",
        "mxfp4:scale=none", "nf4:scale=ceil",
    ])
    func `unusable settings are refused`(text: String) {
        #expect(throws: InputError.self) { try CodecConfiguration(parsing: text) }
    }
}
