// Describes how an exchange uses its codec. The coordinator's thread uses this code.

internal import Compression
internal import Platform

/// The codec of an exchange, and the way in which it is applied.
package struct MessageCoding: Sendable {
    /// The longest vector on which the codec's error is measured.
    private static let mostProbedElements = 1 << 16

    let codec: CodecConfiguration
    /// The most floats that are encoded at once.
    let length: Int
    /// Whether the error of a message is added to the next one.
    var hasFeedback: Bool

    package var omitsZeros: Bool { codec.omitsZeros }

    package var name: String { codec.description }

    /// Whether the codec's relative squared error on normal numbers is too large for the error feedback.
    ///
    /// Feedback multiplies the squared norm of the unsent error by this factor in each step, so it must be below 1
    /// (Remark 3.4.1 of the book). Bounds are too loose to judge that: `quantize:bits=4` has 1.1, but its error is
    /// 0.03.
    package var overwhelmsFeedback: Bool {
        let count = min(length, Self.mostProbedElements)
        // A host's codec may keep state, which a probe would change.
        guard hasFeedback, let made = try? codec.makeCodec(count: count), !(made is HostedCodec) else { return false }
        // Such a codec never adds to the error, even if it drops a whole vector.
        if let bound = made.relativeErrorBound, bound <= 1, !made.isUnbiased { return false }
        guard let error = try? LossyCopy(codec, count: count).typicalRelativeError() else { return false }
        // The margin covers the noise of the probe. An unbiased codec so close to 1 does better without feedback
        // anyway.
        return error > (made.isUnbiased ? 0.9 : 1)
    }
}
