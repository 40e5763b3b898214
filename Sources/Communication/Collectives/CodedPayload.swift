internal import Compression
internal import Messaging

/// The payload of one compressed average: each chunk of the vector is encoded before it is sent.
@safe struct CodedPayload: Payload {
    typealias Failure = any Error

    let average: CompressedAverage
    let vector: FloatVector
    let step: UInt64
    let communicator: Communicator
    /// The weight of each vector in the sum.
    let termScale: Float
    /// The factor that turns the sum into the mean; nil if the sum is already the mean.
    let resultScale: Float?
    /// A vector to which a multiple of the result is added, instead of storing the result; nil to store it.
    var target: (vector: FloatVector, factor: Float)?

    var elements: Int { unsafe vector.count }

    private func floats(_ chunk: Chunk) -> FloatVector { unsafe FloatVector(rebasing: vector[chunk.range]) }

    func pack(_ chunk: Chunk) throws {
        let floats = unsafe floats(chunk)
        try average.code(floats.count, communicator) { () throws(CodecError) in
            try unsafe average.encode(floats, at: chunk.site, step: step)
        }
    }

    func post(_ chunk: Chunk, to peer: Int) throws -> Communicator.Posted {
        try unsafe communicator.post(average.messages[chunk.site], to: peer)
    }

    /// Decodes the message without copying it. The decoding time is charged after the message's modelled arrival.
    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws {
        let floats = unsafe floats(chunk)
        let codec = average.sites.codec(of: chunk.site, count: floats.count)
        var seconds = 0.0
        try unsafe average.receive(by: codec, from: peer, communicator, releasing: releasing) { bytes in
            if arrival == .passedResult { unsafe average.messages.store(bytes, in: chunk.site) }
            return average.coding.time(floats.count, &seconds, communicator) { () throws(CodecError) in
                try unsafe decode(bytes, by: codec, into: chunk, as: arrival)
            }
        }
        try average.coding.charge(floats.count, seconds, communicator)
    }

    func unpack(_ chunk: Chunk, as arrival: Arrival) throws {
        let floats = unsafe floats(chunk)
        let codec = average.sites.codec(of: chunk.site, count: floats.count)
        try average.code(floats.count, communicator) { () throws(CodecError) in
            try unsafe decode(average.messages[chunk.site], by: codec, into: chunk, as: arrival)
        }
    }

    private func decode(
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

/// The payload of an all-gather: each rank's encoded message is forwarded unchanged.
///
/// It reuses the second half of the ring AllReduce. Where the ring would send chunk c, this payload sends the whole
/// message of rank c - 1 (mod N).
struct GatheredPayload: Payload {
    typealias Failure = any Error

    let average: CompressedAverage
    let communicator: Communicator

    /// 0, because the messages are not parts of the vector.
    var elements: Int { 0 }

    private func slot(_ chunk: Chunk) -> Int { (chunk.site == 0 ? communicator.count : chunk.site) - 1 }

    func pack(_ chunk: Chunk) {}
    func unpack(_ chunk: Chunk, as arrival: Arrival) {}

    func post(_ chunk: Chunk, to peer: Int) throws -> Communicator.Posted {
        try unsafe communicator.post(average.messages[slot(chunk)], to: peer)
    }

    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws {
        let codec = average.sites.codec(of: 0, count: average.elements)
        try unsafe average.receive(by: codec, from: peer, communicator, releasing: releasing) { bytes in
            unsafe average.messages.store(bytes, in: slot(chunk))
            return nil
        }
    }
}
