// Encodes floats in the block formats MXFP4, MXFP8, NF4 and symmetric 8-bit integers. Only one thread at a time uses an
// instance.

package import CodecKernels
internal import Kernels
package import Platform

/// Divides each short bucket by a scale, and rounds the quotients to the levels of a `BlockFormat`: the numbers that
/// this format of 4 or 8 bits can represent.
///
/// The Microscaling (MX) formats have a power of two as their scale. The specification rounds it down, and clips floats
/// beyond the largest level. That makes stochastic rounding biased, unless `scale=ceil` rounds the scale up. The other
/// formats map the largest magnitude to the largest level. Stochastic rounding uses 16 random bits per float.
///
/// Encoded form: `CodecHeader` (setting: bucket / 32; bit 15 for E5M2), then the buckets that `BlockCoder` describes.
/// The message does not say how floats and scales were rounded.
package final class BlockCodec: ResizableCodec, ScaledBucketCodec {
    /// The codecs `mxfp4`, `mxfp8`, `nf4` and `int8`.
    static let kinds = [BlockFormat.e2m1, .e4m3, .nf4, .int8].map { format in
        CodecKind(facts(of: format)) { settings, count throws(InputError) in
            try BlockCodec(format, &settings, count: count)
        }
    }

    private static func facts(of format: BlockFormat) -> CodecFacts {
        let (name, number, summary, section): (StaticString, UInt8, String, String) =
            switch format {
            case .e2m1: ("mxfp4", 19, "4-bit floats, with a power of two for each bucket", "Rouhani et al. 2023")
            case .e4m3, .e5m2: ("mxfp8", 20, "8-bit floats, with a power of two for each bucket", "Rouhani et al. 2023")
            case .nf4: ("nf4", 21, "16 normal quantiles, with a scale for each bucket", "Dettmers et al. 2023")
            case .int8: ("int8", 22, "integers up to 127, with a scale for each bucket", "3.1.1")
            }
        var settings = [
            SettingFacts(
                "bucket", default: "\(defaultBucket(of: format))",
                "floats that share a scale: a multiple of 32, up to \(largestBucket)"),
            SettingFacts("rounding", default: "nearest", "`nearest` or `stochastic`"),
        ]
        let bytes = "\(format.scaleBytes) + " + (format.bits == 4 ? "ceil(n / 2)" : "n")
        var unbiasedSettings = "rounding=stochastic"
        if format.isMicroscaling {
            let scaleHelp = "`floor` as specified, which can clip the largest floats, or `ceil`, which does not"
            settings.insert(SettingFacts("scale", default: "floor", scaleHelp), at: 0)
            unbiasedSettings = "scale=ceil," + unbiasedSettings
        }
        if hasFormatSetting(format) {
            settings.insert(SettingFacts("format", default: "e4m3", "`e4m3` or `e5m2`"), at: 0)
        }
        return CodecFacts(
            name: name, number: number, summary: summary, section: section, settings: settings,
            forms: [
                .init("rounding=nearest", bytes: "0", perBucket: bytes, isUnbiased: false, alpha: "1"),
                .init(unbiasedSettings, bytes: "0", perBucket: bytes, isUnbiased: true, alpha: nil),
            ], examples: [name.description])
    }

    private static func defaultBucket(of format: BlockFormat) -> Int { format == .nf4 ? 64 : 32 }
    private static func hasFormatSetting(_ format: BlockFormat) -> Bool { format == .e4m3 || format == .e5m2 }
    private static let largestBucket = 4_096

    /// How the scale of a Microscaling format is rounded to a power of two.
    package enum ScaleRounding: String, CaseIterable { case floor, ceil }

    private var coder: BlockCoder
    private(set) var header: CodecHeader

    package init(
        _ format: BlockFormat, count: Int, bucket: Int, scale: ScaleRounding, rounding: Rounding,
        instructions: InstructionSet = .best
    ) {
        coder = BlockCoder(
            format, count: count, bucket: bucket, roundsScaleUp: scale == .ceil, isStochastic: rounding == .stochastic,
            instructions: instructions)
        let e5m2Flag: UInt16 = format == .e5m2 ? 0x8000 : 0
        let setting = UInt16(bucket / BlockCoder.group) | e5m2Flag
        header = CodecHeader(of: Self.facts(of: format), setting: setting, count: count)
    }

    /// Reads the settings `bucket` and `rounding`, and also `format` and `scale` if the codec has them.
    private convenience init(_ format: BlockFormat, _ settings: inout NamedSettings, count: Int) throws(InputError) {
        var format = format
        if Self.hasFormatSetting(format), try settings.choice("format", Float8Format.self) == .e5m2 { format = .e5m2 }
        let scale = format.isMicroscaling ? try settings.choice("scale", ScaleRounding.self) : .floor
        let bucket = try settings.integer(
            "bucket", default: Self.defaultBucket(of: format), in: BlockCoder.group...Self.largestBucket)
        guard bucket % BlockCoder.group == 0 else {
            throw InputError(at: settings.place, found: "bucket=\(bucket)", expected: "a multiple of 32")
        }
        self.init(
            format, count: count, bucket: bucket, scale: scale,
            rounding: try settings.choice("rounding", default: .nearest))
    }

    package func resize(to count: Int) {
        coder.count = count
        header = header.resized(to: count)
    }

    var rounding: Rounding { coder.isStochastic ? .stochastic : .nearest }
    /// Whether the scale is rounded down, so that a quotient can exceed the largest level.
    private var clips: Bool { coder.format.isMicroscaling && !coder.roundsScaleUp }

    package var name: String {
        var settings = "bucket=\(coder.bucket),rounding=\(rounding.rawValue)"
        if coder.format.isMicroscaling { settings = "scale=\(clips ? "floor" : "ceil")," + settings }
        if Self.hasFormatSetting(coder.format) {
            settings = "format=\(coder.format == .e5m2 ? "e5m2" : "e4m3")," + settings
        }
        return "\(header.name):\(settings)"
    }

    package var count: Int { coder.count }
    var payloadBytes: Int { coder.encodedBytes }
    package var isUnbiased: Bool { rounding == .stochastic && !clips }

    /// The levels in ascending order.
    private var sortedLevels: [Double] { Set(coder.format.levels.filter { !$0.isNaN }).map(Double.init).sorted() }

    /// The expected squared error for this vector, plus margins for rounding: 2^-22 of each float, and 2^-10 of the
    /// sum. Returns nil if a float is not finite.
    package func errorBound(for vector: Span<Float>) -> Double? {
        let levels = sortedLevels
        var sum = 0.0
        for start in stride(from: 0, to: vector.count, by: coder.bucket) {
            let bucket = start..<min(vector.count, start + coder.bucket)
            guard bucket.allSatisfy({ vector[$0].isFinite }) else { return nil }
            let scale = Double(coder.scale(forMagnitude: bucket.reduce(0) { max($0, abs(vector[$1])) }))
            for i in bucket where vector[i] != 0 {
                let x = Double(vector[i])
                let error = scale == 0 ? abs(x) : scale * squaredError(of: x / scale, among: levels).squareRoot()
                let bound = error + 0x1p-22 * abs(x) + 0x1p-149  // 2^-149 is the smallest float32
                sum += bound * bound
            }
        }
        return sum * (1 + 0x1p-10)
    }

    /// The mean squared error of rounding x to one of the ascending `levels`.
    private func squaredError(of x: Double, among levels: [Double]) -> Double {
        var (lower, upper) = (0, levels.count - 1)
        let clipped = abs(x) - levels[upper]
        guard clipped < 0 else { return clipped * clipped }
        while upper - lower > 1 {
            let middle = (lower + upper) / 2
            if levels[middle] <= x { lower = middle } else { upper = middle }
        }
        let gap = levels[upper] - levels[lower]
        return rounding.squaredError(atFraction: (x - levels[lower]) / gap) * gap * gap
    }

    /// The largest gap between neighbouring levels at the scale of `limit`, or half of it for nearest rounding. If
    /// clipping can cause a larger error, returns that error. Returns nil if `limit` is above 2^127.
    package func largestError(within limit: Double) -> Double? {
        guard limit <= 0x1p127 else { return nil }
        let levels = sortedLevels
        let widestGap = zip(levels.dropFirst(), levels).reduce(0) { max($0, $1.0 - $1.1) }
        let roundingError = rounding == .nearest ? widestGap / 2 : widestGap
        // If the scale is rounded down, a quotient can reach the next power of two above the largest level.
        let largest = Double(coder.format.largestLevel)
        let clippingError = clips ? 2 * largest.binade - largest : 0
        let error = max(roundingError, clippingError)
        // The second term covers the rounding of float32. The last covers subnormal scales, which have few bits.
        return error * Double(coder.scale(forMagnitude: Float(limit))) + 0x1p-22 * limit + 0x1p-142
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
                expected: "one that is not negative, and finite when multiplied by \(Int(coder.format.largestLevel))")
        case .code(let offset):
            return .corrupt(
                byte: CodecHeader.byteCount + offset, found: "an invalid code", expected: "a level of \(header.name)")
        case .padding(let offset):
            return .corrupt(byte: CodecHeader.byteCount + offset, found: "bits after the last code", expected: "zeros")
        }
    }
}
