// Sends the signs of floats, with one scale per bucket. Only one thread at a time uses an instance.

internal import CodecKernels
package import Platform

/// Sends scale * sign(x), with one scale per bucket. This is the book's 1-bit quantization (section 3.1.1), which is
/// biased.
///
/// sign(0) is +1, also for -0.0. With the `l1` norm, the scale of a bucket of n elements is the mean of |x|. Then
/// |Q(y) - y|^2 = |y|^2 - l1(y)^2/n, at most (1 - 1/n) |y|^2: a contraction. With `l2`, the scale is the bucket's l2
/// norm, as in some papers, and the error grows with n: it is at most (n - 1) |y|^2.
///
/// Encoded form, 8 + 4 ceil(d/n) + ceil(d/8) bytes: `CodecHeader` (setting: n/8, or 0 for the whole vector; bit 15 for
/// `l2`), then for each bucket its scale as a float32 and its sign bits, 1 for x < 0, the lowest bit of a byte first.
/// Zeros fill the last byte.
package final class SignCodec: FusedFeedbackCodec, ResizableCodec {
    package static let facts = CodecFacts(
        name: "sign", number: 8, summary: "signs, times the mean magnitude of their bucket",
        section: "3.2, 1-bit quantization",
        settings: [
            SettingFacts(
                "bucket", default: "512", "floats that share a scale: a multiple of 8, or `whole` for all of them"),
            SettingFacts("norm", default: "l1", "`l1`, or `l2`, whose error grows with the bucket"),
        ],
        forms: [
            .init("norm=l1", bytes: "0", perBucket: "4 + ceil(n / 8)", isUnbiased: false, alpha: "1 - 1 / n"),
            .init("norm=l2", bytes: "0", perBucket: "4 + ceil(n / 8)", isUnbiased: false, alpha: "n - 1"),
        ], examples: ["sign"])

    /// The norm from which a bucket's scale is computed.
    package enum Norm: String, CaseIterable, Sendable { case l1, l2 }

    package private(set) var count: Int
    let norm: Norm
    /// Elements in a bucket (the last one may be shorter); nil for one bucket.
    let bucket: Int?
    private let instructions: InstructionSet
    private var header: CodecHeader

    /// Uses buckets of `bucket` elements, a multiple of 8 from 8 to 262,136; nil for one bucket.
    package init(count: Int, bucket: Int? = 512, norm: Norm = .l1, instructions: InstructionSet = .best) {
        if let bucket {
            precondition(bucket >= 8 && bucket <= Self.largestBucket && bucket % 8 == 0, "a bucket of \(bucket)")
        }
        self.count = count
        self.norm = norm
        self.bucket = bucket
        self.instructions = instructions
        let l2Flag: UInt16 = norm == .l2 ? 0x8000 : 0
        header = CodecHeader(of: Self.facts, setting: UInt16((bucket ?? 0) / 8) | l2Flag, count: count)
    }

    /// Reads the settings `bucket` (a multiple of 8, or `whole`) and `norm` (`l1` or `l2`).
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        let bucket = try settings.integer(
            "bucket", default: 512, in: 8...Self.largestBucket, orWord: "whole", meaning: 0)
        guard bucket % 8 == 0 else {
            throw InputError(at: settings.place, found: "bucket=\(bucket)", expected: "a multiple of 8, or whole")
        }
        self.init(count: count, bucket: bucket == 0 ? nil : bucket, norm: try settings.choice("norm"))
    }

    /// The header has 15 bits for an eighth of the bucket's length.
    static let largestBucket = 8 * 0x7FFF

    package func resize(to count: Int) {
        self.count = count
        header = header.resized(to: count)
    }

    /// Elements in a full bucket. A single bucket is rounded up to a multiple of 8, as the kernels require.
    private var bucketLength: Int { bucket ?? max(8, (count + 7) / 8 * 8) }
    private var bucketCount: Int { (count + bucketLength - 1) / bucketLength }

    package var name: String { "sign:bucket=\(bucket.map(String.init) ?? "whole"),norm=\(norm)" }
    package var maximumEncodedBytes: Int { CodecHeader.byteCount + 4 * bucketCount + (count + 7) / 8 }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { false }
    package var relativeErrorBound: Double? {
        let n = Double(max(1, min(bucketLength, count)))
        return norm == .l1 ? 1 - 1 / n : n - 1
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        header.write(into: &bytes)
        let nonFiniteBucketStart = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                unsafe encode(vector, feedback: nil, factor: 0, into: bytes)
            }
        }
        if let nonFiniteBucketStart { throw .notFinite(in: vector, from: nonFiniteBucketStart) }
        return maximumEncodedBytes
    }

    /// The feedback buffer holds v = gradient + residual, followed by the scale of each bucket. The new residual is
    /// computed from v and the scales only when it is needed, because computing it right away would take a second pass.
    package var feedbackCount: Int { count + bucketCount }

    package func encode(
        _ vector: Span<Float>, feedback memory: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try check(vector, bytes)
        try checkFeedback(memory)
        header.write(into: &bytes)
        let nonFiniteBucketStart = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                unsafe memory.withUnsafeMutableBufferPointer { memory in
                    unsafe encode(vector, feedback: memory.baseAddress, factor: scale, into: bytes)
                }
            }
        }
        if let nonFiniteBucketStart { throw .notFinite(in: memory.span, from: nonFiniteBucketStart) }
        return maximumEncodedBytes
    }

    package func settle(_ memory: inout MutableSpan<Float>) {
        precondition(memory.count == feedbackCount, "\(memory.count) floats for the feedback of \(count)")
        unsafe memory.withUnsafeMutableBufferPointer { memory in
            guard let memory = memory.baseAddress else { return }
            unsafe Signs.settle(memory, count: count, bucket: bucketLength, instructions: instructions)
        }
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, adding: true, scale: scale, into: &vector)
    }

    /// Returns nil on success, or the start of the first bucket with a float that is not finite.
    private func encode(
        _ vector: UnsafeBufferPointer<Float>, feedback: UnsafeMutablePointer<Float>?, factor: Float,
        into bytes: UnsafeMutableRawBufferPointer
    ) -> Int? {
        guard let x = vector.baseAddress, count > 0 else { return nil }
        return unsafe encode(0..<count, from: x, feedback: feedback, factor: factor, into: bytes)
    }

    /// The same for the elements in `range`, which must begin with a bucket. `floats` has only these elements.
    private func encode(
        _ range: Range<Int>, from floats: UnsafePointer<Float>, feedback: UnsafeMutablePointer<Float>?, factor: Float,
        into bytes: UnsafeMutableRawBufferPointer
    ) -> Int? {
        let start = range.lowerBound
        let state = unsafe feedback.map { unsafe (u: $0 + start, scales: $0 + count + start / bucketLength) }
        let nonFiniteOffset = unsafe Signs.encode(
            floats, count: range.count, bucket: bucketLength, l2: norm == .l2, feedback: state, factor: factor,
            into: bytes.baseAddress! + byteOffset(ofBucketAt: start), instructions: instructions)
        return nonFiniteOffset.map { start + $0 }
    }

    /// Where the bucket that begins with element `start` lies in a message.
    private func byteOffset(ofBucketAt start: Int) -> Int {
        CodecHeader.byteCount + 4 * (start / bucketLength) + start / 8
    }

    private func decode(_ bytes: RawSpan, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>)
        throws(CodecError)
    {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        try unsafe bytes.withUnsafeBytes { bytes throws(CodecError) in
            try unsafe vector.withUnsafeMutableBufferPointer { vector throws(CodecError) in
                guard let y = vector.baseAddress, count > 0 else { return }
                try unsafe decode(0..<count, of: bytes, adding: adding, scale: scale, into: y)
            }
        }
    }

    /// Decodes the elements in `range`, which must begin with a bucket. `floats` has room for only these elements.
    private func decode(
        _ range: Range<Int>, of bytes: UnsafeRawBufferPointer, adding: Bool, scale: Float,
        into floats: UnsafeMutablePointer<Float>
    ) throws(CodecError) {
        let start = byteOffset(ofBucketAt: range.lowerBound)
        let invalidOffset = unsafe Signs.decode(
            bytes.baseAddress! + start, count: range.count, bucket: bucketLength, adding: adding, scale: scale,
            into: floats, instructions: instructions)
        guard let invalidOffset else { return }
        throw .corrupt(
            byte: start + invalidOffset, found: "an invalid bucket",
            expected: "a finite scale of at least 0, and zeros after the last bit")
    }
}

