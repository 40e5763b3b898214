// Carries the clients' model changes to the server, through a codec if the run has one. Runs on the threads of the
// clients and of the server.

internal import Collectives
internal import Compression
internal import Kernels
internal import Messaging
internal import Platform

/// Sends the clients' vectors to the server. Each client that is training has a seat: a set of buffers for its
/// messages.
///
/// It uses the run's codec. Without a codec, changes of a model on sparse rows are sent without their zeros.
final class Uplink: @unchecked Sendable {
    // Sendable: one client at a time has a seat, and only the server uses `decoder` and `received`.

    private let codec: CodecConfiguration?
    /// Whether clients use error feedback, which they do if the codec is biased.
    private let hasFeedback: Bool
    /// The factor by which an algorithm that corrects the codec's errors itself scales a vector: see
    /// `Distortion.shrink`. With error feedback it is 1, because the encoder applies the factor.
    let shrink: Float
    /// The encoder of each seat, and the server's decoder. There are none without a codec.
    private let encoders: [CompressedUpload]
    private let decoder: CompressedUpload?
    private let received: Vector
    private let elements: Int
    private let parts: Int
    private let ranksPerProcess: Int?
    /// Whether the receiver reads an uncompressed vector directly from the sender's memory. Otherwise the virtual clock
    /// would copy it, which takes as long as a small gradient.
    let readsInPlace: Bool

    /// An uplink for `seats` clients at a time, each of which sends `parts` vectors.
    init(for run: RunPlan, seats: Int, parts: Int = 1) throws(InputError) {
        let options = run.options
        let d = run.problem.parameterCount
        let skipsZeros = run.problem.hasSparseGradients && !options.exchange.sendsZeros
        let requested = skipsZeros ? try run.codec(default: "nonzeros") : options.exchange.codec
        // Some codecs are applied to each tensor of the model separately.
        let codec = try requested.flatMap(run.layered) ?? requested
        let hasFeedback = try options.exchange.codec?.makeCodec(count: d).isUnbiased == false
        self.codec = codec
        self.hasFeedback = hasFeedback
        shrink = hasFeedback ? 1 : try codec?.shrink(count: d) ?? 1
        self.parts = parts
        elements = d
        readsInPlace = run.ranksTakeTurns
        ranksPerProcess = options.clock.processes?.ranksPerProcess
        func makeCoder(_ number: Int, slots: Int) throws(InputError) -> CompressedUpload? {
            guard let codec else { return nil }
            return try CompressedUpload(
                codec: codec, hasFeedback: hasFeedback, elements: d, slots: slots, number: number, seed: options.seed,
                codecTime: run.codecTime(of: codec))
        }
        let seatCoders = try (0..<seats).map { seat throws(InputError) in try makeCoder(seat, slots: parts) }
        encoders = seatCoders.compactMap(\.self)
        decoder = try makeCoder(seats, slots: 0)
        received = try Vector(count: codec == nil ? 0 : d)
    }

    /// Describes the messages. The switch model cannot predict their time.
    var exchange: ExchangeShape {
        var shape = ExchangeShape.server(elements: elements)
        shape.coding = codec.map { MessageCoding(codec: $0, length: elements, hasFeedback: hasFeedback) }
        return shape
    }

    /// Registers `worker` for the run's codec statistics. Returns its residual vector for error feedback; nil if it
    /// needs none.
    func join(_ worker: RankWorker) throws(InputError) -> Vector? {
        // Encoders belong to seats, not to clients. So the client of rank k reports for seat k, whoever has used it.
        worker.coded =
            if worker.isServer { decoder } else if worker.rank < encoders.count { encoders[worker.rank] } else { nil }
        if let ranksPerProcess, !worker.isServer {
            // Each process has its own encoders for all seats. Its first client reports their statistics.
            worker.earlierCoded = worker.rank.isMultiple(of: ranksPerProcess) ? encoders : []
            worker.coded = worker.earlierCoded.popLast()
        }
        return hasFeedback && !worker.isServer ? try Vector(count: elements) : nil
    }

