// Keeps each element with a certain probability, and divides it by that probability. Only one thread at a time uses an
// instance.

internal import CodecKernels
package import Platform

/// Keeps each element z with a probability p, independently of the others, and sends z/p. This is unbiased
/// (Wangni et al., 2018).
///
/// With the same p for all elements, E|Q(y) - y|^2 = (1 - p)/p |y|^2. Messages contain the random seed instead of the
/// indices of the kept elements, because the receiver can repeat the draw. The encoder reads only the elements that it
/// keeps, so it does not notice a NaN or an infinity among the others.
///
/// With `optimal` probabilities, p = min(1, |z|/s), where s is chosen to keep density * d elements on average (see
/// `OptimalSampler`). This gives the least possible variance, at most (1/density - 1) |y|^2. Messages contain the
/// indices of the kept elements.
///
/// Encoded form for k kept elements of d:
/// - with the same p for all, 36 + 4 k bytes: `CodecHeader` (setting 0), the draw's seed (UInt64), rank (UInt32) and
///   step (UInt64), p as a float64, then the kept values z as float32, not divided by p;
/// - with `optimal`, 8 + 4 b + 6 k bytes for b = ceil(d/65536) blocks: `CodecHeader` (setting 1), then the same as for
///   `top-k`. The values are z/p: z itself if p = 1, otherwise s with the sign of z.
package final class SparsifyCodec: Sparsifier {
    package static let facts = CodecFacts(
        name: "sparsify", number: 10, summary: "elements kept with probability p, and divided by it",
        section: "3.2, Wangni et al. 2018",
        settings: [
            SettingFacts(
                "probability", default: "0.01", "p for all elements, 1e-9 to 1, or `optimal` for the least variance"),
            SettingFacts("density", default: nil, "with `optimal`: average share of elements to keep. Default: 0.01"),
        ],
        forms: [
            .init(
                "probability=0.01", bytes: "28 + 4 k", hasFixedSize: false, isUnbiased: true,
                alpha: "1 / probability - 1"),
            .init(
                "probability=optimal,density=0.01", bytes: "4 b + 6 k", hasFixedSize: false, isUnbiased: true,
                alpha: "1 / density - 1"),
        ], examples: ["sparsify:probability=0.01", "sparsify:probability=optimal,density=0.01"])

    /// The probability with which an element is kept.
    package enum Probability: Sendable, Hashable {
        /// One probability for all elements, in 1e-9 ... 1.
        case uniform(Double)
        /// The probabilities with the least variance. `density` is the share of elements to keep on average, above 0
        /// and at most 1.
        case optimal(density: Double)
    }

    package let count: Int
    let probability: Probability
    let header: CodecHeader
    /// The kept values, if all elements have the same probability. There is room for all elements, but the system
    /// provides memory only as it is used.
    private let keptBuffer: PageBuffer<Float>
    /// Chooses the elements with `optimal` probabilities, and holds their values.
    private var sampler: OptimalSampler

    package init(
        count: Int, probability: Probability = .uniform(0.01), instructions: InstructionSet = .best
    ) throws(InputError) {
        self.count = count
        self.probability = probability
        switch probability {
        case .uniform(let p):
            precondition(p >= Self.leastProbability && p <= 1, "a probability of \(p)")
            header = CodecHeader(of: Self.facts, count: count)
            keptBuffer = try PageBuffer(count: count, hugePages: true)
            sampler = try OptimalSampler(count: 0)
        case .optimal(let density):
            precondition(density > 0 && density <= 1, "a density of \(density)")
            header = CodecHeader(of: Self.facts, setting: 1, count: count)
            keptBuffer = try PageBuffer(count: 0)
            sampler = try OptimalSampler(count: count, instructions: instructions)
        }
    }

    /// Reads the setting `probability`, or `probability=optimal` and `density`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        guard !settings.word("probability", "optimal") else {
            let density = try settings.positiveNumber("density", upTo: 1) ?? 0.01
            try self.init(count: count, probability: .optimal(density: density))
            return
        }
        let probability = try settings.positiveNumber("probability", upTo: 1) ?? 0.01
        guard probability >= Self.leastProbability else {
            throw InputError(
                at: settings.place, found: "probability=\(probability)", expected: "at least \(Self.leastProbability)")
        }
        try self.init(count: count, probability: .uniform(probability))
    }

    static let leastProbability = 1e-9

    package var name: String {
        switch probability {
        case .uniform(let p): "sparsify:probability=\(p)"
        case .optimal(let density): "sparsify:probability=optimal,density=\(density)"
        }
    }
    package var maximumEncodedBytes: Int { encodedBytes(kept: count) }
    package var hasFixedSize: Bool { false }
    package var aggregation: CodecAggregation { .gathered }
    package var isUnbiased: Bool { true }
    package var checksEveryElement: Bool { uniformP == nil }
    package var relativeErrorBound: Double? {
        switch probability {
        case .uniform(let p): (1 - p) / p
        case .optimal(let density): 1 / density - 1
        }
    }

    /// The probability that all elements share; nil with `optimal` probabilities.
    private var uniformP: Double? {
        guard case .uniform(let p) = probability else { return nil }
        return p
    }

    // For `Sparsifier`. It calls the positions of the kept elements "places".
    var keptCapacity: Int { count }
    var keepsFixedNumber: Bool { false }
    var decodingFactor: Float { uniformP.map { Float(1 / $0) } ?? 1 }
    var isDeterministic: Bool { false }
    var keptValues: UnsafeMutablePointer<Float> {
        unsafe uniformP == nil ? sampler.selection.values : keptBuffer.pointer
    }

    /// For `optimal`, the exact variance: the sum of |y| (s - |y|) over the elements with |y| < s.
    package func errorBound(for vector: Span<Float>) -> Double? {
        var sum = 0.0
        switch probability {
        case .uniform(let p):
            for i in vector.indices { sum += (1 - p) / p * Double(vector[i]) * Double(vector[i]) }
        case .optimal(let density):
            let s: Float = unsafe vector.withUnsafeBufferPointer { vector in
                guard let x = vector.baseAddress else { return 0 }
                return unsafe sampler.scale(of: x, expected: density * Double(count))
            }
            for i in vector.indices {
                let magnitude = Double(vector[i].magnitude)
                sum += magnitude * max(0, Double(s) - magnitude)
            }
        }
        return sum
    }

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

    /// The bytes of a list of indices or, with one probability for all, of the draw and of p as a float64.
    func placeBytes(kept: Int) -> Int {
        uniformP == nil ? SparseSelection.placeBytes(count: count, kept: kept) : CodecDraw.byteCount + 8
    }

    func select(_ x: UnsafePointer<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer) -> Int? {
        switch probability {
        case .uniform(let p):
            unsafe draw.write(to: bytes)
            unsafe bytes.storeBytes(of: p.bitPattern.littleEndian, toByteOffset: CodecDraw.byteCount, as: UInt64.self)
            return unsafe BernoulliPlaces(count: count, probability: p, bits: draw.bits).gather(x, into: keptValues)
        case .optimal(let density):
            guard count > 0 else { return 0 }
            let s = unsafe sampler.scale(of: x, expected: density * Double(count))
            guard !s.isNaN else { return nil }  // an element is not finite
            unsafe sampler.sample(x, scale: s, bits: draw.bits)
            unsafe sampler.selection.writePlaces(to: bytes)
            return sampler.selection.kept
        }
    }

    func readPlaces(_ bytes: UnsafeRawBufferPointer, offset: Int) throws(CodecError) -> Int? {
        guard let uniformP else { return try unsafe readSparsePlaces(bytes, offset: offset, count: count) }
        let length = placeBytes(kept: 0)
        guard bytes.count >= length else { throw .wrongLength(found: offset + bytes.count, expected: offset + length) }
        let found = unsafe Double(
            bitPattern: UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: CodecDraw.byteCount, as: UInt64.self)))
        guard found == uniformP else {
            throw .wrongCodec(found: "sparsify with probability \(found)", expected: "\(uniformP)")
        }
        return nil  // The number of kept elements follows from the length of the message.
    }

    func scatter(
        places bytes: UnsafeRawPointer, values: UnsafeRawPointer, kept: Int, adding: Bool, scale: Float,
        into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        guard let uniformP else {
            return unsafe SparseSelection.scatter(
                places: bytes, values: values, count: count, adding: adding, scale: scale, into: y)
        }
        let places = unsafe BernoulliPlaces(count: count, probability: uniformP, bits: CodecDraw(reading: bytes).bits)
        return unsafe adding
            ? places.scatter(values, kept: kept, factor: decodingFactor, adding: scale, to: y)
            : places.scatter(values, kept: kept, factor: decodingFactor, into: y)
    }
}
