// Adds error feedback to any codec (section 3.3 of the book). Each worker has an instance, which holds its residual and
// is used by only one thread at a time.

internal import Kernels
package import Platform

/// Compresses gradients with error feedback: the compression error of each message is added to the next gradient.
///
/// In iteration t, g_t is the gradient, gamma_t the step size, and delta_t the residual. Q encodes and decodes. Then
/// v_t = g_t + delta_(t-1) is sent, and delta_t = v_t - Q(v_t) (eq. 3.8, 3.9).
///
/// Lemma 3.4.1 requires that gamma delta passes unchanged from one iteration to the next. So if the step size changes,
/// the residual is rescaled: v_t = g_t + (gamma_(t-1) / gamma_t) delta_(t-1). Then the model minus gamma_(t-1) times
/// the mean residual takes exactly the steps of SGD without compression.
///
/// The residual stays bounded if Q is a contraction, that is if E|Q(v) - v|^2 <= alpha |v|^2 with alpha below 1, as for
/// top-k and sign. With a larger alpha, as for stochastic quantization to few bits in large buckets, it may grow
/// without bound. Unbiased codecs need no feedback. This class uses the codec as it is. If alpha is large, training
/// scales the vectors down first: see `CodecConfiguration.contracting`.
package final class ErrorFeedback {
    /// The wrapped codec, whose `count` must not change. This instance, or another of the same configuration, decodes
    /// the messages.
    package var codec: any Codec { feedbackCodec.codec }
    private let feedbackCodec: FeedbackCodec
    private let memory: FeedbackMemory

    /// Starts with a residual of zero. Throws if there is not enough memory for it.
    ///
    /// With `isFused`, a `FusedFeedbackCodec` encodes and updates the residual in fewer passes. The results are
    /// bit-identical.
    package init(_ codec: any Codec, isFused: Bool = true) throws(InputError) {
        feedbackCodec = FeedbackCodec(codec, isFused: isFused)
        memory = try FeedbackMemory(floatCounts: [feedbackCodec.floatCount])
    }

    /// Encodes v_t = g_t + (gamma_(t-1) / gamma_t) delta_(t-1), stores delta_t = v_t - Q(v_t), and returns the number
    /// of bytes written.
    ///
    /// Throws the errors of the codec's `encode`; `notFinite` has the index and the value in v_t. After an error the
    /// residual is zero, as after `reset`.
    ///
    /// - Parameters:
    ///   - gradient: g_t, `codec.count` floats.
    ///   - stepSize: gamma_t, above zero. Any constant will do if the step size never changes.
    ///   - draw: determines the random numbers.
    ///   - bytes: at least `codec.maximumEncodedBytes`.
    package func encode(
        _ gradient: Span<Float>, stepSize: Double = 1, draw: CodecDraw, into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        memory.begin(stepSize: stepSize)
        do throws(CodecError) {
            return try memory.encode(gradient, at: 0, by: feedbackCodec, draw: draw, into: &bytes)
        } catch {
            reset()
            throw error
        }
    }

    /// Passes the residual delta_t to `body`. Its `codec.count` floats are the compression error that has not been sent
    /// yet.
    package func withResidual<Result>(_ body: (Span<Float>) throws -> Result) rethrows -> Result {
        try memory.withResidual(at: 0, by: feedbackCodec, body)
    }

    /// Sets the residual to zero and forgets the step size.
    func reset() { memory.reset() }
}
