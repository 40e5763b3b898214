// Sends vectors without compression, as the baseline for the other codecs. Only one thread at a time uses an instance.

/// The vector itself, 4 bytes per element.
///
/// Encoded form, 8 + 4 d bytes: `CodecHeader` (setting 0), then d float32.
package final class IdentityCodec: ResizableCodec {
    package static let facts = CodecFacts(
        name: "identity", number: 0, summary: "the floats, uncompressed", section: "baseline",
        forms: [.init(bytes: "4 d", isUnbiased: true, alpha: "0")], examples: ["identity"])

    package private(set) var count: Int
    private var header: CodecHeader

    package init(count: Int) {
        self.count = count
        header = CodecHeader(of: Self.facts, count: count)
    }

    package func resize(to count: Int) {
        self.count = count
        header = header.resized(to: count)
    }

    package var name: String { "identity" }
    package var maximumEncodedBytes: Int { CodecHeader.byteCount + 4 * count }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { true }
    package var relativeErrorBound: Double? { 0 }
    package func largestError(within limit: Double) -> Double? { 0 }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        return try encodePlain(vector, header, into: &bytes)
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodePlain(bytes, header, adding: nil, to: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodePlain(bytes, header, adding: scale, to: &vector)
    }
}
