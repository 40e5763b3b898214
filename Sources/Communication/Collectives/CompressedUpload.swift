package import Compression
package import Messaging
package import Platform

/// Encodes and decodes the vectors that clients upload to a server. Clients and the server each use an instance.
///
/// It keeps no residual, so one instance can serve several clients in turn. A slot is a buffer for one encoded message.
/// Vectors are compressed as a whole, so there is only the compression site 0.
package final class CompressedUpload: CodedMessages {
    /// Creates an instance that can hold `slots` messages, each for a vector of `elements` floats. Instances with
    /// different `number`s draw different random numbers.
    package init(
        codec configuration: CodecConfiguration, hasFeedback: Bool, elements: Int, slots: Int, number: Int,
        seed: UInt64, codecTime: CodecTime
    ) throws(InputError) {
        // With error feedback the caller keeps the residual, so the site only needs the codec that suits feedback.
        let codec = hasFeedback ? configuration.contracting : configuration
        // The rank selects the random draws, so the instance acts as the last of `number + 1` ranks.
        let sites = try CompressionSites(
            .whole(weight: 1), length: elements, codec: codec, hasFeedback: false, rank: number, workers: number + 1,
            seed: seed)
        try super.init(
            sites: sites, slots: slots, elements: elements, rank: number, workers: number + 1,
            hasFeedback: hasFeedback, seed: seed, codecTime: codecTime)
    }

    /// Encodes `vector` into a slot. With a `residual`, it uses error feedback: it first adds the residual to `vector`,
    /// and then stores the compression error in the residual. `draw` selects random numbers: it must differ each time.
    package func encode(
        _ vector: Vector, residual: Vector?, into slot: Int, draw: UInt64, over communicator: Communicator
    ) throws {
        try code(elements, communicator) { () throws(CodecError) in
            if let residual { vector.add(times: residual) }
            try unsafe encode(vector.floats, at: 0, step: draw, into: slot)
            guard let residual else { return }
            residual.copy(from: vector)
            try unsafe sites.codec(of: 0).decode(messages[slot], adding: -1, to: residual.floats)
        }
    }

    /// Each upload is sent once.
    package override var sentBytes: Int { encodedBytes }

    /// Adds a vector that was encoded elsewhere to the compression statistics.
    package func countUpload(encodedBytes: Int) { count(floats: elements, encodedBytes: encodedBytes) }

    package func byteCount(of slot: Int) -> Int { unsafe messages[slot].count }

    package func message(of slot: Int) -> UnsafeRawBufferPointer { unsafe messages[slot] }

    package func decode(_ message: UnsafeRawBufferPointer, into vector: Vector) throws {
        try unsafe sites.codec(of: 0).decode(message, scale: nil, into: vector.floats)
    }

    /// Decodes the message of a slot, as its receiver does.
    package func decode(_ slot: Int, into vector: Vector, over communicator: Communicator) throws {
        try code(elements, communicator) { () throws(CodecError) in
            try unsafe sites.codec(of: 0).decode(messages[slot], scale: nil, into: vector.floats)
        }
    }

    /// Posts the message of a slot, which must not change until `server` has read it.
    package func post(_ slot: Int, to server: Int, over communicator: Communicator) throws {
        try unsafe communicator.post(messages[slot], to: server)
    }

    /// Receives the next message of `client`, and decodes it into `vector`.
    package func receive(into vector: Vector, from client: Int, over communicator: Communicator) throws {
        let codec = sites.codec(of: 0)
        var seconds = 0.0
        try unsafe receive(by: codec, from: client, communicator, releasing: true) { bytes in
            coding.time(elements, &seconds, communicator) { () throws(CodecError) in
                try unsafe codec.decode(bytes, scale: nil, into: vector.floats)
            }
        }
        try coding.charge(elements, seconds, communicator)
    }
}
