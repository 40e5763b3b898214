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

    /// Each message in a round's bundle is preceded by its length, which a modelled clock does not charge.
    private func gatherByDoubling(over communicator: Communicator) throws {
        let lengthBytes = MemoryLayout<Int>.size
        for number in 0..<DoublingRound.count(workers: workers) {
            let round = DoublingRound(number, workers: workers)
            let sent = round.sent(by: rank)
            let source = round.source(of: rank)
            let bytes = sent.reduce(0) { unsafe $0 + messages[$1].count }
            try unsafe communicator.send(
                byteCount: bytes + sent.count * lengthBytes, pricedAs: bytes, to: round.target(of: rank)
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
            try unsafe communicator.receive(from: source) { bundle in
                var offset = 0
                for slot in round.sent(by: source) {
                    let length = unsafe bundle.loadUnaligned(fromByteOffset: offset, as: Int.self)
                    offset += lengthBytes + length
                    let message = unsafe UnsafeRawBufferPointer(rebasing: bundle[offset - length..<offset])
                    unsafe messages.store(message, in: slot)
                }
                communicator.countReceived(offset, as: offset - sent.count * lengthBytes)
            }
        }
    }
}

/// A round of the all-gather of Bruck et al. (1997). A rank that has the messages of m ranks, its own and those to its
/// left, sends them m places to the right. If N is a power of two, ranks swap theirs in pairs, which keeps them in step.
struct DoublingRound {
    private let held, workers: Int
    private var isPaired: Bool { workers.nonzeroBitCount == 1 }

    /// ceil(log2 N).
    static func count(workers: Int) -> Int { Int.bitWidth - (workers - 1).leadingZeroBitCount }

    init(_ number: Int, workers: Int) {
        held = 1 << number
        self.workers = workers
    }

    var messageCount: Int { min(held, workers - held) }

    func target(of rank: Int) -> Int { isPaired ? rank ^ held : (rank + held) % workers }
    func source(of rank: Int) -> Int { isPaired ? rank ^ held : (rank + workers - held) % workers }

    /// The ranks whose messages `rank` sends.
    func sent(by rank: Int) -> [Int] {
        (0..<messageCount).map { isPaired ? rank ^ $0 : (rank + workers - $0) % workers }
    }
}
