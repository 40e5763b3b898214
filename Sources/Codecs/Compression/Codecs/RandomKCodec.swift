// Implements random-k, which sends k elements at random indices. Only one thread at a time uses an instance.

internal import CodecKernels
package import Platform

/// Keeps exactly k elements, each with probability k/d, and multiplies them by d/k, which makes the codec unbiased.
/// Messages contain only the values and the `CodecDraw`, from which the receiver computes the same random indices.
///
/// E|Q(y) - y|^2 = (d/k - 1) |y|^2. With the scale `none`, kept elements are not multiplied; that is biased, and
/// E|Q(y) - y|^2 = (1 - k/d) |y|^2. k is a given number or ceil(fraction * d), at least 1 and at most d.
///
/// The vector is cut into k nearly equal ranges, and one element is drawn from each (see `StratifiedPlaces`). The codec
/// reads only these elements, so it does not notice others that are not finite.
///
/// Encoded form, 28 + 4 k bytes: `CodecHeader` (setting 0, or 1 for the scale `none`), the draw's seed (UInt64), rank
/// (UInt32) and step (UInt64), then the kept float32, before scaling, in the order of the draw.
///
/// **Aggregation.** Decoding is linear in the values, so workers with the same draw sum their kept values, 4 k bytes
/// each, and send no indices.
package final class RandomKCodec: Sparsifier, SummedCodec {
    package static let facts = CodecFacts(
        name: "random-k", number: 9, summary: "k random elements, for which only a seed is sent",
        section: "3.2",
        settings: [
            .fraction, .kept,
            SettingFacts("scale", default: "unbiased", "`unbiased`, which multiplies by d / k, or `none`"),
        ],
        forms: [
            .init("scale=unbiased", bytes: "20 + 4 k", isUnbiased: true, alpha: "d / k - 1"),
            .init("scale=none", bytes: "20 + 4 k", isUnbiased: false, alpha: "1 - k / d"),
        ], examples: ["random-k:fraction=0.01"])

    /// The factor for kept elements: d/k for `unbiased`, 1 for `none`.
    package enum Scale: String, CaseIterable, Sendable { case unbiased, none }

    package let count: Int
    /// Number of elements kept.
    let kept: Int
    private let scaling: Scale
    /// The setting `k` or `fraction` as it appears in `name`.
    private let quantity: String
    let header: CodecHeader
    private let keptBuffer: PageBuffer<Float>

    /// Keeps `kept` elements, or all if there are fewer.
    package convenience init(count: Int, kept: Int, scale: Scale = .unbiased) throws(InputError) {
        precondition(kept >= 1, "\(kept) elements to keep")
        try self.init(count: count, kept: min(kept, count), quantity: "k=\(kept)", scale: scale)
    }

    /// Keeps ceil(fraction * count) elements. The fraction is above 0 and at most 1.
    convenience init(count: Int, fraction: Double = 0.01, scale: Scale = .unbiased) throws(InputError) {
        let kept = keptCount(fraction: fraction, of: count)
        try self.init(count: count, kept: kept, quantity: "fraction=\(fraction)", scale: scale)
    }

    /// Reads the settings `fraction` or `k`, and `scale` (`unbiased` or `none`).
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        let scale: Scale = try settings.choice("scale")
        switch try KeptQuantity(&settings) {
        case .number(let kept): try self.init(count: count, kept: kept, scale: scale)
        case .fraction(let fraction): try self.init(count: count, fraction: fraction, scale: scale)
        }
    }

    private init(count: Int, kept: Int, quantity: String, scale: Scale) throws(InputError) {
        self.count = count
        self.kept = kept
        self.quantity = quantity
        scaling = scale
        header = CodecHeader(of: Self.facts, setting: scale == .none ? 1 : 0, count: count)
        keptBuffer = try PageBuffer(count: kept, hugePages: true)
    }

    package var name: String { "random-k:\(quantity),scale=\(scaling)" }
    package var maximumEncodedBytes: Int { encodedBytes(kept: kept) }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { scaling == .unbiased }
    package var checksEveryElement: Bool { false }
    package var relativeErrorBound: Double? {
        guard count > 0 else { return 0 }
        let ratio = Double(count) / Double(kept)
        return scaling == .unbiased ? ratio - 1 : 1 - 1 / ratio
    }

    // For `Sparsifier`. It calls the positions of the kept elements "places".
    var keptCapacity: Int { kept }
    var keepsFixedNumber: Bool { true }
    var decodingFactor: Float { scaling == .none || count == 0 ? 1 : Float(Double(count) / Double(kept)) }
    var isDeterministic: Bool { false }
    var keptValues: UnsafeMutablePointer<Float> { unsafe keptBuffer.pointer }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try encodeValues(vector, draw: draw, into: &bytes)
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeValues(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeValues(bytes, adding: true, scale: scale, into: &vector)
    }

    // MARK: Aggregation

    package var roundCounts: [Int] { [kept] }
    package var feedsBackOwnContribution: Bool { true }

    package func contribute(
        _ vector: Span<Float>, to round: Int, share: Float, draw: CodecDraw, floats: inout MutableSpan<Float>
    ) throws(CodecError) {
        guard vector.count == count else { throw .wrongCount(found: vector.count, expected: count) }
        try checkRounds(floats)
        // Room for the draw (`CodecDraw.byteCount`), which `selectFinite` writes but an aggregation does not send.
        var unusedDraw = InlineArray<20, UInt8>(repeating: 0)
        _ = try unsafe withUnsafeMutableBytes(of: &unusedDraw) { (bytes) throws(CodecError) in
            try unsafe selectFinite(vector, draw: draw, places: bytes.baseAddress!)
        }
        unsafe floats.withUnsafeMutableBufferPointer { unsafe $0.baseAddress?.update(from: keptValues, count: kept) }
    }

    /// Decodes the sum of the workers' kept values, times `share`, which is 1 / N for N workers.
    package func recover(
        from floats: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try check(vector)
        try checkRounds(floats)
        let isFinite = unsafe floats.withUnsafeMutableBufferPointer { floats in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress, let floats = floats.baseAddress else { return true }
                unsafe y.update(repeating: 0, count: count)
                return unsafe places(draw).scatter(floats, factor: decodingFactor, adding: share, to: y)
            }
        }
        guard isFinite else { throw .tooLarge }
    }

    // MARK: Places and values

    func placeBytes(kept: Int) -> Int { CodecDraw.byteCount }

    private func places(_ draw: CodecDraw) -> StratifiedPlaces {
        StratifiedPlaces(count: count, kept: kept, bits: draw.bits)
    }

    func select(_ x: UnsafePointer<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer) -> Int? {
        unsafe draw.write(to: bytes)
        unsafe places(draw).gather(x, into: keptValues)
        return kept
    }

    func readPlaces(_ bytes: UnsafeRawBufferPointer, offset: Int) throws(CodecError) -> Int? {
        guard bytes.count >= CodecDraw.byteCount else {
            throw .wrongLength(found: offset + bytes.count, expected: offset + CodecDraw.byteCount)
        }
        return kept
    }

    func scatter(
        places bytes: UnsafeRawPointer, values: UnsafeRawPointer, kept: Int, adding: Bool, scale: Float,
        into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        let places = unsafe places(CodecDraw(reading: bytes))
        return unsafe adding
            ? places.scatter(values, factor: decodingFactor, adding: scale, to: y)
            : places.scatter(values, factor: decodingFactor, into: y)
    }
}
