// Implements top-k, which sends the k elements of largest magnitude. Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Keeps exactly the k elements of largest magnitude, unchanged. Ties go to the lowest index. The codec is biased.
///
/// k is a given number or ceil(fraction * d), at least 1 and at most d. |Q(y) - y|^2 <= (1 - k/d) |y|^2 for every y.
///
/// Encoded form, 8 + 4 b + 6 k bytes for b = ceil(d/65536) blocks: `CodecHeader` (setting 0); for each block of 65,536
/// elements the number of elements kept, as a UInt32; the indices within their blocks as UInt16, ascending in each
/// block; then the kept float32 in the same order.
package final class TopKCodec: PlaceListSparsifier, FusedFeedbackCodec {
    package static let facts = CodecFacts(
        name: "top-k", number: 11, summary: "the k elements of largest magnitude", section: "3.1.1",
        settings: [.fraction, .kept],
        forms: [.init(bytes: "4 b + 6 k", isUnbiased: false, alpha: "1 - k / d")], examples: ["top-k:fraction=0.01"])

    package let count: Int
    /// Number of elements kept.
    package let kept: Int
    package let name: String
    let header: CodecHeader
    private var selector: MagnitudeSelector

    /// Keeps `kept` elements, or all if there are fewer.
    package convenience init(count: Int, kept: Int, instructions: InstructionSet = .best) throws(InputError) {
        precondition(kept >= 1, "\(kept) elements to keep")
        try self.init(count: count, kept: min(kept, count), name: "top-k:k=\(kept)", instructions: instructions)
    }

    /// Keeps ceil(fraction * count) elements. The fraction is above 0 and at most 1.
    package convenience init(count: Int, fraction: Double = 0.01, instructions: InstructionSet = .best)
        throws(InputError)
    {
        let kept = keptCount(fraction: fraction, of: count)
        try self.init(count: count, kept: kept, name: "top-k:fraction=\(fraction)", instructions: instructions)
    }

    /// Reads the setting `fraction` or `k`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        switch try KeptQuantity(&settings) {
        case .number(let kept): try self.init(count: count, kept: kept)
        case .fraction(let fraction): try self.init(count: count, fraction: fraction)
        }
    }

    private init(count: Int, kept: Int, name: String, instructions: InstructionSet) throws(InputError) {
        self.count = count
        self.kept = kept
        self.name = name
        header = CodecHeader(of: Self.facts, count: count)
        selector = try MagnitudeSelector(count: count, largest: kept, instructions: instructions)
    }

    package var maximumEncodedBytes: Int { encodedBytes(kept: kept) }
    package var hasFixedSize: Bool { true }
    package var aggregation: CodecAggregation { .gathered }
    package var isUnbiased: Bool { false }
    package var relativeErrorBound: Double? { count == 0 ? 0 : 1 - Double(kept) / Double(count) }

    // For `Sparsifier`. It calls the positions of the kept elements "places".
    var keptCapacity: Int { kept }
    var keepsFixedNumber: Bool { true }
    var decodingFactor: Float { 1 }
    var isDeterministic: Bool { true }
    var keptValues: UnsafeMutablePointer<Float> { unsafe selector.selection.values }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try encodeValues(vector, draw: draw, into: &bytes)
    }

    /// The feedback buffer holds v = gradient + residual, followed by the threshold that selected the kept elements.
    /// The new residual is v with the kept elements set to zero. The zeros are applied only when the residual is
    /// needed, because writing them right away would take a second pass.
    package var feedbackCount: Int { selector.feedbackCount }

    package func encode(
        _ vector: Span<Float>, feedback memory: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try check(vector, bytes)
        try checkFeedback(memory)
        header.write(into: &bytes)
        let isFinite = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBufferPointer { vector in
                unsafe memory.withUnsafeMutableBufferPointer { memory in
                    guard let x = vector.baseAddress, count > 0 else { return true }
                    unsafe selector.chooseLargest(kept, of: x, feedback: memory.baseAddress, factor: scale)
                    // If v has a non-finite element, one is among those kept. So the others need no check.
                    guard unsafe largestMagnitude(keptValues, count: kept) < .infinity else { return false }
                    let places = unsafe bytes.baseAddress! + CodecHeader.byteCount
                    unsafe selector.selection.writePlaces(to: places)
                    unsafe (places + placeBytes(kept: kept)).copyMemory(from: keptValues, byteCount: 4 * kept)
                    return true
                }
            }
        }
        guard isFinite else { throw .notFinite(in: memory.span.extracting(first: count)) }
        return maximumEncodedBytes
    }

    package func settle(_ memory: inout MutableSpan<Float>) {
        precondition(memory.count == feedbackCount, "\(memory.count) floats for the feedback of \(count)")
        unsafe memory.withUnsafeMutableBufferPointer { memory in
            unsafe selector.settle(memory.baseAddress!)
        }
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeValues(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeValues(bytes, adding: true, scale: scale, into: &vector)
    }

    func select(_ x: UnsafePointer<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer) -> Int? {
        guard kept > 0 else { return 0 }
        unsafe selector.chooseLargest(kept, of: x, feedback: nil, factor: 0)
        unsafe selector.selection.writePlaces(to: bytes)
        return kept
    }

    func readPlaces(_ bytes: UnsafeRawBufferPointer, offset: Int) throws(CodecError) -> Int? {
        let found = try unsafe readSparsePlaces(bytes, offset: offset, count: count)
        guard found == kept else {
            throw .corrupt(byte: offset, found: "\(found) places", expected: "\(kept)")
        }
        return found
    }
}

/// Returns ceil(fraction * count), at least 1 unless `count` is 0.
func keptCount(fraction: Double, of count: Int) -> Int {
    precondition(fraction > 0 && fraction <= 1, "a fraction of \(fraction)")
    // 0.07 * 100 must give 7, although the product of the doubles is slightly larger.
    let product = fraction * Double(count)
    return min(count, max(1, Int((product - product.ulp).rounded(.up))))
}

/// Returns the number of indices listed at the start of `bytes`, in the format of `SparseSelection`. Throws if the list
/// is invalid. `offset` is where `bytes` begins in the message, and `count` is the length of the vector.
func readSparsePlaces(_ bytes: UnsafeRawBufferPointer, offset: Int, count: Int) throws(CodecError) -> Int {
    guard count > 0 else { return 0 }
    let head = SparseSelection.placeBytes(count: count, kept: 0)  // the bytes that count each block's indices
    guard bytes.count >= head else { throw .wrongLength(found: offset + bytes.count, expected: offset + head) }
    guard let kept = unsafe SparseSelection.kept(inPlaces: bytes.baseAddress!, byteCount: bytes.count, count: count)
    else {
        throw .corrupt(
            byte: offset, found: "more elements than a block has", expected: "the number of elements kept in each block"
        )
    }
    let length = SparseSelection.placeBytes(count: count, kept: kept)
    guard bytes.count >= length else { throw .wrongLength(found: offset + bytes.count, expected: offset + length) }
    if let badByte = unsafe SparseSelection.firstBadPlace(in: bytes.baseAddress!, count: count) {
        throw .corrupt(
            byte: offset + badByte, found: "places out of order or outside the vector", expected: "ascending places")
    }
    return kept
}
