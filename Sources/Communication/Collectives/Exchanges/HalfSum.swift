// Averages vectors by a plain AllReduce of 16-bit floats. The thread of one rank uses an instance.
//
// A rank divides its vector by N, so that the sum cannot overflow unless a term does, and encodes it once. The
// AllReduce then works within that message, and the rank decodes the result. Messages have no header. As in a plain
// AllReduce, a modelled clock does not charge the additions.
//
// With `fp16`, each rank's floats have a scale of their own, so a message begins with its sender's exponent. The
// receiver adopts the larger of the two exponents. Every complete sum therefore has the largest exponent of all ranks.
// A modelled clock treats these two bytes like the length of the message, and does not charge them.

internal import Compression
internal import Kernels
internal import Messaging

/// The 16-bit floats of one rank. Messages are copies, so the floats may change as soon as they are sent.
/// A message has the floats of the range `head`, and those of `tail` if it wraps around the end of the vector.
@safe private final class HalfPayload: ExactPayload {
    typealias Failure = FabricError

    let communicator: Communicator
    private(set) var hasOverflowed = false
    /// The exponent, if the format has one, and then the floats.
    private let body: UnsafeMutableRawBufferPointer
    private let adder: HalfAdder
    private let seed, step: UInt64

    /// The site numbers that select the random draws of stochastic rounding: `own` for additions that only this rank
    /// computes, and `alike` for those that several ranks compute and must round alike. Site 0 encodes the terms.
    private static let sites = (own: 1, alike: 2)

    init(
        _ body: UnsafeMutableRawBufferPointer, _ adder: HalfAdder, seed: UInt64, step: UInt64,
        _ communicator: Communicator
    ) {
        unsafe self.body = body
        self.adder = adder
        self.seed = seed
        self.step = step
        self.communicator = communicator
        adder.round(with: CompressedAverage.draw(seed: seed, rank: communicator.rank, site: Self.sites.own, step: step))
    }

    var elements: Int { (unsafe body.count - adder.exponentBytes) / 2 }

    func send(_ head: Range<Int>, and tail: Range<Int>, to peer: Int) throws(FabricError) {
        let bytes = 2 * (head.count + tail.count)
        try unsafe communicator.send(byteCount: adder.exponentBytes + bytes, pricedAs: bytes, to: peer) { message in
            guard let messageStart = message.baseAddress else { return }
            unsafe messageStart.copyMemory(from: body.baseAddress!, byteCount: adder.exponentBytes)
            let target = unsafe messageStart + adder.exponentBytes
            unsafe target.copyMemory(from: start(of: head), byteCount: 2 * head.count)
            unsafe (target + 2 * head.count).copyMemory(from: start(of: tail), byteCount: 2 * tail.count)
        }
    }

    func receive(_ head: Range<Int>, and tail: Range<Int>, from peer: Int, adding: Bool) throws(FabricError) {
        let bytes = 2 * (head.count + tail.count)
        try unsafe communicator.receive(byteCount: adder.exponentBytes + bytes, from: peer) { message in
            guard let messageStart = message.baseAddress else { return }
            let ownExponent = unsafe adder.exponent(of: body.baseAddress!)
            let sourceExponent = unsafe adder.exponent(of: messageStart)
            let commonExponent = max(ownExponent, sourceExponent)
            let shifts = (own: ownExponent - commonExponent, source: sourceExponent - commonExponent)
            let source = unsafe messageStart + adder.exponentBytes
            unsafe take(source, into: head, shifts, adding: adding)
            unsafe take(source + 2 * head.count, into: tail, shifts, adding: adding)
            // Rescales the elements that the message did not cover. A tail always begins at element 0.
            rescale(tail.count..<head.lowerBound, by: shifts.own)
            rescale(head.upperBound..<elements, by: shifts.own)
            unsafe adder.setExponent(commonExponent, of: body.baseAddress!)
        }
        communicator.countReceived(adder.exponentBytes + bytes, as: bytes)
    }

    func addAlike(from peer: Int, number: Int) throws(FabricError) {
        adder.round(with: CompressedAverage.draw(seed: seed, rank: number, site: Self.sites.alike, step: step))
        try receive(whole, from: peer, adding: true)
    }

    private func start(of range: Range<Int>) -> UnsafeMutableRawPointer {
        unsafe body.baseAddress! + adder.exponentBytes + 2 * range.lowerBound
    }

    /// Adds received floats to `range`, or copies them there. `shifts` bring both to the common exponent.
    private func take(
        _ source: UnsafeRawPointer, into range: Range<Int>, _ shifts: (own: Int, source: Int), adding: Bool
    ) {
        let target = unsafe start(of: range)
        guard adding else {
            unsafe target.copyMemory(from: source, byteCount: 2 * range.count)
            return rescale(range, by: shifts.source)
        }
        let fits = unsafe adder.add(
            source, shiftedBy: shifts.source, to: target, shiftedBy: shifts.own, count: range.count)
        if !fits { hasOverflowed = true }
    }

    /// Multiplies elements by 2^`shift`. The shift is at most 0, so the result cannot overflow.
    private func rescale(_ range: Range<Int>, by shift: Int) {
        guard shift < 0 else { return }
        _ = unsafe adder.add(nil, shiftedBy: 0, to: start(of: range), shiftedBy: shift, count: range.count)
    }
}

extension CompressedAverage {
    /// Replaces `vector` by the mean of all workers' vectors. `sum` adds them as 16-bit floats, in `messages[0]`.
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
            // A dedicated server, rank N, has no term. What its vector held before must not decide the exponent.
            if rank >= workers { unsafe vector.update(repeating: 0) }
            if let floats = vector.baseAddress { unsafe scale(floats, by: share, count: elements) }
            try unsafe encode(vector, at: 0, step: iteration.step)
        }
        if case .flat(.direct) = sum {
            // `direct` adds float32 in shared memory, so only the terms are rounded to 16 bits.
            try decode()
            return try unsafe sum.sum(vector, over: communicator)
        }
        let body = unsafe adder.body(of: messages.space(0))
        let payload = unsafe HalfPayload(body, adder, seed: seed, step: iteration.step, communicator)
        try sum.run(payload)
        if payload.hasOverflowed { throw CodecError.tooLarge }
        try decode()
    }
}
