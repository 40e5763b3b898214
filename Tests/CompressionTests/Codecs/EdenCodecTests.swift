import CodecKernels
import Compression
import Glibc
import Kernels
import Platform
import Testing

@Suite struct EdenCodecTests {
    private static func numbers(_ count: Int, _ next: (inout RandomStream) -> Double) -> [Float] {
        var stream = RandomStream(seed: 31, for: .madeUpData)
        return (0..<count).map { _ in Float(next(&stream)) }
    }

    private static let normal = numbers(32_768) { $0.nextNormal() }
    private static let heavy = numbers(32_768) { $0.nextStudentT() }

    private func dot(_ a: [Float], _ b: [Float]) -> Double {
        var (sum, i) = (0.0, 0)
        while i < a.count {
            sum += Double(a[i]) * Double(b[i])
            i += 1
        }
        return sum
    }

    private func error(_ codec: any Codec, _ input: [Float], step: Int = 0) throws -> [Float] {
        let bytes = try codec.encoded(input, draw: CodecDraw(seed: 3, step: UInt64(step)))
        return try codec.added(bytes, scale: -1, to: input)
    }

    @Test(arguments: 1...8)
    func `each level is the mean of the normal numbers that are nearest to it`(bits: Int) {
        let levels = NormalLevels.integers[bits - 1].map { Double($0) / Double(NormalLevels.one) }
        #expect(levels.count == 1 << (bits - 1))
        let borders = [0] + zip(levels, levels.dropFirst()).map { ($0 + $1) / 2 } + [40]
        for (k, level) in levels.enumerated() {
            let (a, b) = (borders[k], borders[k + 1])
            let share = (erfc(a / 2.0.squareRoot()) - erfc(b / 2.0.squareRoot())) / 2
            let mean = (exp(-a * a / 2) - exp(-b * b / 2)) / (2 * Double.pi).squareRoot() / share
            #expect(abs(mean - level) < 1 / Double(NormalLevels.one), "level \(k)")
        }
    }

    /// D / (1 - D) for 1 ... 8 bits, where D is the mean squared error of the levels for normal numbers.
    private static let errors = [0.5708, 0.1331, 0.03578, 0.009592, 0.002511, 0.000_644_7, 0.000_163_5, 0.000_041_19]

    @Test(arguments: 1...8)
    func `the error is that of the theory for normal numbers, and no larger for heavy tails`(bits: Int) throws {
        let codec = EdenCodec(count: Self.normal.count, bits: bits, bucket: 1_024)
        // Several draws, because with many bits the rare floats beyond the last level make the error vary.
        func ratio(_ input: [Float]) throws -> Double {
            let squares = try (0..<6).map { try error(codec, input, step: $0) }.reduce(0) { $0 + dot($1, $1) }
            return squares / 6 / dot(input, input) / Self.errors[bits - 1]
        }
        let (normal, heavy) = (try ratio(Self.normal), try ratio(Self.heavy))
        #expect(abs(normal - 1) < 0.03 && heavy < 1.03, "\(normal), \(heavy)")
    }

