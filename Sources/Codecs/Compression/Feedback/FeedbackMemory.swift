// Stores the residuals of one rank, one for each vector that it compresses in an iteration. Only one thread at a time
// uses an instance.

internal import Kernels
package import Platform

/// A codec for error feedback, together with its `FusedFeedbackCodec` interface if it has one.
package struct FeedbackCodec {
    let codec: any Codec
    let fused: (any FusedFeedbackCodec)?

    /// Wraps a codec. With `isFused`, a `FusedFeedbackCodec` encodes and updates the residual in fewer passes. The
    /// results are bit-identical.
    package init(_ codec: any Codec, isFused: Bool = true) {
        self.codec = codec
        fused = isFused ? codec as? any FusedFeedbackCodec : nil
    }

    /// Number of floats in the codec's feedback buffer, at least its `count`.
    package var floatCount: Int { fused?.feedbackCount ?? codec.count }
}

/// Several residuals in one buffer. A rank may compress several vectors per iteration, and each of these "places" has
/// its own residual. `ErrorFeedback` has a single place.
///
/// Every place encodes once per iteration, and all places have the same step size.
package final class FeedbackMemory {
    private let memory: PageBuffer<Float>
    /// Where each residual begins, and where the last ends.
    private let starts: [Int]
    /// gamma_(t-1); nil before the first iteration and after `reset`.
    private var previousStepSize: Double?
    /// gamma_(t-1) / gamma_t.
    private var scale: Float = 1

    /// Starts with residuals of zero. `floatCounts` has the length of each (`FeedbackCodec.floatCount`). Throws if
    /// there is not enough memory.
    package init(floatCounts: [Int]) throws(InputError) {
        var starts = [0]
        starts.reserveCapacity(floatCounts.count + 1)
        var end = 0
        for count in floatCounts {
            // Align long residuals to cache lines.
            if count >= 1_024 { end = (end + 15) & ~15 }
            starts[starts.count - 1] = end
            end += count
            starts.append(end)
        }
        self.starts = starts
        memory = try PageBuffer(count: end, hugePages: true)
    }

    /// Begins an iteration with step size gamma_t, above zero.
    package func begin(stepSize: Double) {
        precondition(stepSize > 0 && stepSize.isFinite, "a step size of \(stepSize)")
        scale = Float((previousStepSize ?? stepSize) / stepSize)
        previousStepSize = stepSize
    }

    /// Encodes v_t = g_t + (gamma_(t-1) / gamma_t) delta_(t-1) for one place, stores delta_t = v_t - Q(v_t), and
    /// returns the number of bytes written. Call it once per place after each `begin`.
    ///
    /// Throws the errors of the codec's `encode`; `notFinite` has the index and the value in v_t. After an error the
    /// residual of the place is zero.
    package func encode(
        _ gradient: Span<Float>, at place: Int, by codec: FeedbackCodec, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        let (start, count) = unsafe floats(of: place, codec)
        do throws(CodecError) {
            var residual = unsafe MutableSpan(_unsafeStart: start, count: count)
            if let fused = codec.fused {
                return try fused.encode(gradient, feedback: &residual, scale: scale, draw: draw, into: &bytes)
            }
            guard gradient.count == count else { throw .wrongCount(found: gradient.count, expected: count) }
            // The buffer holds v_t, and then delta_t.
            unsafe gradient.withUnsafeBufferPointer { gradient in
                guard let gradient = gradient.baseAddress else { return }
                unsafe addScaled(to: start, scale: scale, gradient, count: count)
            }
            let length = try codec.codec.encode(residual.span, draw: draw, into: &bytes)
            try codec.codec.decode(bytes.bytes.extracting(first: length), adding: -1, to: &residual)
            return length
        } catch {
            unsafe start.update(repeating: 0, count: count)
            throw error
        }
    }

    /// Passes the residual delta_t of one place to `body`. Its `codec.count` floats are the compression error that has
    /// not been sent yet.
    package func withResidual<Result>(
        at place: Int, by codec: FeedbackCodec, _ body: (Span<Float>) throws -> Result
    ) rethrows -> Result {
        let (start, count) = unsafe floats(of: place, codec)
        if let fused = codec.fused {
            var whole = unsafe MutableSpan(_unsafeStart: start, count: count)
            fused.settle(&whole)
        }
        return try unsafe body(Span(_unsafeStart: UnsafePointer(start), count: codec.codec.count))
    }

    /// Sets the residuals to zero and forgets the step size.
    func reset() {
        unsafe memory.pointer.update(repeating: 0, count: memory.count)
        previousStepSize = nil
    }

    private func floats(of place: Int, _ codec: FeedbackCodec) -> (start: UnsafeMutablePointer<Float>, count: Int) {
        let count = codec.floatCount
        precondition(
            count <= starts[place + 1] - starts[place],
            "feedback of \(starts[place + 1] - starts[place]) floats for \(codec.codec.count)")
        return unsafe (memory.pointer + starts[place], count)
    }
}
