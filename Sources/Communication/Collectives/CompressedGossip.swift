package import Compression
package import Messaging
package import Platform

/// One rank's part in sending compressed vectors to its neighbours, step after step.
///
/// The sender decodes its message too, from the same bytes as its receivers. So all of them get bit-identical vectors.
/// The vector is compressed as a whole, so there is one compression site, 0, and one message, `messages[0]`.
package final class CompressedGossip: CodedMessages {
    private var rounds = 0
    /// The number of rounds before the first message with a nonzero value. A round in which the vector itself is zero,
    /// such as a new model, does not count.
    private var emptyRounds = 0
    private var hasSentValues = false

    /// Whether more than half of the rounds were empty. Requiring all would miss the problem: when whole models are
    /// sent, the residual grows until it passes any threshold.
    package override var sentNothing: Bool { 2 * emptyRounds > rounds }

    /// Creates rank `rank`'s part, for vectors of `elements` floats and N `workers`. With error feedback, each message
    /// also carries the compression error of the previous one.
    ///
    /// Throws `InputError` if the codec does not support that length, or if there is not enough memory.
    package init(
        codec configuration: CodecConfiguration, hasFeedback: Bool = false, elements: Int, rank: Int, workers: Int,
        seed: UInt64, codecTime: CodecTime = .none
    ) throws(InputError) {
        let sites = try CompressionSites(
            .whole(weight: 1), length: elements, codec: configuration, hasFeedback: hasFeedback, rank: rank,
            workers: workers, seed: seed)
        try super.init(
            sites: sites, elements: elements, rank: rank, workers: workers, hasFeedback: hasFeedback, seed: seed,
            codecTime: codecTime)
    }

    /// The size of a message in bytes. If the size varies, this is the mean so far. Before the first message it is the
    /// largest possible size.
    package var messageBytes: Int { messageBytes(of: 0) }

    /// Like `messageBytes`, but before the first message it assumes normally distributed numbers instead of the worst
    /// case.
    package var typicalMessageBytes: Int { messageBytes(of: 0, isTypical: true) }

    /// Encodes `vector` and sends the message to the targets of a round.
    ///
    /// Calls `decode` first with a nil index and this rank's own message. Then calls it for each source, with the
    /// source's index in the round and its message. `vector` may change as soon as `decode` is called.
    ///
    /// Throws `FabricError`, or `CodecError` if the vector is not finite.
    package func exchange(
        _ vector: Vector, step: UInt64, in round: NeighbourRound, over communicator: Communicator,
        _ decode: (_ place: Int?, _ message: CodedMessage) throws(CodecError) -> Void
    ) throws {
        precondition(vector.count == elements, "\(vector.count) floats, not \(elements)")
        sites.begin(Iteration(step: step, stepSize: 1))
        let codec = sites.codec(of: 0)
        // Until a message has carried a nonzero value, check each message that was encoded from a nonzero vector.
        var checksOwnMessage = false
        if !hasSentValues { communicator.unpriced { checksOwnMessage = unsafe vector.floats.contains { $0 != 0 } } }
        try exchange(over: communicator) {
            try code(elements, communicator) { () throws(CodecError) in
                try unsafe encode(vector.floats, at: 0, step: step)
            }
            for (timeSlot, target) in round.targets.enumerated() {
                if timeSlot > 0 { try communicator.awaitSendPort() }
                if let target {
                    try unsafe communicator.post(messages[0], to: target)
                } else {
                    // This rank idles for the duration of one message.
                    try unsafe communicator.letPass(byteCount: messages[0].count)
                }
            }
            if round.awaitsLastMessage { try communicator.awaitSendPort() }
            // Decodes this rank's own message, and then those of the sources. `coding.time` sets `seconds` if it times
            // the call. The modelled clock is charged for their total once all messages have arrived.
            var totalSeconds = 0.0
            var seconds = 0.0
            var failure: CodecError?
            communicator.unpriced {
                failure = coding.time(elements, &seconds, communicator) { () throws(CodecError) in
                    try unsafe decode(nil, CodedMessage(codec, messages[0]))
                }
            }
            if let failure { throw failure }
            totalSeconds += seconds
            for source in round.sources {
                seconds = 0
                try unsafe receive(by: codec, from: source.peer, communicator, releasing: true) { bytes in
                    coding.time(elements, &seconds, communicator) { () throws(CodecError) in
                        try unsafe decode(source.place, CodedMessage(codec, bytes))
                    }
                }
                totalSeconds += seconds
            }
            try coding.charge((1 + round.sources.count) * elements, totalSeconds, communicator)
        }
        if checksOwnMessage {
            communicator.unpriced { hasSentValues = ownMessageHasValues() }
            if !hasSentValues { emptyRounds += 1 }
        }
        rounds += 1
    }

    /// Whether this rank's last message decodes to anything but zeros. Usually the first one does.
    private func ownMessageHasValues() -> Bool {
        var values = [Float](repeating: 0, count: elements)
        unsafe values.withUnsafeMutableBufferPointer { floats in
            _ = try? unsafe sites.codec(of: 0).decode(messages[0], scale: nil, into: floats)
        }
        return values.contains { $0 != 0 }
    }
}

/// An encoded message that can be decoded without a copy. It is valid only inside the closure that receives it.
@safe package struct CodedMessage {
    private let codec: SiteCodec
    private let bytes: UnsafeRawBufferPointer

    init(_ codec: SiteCodec, _ bytes: UnsafeRawBufferPointer) {
        self.codec = codec
        unsafe self.bytes = bytes
    }

    /// Decodes the message and adds it, times `scale`, to `vector`.
    package func add(_ scale: Float = 1, to vector: Vector) throws(CodecError) {
        try unsafe codec.decode(bytes, adding: scale, to: vector.floats)
    }

    /// Decodes the message into `vector`.
    package func copy(into vector: Vector) throws(CodecError) {
        try unsafe codec.decode(bytes, scale: nil, into: vector.floats)
    }
}
