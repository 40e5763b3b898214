// Averages vectors by a plain AllReduce of 16-bit floats. The thread of one rank uses an instance.
//
// A rank divides its vector by N, so that the sum cannot overflow unless a term does, and encodes it once. The AllReduce
// then works within that message, and the rank decodes the result. Messages have no header. As in a plain AllReduce, a
// modelled clock does not charge the additions.

internal import Compression
internal import Kernels
internal import Messaging

/// The 16-bit floats of one rank. Messages are copies, so the floats may change as soon as they are sent.
@safe private final class HalfPayload: ExactPayload {
    typealias Failure = FabricError

    let communicator: Communicator
    private(set) var hasOverflowed = false
    private let halves: UnsafeMutableRawBufferPointer
    private let adder: HalfAdder
    private let seed, step: UInt64

    /// The sites of the draws for a rank's own additions, and for those that ranks repeat. Site 0 encodes the terms.
    private static let sites = (own: 1, alike: 2)

    init(
        _ halves: UnsafeMutableRawBufferPointer, _ adder: HalfAdder, seed: UInt64, step: UInt64,
        _ communicator: Communicator
    ) {
        unsafe self.halves = halves
        self.adder = adder
        self.seed = seed
        self.step = step
        self.communicator = communicator
        adder.round(with: CompressedAverage.draw(seed: seed, rank: communicator.rank, site: Self.sites.own, step: step))
    }

    var elements: Int { unsafe halves.count / 2 }

    func pack(_ chunk: Chunk) {}
    func unpack(_ chunk: Chunk, as arrival: Arrival) {}

    func post(_ chunk: Chunk, to peer: Int) throws(FabricError) -> Communicator.Posted {
        try send(chunk.range, and: 0..<0, to: peer)
        return .copied(to: peer)
    }

    func receive(_ chunk: Chunk, from peer: Int, as arrival: Arrival, releasing: Bool) throws(FabricError) {
        try receive(chunk.range, and: 0..<0, from: peer, adding: arrival == .term)
    }

    func send(_ head: Range<Int>, and tail: Range<Int>, to peer: Int) throws(FabricError) {
        try unsafe communicator.send(byteCount: 2 * (head.count + tail.count), to: peer) { message in
            guard let target = message.baseAddress else { return }
            unsafe target.copyMemory(from: start(of: head), byteCount: 2 * head.count)
            unsafe (target + 2 * head.count).copyMemory(from: start(of: tail), byteCount: 2 * tail.count)
        }
    }

    func receive(_ head: Range<Int>, and tail: Range<Int>, from peer: Int, adding: Bool) throws(FabricError) {
        try unsafe communicator.receive(byteCount: 2 * (head.count + tail.count), from: peer) { message in
            guard let source = message.baseAddress else { return }
            unsafe take(source, into: head, adding: adding)
            unsafe take(source + 2 * head.count, into: tail, adding: adding)
        }
    }

    func addAlike(from peer: Int, number: Int) throws(FabricError) {
        adder.round(with: CompressedAverage.draw(seed: seed, rank: number, site: Self.sites.alike, step: step))
        try receive(whole, from: peer, adding: true)
    }

    private func start(of range: Range<Int>) -> UnsafeMutableRawPointer {
        unsafe halves.baseAddress! + 2 * range.lowerBound
    }

    private func take(_ source: UnsafeRawPointer, into range: Range<Int>, adding: Bool) {
        guard adding else { return unsafe start(of: range).copyMemory(from: source, byteCount: 2 * range.count) }
        if unsafe !adder.add(source, to: start(of: range), count: range.count) { hasOverflowed = true }
    }
}

extension CompressedAverage {
    func average(
        _ vector: FloatVector, _ iteration: Iteration, _ communicator: Communicator, with adder: HalfAdder,
        over sum: SumCollective
    ) throws {
        func decode() throws {
            try code(elements, communicator) { () throws(CodecError) in
                try unsafe sites.codec(of: 0).decode(messages[0], scale: nil, into: vector)
            }
        }
        try code(elements, communicator) { () throws(CodecError) in
            if let floats = vector.baseAddress { unsafe scale(floats, by: share, count: elements) }
            try unsafe encode(vector, at: 0, step: iteration.step)
        }
        if case .flat(.direct) = sum {
            // Without messages, only the terms are rounded.
            try decode()
            return try unsafe sum.sum(vector, over: communicator)
        }
        func overflow() -> CodecError {
            halfRange?.hasOverflowed = true
            return .tooLarge
        }
        guard let terms = try? unsafe adder.terms(of: messages.space(0)) else { throw overflow() }
        let payload = unsafe HalfPayload(terms, adder, seed: seed, step: iteration.step, communicator)
        try sum.run(payload)
        if payload.hasOverflowed { throw overflow() }
        try decode()
    }
}
