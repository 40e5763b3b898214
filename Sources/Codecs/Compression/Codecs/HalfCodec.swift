// Encodes floats in the 16-bit formats float16 and bfloat16 (section 3.1.1 of the book). Only one thread at a time uses
// an instance.

internal import CodecKernels
package import Kernels
package import Platform

/// IEEE float16 (`fp16`) or bfloat16 (`bf16`), 2 bytes per float.
///
/// Encoded form: `CodecHeader` (setting 0); for `fp16` an exponent e as Int16, -126 ... 112; then d 16-bit floats,
/// where h represents h * 2^e. If a magnitude exceeds 65504, the largest float16, e is the smallest exponent that makes
/// all floats fit. If all magnitudes are below 2^-8, e scales the largest one to between 1/2 and 1. Otherwise e is 0.
/// The message does not say how floats were rounded.
///
/// Stochastic rounding is unbiased with two exceptions. With `fp16`, magnitudes below 2^(e-14) have a bias of at most
/// 2^-14 of their spacing. A float beyond the largest number of the format times 2^e becomes that number; only floats
/// within 1/128 of the largest float32 are that large.
package final class HalfCodec: ResizableCodec {
    /// The facts of `fp16` or of `bf16`.
    static func facts(of format: HalfFormat) -> CodecFacts {
        let (name, number, bytes): (StaticString, UInt8, _) =
            format == .fp16 ? ("fp16", 1, "2 + 2 d") : ("bf16", 2, "2 d")
        return CodecFacts(
            name: name, number: number,
            summary: format == .fp16 ? "IEEE float16, scaled to fit the floats" : "bfloat16",
            section: "3.1.1", settings: [SettingFacts("rounding", default: "nearest", "`nearest` or `stochastic`")],
            forms: [
                .init("rounding=nearest", bytes: bytes, isUnbiased: false, alpha: "1"),
                .init("rounding=stochastic", bytes: bytes, isUnbiased: true, alpha: nil),
            ], examples: format == .fp16 ? ["fp16"] : ["bf16", "bf16:rounding=stochastic"])
    }

    package private(set) var count: Int
    let format: HalfFormat
    let rounding: Rounding
    private var coder: HalfFloats
    private var header: CodecHeader

    package init(
        _ format: HalfFormat, count: Int, rounding: Rounding = .nearest, instructions: InstructionSet = .best
    ) {
        self.count = count
        self.format = format
        self.rounding = rounding
        coder = HalfFloats(format, count: count, instructions: instructions)
        header = CodecHeader(of: Self.facts(of: format), count: count)
    }

    package func resize(to count: Int) {
        self.count = count
        coder.count = count
        header = header.resized(to: count)
    }

    /// Makes later `fp16` messages choose their exponent so that a sum of `terms` such vectors still fits into float16.
    package func leaveRoom(forTerms terms: Int) {
        // The factor 2 covers the rounding errors of the partial sums.
        if format == .fp16 { coder.headroom = Float(2 * terms) }
    }

    /// Reads the setting `rounding`: `nearest` or `stochastic`.
    convenience init(_ format: HalfFormat, _ settings: inout NamedSettings, count: Int) throws(InputError) {
        self.init(format, count: count, rounding: try settings.choice("rounding", default: .nearest))
    }

    package var name: String { "\(header.name):rounding=\(rounding.rawValue)" }
    var headerBytes: Int { CodecHeader.byteCount + (format == .fp16 ? 2 : 0) }
    package var maximumEncodedBytes: Int { headerBytes + 2 * count }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { rounding == .stochastic }

    /// The bound is 1 for nearest rounding, because a float too small for the format becomes 0, so its error is the
    /// float itself. For other floats the error is at most 2^-8 (`bf16`) or 2^-11 (`fp16`) of the float; see
    /// `errorBound(for:)`. Stochastic rounding has no bound, because a tiny float may become the smallest number of the
    /// format.
    package var relativeErrorBound: Double? { rounding == .nearest ? 1 : nil }

    /// The expected squared error for this vector, plus a margin of about 0.1%.
    package func errorBound(for vector: Span<Float>) -> Double? {
        let maximum = vector.indices.reduce(Float(0)) { max($0, abs(vector[$1])) }
        let scale = Double(sign: .plus, exponent: coder.exponent(forMagnitude: maximum), significand: 1)
        let largest = Double(format.largest) * scale
        let subnormalStep = format.smallest * scale
        var sum = 0.0
        for i in vector.indices where vector[i] != 0 {
            let x = Double(abs(vector[i]))
            // A step is the distance between the two numbers of the format on either side of x.
            let normalStep = Double(sign: .plus, exponent: x.exponent - format.fractionBits, significand: 1)
            let step = max(subnormalStep, normalStep)
            let fraction = (x / step) - (x / step).rounded(.down)
            let clipped = x - largest
            sum += x > largest ? clipped * clipped : rounding.squaredError(atFraction: fraction) * step * step
        }
        // Add a margin, because stochastic rounding is slightly biased for some floats.
        return sum * (1 + 0x1p-10)
    }

    /// The distance between neighbouring numbers of the format at `limit`, or half of it for nearest rounding.
    package func largestError(within limit: Double) -> Double? {
        let step = max(format.smallest, limit * Double(sign: .plus, exponent: -format.fractionBits, significand: 1))
        return rounding == .nearest ? step / 2 : step
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        header.write(into: &bytes)
        let draws = rounding == .nearest ? nil : DrawBits(seed: draw.seed, rank: draw.rank, step: draw.step)
        let exponent: Int? = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                guard let x = vector.baseAddress, count > 0 else { return 0 }
                return unsafe coder.encode(x, draws: draws, into: bytes.baseAddress! + headerBytes)
            }
        }
        guard let exponent else { throw .notFinite(in: vector) }
        if format == .fp16 {
            bytes.storeBytes(of: Int16(exponent).littleEndian, toByteOffset: CodecHeader.byteCount, as: Int16.self)
        }
        return maximumEncodedBytes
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
        var exponent = 0
        if format == .fp16 {
            exponent = Int(Int16(bitPattern: bytes.littleEndian(at: CodecHeader.byteCount, as: UInt16.self)))
            let least = HalfFloats.smallestExponent
            guard (least...format.largestExponent).contains(exponent) else {
                throw .corrupt(
                    byte: 8, found: "the exponent \(exponent)", expected: "\(least) to \(format.largestExponent)")
            }
        }
        let nonFiniteIndex: Int? = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress, count > 0 else { return nil }
                return unsafe coder.decode(
                    bytes.baseAddress! + headerBytes, exponent: exponent, adding: adding, scale: scale, into: y)
            }
        }
        if let nonFiniteIndex {
            throw .corrupt(
                byte: headerBytes + 2 * nonFiniteIndex, found: "an infinity or a NaN",
                expected: "a finite \(header.name)")
        }
    }
}
