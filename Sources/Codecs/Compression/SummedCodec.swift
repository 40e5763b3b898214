// Defines how a collective can average vectors with a codec. Only one thread at a time uses an instance.

/// How a collective can average the workers' vectors with a codec, without decoding and encoding again on the way.
public enum CodecAggregation {
    /// There is no shortcut: messages must be decoded before they are added.
    case none
    /// Every worker gets all messages unchanged, and adds them up itself. Useful for short messages, such as those of
    /// sparse vectors.
    case gathered
    /// Workers sum floats that the codec computes, and decode the sum once.
    case sums(any SummedCodec)
}

/// A codec whose encoded floats can be summed over the workers without decoding them. The codec must be linear in the
/// vector, at least within each round.
///
/// All workers use the same draw. In each round, every worker contributes some floats and receives their sum over all
/// workers. After the last round, every worker recovers a bit-identical mean. Use an instance either for these sums or
/// for `encode`, not for both.
public protocol SummedCodec: Codec {
    /// Number of floats sent in each round; at least one round.
    var roundCounts: [Int] { get }
    /// Determines the residual for error feedback. If true, the residual is the worker's vector minus its own decoded
    /// contribution. If false, the residual is the worker's vector minus the common result.
    ///
    /// Use false if a worker's part of the result cannot be decoded from its contribution alone.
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

    /// Decodes `share` times the sums of the last round into `vector`. Throws `tooLarge` or `wrongCount`.
    ///
    /// A worker can also use this function to decode its own contribution alone. To do so, it calls the function with a
    /// `share` of 1 after its last `contribute` and before the floats are summed. That call leaves the contribution
    /// unchanged.
    func recover(
        from floats: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError)
}

extension SummedCodec {
    public var aggregation: CodecAggregation { .sums(self) }

    /// Number of floats in all rounds together.
    package var roundFloats: Int { roundCounts.reduce(0, +) }

    /// Throws if `floats` does not have `roundFloats` elements.
    package func checkRounds(_ floats: borrowing MutableSpan<Float>) throws(CodecError) {
        guard floats.count == roundFloats else { throw .wrongCount(found: floats.count, expected: roundFloats) }
    }
}
