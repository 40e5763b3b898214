internal import Compression
internal import Messaging

/// The payload of one compressed average: each chunk of the vector is encoded before it is sent.
///
/// A collective calls the functions of `Payload`. `chunk.site` selects the chunk's codec and its slot in
/// `average.messages`. An `Arrival` says whether a message is a term of the sum or the final result.
protocol EncodedPayload: Payload where Failure == any Error {
    var average: CompressedAverage { get }
    /// Encodes the chunk into its slot.
    func encode(_ chunk: Chunk) throws(CodecError)
    func decode(_ message: UnsafeRawBufferPointer, by codec: SiteCodec, into chunk: Chunk, as arrival: Arrival)
        throws(CodecError)
}

extension EncodedPayload {
    /// `average.code` times the work, and charges it to the modelled clock.
    func pack(_ chunk: Chunk) throws {
        try average.code(chunk.range.count, communicator) { () throws(CodecError) in try encode(chunk) }
    }

    func post(_ chunk: Chunk, to peer: Int) throws -> Communicator.Posted {
        try unsafe communicator.post(average.messages[chunk.site], to: peer)
    }

    /// Decodes the message in place, and copies it only if this rank must forward it (`passedResult`). The decoding
    /// time is charged after the message's modelled arrival.
    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws {
        let floats = chunk.range.count
        let codec = average.sites.codec(of: chunk.site, count: floats)
        var seconds = 0.0
        try unsafe average.receive(by: codec, from: peer, communicator, releasing: releasing) { bytes in
            if arrival == .passedResult { unsafe average.messages.store(bytes, in: chunk.site) }
            return average.coding.time(floats, &seconds, communicator) { () throws(CodecError) in
                try unsafe decode(bytes, by: codec, into: chunk, as: arrival)
            }
        }
        try average.coding.charge(floats, seconds, communicator)
    }

    /// Decodes this rank's own message, so that the rank gets the same values as its receivers.
    func unpack(_ chunk: Chunk, as arrival: Arrival) throws {
        let codec = average.sites.codec(of: chunk.site, count: chunk.range.count)
        try average.code(chunk.range.count, communicator) { () throws(CodecError) in
            try unsafe decode(average.messages[chunk.site], by: codec, into: chunk, as: arrival)
        }
    }
}

/// The payload of a dense vector.
@safe struct CodedPayload: EncodedPayload {
    typealias Failure = any Error

    let average: CompressedAverage
    let vector: FloatVector
    let step: UInt64
    let communicator: Communicator
    /// The weight of each vector in the sum.
    let termScale: Float
    /// The factor that turns the sum into the mean; nil if the sum is already the mean.
    let resultScale: Float?
    /// If set, `factor` times the result is added to this other vector. If nil, the result is stored in `vector`.
    var target: (vector: FloatVector, factor: Float)?

    var elements: Int { unsafe vector.count }

    func floats(_ chunk: Chunk) -> FloatVector { unsafe FloatVector(rebasing: vector[chunk.range]) }

    func encode(_ chunk: Chunk) throws(CodecError) {
        try unsafe average.encode(floats(chunk), at: chunk.site, step: step)
    }

    func decode(
        _ message: UnsafeRawBufferPointer, by codec: SiteCodec, into chunk: Chunk, as arrival: Arrival
    ) throws(CodecError) {
        if arrival == .result, let (target, factor) = unsafe target {
            return try unsafe codec.decode(message, adding: factor, to: FloatVector(rebasing: target[chunk.range]))
        }
        let floats = unsafe floats(chunk)
        switch arrival {
        case .term: try unsafe codec.decode(message, adding: termScale, to: floats)
        case .firstTerm: try unsafe codec.decode(message, scale: termScale, into: floats)
        case .result, .passedResult: try unsafe codec.decode(message, scale: resultScale, into: floats)
        }
    }
}
