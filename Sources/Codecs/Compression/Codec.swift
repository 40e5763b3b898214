// Defines the protocol of all codecs (section 3.1 of the book), which encode vectors into buffers and decode them. Only
// one thread at a time uses an instance.

/// A way to compress vectors of a fixed length, and to encode the result as a message (section 3.1.1 of the book).
///
/// Q(y) denotes the vector y after encoding and decoding. The book writes Q(y; xi), where xi is the random draw.
public protocol Codec: AnyObject {
    /// The codec's name with all its settings, as on the command line, such as `quantize:bits=4,bucket=512`.
    var name: String { get }
    /// Number of floats in a vector, d; at least 0.
    var count: Int { get }
    /// Size of a message in bytes, header included: exact if `hasFixedSize`, otherwise the largest possible.
    var maximumEncodedBytes: Int { get }
    /// Whether every message has `maximumEncodedBytes` bytes. If not, `encode` returns the length of each.
    var hasFixedSize: Bool { get }
    /// Whether E Q(y) = y for every y, where the expectation is over draws.
    var isUnbiased: Bool { get }
    /// Whether `encode` checks every element and throws if one is not finite. False for codecs that sample elements at
    /// random, because they read only the sampled elements.
    var checksEveryElement: Bool { get }
    /// Whether the result of `encode` depends on the vectors that this instance encoded before. If not, one instance
    /// can be reused for unrelated vectors.
    var hasMemory: Bool { get }
    /// Bytes of workspace that the instance holds. A `PageBuffer` is counted anyway, and may be left out. Default: 0.
    var memoryBytes: Int { get }
    /// The way of averaging vectors that suits this codec. Workers use it with `--collective natural`.
    var aggregation: CodecAggregation { get }
    /// A bound on alpha in E|Q(y) - y|^2 <= alpha |y|^2 for every y of this length (Remark 3.4.1); nil if there is
    /// none.
    var relativeErrorBound: Double? { get }
    /// A bound on E|Q(y) - y|^2 for this y; nil if none is known. Too slow for hot loops.
    func errorBound(for vector: Span<Float>) -> Double?
    /// A bound on the error of a single element, |Q(y)[i] - y[i]|, for vectors y whose elements are all in -`limit` ...
    /// `limit`. Returns nil if no bound is known.
    func largestError(within limit: Double) -> Double?

    /// Encodes a vector of `count` floats and returns the number of bytes written, at most `maximumEncodedBytes`.
    ///
    /// The same vector and draw give the same bytes on every machine, unless the codec `hasMemory`. Throws `notFinite`
    /// with the first index, `tooLarge` if a sum that the codec needs overflows a float, `wrongCount` or
    /// `bufferTooSmall`. After an error the content of `bytes` is undefined.
    func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int
    /// Writes Q(y) to `vector`.
    ///
    /// Throws a `CodecError` if no encoder of this configuration can have written `bytes`. The content of `vector` is
    /// then undefined, but no memory outside the buffers has been read or written.
    func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError)
    /// Adds scale * Q(y) to `vector`, in one pass where that is faster. Workers use this method to sum the messages
    /// that they receive.
    func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError)
}

/// A codec that performs error feedback in a single pass: it adds the residual, encodes the sum and updates the
/// residual (eq. 3.8, 3.9).
///
/// `ErrorFeedback` passes the codec a feedback buffer of `feedbackCount` floats, which represents the residual. If all
/// floats after the first `count` are zero, the first `count` floats are the residual itself. Otherwise the buffer is
/// in a form that the codec defines, and that is cheaper to write than the residual.
///
/// Messages and residuals must be bit-identical to the results of calling `encode` and `decode` on the sum.
public protocol FusedFeedbackCodec: Codec {
    /// Number of floats in the feedback buffer, at least `count`.
    var feedbackCount: Int { get }
    /// Encodes v = vector + scale * residual, and leaves the new residual v - Q(v) in the feedback buffer.
    ///
    /// v is rounded once (`vector.addingProduct(residual, scale)`). The new residual equals the result of calling
    /// `decode(_:adding:to:)` on v with scale -1. Throws the errors of `encode(_:draw:into:)`, `wrongCount` for a
    /// feedback buffer of another size, and `notFinite` with the index and the value in v. After an error the content
    /// of the feedback buffer is undefined.
    func encode(
        _ vector: Span<Float>, feedback memory: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int
    /// Converts the feedback buffer to the residual itself: `count` floats, followed by zeros. Calling this between two
    /// encodings does not change their results.
    func settle(_ memory: inout MutableSpan<Float>)
}

extension FusedFeedbackCodec {
    public var feedbackCount: Int { count }
    public func settle(_ memory: inout MutableSpan<Float>) {}

    /// Throws if the feedback buffer does not have `feedbackCount` floats.
    package func checkFeedback(_ memory: borrowing MutableSpan<Float>) throws(CodecError) {
        guard memory.count == feedbackCount else { throw .wrongCount(found: memory.count, expected: feedbackCount) }
    }
}

extension Codec {
    public var checksEveryElement: Bool { true }
    public var hasMemory: Bool { false }
    public var memoryBytes: Int { 0 }
    public var aggregation: CodecAggregation { .none }
    public func largestError(within limit: Double) -> Double? { nil }

    /// The bound that follows from `relativeErrorBound`.
    public func errorBound(for vector: Span<Float>) -> Double? {
        guard let relativeErrorBound else { return nil }
        var squares = 0.0
        for i in vector.indices { squares += Double(vector[i]) * Double(vector[i]) }
        return relativeErrorBound * squares
    }

    /// Throws if the vector does not have `count` floats, or if the buffer is shorter than `maximumEncodedBytes`.
    public func check(_ vector: Span<Float>, _ bytes: borrowing MutableRawSpan) throws(CodecError) {
        guard vector.count == count else { throw .wrongCount(found: vector.count, expected: count) }
        guard bytes.byteCount >= maximumEncodedBytes else {
            throw .bufferTooSmall(found: bytes.byteCount, expected: maximumEncodedBytes)
        }
    }

    /// Throws if the vector to decode into does not have `count` floats.
    public func check(_ vector: borrowing MutableSpan<Float>) throws(CodecError) {
        guard vector.count == count else { throw .wrongCount(found: vector.count, expected: count) }
    }
}
