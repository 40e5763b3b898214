internal import Kernels
internal import Messaging

/// Elements of a vector that travel as one message.
struct Chunk {
    let range: Range<Int>
    /// Which residual and codec state are used to compress this chunk (see `CompressionSites`). Uncompressed payloads
    /// ignore it.
    let site: Int
}

/// What the receiver does with a message.
enum Arrival {
    /// The message is the first term of a sum.
    case firstTerm
    /// The message is added to the sum.
    case term
    /// The message is the final result.
    case result
    /// The message is the final result, and the receiver forwards it to another rank.
    case passedResult

    var isTerm: Bool { self == .firstTerm || self == .term }
}

/// The data that a collective sends: plain floats, or floats that a codec compresses.
///
/// Each collective is written once, as a function over this protocol. The compiler specialises it for each payload.
protocol Payload {
    associatedtype Failure: Error

    var communicator: Communicator { get }
    var elements: Int { get }
    /// Prepares a chunk of this rank for sending. With a codec, this encodes it.
    func pack(_ chunk: Chunk) throws(Failure)
    /// Sends a chunk that was packed, or received as `passedResult`.
    func post(_ chunk: Chunk, to peer: Int) throws(Failure) -> Communicator.Posted
    /// Receives a message from `peer` into a chunk. Without `releasing`, the caller must call `Communicator.release`.
    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws(Failure)
    /// Applies this rank's own packed message to the chunk, so that the rank gets the same values as its receivers.
    func unpack(_ chunk: Chunk, as arrival: Arrival) throws(Failure)
}

extension Payload {
    func chunk(_ index: Int, of chunkCount: Int) -> Chunk {
        Chunk(range: start(ofChunk: index, of: chunkCount)..<start(ofChunk: index + 1, of: chunkCount), site: index)
    }

    @inline(__always) func start(ofChunk index: Int, of chunkCount: Int) -> Int { elements * index / chunkCount }

    var whole: Chunk { Chunk(range: 0..<elements, site: 0) }
}

/// A payload that loses nothing, so that packing and unpacking do not change it. Every collective can sum it.
protocol ExactPayload: Payload where Failure == FabricError {
    /// Sends the elements of two ranges as one message. They must not change until `completeAll` has returned. `tail`
    /// is empty unless the message wraps around the end of the vector.
    func send(_ head: Range<Int>, and tail: Range<Int>, to peer: Int) throws(FabricError)
    /// Receives such a message, and adds it to those elements or copies it there.
    func receive(_ head: Range<Int>, and tail: Range<Int>, from peer: Int, adding: Bool) throws(FabricError)
    /// Adds the whole vector of `peer`, in a sum that several ranks compute. They all pass the same `number`, so that
    /// stochastic rounding gives them the same bits. Each such sum of an exchange has its own number.
    func addAlike(from peer: Int, number: Int) throws(FabricError)
}

extension ExactPayload {
    func pack(_ chunk: Chunk) {}
    func unpack(_ chunk: Chunk, as arrival: Arrival) {}

    /// By default, a chunk travels as a copy.
    func post(_ chunk: Chunk, to peer: Int) throws(FabricError) -> Communicator.Posted {
        try send(chunk.range, and: 0..<0, to: peer)
        return .copied(to: peer)
    }

    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws(FabricError) {
        try receive(chunk.range, and: 0..<0, from: peer, adding: arrival == .term)
    }

    func addAlike(from peer: Int, number: Int) throws(FabricError) { try receive(whole, from: peer, adding: true) }

    func receive(_ chunk: Chunk, from peer: Int, adding: Bool) throws(FabricError) {
        try receive(chunk, from: peer, as: adding ? .term : .result, releasing: true)
    }

    /// The elements of some adjacent chunks, if there is a chunk for each rank.
    func elements(ofChunks chunks: Range<Int>) -> Range<Int> {
        elements * chunks.lowerBound / communicator.count..<elements * chunks.upperBound / communicator.count
    }
}

/// Plain floats. The receiver reads them in the sender's memory, unless the message is so small that it travels in the
/// mailbox.
///
/// A posted chunk must not change until `completeAll` has returned.
@safe struct FloatPayload: ExactPayload {
    typealias Failure = FabricError

    let vector: FloatVector
    let communicator: Communicator

    init(_ vector: FloatVector, _ communicator: Communicator) {
        unsafe self.vector = vector
        self.communicator = communicator
    }

