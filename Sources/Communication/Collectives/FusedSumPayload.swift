// Lets a server of the codec `sign` decode, add and encode in one pass. The thread of the server uses this code.

internal import Compression
internal import Messaging

/// The messages that a server has received, but not yet added.
@safe final class HeldTerms {
    /// A shorter sum stays in the first-level cache anyway.
    static let fewestFloats = 4 * SignCodec.floatsPerBlock

    fileprivate let codec: SignCodec
    /// The terms of the sum in their order, and the peers in whose memory they lie.
    fileprivate var messages: [UnsafeRawBufferPointer] = unsafe []
    fileprivate var senders: [Int] = []

    /// `codec` encodes the server's result.
    init(for codec: SignCodec) { self.codec = codec }
}

/// Like `CodedPayload`, but a server only holds on to the terms of its sum. It adds them block by block while it
/// encodes the result. That saves a pass over its chunk for each worker, and gives the same bits.
///
/// It needs shared memory, where a received message stays in place until it is released.
struct FusedSumPayload: Payload {
    typealias Failure = any Error

    private let coded: CodedPayload
    private let terms: HeldTerms

    init(_ coded: CodedPayload, holding terms: HeldTerms) {
        self.coded = coded
        self.terms = terms
        unsafe terms.messages.removeAll(keepingCapacity: true)
        terms.senders.removeAll(keepingCapacity: true)
    }

    var communicator: Communicator { coded.communicator }
    var elements: Int { coded.elements }

    func post(_ chunk: Chunk, to peer: Int) throws -> Communicator.Posted { try coded.post(chunk, to: peer) }

    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws {
        guard arrival.isTerm else { return try coded.receive(chunk, from: peer, as: arrival, releasing: releasing) }
        try unsafe communicator.receive(byteCount: terms.codec.maximumEncodedBytes, from: peer, releasing: false) {
            unsafe terms.messages.append($0)
        }
        terms.senders.append(peer)
    }

    func unpack(_ chunk: Chunk, as arrival: Arrival) throws {
        guard arrival.isTerm else { return try coded.unpack(chunk, as: arrival) }
        unsafe terms.messages.append(coded.average.messages[chunk.site])
    }

    /// Encodes a worker's chunk or, once there are terms, their sum.
    func pack(_ chunk: Chunk) throws {
        if unsafe terms.messages.isEmpty { return try coded.pack(chunk) }
        let average = coded.average
        let floats = unsafe coded.floats(chunk)
        // Each term is decoded, and the sum is encoded.
        let codedFloats = unsafe (terms.messages.count + 1) * floats.count
        try average.code(codedFloats, communicator) { () throws(CodecError) in
            let length = try unsafe average.sites.encode(
                sumOf: terms.messages, times: coded.termScale, by: terms.codec, in: floats, at: chunk.site,
                into: average.messages.space(chunk.site))
            average.keep(length, in: chunk.site, encodedFrom: floats.count)
        }
        for peer in terms.senders { try communicator.release(from: peer) }
    }
}
