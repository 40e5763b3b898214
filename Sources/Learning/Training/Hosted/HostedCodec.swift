// Lets a host program encode and decode vectors. One thread at a time uses an instance.

internal import Compression
internal import Kernels
internal import Platform

/// A codec whose messages are exactly the host's bytes, without a header.
class HostedCodec: LayeredCodec, DelegatingCodec {
    let name: String
    let count: Int
    let isUnbiased: Bool
    let hasMemory: Bool
    /// The largest absolute error of an element, if all elements are between -1 and 1.
    private let unitError: Double?
    fileprivate let link: HostLink
    private let host: HostLink.Instance
    /// The shapes of the vector's tensors; nil after they were sent to the host, or if the host does not want them.
    private var shapes: [[Int]]?
    /// Scratch space for `decode(_:adding:to:)`, allocated on first use.
    private var decoded: [Float] = []

    /// Thrown when the host no longer answers. A run treats it like an overflow, and ends without another exchange.
    private static let cancelled = CodecError.tooLarge

    required init(
        _ name: String, _ link: HostLink, count: Int, isUnbiased: Bool, hasMemory: Bool, unitError: Double?,
        takesShapes: Bool
    ) {
        shapes = takesShapes ? [[count]] : nil
        self.name = name
        self.count = count
        self.link = link
        host = link.makeInstance()
        self.isUnbiased = isUnbiased
        self.hasMemory = hasMemory
        self.unitError = unitError
    }

    /// Room for an index and a value of 4 bytes each for every element, and for a header of the host's own.
    var maximumEncodedBytes: Int { 8 * count + 1024 }
    var hasFixedSize: Bool { false }
    var memoryBytes: Int { 4 * count }
    var aggregation: CodecAggregation { .gathered }
    var ownSeconds: Double { link.ownSeconds }
    var relativeErrorBound: Double? { nil }
    func largestError(within limit: Double) -> Double? { unitError.map { $0 * limit } }

    /// Stores the shapes for the host; nil if it does not want them, or already has them.
    func layered(_ shapes: [[Int]]) -> (any Codec)? {
        if self.shapes == nil { return nil }
        self.shapes = shapes
        return self
    }

    /// Makes a timed call to the host, after sending it any stored shapes. Nil if the job is cancelled.
    private func ask(_ call: HostCall) -> HostAnswer? {
        if let shapes = shapes.take() { _ = host.ask(.shapes(shapes)) }
        let start = monotonicNanoseconds()
        let answer = host.ask(call)
        link.count(seconds: Double(monotonicNanoseconds() - start) / 1e9, own: answer?.ownSeconds ?? 0)
        return answer
    }

    func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        try check(vector, bytes)
        if count == 0 { return 0 }
        let isFinite = unsafe vector.withUnsafeBufferPointer {
            unsafe largestMagnitude($0.baseAddress!, count: $0.count).isFinite
        }
        guard isFinite else { throw .notFinite(in: vector) }
        let call = HostCall.encode(
            vector: unsafe vector.withUnsafeBufferPointer { unsafe .init($0) },
            room: unsafe bytes.bytes.extracting(first: maximumEncodedBytes).withUnsafeBytes { unsafe .init(bytes: $0) },
            seed: draw.seed, rank: Int(draw.rank), step: draw.step)
        guard let length = ask(call)?.messageBytes else { throw Self.cancelled }
        guard length <= maximumEncodedBytes else { throw .wrongLength(found: length, expected: maximumEncodedBytes) }
        return length
    }

    func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, draw: CodecDraw(seed: 0), into: &vector)
    }

    fileprivate func decode(_ bytes: RawSpan, draw: CodecDraw, into vector: inout MutableSpan<Float>) throws(CodecError)
    {
        try check(vector)
        if count == 0 { return }
        let call = HostCall.decode(
            message: unsafe bytes.withUnsafeBytes { unsafe .init(bytes: $0) },
            vector: unsafe vector.withUnsafeMutableBufferPointer { unsafe .init($0) }, seed: draw.seed, step: draw.step)
        if ask(call) == nil { throw Self.cancelled }
    }

    func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        // Move the scratch space into a local variable, because `decode` uses `self` while the span is alive.
        var buffer: [Float] = []
        swap(&buffer, &decoded)
        if buffer.isEmpty { buffer = [Float](repeating: 0, count: count) }
        var span = buffer.mutableSpan
        try decode(bytes, into: &span)
        for i in 0..<count { vector[i].addProduct(scale, span[i]) }
        decoded = buffer
    }
}

/// A host's codec whose messages are floats that add up, and have one length for all vectors of `count` floats.
final class HostedSummedCodec: HostedCodec, SummedCodec {
    override var aggregation: CodecAggregation { .sums(self) }
    var feedsBackOwnContribution: Bool { true }

    /// The host tells the length by encoding zeros.
    private(set) lazy var roundCounts = [
        link.summedFloats(for: count) { (try? message(of: zeros.span, CodecDraw(seed: 0)).count) ?? 0 }
    ]
    private var zeros: [Float] { Array(repeating: 0, count: count) }

    /// A message that travels alone ends with its seed and its step, which decoding needs.
    private static let trailerBytes = 16

    override func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        let length = try super.encode(vector, draw: draw, into: &bytes)
        let whole = length + Self.trailerBytes
        guard whole <= maximumEncodedBytes else { throw .wrongLength(found: whole, expected: maximumEncodedBytes) }
        bytes.storeBytes(of: draw.seed, toByteOffset: length, as: UInt64.self)
        bytes.storeBytes(of: draw.step, toByteOffset: length + 8, as: UInt64.self)
        return whole
    }

    override func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        let length = bytes.byteCount - Self.trailerBytes
        guard length >= 0 else { throw .wrongLength(found: bytes.byteCount, expected: Self.trailerBytes) }
        let draw = unsafe CodecDraw(
            seed: bytes.unsafeLoadUnaligned(fromByteOffset: length, as: UInt64.self),
            step: bytes.unsafeLoadUnaligned(fromByteOffset: length + 8, as: UInt64.self))
        try decode(bytes.extracting(first: length), draw: draw, into: &vector)
    }

    private func message(of vector: Span<Float>, _ draw: CodecDraw) throws(CodecError) -> ArraySlice<Float> {
        var room = [Float](repeating: 0, count: maximumEncodedBytes / 4)
        var floats = room.mutableSpan
        var bytes = unsafe floats.mutableBytes
        let length = try super.encode(vector, draw: draw, into: &bytes)
        return room[..<(length / 4)]
    }

    func contribute(
        _ vector: Span<Float>, to round: Int, share: Float, draw: CodecDraw, floats: inout MutableSpan<Float>
    ) throws(CodecError) {
        let message = try message(of: vector, draw)
        guard message.count == floats.count else {
            throw .wrongLength(found: 4 * message.count, expected: 4 * floats.count)
        }
        for i in floats.indices { floats[i] = message[i] }
    }

    func recover(
        from floats: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        let mean = floats.indices.map { share * floats[$0] }
        try unsafe decode(mean.span.bytes, draw: draw, into: &vector)
    }
}
