// Carries the changes of clients to the server, through a codec if the run has one. The threads of both use this code.

internal import Collectives
internal import Compression
internal import Messaging
internal import Platform

/// The way of the clients' vectors to the server. Each client that trains has a seat, with buffers for its messages.
///
/// The codec is that of the run. Without one, changes of models on sparse rows are sent without their zeros.
final class Uplink: @unchecked Sendable {
    // Sendable: one client at a time has a seat, and only the server uses `serverEnd` and `received`.

    private let codec: CodecConfiguration?
    /// Whether the codec is biased, so that each client keeps what its messages have lost.
    private let hasFeedback: Bool
    private let seatEnds: [CompressedUpload]
    private let serverEnd: CompressedUpload?
    private let received: Vector
    private let elements: Int
    private let parts: Int
    private let ranksPerProcess: Int?
    /// Whether plain vectors stay with their senders. The virtual clock would copy each, which takes as long as a small gradient.
    let readsInPlace: Bool

    /// An uplink for `seats` clients at a time, each of which sends `parts` vectors.
    init(for run: RunPlan, seats: Int, parts: Int = 1) throws(InputError) {
        let (options, d) = (run.options, run.problem.parameterCount)
        let skipsZeros = run.problem.hasSparseGradients && !options.exchange.sendsZeros
        let named = skipsZeros ? try run.codec(default: "nonzeros") : options.exchange.codec
        let codec = try named.flatMap(run.layered) ?? named
        let hasFeedback = try options.exchange.codec?.makeCodec(count: d).isUnbiased == false
        self.codec = codec
        self.hasFeedback = hasFeedback
        self.parts = parts
        elements = d
        readsInPlace = run.ranksTakeTurns
        ranksPerProcess = options.clock.processes?.ranksPerProcess
        func end(_ number: Int, slots: Int) throws(InputError) -> CompressedUpload? {
            guard let codec else { return nil }
            return try CompressedUpload(
                codec: codec, hasFeedback: hasFeedback, elements: d, slots: slots, number: number, seed: options.seed,
                codecTime: options.clock.codecTime)
        }
        seatEnds = try (0..<seats).map { seat throws(InputError) in try end(seat, slots: parts) }.compactMap(\.self)
        serverEnd = try end(seats, slots: 0)
        received = try Vector(count: codec == nil ? 0 : d)
    }

    /// Describes the messages, which the switch model has no program for.
    var exchange: ExchangeShape {
        var shape = ExchangeShape(name: "server", bytes: 4 * elements)
        shape.codec = codec?.description
        return shape
    }

    /// Lets the run count what is encoded, and returns the residual that `worker` keeps; nil if it needs none.
    func join(_ worker: RankWorker) throws(InputError) -> Vector? {
        worker.coded = worker.isServer ? serverEnd : worker.rank < seatEnds.count ? seatEnds[worker.rank] : nil
        if let ranksPerProcess, !worker.isServer {
            // Each process has all seats, and its first client counts for them.
            worker.earlierCoded = worker.rank.isMultiple(of: ranksPerProcess) ? seatEnds : []
            worker.coded = worker.earlierCoded.popLast()
        }
        return hasFeedback && !worker.isServer ? try Vector(count: elements) : nil
    }

    /// Makes the message for `vector`, and returns its size. `round` must differ between the rounds of a seat.
    @discardableResult
    func encode(
        _ vector: Vector, residual: Vector?, seat: Int, part: Int = 0, round: UInt64, over communicator: Communicator
    ) throws -> Int {
        guard codec != nil else { return 4 * elements }
        let draw = round * UInt64(parts) + UInt64(part)
        try seatEnds[seat].encode(vector, residual: residual, into: part, draw: draw, over: communicator)
        return seatEnds[seat].byteCount(of: part)
    }

    /// Replaces `vector`, which was just encoded, by what the server will get.
    func decodeOwn(_ vector: Vector, seat: Int, part: Int = 0, over communicator: Communicator) throws {
        if codec != nil { try seatEnds[seat].decode(part, into: vector, over: communicator) }
    }

    /// Posts the message that was made for `vector`. Neither may change until the server has read it.
    func post(_ vector: Vector, seat: Int, part: Int, to server: Int, over communicator: Communicator) throws {
        if codec != nil { return try seatEnds[seat].post(part, to: server, over: communicator) }
        try communicator.post(vector, to: server, isReadInPlace: readsInPlace)
    }

    /// Waits for the next vector of `client`, and passes it to `body`. `own` is that vector in its seat.
    func receive(_ own: Vector, from client: Int, over communicator: Communicator, _ body: (Span<Float>) -> Void) throws
    {
        guard let serverEnd else {
            return try unsafe communicator.receive(byteCount: 4 * elements, from: client) { bytes in
                if readsInPlace { return own.withSpan(body) }
                unsafe body(Span(_unsafeElements: bytes.assumingMemoryBound(to: Float.self)))
            }
        }
        try serverEnd.receive(into: received, from: client, over: communicator)
        communicator.unpriced { received.withSpan(body) }
    }

    /// The message that was made for `vector`.
    func message(for vector: Vector, seat: Int) -> UnsafeRawBufferPointer {
        unsafe codec == nil ? UnsafeRawBufferPointer(vector.floats) : seatEnds[seat].message(of: 0)
    }

    /// Passes the vector in such a message to `body`.
    func open(_ message: UnsafeRawBufferPointer, _ body: (Span<Float>) -> Void) throws {
        guard let serverEnd else {
            return unsafe body(Span(_unsafeElements: message.assumingMemoryBound(to: Float.self)))
        }
        try unsafe serverEnd.decode(message, into: received)
        received.withSpan(body)
    }
}

extension Communicator {
    /// With `isReadInPlace`, the message has the vector's length but not its floats.
    func post(_ vector: Vector, to peer: Int, isReadInPlace: Bool) throws(FabricError) {
        if isReadInPlace { return try unsafe send(byteCount: 4 * vector.count, to: peer) { _ in } }
        _ = try post(vector, to: peer)
    }
}
