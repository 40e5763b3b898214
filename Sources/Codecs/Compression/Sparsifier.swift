// Defines the message format of codecs that keep only some elements: a header, their positions, then the kept values.
// Only one thread at a time uses an instance.

internal import CodecKernels
import Kernels

/// Where a valid message has the positions of its kept elements, and where their values are as float32.
@unsafe struct KeptElements {
    let places: UnsafeRawPointer
    let values: UnsafeRawPointer
    let count: Int
}

/// A codec whose messages have positions and values: a sparsifier, alone or followed by a second codec.
protocol KeepsElements: Codec {
    /// Writes a message, and returns its length. `select` must act like `Sparsifier.selectFinite`.
    func encode(
        draw: CodecDraw, into bytes: inout MutableRawSpan,
        select: (_ places: UnsafeMutableRawPointer) throws(CodecError) -> Int
    ) throws(CodecError) -> Int
    /// Checks a message. The result is valid while the message exists, and until this codec is used again.
    func keptElements(of bytes: RawSpan) throws(CodecError) -> KeptElements
}

/// A codec that keeps some elements of a vector and sets the others to zero.
///
/// A message is `CodecHeader`, the places (which elements are kept), then the values of these elements as float32. In a
/// composition, the message of a second codec replaces the values.
protocol Sparsifier: KeepsElements {
    var header: CodecHeader { get }
    /// The largest number of elements that a message keeps; exactly that number if `keepsFixedNumber`.
    var keptCapacity: Int { get }
    var keepsFixedNumber: Bool { get }
    /// The factor by which the decoder multiplies kept values.
    var decodingFactor: Float { get }
    /// Whether the choice of elements depends only on the vector, and kept elements are unchanged.
    var isDeterministic: Bool { get }
    /// Memory for the values of up to `keptCapacity` elements.
    var keptValues: UnsafeMutablePointer<Float> { get }

    /// The bytes that encode the positions of `kept` elements in a message.
    func placeBytes(kept: Int) -> Int
    /// Writes the kept elements to `keptValues` and their positions to `bytes`. Returns the number of kept elements, or
    /// nil if a non-finite element was found.
    ///
    /// A sparsifier that selects by value never overlooks a non-finite element: it either returns nil or keeps a
    /// non-finite element.
    func select(_ x: UnsafePointer<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer) -> Int?
    /// Validates the positions at the start of `bytes`, and returns how many there are. Returns nil if that number is
    /// not stored with the positions, but follows from the length of the message.
    ///
    /// Throws if the positions are invalid. `offset` is where `bytes` begins in the message.
    func readPlaces(_ bytes: UnsafeRawBufferPointer, offset: Int) throws(CodecError) -> Int?
    /// Sets y[i] to `decodingFactor` * value for every kept position i; with `adding`, adds `scale` times that instead.
    ///
    /// `readPlaces` must have accepted the positions. Returns false if a value is not finite, or if the numbers of
    /// positions and values differ.
    func scatter(
        places: UnsafeRawPointer, values: UnsafeRawPointer, kept: Int, adding: Bool, scale: Float,
        into y: UnsafeMutablePointer<Float>
    ) -> Bool
}

extension Sparsifier {
    /// Size of a message with `kept` elements, in bytes.
    func encodedBytes(kept: Int) -> Int { CodecHeader.byteCount + placeBytes(kept: kept) + 4 * kept }

    /// Calls `select`, and throws if a kept value times the factor is not finite.
    func selectFinite(_ vector: Span<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer)
        throws(CodecError) -> Int
    {
        let kept = unsafe vector.withUnsafeBufferPointer { vector in
            // An empty vector may have no address. Any pointer will do, because nothing is read from it.
            unsafe select(vector.baseAddress ?? UnsafePointer(keptValues), draw: draw, places: bytes)
        }
        let factor = decodingFactor
        // Up to this magnitude, a product cannot overflow. `nextUp` makes the limit slightly too low, never too high.
        let limit = factor == 1 ? Float.greatestFiniteMagnitude : Float.greatestFiniteMagnitude / factor.nextUp
        if let kept, unsafe largestMagnitude(keptValues, count: kept) <= limit { return kept }
        for i in vector.indices {
            if vector[i].magnitude <= limit { continue }
            let value = vector[i].isFinite ? vector[i] * factor : vector[i]
            guard value.isFinite else { throw .notFinite(index: i, value: value) }
        }
        // No product overflows. A value exceeded `limit` only because `limit` is slightly too low. `kept` is
        // not nil here, because the loop has thrown for any non-finite element.
        return kept ?? 0
    }