extension SignCodec {
    /// A sum of messages is formed in blocks of about this many floats, which stay in the first-level cache.
    package static let floatsPerBlock = 2_048

    /// Encodes `share` times the sum of `messages`, which are added in their order. Returns the number of bytes.
    ///
    /// The result has the same bits as decoding each message into a sum, and encoding that. But the sum is never stored
    /// as a whole. `scratch` has `count` floats, of which only the first block is overwritten. `feedback` is as in
    /// `encode(_:feedback:scale:draw:into:)`.
    package func encode(
        sumOf messages: [UnsafeRawBufferPointer], times share: Float, scratch: UnsafeMutablePointer<Float>,
        feedback: (memory: UnsafeMutablePointer<Float>, scale: Float)?, into bytes: UnsafeMutableRawBufferPointer
    ) throws(CodecError) -> Int {
        precondition(bytes.count >= maximumEncodedBytes, "\(bytes.count) bytes for a message of \(count) floats")
        for index in unsafe messages.indices {
            try unsafe header.check(RawSpan(_unsafeBytes: messages[index]), length: maximumEncodedBytes)
        }
        var span = unsafe MutableRawSpan(_unsafeBytes: bytes)
        header.write(into: &span)
        let blockLength = bucketLength * max(1, Self.floatsPerBlock / bucketLength)
        for start in stride(from: 0, to: count, by: blockLength) {
            let block = start..<min(count, start + blockLength)
            unsafe scratch.update(repeating: 0, count: block.count)
            for index in unsafe messages.indices {
                try unsafe decode(block, of: messages[index], adding: true, scale: share, into: scratch)
            }
            let nonFiniteBucketStart = unsafe encode(
                block, from: scratch, feedback: feedback?.memory, factor: feedback?.scale ?? 0, into: bytes)
            // The terms are finite, so their sum has overflowed.
            if nonFiniteBucketStart != nil { throw .tooLarge }
        }
        return maximumEncodedBytes
    }
}
