// Implements EDEN, which rounds floats after a random rotation (Vargaftik, Ben Basat, Portnoy, Mendelson, Ben-Itzhak,
// Mitzenmacher 2022). Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Rotates each bucket at random, which makes its floats nearly normally distributed, and rounds them to the levels
/// that are optimal for a normal distribution. So the relative error hardly depends on the input: 0.571, 0.133 and
/// 0.0096 at 1, 2 and 4 bits.
///
/// With a uniformly random rotation, the codec would be exactly unbiased. Random signs and a Walsh-Hadamard transform
/// are much faster, but leave a bias in buckets that a few floats dominate. As in the paper, the codec counts as
/// unbiased. No error bound is known that holds for every vector.
///
/// Encoded form: `CodecHeader` (setting: bits + 256 log2(bucket)), the seed of the signs as UInt64, then the blocks
/// that `EdenCoder` describes.
package final class EdenCodec: ResizableCodec {
    package static let facts = CodecFacts(
        name: "eden", number: 17, summary: "floats rounded to 2^bits levels after a random rotation",
        section: "Vargaftik et al. 2022",
        settings: [
            SettingFacts("bits", default: "4", "bits per float, 1 to 8"),
            SettingFacts("bucket", default: "1024", "floats that are rotated together: a power of two, 64 to 65,536"),
        ],
        // A bucket is padded to a multiple of 64 floats, and cut into powers of two. Each piece has a 4-byte scale.
        forms: [
            .init(
                bytes: "8", perBucket: "4 popcount(ceil(n / 64)) + 8 bits ceil(n / 64)", isUnbiased: true, alpha: nil)
        ], examples: ["eden:bits=4", "eden:bits=2"])

    private var coder: EdenCoder
    private var header: CodecHeader
    private static let headerBytes = CodecHeader.byteCount + 8  // with the seed

    /// `bits` is 1 ... 8, and `bucket` a power of two of at least 64.
    package init(count: Int, bits: Int, bucket: Int, instructions: InstructionSet = .best) {
        coder = EdenCoder(count: count, bits: bits, bucket: bucket, instructions: instructions)
        header = CodecHeader(of: Self.facts, setting: UInt16(bits + 256 * bucket.trailingZeroBitCount), count: count)
    }

    /// Reads the settings `bits` and `bucket`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        let bits = try settings.integer("bits", default: 4, in: 1...8)
        let bucket = try settings.integer("bucket", default: 1_024, in: EdenCoder.smallestBlock...65_536)
        guard bucket.nonzeroBitCount == 1 else {
            throw InputError(at: settings.place, found: "bucket=\(bucket)", expected: "a power of two")
        }
        self.init(count: count, bits: bits, bucket: bucket)
    }

    package func resize(to count: Int) {
        coder.count = count
        header = header.resized(to: count)
    }

    package var count: Int { coder.count }
    package var name: String { "eden:bits=\(coder.bits),bucket=\(coder.bucket)" }
    package var maximumEncodedBytes: Int { Self.headerBytes + coder.encodedBytes }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { true }
    package var memoryBytes: Int { coder.memoryBytes }
    package var relativeErrorBound: Double? { nil }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        var stream = RandomStream(seed: draw.seed, for: .codec, rank: draw.rank, step: draw.step)
        let seed = stream.next()
        header.write(into: &bytes)
        bytes.storeBytes(of: seed.littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt64.self)
        let outcome = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                guard let x = vector.baseAddress else { return EdenCoder.Outcome.encoded }
                return unsafe coder.encode(x, seed: seed, into: bytes.baseAddress! + Self.headerBytes)
            }
        }
        switch outcome {
        case .encoded: return maximumEncodedBytes
        case .notFinite: throw .notFinite(in: vector)
        case .tooLarge: throw .tooLarge
        }
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: true, scale: scale, into: &vector)
    }

    private func decode(_ bytes: RawSpan, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>)
        throws(CodecError)
    {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        let seed = bytes.littleEndian(at: CodecHeader.byteCount, as: UInt64.self)
        let invalidOffset: Int? = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress else { return nil }
                return unsafe coder.decode(
                    bytes.baseAddress! + Self.headerBytes, seed: seed, adding: adding, scale: scale, into: y)
            }
        }
        if let invalidOffset {
            throw .corrupt(
                byte: Self.headerBytes + invalidOffset, found: "an invalid scale",
                expected: "a finite scale of at least 0")
        }
    }
}
