// Rounds floats to evenly spaced values between the smallest and the largest one (section 3.1.1 of the book). Only one
// thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Rounds every float of a bucket to one of 2^bits evenly spaced values from the bucket's smallest float to its largest
/// (eq. 3.1). The book calls these values knobs.
///
/// Encoded form: `CodecHeader` (setting: the bits), the bucket length as UInt32 (0: the whole vector), then the buckets
/// one after the other, each 8 + ceil(bits * n / 8) bytes for its n floats, as `Quantizer` describes. The message does
/// not say how floats were rounded.
///
/// Stochastic rounding uses 16 random bits per float. The bias is therefore at most 2^-17 of a step, plus a float32
/// rounding error of 2^-22 of the bucket's largest magnitude. Nearest rounding is accurate to 2^-16 of a step, and
/// rounds ties up.
package final class QuantizeCodec: FusedFeedbackCodec, ResizableCodec {
    static let facts = CodecFacts(
        name: "quantize", number: 4, summary: "floats rounded to 2^bits equal steps within a bucket",
        section: "eq. 3.1",
        settings: [
            SettingFacts("bits", default: "8", "bits per float, 1 to 16"), .bucket,
            SettingFacts("rounding", default: "stochastic", "`stochastic` or `nearest`"),
            SettingFacts(
                "knobs", default: "even", "`even`, or `learned` from each bucket and sent with it (up to 8 bits)"),
        ],
        forms: ["stochastic", "nearest"].map {
            .init(
                "rounding=\($0)", bytes: "4", perBucket: "8 + ceil(bits n / 8)", isUnbiased: $0 == "stochastic",
                alpha: "(n - 2) / (2 (2^bits - 1)^2)")
        } + [
            .init(
                "knobs=learned", bytes: "4", perBucket: "2^(bits + 2) + ceil(bits n / 8)", isUnbiased: true,
                alpha: "(n - 2) / (2 (2^bits - 1)^2)")
        ], examples: ["quantize:bits=8", "quantize:bits=4", "quantize:bits=2"])

    package private(set) var count: Int
    package let bits: Int
    /// Floats in a bucket; 0 for the whole vector.
    package let bucket: Int
    package let rounding: Rounding
    private var quantizer: Quantizer
    private var header: CodecHeader
    static let headerBytes = CodecHeader.byteCount + 4  // with the bucket length

    /// `bits` per float must be in 1 ... 16. `bucket` is the number of floats that share a minimum and a maximum: 1 ...
    /// 2^32 - 1, or 0 for the whole vector. Multiples of 512 are fastest.
    package init(
        count: Int, bits: Int = 8, bucket: Int = 512, rounding: Rounding = .stochastic,
        instructions: InstructionSet = .best
    ) {
        precondition((0...Int(UInt32.max)).contains(bucket), "a bucket of \(bucket)")
        self.count = count
        self.bits = bits
        self.bucket = bucket
        self.rounding = rounding
        quantizer = Quantizer(
            bits: bits, count: count, bucket: max(1, bucket == 0 ? count : bucket), instructions: instructions)
        header = CodecHeader(of: Self.facts, setting: UInt16(bits), count: count)
    }

    package func resize(to count: Int) {
        self.count = count
        quantizer.resize(count: count, bucket: max(1, bucket == 0 ? count : bucket))
        header = header.resized(to: count)
    }

    private enum Knobs: String, CaseIterable { case even, learned }

    /// Reads the settings `bits`, `bucket` (a number of floats, or `whole`), `rounding` and `knobs`.
    static func make(_ settings: inout NamedSettings, count: Int) throws(InputError) -> any Codec {
        let isLearned = try settings.choice("knobs", Knobs.self) == .learned
        let bits = try settings.integer("bits", default: 8, in: 1...(isLearned ? 8 : 16))
        let bucket = try settings.integer("bucket", default: 512, in: 1...Int(UInt32.max), orWord: "whole", meaning: 0)
        let rounding: Rounding = try settings.choice("rounding")
        if isLearned { return try LearnedKnobsCodec(count: count, bits: bits, bucket: bucket, rounding: rounding) }
        return QuantizeCodec(count: count, bits: bits, bucket: bucket, rounding: rounding)
    }

    package var name: String {
        "quantize:bits=\(bits),bucket=\(bucket == 0 ? "whole" : "\(bucket)"),rounding=\(rounding.rawValue)"
    }
    package var maximumEncodedBytes: Int { Self.headerBytes + quantizer.encodedBytes }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { rounding == .stochastic }

    /// The bound is (n - 2) / (2 (2^bits - 1)^2) for buckets of n floats.
    ///
    /// A float's mean squared error is at most Delta^2/4, where Delta is the distance between knobs (the quantization
    /// values). (max - min)^2 is at most 2 |y|^2, and the smallest and the largest float have no error. For denormals
    /// the error may be four times as large, because their step is rounded up to a multiple of the smallest float.
    package var relativeErrorBound: Double? {
        let n = Double(min(quantizer.bucket, count))
        let intervals = Double((1 << bits) - 1)
        // The square of the largest magnitude is at most |y|^2, so `squares` is at most n |y|^2.
        return Self.addingFloatRounding(max(0, n - 2) / (2 * intervals * intervals), squares: n)
    }

    /// The expected squared error: the sum of (x - c)(c' - x) over all floats x, where c and c' are the quantization
    /// values on either side of x. For nearest rounding, it is the sum of the squared distances to the nearer value.
    package func errorBound(for vector: Span<Float>) -> Double? {
        var sum = 0.0
        var squares = 0.0
        for start in stride(from: 0, to: vector.count, by: quantizer.bucket) {
            let range = start..<min(vector.count, start + quantizer.bucket)
            let values = range.map { Double(vector[$0]) }
            guard let low = values.min(), let high = values.max(), low < high else { continue }
            let intervals = Double((1 << bits) - 1)
            var step = (high - low) / intervals
            // As in the encoder, a denormal step is rounded up to a multiple of the smallest float, 2^-149.
            if step < 0x1p-126 { step = (step * 0x1p149).rounded(.up) * 0x1p-149 }
            for value in values {
                let position = (value - low) / step
                let lowerKnob = min(intervals - 1, position.rounded(.down))
                sum += rounding.squaredError(atFraction: position - lowerKnob) * step * step
            }
            squares += Double(values.count) * max(high * high, low * low)
        }
        return Self.addingFloatRounding(sum, squares: squares)
    }

    /// The distance between quantization values, or half of it for nearest rounding, plus the two inaccuracies that
    /// the class's documentation states: 2^-16 of a step, and 2^-22 of the largest magnitude.
    package func largestError(within limit: Double) -> Double? {
        let step = 2 * limit / Double((1 << bits) - 1)
        return (rounding == .nearest ? step / 2 : step) + 0x1p-16 * step + 0x1p-22 * limit
    }

    /// Adds float32 rounding error to a sum of squared errors: (sqrt(sum) + 2^-22 sqrt(squares))^2.
    /// For each float, `squares` includes the square of the largest magnitude in its bucket.
    static func addingFloatRounding(_ sum: Double, squares: Double) -> Double {
        let root = sum.squareRoot() + 0x1p-22 * squares.squareRoot()
        return root * root
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        writeHeader(into: &bytes)
        let nonFiniteIndex = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                unsafe encode(vector, residual: nil, scale: 0, draw: draw, into: bytes)
            }
        }
        if let nonFiniteIndex { throw .notFinite(in: vector, from: nonFiniteIndex) }
        return maximumEncodedBytes
    }

    package func encode(
        _ vector: Span<Float>, feedback residual: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try check(vector, bytes)
        try checkFeedback(residual)
        writeHeader(into: &bytes)
        let nonFiniteIndex = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                unsafe residual.withUnsafeMutableBufferPointer { residual in
                    unsafe encode(vector, residual: residual.baseAddress, scale: scale, draw: draw, into: bytes)
                }
            }
        }
        // After a failure, `residual` holds the sum vector + scale * residual, so the error names an element of that
        // sum.
        if let nonFiniteIndex { throw .notFinite(in: residual.span, from: nonFiniteIndex) }
        return maximumEncodedBytes
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: true, scale: scale, into: &vector)
    }

    private func writeHeader(into bytes: inout MutableRawSpan) {
        header.write(into: &bytes)
        bytes.storeBytes(of: UInt32(bucket).littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt32.self)
    }

    /// Returns nil on success. If a float is not finite, returns an index from which to search for it.
    private func encode(
        _ vector: UnsafeBufferPointer<Float>, residual: UnsafeMutablePointer<Float>?, scale: Float, draw: CodecDraw,
        into bytes: UnsafeMutableRawBufferPointer
    ) -> Int? {
        guard let x = vector.baseAddress, count > 0 else { return nil }
        let draws = rounding == .nearest ? nil : DrawBits(seed: draw.seed, rank: draw.rank, step: draw.step)
        return unsafe quantizer.encode(
            x, residual: residual, feedback: scale, draws: draws, into: bytes.baseAddress! + Self.headerBytes)
    }

    private func decode(_ bytes: RawSpan, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>)
        throws(CodecError)
    {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        let storedBucket = bytes.littleEndian(at: CodecHeader.byteCount, as: UInt32.self)
        guard storedBucket == bucket else {
            throw .wrongCodec(found: "quantize in buckets of \(storedBucket)", expected: "in buckets of \(bucket)")
        }
        let invalidOffset: Int? = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress, count > 0 else { return nil }
                return unsafe quantizer.decode(
                    bytes.baseAddress! + Self.headerBytes, adding: adding, scale: scale, into: y)
            }
        }
        if let invalidOffset {
            throw .corrupt(
                byte: Self.headerBytes + invalidOffset, found: "an invalid bucket",
                expected: "a finite minimum and step, and zeros after the last code")
        }
    }
}
