// Applies PowerSGD to each matrix of a model. Only one thread at a time uses an instance.

internal import Platform

/// The codec `low-rank` for a model with several tensors. One-dimensional tensors are sent uncompressed, and so are
/// matrices that are no larger than their factors P and Q.
///
/// Encoded form: the messages of the tensors, one after the other. When workers aggregate, the first round sums the P
/// of all matrices. The second round sums their Q and the uncompressed tensors.
final class LowRankLayers: SummedCodec {
    private struct Tensor {
        let codec: any Codec
        /// The codec that factors the tensor; nil if it is sent uncompressed.
        let factors: LowRankCodec?
        /// The tensor's range in the vector, and its range in a message.
        let floats, bytes: Range<Int>
        /// The tensor's ranges within the floats of each round. An uncompressed tensor is empty in the first round.
        let firstRound, secondRound: Range<Int>
    }

    let name: String
    let count, maximumEncodedBytes: Int
    /// The floats in each of the two rounds. In the buffer of an aggregation, the second round follows the first.
    let roundCounts: [Int]
    let hasMemory: Bool
    private let tensors: [Tensor]
    /// P and Q of one matrix, next to each other.
    private let pair: PageBuffer<Float>

    /// Each entry of `parts` describes a tensor: its length, and the codec that factors it, or nil to send it
    /// uncompressed. `parts` must not be empty. `whole` is the codec for the whole vector as one matrix.
    init(_ parts: [(count: Int, factors: LowRankCodec?)], like whole: LowRankCodec) throws(InputError) {
        func next(_ count: Int, after range: Range<Int>?) -> Range<Int> {
            let start = range?.upperBound ?? 0
            return start..<start + count
        }
        tensors = parts.reduce(into: []) { tensors, part in
            let codec: any Codec = part.factors ?? IdentityCodec(count: part.count)
            let previous = tensors.last
            let floatsByRound = part.factors?.roundCounts ?? [0, part.count]
            tensors.append(
                Tensor(
                    codec: codec, factors: part.factors, floats: next(part.count, after: previous?.floats),
                    bytes: next(codec.maximumEncodedBytes, after: previous?.bytes),
                    firstRound: next(floatsByRound[0], after: previous?.firstRound),
                    secondRound: next(floatsByRound[1], after: previous?.secondRound)))
        }
        let last = tensors[tensors.count - 1]
        name = "low-rank by layer"
        count = whole.count
        hasMemory = whole.hasMemory
        maximumEncodedBytes = last.bytes.upperBound
        roundCounts = [last.firstRound.upperBound, last.secondRound.upperBound]
        pair = try PageBuffer(count: parts.compactMap(\.factors?.roundFloats).max() ?? 0)
    }

    var hasFixedSize: Bool { true }
    var isUnbiased: Bool { false }
    var relativeErrorBound: Double? { 1 }
    var feedsBackOwnContribution: Bool { true }

    func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        try check(vector, bytes)
        for tensor in tensors {
            var message = bytes._mutatingExtracting(tensor.bytes)
            do { _ = try tensor.codec.encode(vector.extracting(tensor.floats), draw: draw, into: &message) } catch {
                throw Self.withIndexInVector(error, in: tensor)
            }
        }
        return maximumEncodedBytes
    }

    func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        vector.update(repeating: 0)
        try decode(bytes, adding: 1, to: &vector)
    }

    func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        guard bytes.byteCount == maximumEncodedBytes else {
            throw .wrongLength(found: bytes.byteCount, expected: maximumEncodedBytes)
        }
        for tensor in tensors {
            var target = vector._mutatingExtracting(tensor.floats)
            try tensor.codec.decode(bytes.extracting(tensor.bytes), adding: scale, to: &target)
        }
    }

    func contribute(
        _ vector: Span<Float>, to round: Int, share: Float, draw: CodecDraw, floats: inout MutableSpan<Float>
    ) throws(CodecError) {
        guard vector.count == count else { throw .wrongCount(found: vector.count, expected: count) }
        try checkRounds(floats)
        for tensor in tensors {
            if let factors = tensor.factors {
                try withPair(of: tensor, in: &floats) { pair throws(CodecError) in
                    try factors.contribute(
                        vector.extracting(tensor.floats), to: round, share: share, draw: draw, floats: &pair)
                }
            } else if round == 1 {
                for (from, to) in zip(tensor.floats, tensor.secondRound) {
                    guard vector[from].isFinite else { throw .notFinite(index: from, value: vector[from]) }
                    floats[roundCounts[0] + to] = vector[from]
                }
            }
        }
    }

    func recover(
        from floats: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try check(vector)
        try checkRounds(floats)
        for tensor in tensors {
            if let factors = tensor.factors {
                try withPair(of: tensor, in: &floats) { pair throws(CodecError) in
                    var target = vector._mutatingExtracting(tensor.floats)
                    try factors.recover(from: &pair, share: share, draw: draw, into: &target)
                }
            } else {
                for (to, from) in zip(tensor.floats, tensor.secondRound) {
                    vector[to] = share * floats[roundCounts[0] + from]
                }
            }
        }
    }

    /// Passes the factors P and Q of one matrix to `body` as one contiguous buffer, which `body` may change.
    private func withPair(
        of tensor: Tensor, in floats: inout MutableSpan<Float>,
        _ body: (inout MutableSpan<Float>) throws(CodecError) -> Void
    ) throws(CodecError) {
        // Element i of the pair is at pOffset + i in `floats` if it is part of P, and otherwise at qOffset + i.
        let pOffset = tensor.firstRound.lowerBound
        let pCount = tensor.firstRound.count
        let qOffset = roundCounts[0] + tensor.secondRound.lowerBound - pCount
        var joined = unsafe MutableSpan(_unsafeStart: pair.pointer, count: pCount + tensor.secondRound.count)
        for i in joined.indices { joined[i] = floats[i + (i < pCount ? pOffset : qOffset)] }
        do { try body(&joined) } catch { throw Self.withIndexInVector(error, in: tensor) }
        for i in joined.indices { floats[i + (i < pCount ? pOffset : qOffset)] = joined[i] }
    }

    /// Converts the index in a tensor's error to an index in the whole vector.
    private static func withIndexInVector(_ error: CodecError, in tensor: Tensor) -> CodecError {
        guard case .notFinite(let index, let value) = error else { return error }
        return .notFinite(index: tensor.floats.lowerBound + index, value: value)
    }
}
