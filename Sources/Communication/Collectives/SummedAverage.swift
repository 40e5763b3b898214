// Averages vectors with a linear codec, whose compressed forms can be summed by any plain AllReduce.
//
// All ranks use the same random draws. In each round every rank contributes some floats, which are replaced by their
// sums. After the last round, each rank recovers the mean from these sums (see `SummedCodec`).

internal import Compression
internal import Kernels
internal import Messaging
internal import Platform

/// One rank's codec, residual and contributions.
final class SummedAverage {
    private let codec: any SummedCodec
    let collective: SumCollective
    let residual: VectorResidual?
    /// The range of each round's floats in `memory`.
    let rounds: [Range<Int>]
    /// The weight of one worker in the mean, 1/N.
    private let share: Float
    /// A factor of at most 1 for the recovered vector. It keeps error feedback from amplifying the codec's error.
    private let shrink: Float
    private let memory: PageBuffer<Float>

    init(_ codec: any SummedCodec, over collective: SumCollective, hasFeedback: Bool, shrink: Float, workers: Int)
        throws(InputError)
    {
        self.collective = collective
        self.codec = codec
        self.shrink = shrink
        share = 1 / Float(workers)
        residual = hasFeedback ? try VectorResidual(count: codec.count) : nil
        rounds = codec.roundCounts.reduce(into: []) { rounds, count in
            let start = rounds.last?.upperBound ?? 0
            rounds.append(start..<start + count)
        }
        memory = try PageBuffer(count: codec.roundFloats)
    }

    var contributedBytes: Int { 4 * memory.count }

    func floats(of round: Range<Int>) -> FloatVector {
        unsafe FloatVector(start: memory.pointer + round.lowerBound, count: round.count)
    }

    /// Computes this rank's contribution to a round, from `vector` plus the residual.
    func contribute(_ vector: FloatVector, to round: Int, _ iteration: Iteration, _ draw: CodecDraw) throws(CodecError)
    {
        if round == 0 { unsafe residual?.compensate(vector, stepSize: iteration.stepSize) }
        let compensated = unsafe UnsafeBufferPointer(residual?.vector ?? vector)
        var floats = unsafe MutableSpan(_unsafeStart: memory.pointer, count: memory.count)
        try unsafe codec.contribute(
            Span(_unsafeElements: compensated), to: round, share: share, draw: draw, floats: &floats)
        guard let residual, codec.feedsBackOwnContribution, round + 1 == rounds.count else { return }
        // Before the last sum, decodes this rank's contribution alone. The residual keeps what that has left out.
        try unsafe recover(into: vector, share: 1, draw)
        unsafe residual.subtract(vector)
    }

    /// Replaces the vector by the mean. If `contribute` has not updated the residual, subtracts the mean from it.
    func finish(_ vector: FloatVector, _ draw: CodecDraw) throws(CodecError) {
        try unsafe recover(into: vector, share: share, draw)
        if !codec.feedsBackOwnContribution { unsafe residual?.subtract(vector) }
    }

    private func recover(into vector: FloatVector, share: Float, _ draw: CodecDraw) throws(CodecError) {
        var floats = unsafe MutableSpan(_unsafeStart: memory.pointer, count: memory.count)
        var target = unsafe MutableSpan(_unsafeElements: vector)
        try codec.recover(from: &floats, share: shrink * share, draw: draw, into: &target)
    }
}

extension CompressedAverage {
    /// Replaces `vector` by the mean of all workers' vectors. `code` times the codec's work and charges the clock.
    func average(
        _ vector: FloatVector, _ iteration: Iteration, _ communicator: Communicator, by sums: SummedAverage
    ) throws {
        let draw = CodecDraw(seed: seed, step: iteration.step)
        count(floats: elements, encodedBytes: sums.contributedBytes)
        for (round, range) in sums.rounds.enumerated() {
            try code(elements, communicator) { () throws(CodecError) in
                try unsafe sums.contribute(vector, to: round, iteration, draw)
            }
            try unsafe sums.collective.sum(sums.floats(of: range), over: communicator)
        }
        try code(elements, communicator) { () throws(CodecError) in try unsafe sums.finish(vector, draw) }
    }
}

/// One worker's residual delta_n for error feedback: the part of its vectors that compression has dropped so far. It is
/// rescaled when the step size changes, as in `ErrorFeedback`.
final class VectorResidual {
    private let memory: PageBuffer<Float>
    private var previousStepSize: Double?

    init(count: Int) throws(InputError) { memory = try PageBuffer(count: count, hugePages: true) }

    var vector: FloatVector { unsafe FloatVector(start: memory.pointer, count: memory.count) }

    /// Sets the residual to v_t = g_t + (gamma_(t-1) / gamma_t) delta_(t-1).
    func compensate(_ gradient: FloatVector, stepSize: Double) {
        precondition(stepSize > 0 && stepSize.isFinite, "a step size of \(stepSize)")
        let scale = Float((previousStepSize ?? stepSize) / stepSize)
        previousStepSize = stepSize
        guard let gradient = gradient.baseAddress else { return }
        unsafe addScaled(to: memory.pointer, scale: scale, gradient, count: memory.count)
    }

    /// Sets the residual to delta_t = v_t - result.
    func subtract(_ result: FloatVector) {
        guard let result = result.baseAddress else { return }
        unsafe addScaled(into: memory.pointer, result, scale: -1, count: memory.count)
    }

    func add(to sum: inout [Double], weight: Double) {
        for i in sum.indices { sum[i] += weight * Double(unsafe memory.pointer[i]) }
    }
}
