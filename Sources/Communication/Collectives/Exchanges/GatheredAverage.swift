// The `all-gather` average, which is also the natural average for sparse codecs. The thread of one rank uses this code.
//
// Each rank encodes its whole vector once, and gets the messages of all ranks unchanged. Then it adds the N decoded
// vectors in rank order, each times 1/N. So all ranks get the same bits, and there is no second compression error.
// A rank has one site, and one message slot for each rank.

internal import Compression
internal import Messaging

extension CompressedAverage {
    func gather(_ vector: FloatVector, _ iteration: Iteration, _ communicator: Communicator) throws {
        try code(elements, communicator) { () throws(CodecError) in
            try unsafe encode(vector, at: 0, step: iteration.step, into: rank)
        }
        try gatherMessages(over: communicator)
        let codec = sites.codec(of: 0, count: elements)
        try code(workers * elements, communicator) { () throws(CodecError) in
            try unsafe codec.decode(messages[0], scale: share, into: vector)
            for worker in 1..<workers { try unsafe codec.decode(messages[worker], adding: share, to: vector) }
        }
    }

    /// Fills the slots of the other ranks with their messages.
    func gatherMessages(over communicator: Communicator) throws {
        if case .gathered(isDoubling: true) = scheme { return try gatherByDoubling(over: communicator) }
        // As in the second half of a ring AllReduce, a rank passes on what it has received last.
        let codec = sites.codec(of: 0, count: elements)
        for round in 0..<workers - 1 {
            try unsafe communicator.post(messages[communicator.left(by: round)], to: communicator.right())
            try unsafe receive(by: codec, from: communicator.left(), communicator, releasing: true) { bytes in
                unsafe messages.store(bytes, in: communicator.left(by: round + 1))
                return nil
            }
        }
    }

    /// The all-gather of Bruck et al. (1997). A rank that has the messages of m ranks, its own and those to its left,
    /// sends them m places to the right. Each is preceded by its length, which a modelled clock does not charge.
    private func gatherByDoubling(over communicator: Communicator) throws {
        let lengthBytes = MemoryLayout<Int>.size
        for held in sequence(first: 1, next: { 2 * $0 }).prefix(while: { $0 < workers }) {
            let sent = (0..<min(held, workers - held)).map { communicator.left(by: $0) }
            let bytes = sent.reduce(0) { unsafe $0 + messages[$1].count }
            try unsafe communicator.send(
                byteCount: bytes + sent.count * lengthBytes, pricedAs: bytes, to: communicator.right(by: held)
            ) { bundle in
                var offset = 0
                for slot in sent {
                    let message = unsafe messages[slot]
                    unsafe bundle.storeBytes(of: message.count, toByteOffset: offset, as: Int.self)
                    offset += lengthBytes
                    unsafe UnsafeMutableRawBufferPointer(rebasing: bundle[offset...]).copyMemory(from: message)
                    offset += message.count
                }
            }
            try unsafe communicator.receive(from: communicator.left(by: held)) { bundle in
                var offset = 0
                for distance in held..<held + sent.count {
                    let length = unsafe bundle.loadUnaligned(fromByteOffset: offset, as: Int.self)
                    offset += lengthBytes + length
                    let message = unsafe UnsafeRawBufferPointer(rebasing: bundle[offset - length..<offset])
                    unsafe messages.store(message, in: communicator.left(by: distance))
                }
                communicator.countReceived(offset, as: offset - sent.count * lengthBytes)
            }
        }
    }
}