    /// Encodes a message with the kept values as float32, for a sparsifier that is not part of a composition.
    func encodeValues(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        return try unsafe encode(draw: draw, into: &bytes) { places throws(CodecError) in
            try unsafe selectFinite(vector, draw: draw, places: places)
        }
    }

    func encode(
        draw: CodecDraw, into bytes: inout MutableRawSpan,
        select: (_ places: UnsafeMutableRawPointer) throws(CodecError) -> Int
    ) throws(CodecError) -> Int {
        header.write(into: &bytes)
        return try unsafe bytes.withUnsafeMutableBytes { (bytes) throws(CodecError) -> Int in
            let places = unsafe bytes.baseAddress! + CodecHeader.byteCount
            let kept = try unsafe select(places)
            unsafe (places + placeBytes(kept: kept)).copyMemory(from: keptValues, byteCount: 4 * kept)
            return encodedBytes(kept: kept)
        }
    }

    /// Decodes a message of `encodeValues`.
    func decodeValues(_ bytes: RawSpan, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>)
        throws(CodecError)
    {
        try check(vector)
        try unsafe write(keptElements(of: bytes), adding: adding, scale: scale, into: &vector)
    }

    func keptElements(of bytes: RawSpan) throws(CodecError) -> KeptElements {
        try header.check(bytes)
        return try unsafe bytes.withUnsafeBytes { (bytes) throws(CodecError) -> KeptElements in
            let body = unsafe UnsafeRawBufferPointer(rebasing: bytes[CodecHeader.byteCount...])
            let listedCount = try unsafe readPlaces(body, offset: CodecHeader.byteCount)
            // If the places do not tell the number of elements, the bytes after them do, at 4 bytes per value.
            let kept = listedCount ?? min(keptCapacity, max(0, body.count - placeBytes(kept: 0)) / 4)
            let expected = encodedBytes(kept: kept)
            guard bytes.count == expected else { throw .wrongLength(found: bytes.count, expected: expected) }
            let places = body.baseAddress!
            return unsafe KeptElements(places: places, values: places + placeBytes(kept: kept), count: kept)
        }
    }

    /// Writes the kept values to their positions in the vector. Sets the vector to zero first, unless `adding`.
    func write(_ kept: KeptElements, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>)
        throws(CodecError)
    {
        let isValid = unsafe vector.withUnsafeMutableBufferPointer { vector in
            guard let y = vector.baseAddress else { return unsafe kept.count == 0 }
            if !adding { unsafe y.update(repeating: 0, count: vector.count) }
            return unsafe scatter(
                places: kept.places, values: kept.values, kept: kept.count, adding: adding, scale: scale, into: y)
        }
        guard isValid else { throw .invalidKeptElements }
    }
}

extension CodecError {
    static var invalidKeptElements: CodecError {
        .corrupt(
            byte: CodecHeader.byteCount, found: "invalid places or values", expected: "one finite value for each place")
    }
}

/// A sparsifier whose messages list the indices of the kept elements, in the format of `SparseSelection`.
protocol PlaceListSparsifier: Sparsifier {}

extension PlaceListSparsifier {
    func placeBytes(kept: Int) -> Int { SparseSelection.placeBytes(count: count, kept: kept) }

    func readPlaces(_ bytes: UnsafeRawBufferPointer, offset: Int) throws(CodecError) -> Int? {
        try unsafe readSparsePlaces(bytes, offset: offset, count: count)
    }

    func scatter(
        places: UnsafeRawPointer, values: UnsafeRawPointer, kept: Int, adding: Bool, scale: Float,
        into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe SparseSelection.scatter(
            places: places, values: values, count: count, adding: adding, scale: scale, into: y)
    }
}
