// Describes how an exchange uses its codec. The coordinator's thread uses this code.

internal import Compression

/// The codec of an exchange, and the way in which it is applied.
package struct MessageCoding: Sendable {
    let codec: CodecConfiguration
    /// The most floats that are encoded at once.
    let length: Int
    /// Whether later messages make up for the error of earlier ones.
    var hasFeedback: Bool
    /// Whether a gradient is distorted or held back twice, as by a worker and then by a server.
    var hasTwoStages = false
    /// Whether messages go to neighbours, and not into a mean of all workers.
    var isGossip = false
    /// Whether the codec's error changes the mean of the workers' models. In some kinds of gossip it cancels out.
    var movesMeanModel = true
    /// The local steps that a client's message holds. Other algorithms state them in `ExchangeShape.period`.
    var localSteps = 1

    package var omitsZeros: Bool { codec.omitsZeros }
}
