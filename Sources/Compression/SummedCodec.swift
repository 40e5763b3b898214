// Defines how a collective can average vectors with a codec. Only one thread at a time uses an instance.

/// How a collective can average the workers' vectors with a codec, without decoding and encoding again on the way.
public enum CodecAggregation {
    /// There is no shortcut: messages must be decoded before they are added.
    case none
    /// Every worker gets all messages unchanged, and adds them up itself. Useful for short messages, such as those of sparse vectors.
    case gathered
    /// Workers sum floats that the codec computes, and decode the sum once.
    case sums(any SummedCodec)
}

/// A codec that is linear in the vector, at least within each round, so that workers sum its floats instead of exchanging messages.
///
/// All workers use the same draw. In each round every worker contributes floats, and their sum over all workers replaces them. After the last round
/// every worker recovers the mean, with the same bits. Use an instance either for this or for `encode`, not for both.
public protocol SummedCodec: Codec {
    /// Number of floats sent in each round; at least one round.
    var roundCounts: [Int] { get }
    /// Which residual error feedback keeps. If true, it is the worker's vector minus its own decoded contribution. If
    /// false, it is the worker's vector minus the common result.
    ///
    /// It is false if one worker's contribution alone does not determine its part of the result.
    var feedsBackOwnContribution: Bool { get }

    /// Writes the floats that this worker contributes to a round.
    ///
    /// Throws `notFinite`, `tooLarge` or `wrongCount`.
    ///
    /// - Parameters:
    ///   - vector: `count` floats, the same in every round.
    ///   - round: the number of the round, from 0.
    ///   - share: 1 / N.
    ///   - draw: the same on all workers and in all rounds.
    ///   - floats: the floats of all rounds, one after the other. Earlier rounds have already been summed over the
    ///   workers, and the codec may modify them.
    func contribute(
        _ vector: Span<Float>, to round: Int, share: Float, draw: CodecDraw, floats: inout MutableSpan<Float>
    ) throws(CodecError)

    /// Decodes `share` times the sums of the last round into `vector`.
    ///
    /// With a share of 1, it may also be called after a worker's last contribution and before the sum, to decode that contribution alone. It then
    /// does not change the contribution. Throws `tooLarge` or `wrongCount`.
    func recover(
        from floats: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError)
}

extension SummedCodec {
    public var aggregation: CodecAggregation { .sums(self) }

    /// Number of floats in all rounds together.
    public var roundFloats: Int { roundCounts.reduce(0, +) }

    /// Throws if `floats` does not have `roundFloats` elements.
    public func checkRounds(_ floats: borrowing MutableSpan<Float>) throws(CodecError) {
        guard floats.count == roundFloats else { throw .wrongCount(found: floats.count, expected: roundFloats) }
    }
}
