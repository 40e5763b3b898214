// Encodes floats in the 8-bit formats E4M3 and E5M2 (Micikevicius et al. 2022). Only one thread at a time uses an
// instance.

package import CodecKernels
internal import Kernels
package import Platform

/// Encodes each element as an 8-bit float. Each bucket has a scale, which maps the bucket's largest magnitude to the
/// largest number of the format.
///
/// Without a scale, the bytes are those of PyTorch's `float8_e4m3fn` and `float8_e5m2`, except that a float beyond the
/// format becomes its largest number. That makes stochastic rounding biased. With a scale, its bias is at most 2^-16 of
/// a step.
///
/// Encoded form: `CodecHeader` (setting: bucket / 32, or 0 for the whole vector; bit 14 alone for no scale; bit 15 for
/// E5M2), then the buckets that `Float8Coder` describes. The message does not say how floats were rounded.
package final class Float8Codec: ResizableCodec, ScaledBucketCodec {
    package static let facts = CodecFacts(
        name: "fp8", number: 18, summary: "8-bit floats, with a scale for each bucket or without",
        section: "Micikevicius et al. 2022",
        settings: [
            SettingFacts("format", default: "e4m3", "`e4m3` (up to 448) or `e5m2` (up to 57,344)"),
            SettingFacts("scale", default: "bucket", "`bucket`, or `none`, which clips floats beyond the format"),
            SettingFacts(
                "bucket", default: "512", "floats that share a scale: a multiple of 32, or `whole` for all of them"),
            SettingFacts("rounding", default: "nearest", "`nearest` or `stochastic`"),
        ],
        forms: [
            .init("rounding=nearest", bytes: "0", perBucket: "4 + n", isUnbiased: false, alpha: "1"),
            .init("rounding=stochastic", bytes: "0", perBucket: "4 + n", isUnbiased: true, alpha: nil),
            .init("scale=none", bytes: "d", isUnbiased: false, alpha: "1"),
        ], examples: ["fp8"])

    let rounding: Rounding
    private var coder: Float8Coder
    private(set) var header: CodecHeader
    /// The header has 14 bits for the length of a bucket, in groups of 32 floats.
    private static let largestBucket = Float8Coder.group * 0x3FFF

    package init(
        _ format: Float8Format, count: Int, scaling: Float8Coder.Scaling, rounding: Rounding,
        instructions: InstructionSet = .best
    ) {
        self.rounding = rounding
        coder = Float8Coder(format, count: count, scaling: scaling, instructions: instructions)
        let setting: UInt16 =
            switch scaling {
            case .bucket(let size): UInt16(size / Float8Coder.group)
            case .whole: 0
            case .unscaled: 0x4000
            }
        header = CodecHeader(of: Self.facts, setting: setting | (format == .e5m2 ? 0x8000 : 0), count: count)
    }

    /// Reads the settings `format`, `scale`, `bucket` and `rounding`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        self.init(
            try settings.choice("format"), count: count, scaling: try Self.scaling(&settings),
            rounding: try settings.choice("rounding", default: .nearest))
    }

    private enum Scale: String, CaseIterable { case bucket, none }

    private static func scaling(_ settings: inout NamedSettings) throws(InputError) -> Float8Coder.Scaling {
        guard try settings.choice("scale", Scale.self) == .bucket else {
            guard let bucket = settings.take("bucket") else { return .unscaled }
            throw InputError(
                at: settings.place, found: "bucket=\(bucket) with scale=none", expected: "only one of them")
        }
        if settings.word("bucket", "whole") { return .whole }
        let bucket = try settings.integer("bucket", default: 512, in: Float8Coder.group...largestBucket)
        guard bucket % Float8Coder.group == 0 else {
            throw InputError(at: settings.place, found: "bucket=\(bucket)", expected: "a multiple of 32, or whole")
        }
        return .bucket(bucket)
    }

    package func resize(to count: Int) {
        coder.count = count
        header = header.resized(to: count)
    }

    package var name: String {
        let scaling =
            switch coder.scaling {
            case .bucket(let size): "bucket=\(size)"
            case .whole: "bucket=whole"
            case .unscaled: "scale=none"
            }
        return "fp8:format=\(coder.format.rawValue),\(scaling),rounding=\(rounding.rawValue)"
    }

    package var count: Int { coder.count }
    var payloadBytes: Int { coder.encodedBytes }
    package var isUnbiased: Bool { rounding == .stochastic && coder.scaling != .unscaled }

    /// The expected squared error for this vector, plus margins for rounding: 2^-22 of each float, 2^-10 of the sum.
    package func errorBound(for vector: Span<Float>) -> Double? {
        var sum = 0.0
        for start in stride(from: 0, to: vector.count, by: coder.bucket) {
            let bucket = start..<min(vector.count, start + coder.bucket)
            let scale = scale(forMagnitude: bucket.reduce(0) { max($0, abs(vector[$1])) })
            for i in bucket where vector[i] != 0 {
                let x = Double(abs(vector[i])) / scale
                let step = step(at: x)
                let clipped = x - Double(coder.format.largest)
                let fraction = x / step - (x / step).rounded(.down)
                let error = clipped > 0 ? clipped : rounding.squaredError(atFraction: fraction).squareRoot() * step
                let bound = (error + 0x1p-22 * x) * scale
                sum += bound * bound
            }
        }
        return sum * (1 + 0x1p-10)
    }

    /// The largest gap between neighbouring numbers of the format, for magnitudes up to `limit`. For nearest rounding,
    /// the result is half that gap. Returns nil if `limit` is so large that floats would be clipped.
    package func largestError(within limit: Double) -> Double? {
        let largestUnclipped = coder.scaling == .unscaled ? coder.format.largest : Float.greatestFiniteMagnitude
        guard limit <= Double(largestUnclipped) else { return nil }
        let scale = scale(forMagnitude: Float(limit))
        let float32Margin = 0x1p-22 * limit
        return step(at: limit / scale) * scale * (rounding == .nearest ? 0.5 : 1) + float32Margin
    }

    private func scale(forMagnitude magnitude: Float) -> Double {
        coder.scaling == .unscaled ? 1 : Double(coder.format.scale(forMagnitude: magnitude))
    }

    /// The distance between the two numbers of the format on either side of x. Subnormal numbers are `smallest` apart.
    private func step(at x: Double) -> Double {
        max(Double(coder.format.smallest), x.binade / Double(1 << coder.format.fractionBits))
    }

    func encodeBuckets(_ x: UnsafePointer<Float>, draws: DrawBits?, into buckets: UnsafeMutableRawPointer) -> Bool {
        unsafe coder.encode(x, draws: draws, into: buckets)
    }

    func decodeBuckets(_ buckets: UnsafeRawPointer, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>)
        -> CodecError?
    {
        switch unsafe coder.decode(buckets, adding: adding, scale: scale, into: y) {
        case nil: return nil
        case .scale(let offset):
            return .corrupt(
                byte: CodecHeader.byteCount + offset, found: "an invalid scale",
                expected: "at least 2^-126, and finite when multiplied by \(Int(coder.format.largest))")
        case .notFinite(let offset):
            return .corrupt(
                byte: CodecHeader.byteCount + offset, found: "an infinity or a NaN",
                expected: "a finite \(coder.format.rawValue)")
        }
    }
}
