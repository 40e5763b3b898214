// Implements TernGrad, which rounds floats to -1, 0 or 1 times the largest magnitude of a bucket (Wen et al. 2017).
// Only one thread at a time uses an instance.

internal import CodecKernels
package import Platform

/// Rounds every float x of a bucket to m sign(x) with probability |x| / m, and otherwise to 0. m is the largest
/// magnitude of the bucket.
///
/// The codec is unbiased. The mean squared error is exactly the sum of |x| (m - |x|), so it is small if all magnitudes
/// are similar. A draw uses 16 random bits per float, so the mean is accurate to 2^-17 of m.
///
/// Encoded form: `CodecHeader` (setting 0), the bucket length as UInt32 (0: the whole vector), then the buckets one
/// after the other, each 4 + ceil(n / 4) bytes for its n floats: m in float32, then 0, 1 or 2 for -1, 0 or 1 in 2 bits
/// as `Quantizer` describes. (Five values per byte would save a fifth, but cost a division or a table lookup for every
/// byte.)
package final class TernaryCodec: FusedFeedbackCodec, ResizableCodec {
    static let facts = CodecFacts(
        name: "ternary", number: 7, summary: "-1, 0 or 1 times a bucket's largest magnitude, at random",
        section: "TernGrad, Wen et al. 2017", settings: [.bucket],
        forms: [.init(bytes: "4", perBucket: "4 + ceil(n / 4)", isUnbiased: true, alpha: "(sqrt(n) - 1) / 2")],
        examples: ["ternary"])

    package private(set) var count: Int
    /// Floats in a bucket; 0 for the whole vector.
    let bucket: Int
    private var coder: LevelMessage

    /// `bucket` is the number of floats that share a scale: 1 ... 2^32 - 1, or 0 for the whole vector. Multiples of 512
    /// are fastest.
    package init(count: Int, bucket: Int = 512, instructions: InstructionSet = .best) {
        self.count = count
        self.bucket = bucket
        coder = LevelMessage(
            of: Self.facts, setting: 0, count: count, bucket: bucket, scaling: .maximum, instructions: instructions)
    }

    package func resize(to count: Int) {
        self.count = count
        coder.resize(to: count)
    }

    /// Reads the setting `bucket`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        self.init(
            count: count,
            bucket: try settings.integer(
                "bucket", default: 512, in: 1...Int(UInt32.max), orWord: "whole", meaning: 0))
    }

    package var name: String { "ternary:bucket=\(bucket == 0 ? "whole" : "\(bucket)")" }
    package var maximumEncodedBytes: Int { coder.byteCount }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { true }

    /// The bound is (sqrt(n) - 1) / 2 for buckets of n floats. In the worst case, one float has the largest magnitude
    /// m, and the other n - 1 floats have the magnitude m / (sqrt(n) + 1).
    package var relativeErrorBound: Double? {
        (max(1, Double(min(coder.quantizer.bucket, count)).squareRoot()) - 1) / 2
    }

    /// The expected squared error for this vector.
    package func errorBound(for vector: Span<Float>) -> Double? {
        var sum = 0.0
        for start in stride(from: 0, to: vector.count, by: coder.quantizer.bucket) {
            let range = start..<min(vector.count, start + coder.quantizer.bucket)
            let largest = range.reduce(0.0) { max($0, Double(abs(vector[$1]))) }
            for i in range { sum += Double(abs(vector[i])) * (largest - Double(abs(vector[i]))) }
        }
        return sum
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        try unsafe coder.encode(vector, draw: draw, into: &bytes, workspace: nil)
        return maximumEncodedBytes
    }

    package func encode(
        _ vector: Span<Float>, feedback residual: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try check(vector, bytes)
        try checkFeedback(residual)
        try unsafe coder.encode(vector, feedback: &residual, scale: scale, draw: draw, into: &bytes, workspace: nil)
        return maximumEncodedBytes
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        try coder.decode(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        try coder.decode(bytes, adding: true, scale: scale, into: &vector)
    }
}
