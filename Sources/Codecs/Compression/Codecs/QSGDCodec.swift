// Implements QSGD, which rounds floats at random to levels of a bucket's l2 norm (Alistarh, Grubic, Li, Tomioka,
// Vojnovic 2017). Only one thread at a time uses an instance.

internal import CodecKernels
package import Platform

/// Rounds every float x of a bucket at random up or down to a multiple of norm / s, so that the mean is x. norm is the
/// bucket's l2 norm. The result is l * norm / s: the level l has the sign of x, and |l| is one of the two integers next
/// to |x| s / norm, from 0 to s.
///
/// The squared error is at most min(n / s^2, sqrt(n) / s) |y|^2 for buckets of n floats (Lemma 3.1 of the paper). Each
/// float takes 16 random bits, or 15 with more than 16,383 levels. So the bias is at most 2^-17 of a step, plus a
/// float32 rounding error of 2^-23 of the norm.
///
/// Messages contain the step norm / s. It is rounded up to a float with so few significant bits that its product with
/// any level is exact. If the norm overflows, the largest float replaces it. Levels can then be larger than with a true
/// norm, and the Elias layout, which has no room for them, throws `tooLarge`.
///
/// Encoded form: `CodecHeader` (setting: s, plus 2^15 for the Elias layout), the bucket length as UInt32 (0: the whole
/// vector), then
/// - `dense`: the buckets one after the other. A bucket of n floats has 4 + ceil(b n / 8) bytes: the step in float32,
///   then each l + s in b = ceil(log2(2 s + 1)) bits as `Quantizer` describes.
/// - `elias`: the steps of all buckets in float32, then a string of bits that fills each byte from the highest bit on.
///
/// In the string, each nonzero level has three parts: its distance from the previous nonzero level of the bucket, a
/// sign bit (1 for negative), and |l|. Distances and |l| are in Elias's recursive code. The first distance is the
/// position in the bucket, counted from 1. A bucket ends with the distance from its last nonzero level to the position
/// after the bucket. Zeros fill the last byte. This layout is short if most levels are zero: on average, at most
/// s (s + sqrt(n)) of n levels are not.
package final class QSGDCodec: FusedFeedbackCodec, ResizableCodec {
    static let facts = CodecFacts(
        name: "qsgd", number: 5, summary: "floats rounded at random to levels of a bucket's l2 norm",
        section: "Alistarh et al. 2017",
        settings: [
            SettingFacts("levels", default: "127", "number of levels above zero, 1 to 32,767"), .bucket,
            SettingFacts("layout", default: "dense", "`dense`, or `elias`, which is shorter if most levels are 0"),
        ],
        forms: [
            .init(
                "layout=dense", bytes: "4", perBucket: "4 + ceil(ceil(log2(2 levels + 1)) n / 8)", isUnbiased: true,
                alpha: "min(n / levels^2, sqrt(n) / levels)"),
            .init(
                "layout=elias", bytes: "4", perBucket: "4 + its levels in Elias's code", hasFixedSize: false,
                isUnbiased: true, alpha: "min(n / levels^2, sqrt(n) / levels)"),
        ], examples: ["qsgd:levels=127", "qsgd:levels=4,layout=elias"])

    /// How levels are encoded.
    package enum Layout: String, Sendable, CaseIterable { case dense, elias }

    package private(set) var count: Int
    /// s, the number of levels above zero.
    let levels: Int
    /// Floats in a bucket; 0 for the whole vector.
    package let bucket: Int
    let layout: Layout
    /// Rounds the floats to levels, and writes and reads the dense layout.
    private var coder: LevelMessage
    /// Workspace for the Elias layout: the buckets in the dense layout, and the unpacked levels of part of a bucket.
    private let denseBuckets: PageBuffer<UInt8>
    private let unpackedLevels: PageBuffer<Float>

    /// `levels` must be in 1 ... 32,767. `bucket` is the number of floats that share a norm: 1 ... 2^32 - 1, or 0 for
    /// the whole vector. Multiples of 512 are fastest.
    package init(
        count: Int, levels: Int = 127, bucket: Int = 512, layout: Layout = .dense, instructions: InstructionSet = .best
    ) throws(InputError) {
        precondition((1...Int(Int16.max)).contains(levels), "\(levels) levels")
        self.count = count
        self.levels = levels
        self.bucket = bucket
        self.layout = layout
        let eliasFlag: UInt16 = layout == .elias ? 1 << 15 : 0
        coder = LevelMessage(
            of: Self.facts, setting: UInt16(levels) | eliasFlag, count: count, bucket: bucket,
            scaling: .norm(levels: levels), instructions: instructions)
        denseBuckets = try PageBuffer(count: layout == .elias ? coder.quantizer.encodedBytes : 0, hugePages: true)
        unpackedLevels = try PageBuffer(count: layout == .elias ? Self.levelsPerBatch : 0)
    }

    package func resize(to count: Int) {
        coder.resize(to: count)
        precondition(layout == .dense || coder.quantizer.encodedBytes <= denseBuckets.count, "\(count) elements")
        self.count = count
    }

    /// Reads the settings `levels`, `bucket` and `layout`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        try self.init(
            count: count, levels: try settings.integer("levels", default: 127, in: 1...Int(Int16.max)),
            bucket: try settings.integer(
                "bucket", default: 512, in: 1...Int(UInt32.max), orWord: "whole", meaning: 0),
            layout: try settings.choice("layout"))
    }

    package var name: String {
        "qsgd:levels=\(levels),bucket=\(bucket == 0 ? "whole" : "\(bucket)"),layout=\(layout.rawValue)"
    }
    package var hasFixedSize: Bool { layout == .dense }
    package var isUnbiased: Bool { true }
    package var relativeErrorBound: Double? { relativeBound(floats: min(coder.quantizer.bucket, count)) }

    /// The size of a message, exact for the dense layout. For the Elias layout it is the worst case, to within a few
    /// bits: no level is 0, and the levels are as large as the norm allows.
    package var maximumEncodedBytes: Int {
        layout == .dense ? coder.byteCount : bitsOffset + (maximumBits + 7) / 8
    }

    package func errorBound(for vector: Span<Float>) -> Double? {
        var sum = 0.0
        for start in stride(from: 0, to: vector.count, by: coder.quantizer.bucket) {
            let range = start..<min(vector.count, start + coder.quantizer.bucket)
            var squares = 0.0
            for i in range { squares += Double(vector[i]) * Double(vector[i]) }
            sum += relativeBound(floats: range.count) * squares
        }
        return sum
    }

    /// The bound on the relative squared error of a bucket of `count` floats.
    private func relativeBound(floats count: Int) -> Double {
        let n = Double(count)
        let s = Double(levels)
        return min(n / (s * s), n.squareRoot() / s)
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        let workspace = layout == .dense ? nil : unsafe UnsafeMutableRawPointer(denseBuckets.pointer)
        try unsafe coder.encode(vector, draw: draw, into: &bytes, workspace: workspace)
        return layout == .dense ? maximumEncodedBytes : try writeElias(into: &bytes)
    }

    package func encode(
        _ vector: Span<Float>, feedback residual: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try check(vector, bytes)
        try checkFeedback(residual)
        let workspace = layout == .dense ? nil : unsafe UnsafeMutableRawPointer(denseBuckets.pointer)
        try unsafe coder.encode(
            vector, feedback: &residual, scale: scale, draw: draw, into: &bytes, workspace: workspace)
        return layout == .dense ? maximumEncodedBytes : try writeElias(into: &bytes)
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        guard layout == .dense else { return try readElias(bytes, adding: nil, into: &vector) }
        try coder.decode(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        guard layout == .dense else { return try readElias(bytes, adding: scale, into: &vector) }
        try coder.decode(bytes, adding: true, scale: scale, into: &vector)
    }

    // MARK: The Elias layout

    /// Number of floats whose levels are unpacked at once.
    private static let levelsPerBatch = 512
    /// Where the string of bits starts: after the header and the steps of all buckets.
    private var bitsOffset: Int { LevelMessage.headerBytes + 4 * bucketCount }
    private var bucketCount: Int { (count + coder.quantizer.bucket - 1) / coder.quantizer.bucket }

    private var maximumBits: Int {
        let size = coder.quantizer.bucket
        let rest = count % size
        return count / size * EliasLevels.maximumBits(count: size, levels: levels)
            + (rest == 0 ? 0 : EliasLevels.maximumBits(count: rest, levels: levels))
    }

    /// Writes `denseBuckets` in the Elias layout after the header in `bytes`, and returns the length of the message.
    private func writeElias(into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        // A bucket's quantization step reaches this limit only if the bucket's norm overflowed and was clipped. The
        // size bound `maximumBits` does not hold for those buckets, so they are refused.
        let stepLimit = (Float.greatestFiniteMagnitude / Float(levels)).nextDown
        let length: Int? = unsafe bytes.withUnsafeMutableBytes { bytes in
            let start = bytes.baseAddress!
            var nextStep = unsafe start + LevelMessage.headerBytes
            var writer = unsafe BitWriter(to: start + bitsOffset, byteCount: maximumEncodedBytes - bitsOffset)
            var source = unsafe UnsafeRawPointer(denseBuckets.pointer)
            for bucketStart in stride(from: 0, to: count, by: coder.quantizer.bucket) {
                let size = min(coder.quantizer.bucket, count - bucketStart)
                let step = unsafe source.loadUnaligned(as: Float.self)
                guard step < stepLimit else { return nil }
                unsafe nextStep.storeBytes(of: step, as: Float.self)
                unsafe nextStep += 4
                unsafe source += 4
                // The distance of the next position from the bucket's last nonzero level.
                var distance: UInt64 = 1
                if step > 0 {
                    for batchStart in stride(from: 0, to: size, by: Self.levelsPerBatch) {
                        let batchCount = min(Self.levelsPerBatch, size - batchStart)
                        unsafe coder.quantizer.levels(
                            source, bucket: size, from: batchStart, count: batchCount, into: unpackedLevels.pointer)
                        unsafe EliasLevels.write(
                            unpackedLevels.pointer, count: batchCount, distance: &distance, to: &writer)
                    }
                } else {
                    // A bucket with the step 0 has only zeros.
                    distance += UInt64(size)
                }
                unsafe writer.appendElias(distance)
                unsafe source += (coder.quantizer.bits * size + 7) / 8
            }
            return unsafe writer.finish() - UnsafeMutableRawPointer(start)
        }
        guard let length else { throw .tooLarge }
        return length
    }

    /// Decodes the Elias layout. Overwrites the vector if `scale` is nil, and otherwise adds the floats times `scale`.
    private func readElias(
        _ bytes: RawSpan, adding scale: Float?, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try coder.checkHeader(bytes)
        guard bytes.byteCount >= bitsOffset else { throw .wrongLength(found: bytes.byteCount, expected: bitsOffset) }
        let invalidOffset: Int? = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                let start = bytes.baseAddress!
                var reader = unsafe BitReader(from: start + bitsOffset, byteCount: bytes.count - bitsOffset)
                if scale == nil { unsafe vector.update(repeating: 0) }
                for (index, bucketStart) in stride(from: 0, to: count, by: coder.quantizer.bucket).enumerated() {
                    let size = min(coder.quantizer.bucket, count - bucketStart)
                    let stepOffset = LevelMessage.headerBytes + 4 * index
                    let step = unsafe start.loadUnaligned(fromByteOffset: stepOffset, as: Float.self)
                    guard step >= 0, (step * Float(levels)).isFinite else { return stepOffset }
                    let target = unsafe vector.baseAddress! + bucketStart
                    let largestLevel = step > 0 ? levels : 0
                    let isValid = unsafe EliasLevels.read(
                        &reader, count: size, limit: largestLevel, step: step,
                        adding: scale, into: target)
                    guard isValid else { return unsafe bitsOffset + reader.position / 8 }
                }
                return unsafe reader.isAtEnd() ? nil : bitsOffset + reader.position / 8
            }
        }
        if let invalidOffset {
            throw .corrupt(
                byte: invalidOffset, found: "an invalid bucket",
                expected: "a finite step, distances and levels up to \(levels), then zeros up to a whole byte")
        }
    }
}
