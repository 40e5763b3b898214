// Makes a codec with a large error safe for error feedback. Only one thread at a time uses an instance.

internal import Platform

/// Sends Q(factor v) for a vector v. The messages are those of Q, so receivers need not know the factor.
final class ShrunkCodec: Codec {
    let codec: any Codec
    let factor: Float
    private let shrunk: PageBuffer<Float>

    init(_ codec: any Codec, by factor: Float) throws(InputError) {
        self.codec = codec
        self.factor = factor
        shrunk = try PageBuffer(count: codec.count, hugePages: true)
    }

    var name: String { codec.name }
    var count: Int { codec.count }
    var maximumEncodedBytes: Int { codec.maximumEncodedBytes }
    var hasFixedSize: Bool { codec.hasFixedSize }
    var isUnbiased: Bool { false }
    var checksEveryElement: Bool { codec.checksEveryElement }
    var hasMemory: Bool { codec.hasMemory }
    var memoryBytes: Int { codec.memoryBytes + shrunk.byteCount }
    var relativeErrorBound: Double? { nil }

    func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        try check(vector, bytes)
        let floats = unsafe shrunk.pointer
        for i in vector.indices { unsafe floats[i] = factor * vector[i] }
        let span = unsafe Span(_unsafeStart: UnsafePointer(floats), count: count)
        return try codec.encode(span, draw: draw, into: &bytes)
    }

    func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try codec.decode(bytes, into: &vector)
    }

    func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try codec.decode(bytes, adding: scale, to: &vector)
    }
}

extension CodecConfiguration {
    /// The codec for a sender with error feedback. It shrinks the vectors if feedback would amplify the codec's error.
    package var contracting: CodecConfiguration {
        CodecConfiguration(description) { count throws(InputError) in
            let factor = try shrink(count: count)
            let codec = try makeCodec(count: count)
            return factor < 1 ? try ShrunkCodec(codec, by: factor) : codec
        }
    }
}
