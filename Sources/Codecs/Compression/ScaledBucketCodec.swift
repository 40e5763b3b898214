// Frames the messages of `fp8` and of the block formats. Only one thread at a time uses an instance.

internal import Kernels

/// A codec whose message is a header and a fixed number of bytes, which a kernel writes and reads bucket by bucket.
protocol ScaledBucketCodec: ResizableCodec {
    var header: CodecHeader { get }
    var rounding: Rounding { get }
    /// The bytes after the header.
    var payloadBytes: Int { get }

    /// Encodes `count` floats, and returns whether all are finite. `draws` is nil for nearest rounding.
    func encodeBuckets(_ x: UnsafePointer<Float>, draws: DrawBits?, into buckets: UnsafeMutableRawPointer) -> Bool
    /// Decodes `count` floats into y, or adds them times `scale`. Returns the error if the message is invalid.
    func decodeBuckets(_ buckets: UnsafeRawPointer, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>)
        -> CodecError?
}

extension ScaledBucketCodec {
    package var maximumEncodedBytes: Int { CodecHeader.byteCount + payloadBytes }
    package var hasFixedSize: Bool { true }

    /// The bound is 1 for nearest rounding, because 0 is representable, so no error exceeds the float itself.
    /// Stochastic rounding has no bound, because a tiny float may become the smallest nonzero value.
    package var relativeErrorBound: Double? { rounding == .nearest ? 1 : nil }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        header.write(into: &bytes)
        let draws = rounding == .nearest ? nil : draw.bits
        let areFinite = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                guard let x = vector.baseAddress else { return true }
                return unsafe encodeBuckets(x, draws: draws, into: bytes.baseAddress! + CodecHeader.byteCount)
            }
        }
        guard areFinite else { throw .notFinite(in: vector) }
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
        let failure: CodecError? = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress else { return nil }
                return unsafe decodeBuckets(
                    bytes.baseAddress! + CodecHeader.byteCount, adding: adding, scale: scale, into: y)
            }
        }
        if let failure { throw failure }
    }
}