    /// Encodes `vector` into the seat's message, and returns the message's size in bytes. Pass a different `round` each
    /// time that a seat is reused.
    @discardableResult
    func encode(
        _ vector: Vector, residual: Vector?, seat: Int, part: Int = 0, round: UInt64, over communicator: Communicator
    ) throws -> Int {
        guard codec != nil else { return 4 * elements }
        let messageNumber = round * UInt64(parts) + UInt64(part)
        try encoders[seat].encode(vector, residual: residual, into: part, draw: messageNumber, over: communicator)
        return encoders[seat].byteCount(of: part)
    }

    /// Replaces `vector`, which was just encoded, by the values that the server will decode.
    func decodeOwn(_ vector: Vector, seat: Int, part: Int = 0, over communicator: Communicator) throws {
        if codec != nil { try encoders[seat].decode(part, into: vector, over: communicator) }
    }

    /// Posts the message that `encode` made for `vector`. Neither the message nor the vector may change until the
    /// server has read it.
    func post(_ vector: Vector, seat: Int, part: Int, to server: Int, over communicator: Communicator) throws {
        if codec != nil { return try encoders[seat].post(part, to: server, over: communicator) }
        try communicator.post(vector, to: server, isReadInPlace: readsInPlace)
    }

    /// The bytes that a modelled clock charges for a list without duplicates: its size under the codec `nonzeros`, or
    /// that of a dense vector if there is no codec.
    private func price(of list: SparseVector) -> Int {
        unsafe codec == nil
            ? 4 * elements : NonzerosCodec.encodedBytes(count: elements, nonzeros: list.entries.nonzeroCount)
    }

    /// Sends a list in place of the codec's message.
    func send(_ list: SparseVector, to server: Int, over communicator: Communicator) throws {
        let bytes = unsafe list.entries.bytes
        try unsafe communicator.send(byteCount: bytes.count, pricedAs: price(of: list), to: server) {
            unsafe $0.copyMemory(from: bytes)
        }
    }

    /// Replaces `list` by the next one from `client`, and counts it as a message of the codec.
    func receive(into list: SparseVector, from client: Int, over communicator: Communicator) throws {
        list.removeAll()
        try unsafe communicator.receive(from: client) { unsafe list.append(SparseEntries($0, width: list.width)) }
        let price = price(of: list)
        unsafe communicator.countReceived(list.entries.bytes.count, as: price)
        decoder?.countUpload(encodedBytes: price)
    }

    /// Waits for the next vector from `client`, and passes it to `body`. `own` is the client's buffer for that vector,
    /// which may be read in place.
    func receive(_ own: Vector, from client: Int, over communicator: Communicator, _ body: (Span<Float>) -> Void) throws
    {
        guard let decoder else {
            return try unsafe communicator.receive(byteCount: 4 * elements, from: client) { bytes in
                if readsInPlace { return own.withSpan(body) }
                unsafe body(Span(_unsafeElements: bytes.assumingMemoryBound(to: Float.self)))
            }
        }
        try decoder.receive(into: received, from: client, over: communicator)
        communicator.unpriced { received.withSpan(body) }
    }

    /// The bytes of the message that `encode` made for `vector`.
    func message(for vector: Vector, seat: Int) -> UnsafeRawBufferPointer {
        unsafe codec == nil ? UnsafeRawBufferPointer(vector.floats) : encoders[seat].message(of: 0)
    }

    /// Decodes an uploaded message, and passes its vector to `body`.
    func open(_ message: UnsafeRawBufferPointer, _ body: (Span<Float>) -> Void) throws {
        guard let decoder else {
            return unsafe body(Span(_unsafeElements: message.assumingMemoryBound(to: Float.self)))
        }
        try unsafe decoder.decode(message, into: received)
        received.withSpan(body)
    }
}

extension Communicator {
    /// Posts `vector` to `peer`. With `isReadInPlace`, the message is charged at full length but carries no data.
    func post(_ vector: Vector, to peer: Int, isReadInPlace: Bool) throws(FabricError) {
        if isReadInPlace { return try unsafe send(byteCount: 4 * vector.count, to: peer) { _ in } }
        _ = try post(vector, to: peer)
    }
}
