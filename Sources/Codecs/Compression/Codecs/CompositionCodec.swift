// Combines a sparsifier with another codec for the values that it keeps. Only one thread at a time uses an instance.

internal import Kernels
internal import Platform

/// A sparsifier chooses elements, and a second codec encodes their values, as in `top-k:fraction=0.01+quantize:bits=8`.
///
/// Let |S(y) - y|^2 <= a |y|^2 for the sparsifier S, and let b be the bound of the second codec.
/// - If S keeps elements unchanged, the squared error is at most max(b, a + b (1 - a)) |y|^2, because the two codecs
///   make their errors at different elements. For `random-k` without scale it is a + b (1 - a) on average.
/// - If S is unbiased, E|S(y)|^2 <= (1 + a) |y|^2. If the second codec is unbiased too, so is the composition, with a
///   bound of (1 + a)(1 + b) - 1. Otherwise the bound is (sqrt(a) + sqrt((1 + a) b))^2.
///
/// Encoded form: `CodecHeader` (setting: the first codec's number, plus 256 times the second's), the first codec's
/// header and the positions of the kept elements, then the second codec's message, whose header has the number of
/// elements. The second codec uses a different random seed.
package final class CompositionCodec: KeepsElements {
    /// A composition has no name of its own, and its size and bounds follow from those of its two codecs.
    static let facts = CodecFacts(
        name: "composition", number: 15,
        summary: "FIRST+SECOND: a sparsifier, and a codec for the values that it keeps",
        section: "3.1.1",
        forms: [], examples: ["top-k:fraction=0.01+quantize:bits=8"])

    package let count: Int
    let first: any Sparsifier
    private let second: any Codec
    private let header: CodecHeader
    /// The composition's header and the first codec's header.
    private static let headerBytes = 2 * CodecHeader.byteCount

    /// `second` must be sized for the largest number of elements that `first` can keep. If that number varies, `second`
    /// must be a `ResizableCodec`. `numbers` are the `CodecFacts.number` of the two codecs.
    init(first: any Sparsifier, second: any Codec, numbers: (UInt8, UInt8)) {
        precondition(second.count == first.keptCapacity, "\(second.count) elements for \(first.keptCapacity)")
        precondition(first.keepsFixedNumber || second is any ResizableCodec, "\(second.name) cannot vary its length")
        count = first.count
        self.first = first
        self.second = second
        header = CodecHeader(
            of: Self.facts, setting: UInt16(numbers.0) | UInt16(numbers.1) << 8, count: count)
        secondMaximumBytes = second.maximumEncodedBytes
        secondBound = second.relativeErrorBound
    }

    // The second codec's message size and error bound when the sparsifier keeps as many elements as it can.
    private let secondMaximumBytes: Int
    private let secondBound: Double?

    package var name: String { "\(first.name)+\(second.name)" }
    package var maximumEncodedBytes: Int {
        Self.headerBytes + first.placeBytes(kept: first.keptCapacity) + secondMaximumBytes
    }
    package var hasFixedSize: Bool { first.keepsFixedNumber && second.hasFixedSize }
    package var aggregation: CodecAggregation { .gathered }
    package var isUnbiased: Bool { first.isUnbiased && second.isUnbiased }
    package var checksEveryElement: Bool { first.checksEveryElement }
    package var hasMemory: Bool { second.hasMemory }
    package var memoryBytes: Int { first.memoryBytes + second.memoryBytes }

    package var relativeErrorBound: Double? {
        guard let a = first.relativeErrorBound, let b = secondBound else { return nil }
        if first.isUnbiased {
            let root = a.squareRoot() + ((1 + a) * b).squareRoot()
            return second.isUnbiased ? (1 + a) * (1 + b) - 1 : root * root
        }
        return first.isDeterministic ? max(b, a + b * (1 - a)) : a + b * (1 - a)
    }

    /// A bound on the squared error. With a deterministic sparsifier, it is the error of the dropped elements plus the
    /// second codec's bound for the kept ones. Otherwise it is `relativeErrorBound` * |y|^2.
    package func errorBound(for vector: Span<Float>) -> Double? {
        // `selectFinite` writes the positions of the kept elements here. They are not used.
        let places = UnsafeMutableRawPointer.allocate(
            byteCount: max(1, first.placeBytes(kept: first.keptCapacity)), alignment: 8)
        defer { unsafe places.deallocate() }
        var squares = 0.0
        for i in vector.indices { squares += Double(vector[i]) * Double(vector[i]) }
        guard first.isDeterministic,
            let kept = try? unsafe first.selectFinite(vector, draw: CodecDraw(seed: 0), places: places)
        else { return relativeErrorBound.map { $0 * squares } }
        resizeSecond(to: kept)
        let values = unsafe Span(_unsafeStart: UnsafePointer(first.keptValues), count: kept)
        guard let bound = second.errorBound(for: values) else { return nil }
        return max(0, squares - (unsafe sumOfSquares(first.keptValues, count: kept))) + bound
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        return try unsafe encode(draw: draw, into: &bytes) { places throws(CodecError) in
            try unsafe first.selectFinite(vector, draw: draw, places: places)
        }
    }

    func encode(
        draw: CodecDraw, into bytes: inout MutableRawSpan,
        select: (_ places: UnsafeMutableRawPointer) throws(CodecError) -> Int
    ) throws(CodecError) -> Int {
        header.write(into: &bytes)
        var secondDraw = draw
        // A scrambled seed keeps the second codec's random numbers independent of the first codec's.
        secondDraw.seed = ~draw.seed &* 0x9E37_79B9_7F4A_7C15
        return try unsafe bytes.withUnsafeMutableBytes { (bytes) throws(CodecError) -> Int in
            let start = bytes.baseAddress!
            var firstHeaderSpace = unsafe MutableRawSpan(
                _unsafeStart: start + CodecHeader.byteCount, byteCount: CodecHeader.byteCount)
            first.header.write(into: &firstHeaderSpace)
            let kept = try unsafe select(start + Self.headerBytes)
            resizeSecond(to: kept)
            let secondOffset = Self.headerBytes + first.placeBytes(kept: kept)
            var secondMessage = unsafe MutableRawSpan(
                _unsafeStart: start + secondOffset, byteCount: bytes.count - secondOffset)
            let values = unsafe Span(_unsafeStart: UnsafePointer(first.keptValues), count: kept)
            let length = try second.encode(values, draw: secondDraw, into: &secondMessage)
            if first.decodingFactor != 1 { try checkRange(secondMessage.bytes.extracting(first: length), kept: kept) }
            return secondOffset + length
        }
    }

    /// Throws if a value that the second codec decodes would overflow when multiplied by the first codec's factor.
    private func checkRange(_ message: RawSpan, kept: Int) throws(CodecError) {
        // A decoded element never exceeds the sum of the magnitudes of all kept values. If even that sum stays
        // well below the largest float, the message need not be decoded. This is the usual case.
        let decodedBound = unsafe largestMagnitude(first.keptValues, count: kept) * Float(kept) * first.decodingFactor
        guard decodedBound > .greatestFiniteMagnitude / 4 else { return }
        var values = unsafe MutableSpan(_unsafeStart: first.keptValues, count: kept)
        try second.decode(message, into: &values)
        let limit = Float.greatestFiniteMagnitude / first.decodingFactor.nextUp
        guard unsafe largestMagnitude(first.keptValues, count: kept) <= limit else { throw .tooLarge }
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
        try unsafe first.write(keptElements(of: bytes), adding: adding, scale: scale, into: &vector)
    }

    func keptElements(of bytes: RawSpan) throws(CodecError) -> KeptElements {
        try header.check(bytes)
        try first.header.check(bytes.extracting(CodecHeader.byteCount..<bytes.byteCount))
        let listedCount = try unsafe bytes.withUnsafeBytes { (bytes) throws(CodecError) -> Int? in
            let places = unsafe UnsafeRawBufferPointer(rebasing: bytes[Self.headerBytes...])
            return try unsafe first.readPlaces(places, offset: Self.headerBytes)
        }
        // `listedCount` is nil if the positions do not tell how many elements were kept. Then `placeBytes` does
        // not depend on `kept`, and the second codec's header has the number of elements.
        let secondOffset = Self.headerBytes + first.placeBytes(kept: listedCount ?? 0)
        let secondMessage = bytes.extracting(secondOffset..<bytes.byteCount)
        let kept = if let listedCount { listedCount } else { try CodecHeader.count(of: secondMessage) }
        guard kept <= first.keptCapacity else { throw .wrongCount(found: kept, expected: first.keptCapacity) }
        resizeSecond(to: kept)
        var values = unsafe MutableSpan(_unsafeStart: first.keptValues, count: kept)
        try second.decode(secondMessage, into: &values)
        let places = unsafe bytes.withUnsafeBytes { unsafe $0.baseAddress! + Self.headerBytes }
        return unsafe KeptElements(places: places, values: first.keptValues, count: kept)
    }

    private func resizeSecond(to kept: Int) {
        guard kept != second.count else { return }
        (second as! any ResizableCodec).resize(to: kept)
    }
}
