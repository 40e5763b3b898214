// Compresses sparse vectors without loss. Only one thread at a time uses an instance.

internal import CodecKernels
package import Platform

/// Sends the nonzero elements and their indices, or all elements if that takes fewer bytes. Lossless, but a negative
/// zero may become positive.
///
/// Averaging with this codec is a sparse AllReduce: sums of sparse vectors have more nonzeros, so their messages are
/// longer (see the footnote in section 2.1.2 of the book). If this is the first codec of a composition, the message
/// always has the sparse form.
///
/// Encoded form for k nonzero elements and b = ceil(d/65536) blocks:
/// - if 4 b + 6 k < 4 d, 8 + 4 b + 6 k bytes: `CodecHeader` (setting 0), then the same as for `top-k`;
/// - otherwise 8 + 4 d bytes: `CodecHeader` (setting 1), then d float32.
package final class NonzerosCodec: PlaceListSparsifier {
    package static let facts = CodecFacts(
        name: "nonzeros", number: 16, summary: "the nonzero elements, or all elements if that is shorter",
        section: "2.1.2, footnote",
        forms: [.init(bytes: "min(4 b + 6 k, 4 d)", hasFixedSize: false, isUnbiased: true, alpha: "0")],
        examples: ["nonzeros"])

    package let count: Int
    let header: CodecHeader
    private let plainHeader: CodecHeader
    private var selector: MagnitudeSelector

    package init(count: Int, instructions: InstructionSet = .best) throws(InputError) {
        self.count = count
        header = CodecHeader(of: Self.facts, count: count)
        plainHeader = CodecHeader(of: Self.facts, setting: 1, count: count)
        selector = try MagnitudeSelector(count: count, largest: count, instructions: instructions)
    }

    package var name: String { "nonzeros" }
    package var maximumEncodedBytes: Int { CodecHeader.byteCount + 4 * count }
    package var hasFixedSize: Bool { false }
    package var aggregation: CodecAggregation { .gathered }
    package var isUnbiased: Bool { true }
    package var relativeErrorBound: Double? { 0 }

    // For `Sparsifier`. It calls the positions of the kept elements "places".
    var keptCapacity: Int { count }
    var keepsFixedNumber: Bool { false }
    var decodingFactor: Float { 1 }
    var isDeterministic: Bool { true }
    var keptValues: UnsafeMutablePointer<Float> { unsafe selector.selection.values }

    /// The largest number of nonzeros for which the sparse form is shorter than the dense form. Negative if the sparse
    /// form is never shorter.
    static func mostNonzerosWhenSparse(count: Int) -> Int {
        // The largest k with 4 b + 6 k < 4 d is ceil((4 d - 4 b) / 6) - 1. For no elements, `placeBytes` is 4 b.
        (4 * count - SparseSelection.placeBytes(count: count, kept: 0) + 5) / 6 - 1
    }

    /// The number of elements that a message for `vector` would keep.
    package static func nonzeros(in vector: UnsafeBufferPointer<Float>) -> Int {
        guard let x = vector.baseAddress else { return 0 }
        return unsafe countNonzeros(x, count: vector.count)
    }

    /// The size of the message for a vector of `count` elements with this many nonzeros.
    package static func encodedBytes(count: Int, nonzeros: Int) -> Int {
        guard nonzeros <= mostNonzerosWhenSparse(count: count) else { return CodecHeader.byteCount + 4 * count }
        return CodecHeader.byteCount + SparseSelection.placeBytes(count: count, kept: nonzeros) + 4 * nonzeros
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        let limit = Self.mostNonzerosWhenSparse(count: count)
        let isSparse = unsafe vector.withUnsafeBufferPointer { vector in
            guard let x = vector.baseAddress else { return false }
            return unsafe countNonzeros(x, count: count, stoppingAbove: limit) <= limit
        }
        guard isSparse else { return try encodePlain(vector, plainHeader, into: &bytes) }
        return try encodeValues(vector, draw: draw, into: &bytes)
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        guard try isSparse(bytes) else { return try decodePlain(bytes, plainHeader, adding: nil, to: &vector) }
        try decodeValues(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        guard try isSparse(bytes) else { return try decodePlain(bytes, plainHeader, adding: scale, to: &vector) }
        try decodeValues(bytes, adding: true, scale: scale, into: &vector)
    }

    /// Whether a message has the sparse form. Throws if such a message is not shorter than the dense form.
    func isSparse(_ bytes: RawSpan) throws(CodecError) -> Bool {
        // The header's setting, in bytes 2 and 3, is 1 for the dense form.
        if bytes.byteCount >= CodecHeader.byteCount, bytes.littleEndian(at: 2, as: UInt16.self) == 1 { return false }
        guard bytes.byteCount < maximumEncodedBytes else {
            try header.check(bytes)
            throw .wrongLength(found: bytes.byteCount, expected: maximumEncodedBytes - 1)
        }
        return true
    }

    func select(_ x: UnsafePointer<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer) -> Int? {
        guard count > 0 else { return 0 }
        unsafe selector.choose(atLeast: .leastNonzeroMagnitude, of: x)
        unsafe selector.selection.writePlaces(to: bytes)
        return selector.selection.kept
    }
}