    var elements: Int { unsafe vector.count }

    private func floats(_ range: Range<Int>) -> FloatVector { unsafe FloatVector(rebasing: vector[range]) }

    func post(_ chunk: Chunk, to peer: Int) throws(FabricError) -> Communicator.Posted {
        try unsafe communicator.lend(floats(chunk.range), to: peer)
    }

    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws(FabricError) {
        try unsafe communicator.receive(
            into: floats(chunk.range), adding: arrival == .term, from: peer, releasing: releasing)
    }

    func send(_ head: Range<Int>, and tail: Range<Int>, to peer: Int) throws(FabricError) {
        if tail.isEmpty {
            try unsafe communicator.lend(floats(head), to: peer)
            return
        }
        try unsafe communicator.send(byteCount: 4 * (head.count + tail.count), to: peer) {
            unsafe vector.copy(head, and: tail, to: $0)
        }
    }

    func receive(_ head: Range<Int>, and tail: Range<Int>, from peer: Int, adding: Bool) throws(FabricError) {
        try unsafe communicator.receive(byteCount: 4 * (head.count + tail.count), from: peer) {
            unsafe vector.take(head, and: tail, from: $0, adding: adding)
        }
    }
}

/// A float32 vector in the caller's memory.
public typealias FloatVector = UnsafeMutableBufferPointer<Float>

extension Communicator {
    /// Posts `vector` to `peer`, which may read it in place. It must not change until `completeAll` has returned.
    @discardableResult
    func lend(_ vector: FloatVector, to peer: Int) throws(FabricError) -> Posted {
        try unsafe post(UnsafeRawBufferPointer(vector), to: peer)
    }

    /// Adds the vector that `peer` sends to `vector`, or copies it there.
    func receive(
        into vector: FloatVector, adding: Bool, from peer: Int, releasing: Bool = true
    ) throws(FabricError) {
        // Offers the vector as the receive buffer, which saves a copy across processes. Only long messages can be
        // received that way, so short ones skip the call.
        let mayArriveInPlace = !adding && vector.count > 512
        if mayArriveInPlace { unsafe expect(UnsafeMutableRawBufferPointer(vector), from: peer) }
        try unsafe receive(byteCount: 4 * vector.count, from: peer, releasing: releasing) { bytes in
            unsafe vector.take(bytes.baseAddress, adding: adding)
        }
    }

    /// The rank `distance` places to the right on the ring. `distance` is at most N.
    func right(by distance: Int = 1) -> Int { rank + distance < count ? rank + distance : rank + distance - count }

    /// The rank `distance` places to the left on the ring. `distance` is at most N.
    func left(by distance: Int = 1) -> Int { rank >= distance ? rank - distance : rank + count - distance }
}

extension FloatVector {
    /// Writes the floats of two ranges to a message.
    @inline(__always) func copy(_ head: Range<Int>, and tail: Range<Int>, to message: UnsafeMutableRawBufferPointer) {
        unsafe message.copyMemory(from: UnsafeRawBufferPointer(FloatVector(rebasing: self[head])))
        unsafe UnsafeMutableRawBufferPointer(rebasing: message[(4 * head.count)...])
            .copyMemory(from: UnsafeRawBufferPointer(FloatVector(rebasing: self[tail])))
    }

    /// Adds such a message to the floats of its ranges, or copies it there.
    @inline(__always)
    func take(_ head: Range<Int>, and tail: Range<Int>, from message: UnsafeRawBufferPointer, adding: Bool) {
        let first = message.baseAddress
        unsafe FloatVector(rebasing: self[head]).take(first, adding: adding)
        unsafe FloatVector(rebasing: self[tail]).take(first.map { unsafe $0 + 4 * head.count }, adding: adding)
    }

    /// Adds `count` floats from `source` to this vector, or copies them into it. `source` may be nil if the vector is
    /// empty. It may also be the vector itself, if a message has arrived in place.
    @inline(__always) func take(_ source: UnsafeRawPointer?, adding: Bool) {
        guard count > 0, let target = baseAddress, let source = unsafe source?.assumingMemoryBound(to: Float.self)
        else { return }
        if adding {
            unsafe Kernels.add(into: target, from: source, count: count)
        } else if unsafe source != UnsafePointer(target) {
            unsafe Kernels.copy(into: target, from: source, count: count)
        }
    }
}
