// Implements natural compression, which rounds floats at random to powers of two (Horváth, Ho, Horváth, Sahu, Canini,
// Richtárik 2019). Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Rounds every float at random to one of the two nearest powers of two, and keeps its sign.
///
/// If 2^e <= |x| < 2^(e + 1), the result is 2^(e + 1) with probability |x| / 2^e - 1, and otherwise 2^e.
///
/// A float takes 9 bits. The rounding is exactly unbiased, because the 23 bits of the fraction are the probability of
/// rounding up. The variance of an element is at most x^2 / 8. That includes denormals: a vector that has some is
/// multiplied by 2^23 before encoding.
///
/// There are two edge cases. If a vector has both denormals and floats above 2^104, its denormals are rounded to 0 or
/// 2^-126, with a standard deviation of at most 2^-127 each. Above 2^127 the next power of two is not a float. The
/// largest float replaces it, and the bias is at most half an ulp.
///
/// Encoded form: `CodecHeader` (setting 0), then as UInt32 the power of two by which the floats were multiplied, 0 or
/// 23, then d + ceil(d / 8) bytes as `NaturalCoder` describes.
package final class NaturalCodec: ResizableCodec {
    static let facts = CodecFacts(
        name: "natural", number: 6, summary: "floats rounded at random to a neighbouring power of two",
        section: "Horvath et al. 2019",
        forms: [.init(bytes: "4 + d + ceil(d / 8)", isUnbiased: true, alpha: "1 / 8")], examples: ["natural"])

    package private(set) var count: Int
    private var coder: NaturalCoder
    private var header: CodecHeader
    private static let headerBytes = CodecHeader.byteCount + 4

    package init(count: Int, instructions: InstructionSet = .best) {
        self.count = count
        coder = NaturalCoder(count: count, instructions: instructions)
        header = CodecHeader(of: Self.facts, count: count)
    }

    package func resize(to count: Int) {
        self.count = count
        coder.count = count
        header = header.resized(to: count)
    }

    package var name: String { "natural" }
    package var maximumEncodedBytes: Int { Self.headerBytes + coder.encodedBytes }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { true }
    package var relativeErrorBound: Double? { 0.125 }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        let draws = DrawBits(seed: draw.seed, rank: draw.rank, step: draw.step)
        let outcome = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                guard let x = vector.baseAddress, count > 0 else { return NaturalCoder.Outcome.plain }
                return unsafe coder.encode(x, draws: draws, into: bytes.baseAddress! + Self.headerBytes)
            }
        }
        if outcome == .notFinite { throw .notFinite(in: vector) }
        header.write(into: &bytes)
        let power: UInt32 = outcome == .scaled ? 23 : 0
        bytes.storeBytes(of: power.littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt32.self)
        return maximumEncodedBytes
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: true, scale: scale, into: &vector)
    }

    private func decode(
        _ bytes: RawSpan, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        let power = bytes.littleEndian(at: CodecHeader.byteCount, as: UInt32.self)
        guard power == 0 || power == 23 else {
            throw .corrupt(byte: CodecHeader.byteCount, found: "\(power)", expected: "0 or 23")
        }
        let hasZeroPadding = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress, count > 0 else { return true }
                return unsafe coder.decode(
                    bytes.baseAddress! + Self.headerBytes, isScaled: power == 23, adding: adding, scale: scale,
                    into: y)
            }
        }
        guard hasZeroPadding else {
            throw .corrupt(byte: maximumEncodedBytes - 1, found: "signs after the last float", expected: "zeros")
        }
    }
}