    @Test(arguments: [1, 2, 6])
    func `the error is orthogonal to the vector, and its mean vanishes for normal numbers`(bits: Int) throws {
        let (input, draws) = (Array(Self.normal[..<1_000]), 200)
        let codec = EdenCodec(count: input.count, bits: bits, bucket: 1_024)
        var (sum, squares) = ([Float](repeating: 0, count: input.count), 0.0)
        for step in 0..<draws {
            let error = try error(codec, input, step: step)
            if step < 3 { #expect(abs(dot(error, input)) < 1e-5 * dot(input, input)) }
            squares += dot(error, error)
            for i in sum.indices { sum[i] += error[i] }
        }
        // Independent errors without bias add up in squares. The ratio has a standard error of sqrt(2 / 1000).
        #expect(abs(dot(sum, sum) / squares - 1) < 0.18)
    }

    @Test func `a bucket with two nonzero floats keeps a bias`() throws {
        // All rotated floats are +-1.5 or +-0.5, and their signs depend only on the larger float.
        let input: [Float] = [1, 0.5] + [Float](repeating: 0, count: 62)
        for step in 0..<4 {
            let error = try error(EdenCodec(count: 64, bits: 1, bucket: 64), input, step: step)
            #expect(abs(error[0] + 0.25) < 1e-6 && error[1...] == input[1...])
        }
    }

    @Test(arguments: [-120, -60, 60, 110])
    func `a power of two in the vector changes only the scales`(exponent: Int) throws {
        let power = Float(sign: .plus, exponent: exponent, significand: 1)
        let input = Self.normal[..<200].map { ($0 * 32).rounded() }
        let codec = EdenCodec(count: input.count, bits: 5, bucket: 128)
        let expected = try codec.decoded(codec.encoded(input)).map { $0 * power }
        #expect(try codec.decoded(codec.encoded(input.map { $0 * power })) == expected)
    }

    /// Decodes a message as the manual describes it, with the whole matrix H.
    private func plainlyDecoded(_ bytes: [UInt8]) -> [Double] {
        func integer(_ offset: Int, _ size: Int) -> UInt64 {
            bytes[offset..<offset + size].reversed().reduce(0) { $0 << 8 | UInt64($1) }
        }
        let bits = Int(bytes[2])
        let bucket = 1 << Int(bytes[3])
        let count = Int(integer(4, 4))
        let seed = integer(8, 8)
        var (result, offset) = ([Double](), 16)
        while result.count < count {
            var size = bucket
            while size > (count + 63) / 64 * 64 - result.count { size /= 2 }
            let scale = Double(Float(bitPattern: UInt32(integer(offset, 4))))
            let levels = (0..<size).map { j in
                let code = Int(integer(offset + 4 + j / 8 * bits, bits) >> (j % 8 * bits) & (1 << bits - 1))
                let level = Double(NormalLevels.integers[bits - 1][code % (1 << (bits - 1))]) / 8_192
                return code >> (bits - 1) == 1 ? -level : level
            }
            for i in 0..<size {
                var z = seed &+ UInt64(result.count / 64 + 1) &* 0x9E37_79B9_7F4A_7C15
                z = (z ^ z >> 30) &* 0xBF58_476D_1CE4_E5B9
                z = (z ^ z >> 27) &* 0x94D0_49BB_1331_11EB
                let sign: Double = (z ^ z >> 31) >> (result.count % 64) & 1 == 1 ? -1 : 1
                let sum = (0..<size).reduce(0.0) { $0 + ((i & $1).nonzeroBitCount % 2 == 0 ? levels[$1] : -levels[$1]) }
                result.append(sign * scale * sum / Double(size).squareRoot())
            }
            offset += 4 + size * bits / 8
        }
        #expect(offset == bytes.count)
        return Array(result[..<count])
    }

    @Test(arguments: 1...8)
    func `messages mean what the manual says`(bits: Int) throws {
        // Blocks of 256, 128 and 64 floats, or one of 512.
        let input = Array(Self.normal[..<(bits == 3 ? 500 : 400)])
        let codec = EdenCodec(count: input.count, bits: bits, bucket: bits == 3 ? 512 : 256)
        let bytes = try codec.encoded(input)
        #expect(try zip(codec.decoded(bytes), plainlyDecoded(bytes)).allSatisfy { abs(Double($0) - $1) < 1e-5 })
    }

    @Test(arguments: InstructionSet.allCases.filter(\.isAvailable))
    func `bytes and decoded floats are the same with every instruction set`(instructions: InstructionSet) throws {
        let input = (0..<3_000).map(CodecSamples.heavyTailed)
        let codecs = (1...8).map { EdenCodec(count: input.count, bits: $0, bucket: 2_048, instructions: instructions) }
        #expect(try CodecSamples.fingerprint(of: codecs, input) == 0x4C05_4EE4_FA86_BE57)
    }

    @Test func `a scale that is negative or not finite is refused with its place`() throws {
        let codec = EdenCodec(count: 128, bits: 2, bucket: 64)
        for scale: Float in [-1, .infinity, .nan] {
            var bytes = try codec.encoded(Array(Self.normal[..<128]))
            bytes[36..<40] = withUnsafeBytes(of: scale) { Array($0)[...] }
            let error = #expect(throws: CodecError.self) { try codec.decoded(bytes) }
            #expect(error?.description.hasPrefix("byte 36: found an invalid scale") == true)
        }
    }

    @Test(arguments: ["bits=0", "bits=9", "bucket=32", "bucket=1000", "bucket=131072", "bucket=whole"])
    func `unusable settings are refused`(setting: String) {
        let error = #expect(throws: InputError.self) { try CodecConfiguration(parsing: "eden:\(setting)") }
        #expect(error?.found == setting)
    }
}
