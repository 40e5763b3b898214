// AllReduce by exchanges between ranks whose numbers differ in one bit (section 5 of the book).
//
// There are floor(log2 N) rounds, and in each a rank sends its whole vector. If N exceeds a power of two by m, the
// first m even ranks sit out. Each of them sends its vector to the next rank before the rounds, and gets the sum back
// afterwards.

internal import Kernels
public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all. In each round a rank exchanges its whole vector with another
    /// one.
    ///
    /// All ranks must call it with the same number of elements. They all get the same bits, since a + b = b + a.
    public func recursiveDoublingAllReduce(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).folded { position in
            // The rounds alternate between two buffers, because the peer reads `own` while this rank writes `sum`. The
            // last sum ends up in `vector`.
            var own = unsafe vector
            var sum = try unsafe scratch(byteCount: 4 * vector.count).bindMemory(to: Float.self)
            var previousSend: Posted?
            for round in 0..<position.bits {
                let peer = position.peer(inRound: round)
                // After an odd number of swaps, the result would lie in the scratch buffer. One more swap prevents that.
                let needsExtraSwap = round == position.bits - 1 && !position.bits.isMultiple(of: 2)
                if needsExtraSwap, let target = sum.baseAddress, vector.count > 0 {
                    // The previous round's peer may still be reading the buffer that the copy overwrites.
                    if let previousSend { try complete(previousSend) }
                    unpriced { unsafe copy(into: target, from: own.baseAddress!, count: vector.count) }
                    unsafe swap(&own, &sum)
                }
                let posted = try unsafe lend(own, to: peer)
                if let previousSend { try complete(previousSend) }
                try unsafe receiveSum(of: own, into: sum, from: peer)
                previousSend = posted
                unsafe swap(&own, &sum)
            }
            try completeAll()
        }
    }

    /// sum = vector + the vector that `peer` sends.
    private func receiveSum(of vector: FloatVector, into sum: FloatVector, from peer: Int) throws(FabricError) {
        try unsafe receive(byteCount: 4 * vector.count, from: peer) { bytes in
            guard let target = sum.baseAddress, vector.count > 0 else { return }
            unsafe add(
                into: target, vector.baseAddress!, bytes.baseAddress!.assumingMemoryBound(to: Float.self),
                count: vector.count)
        }
    }
}

/// A rank's index among the 2^bits ranks that take part in the rounds. Each of the other ranks has handed its vector to
/// a neighbour.
struct DoublingPosition {
    let index: Int
    let bits: Int
    /// The number of ranks that take no part in the rounds.
    let foldedCount: Int

    /// The rank whose index differs from this one in bit `round`.
    func peer(inRound round: Int) -> Int {
        let other = index ^ 1 << round
        return other < foldedCount ? 2 * other + 1 : other + foldedCount
    }

    /// The number of the partial sum that this rank has after a round. The sums are the nodes of a binary tree, and are
    /// numbered as in a heap.
    func sum(ofRound round: Int) -> Int { (1 << bits | index) >> (round + 1) }
}

extension ExactPayload {
    /// Calls `exchange` on the ranks that take part in the rounds. The others send their vectors, and receive the sum.
    func folded(_ exchange: (DoublingPosition) throws -> Void) throws {
        let rank = communicator.rank
        let count = communicator.count
        let bits = Int.bitWidth - 1 - count.leadingZeroBitCount
        let foldedCount = count - 1 << bits
        if rank >= 2 * foldedCount {
            return try exchange(DoublingPosition(index: rank - foldedCount, bits: bits, foldedCount: foldedCount))
        }
        if rank.isMultiple(of: 2) {
            _ = try post(whole, to: rank + 1)
            try communicator.completeAll()
            return try receive(whole, from: rank + 1, adding: false)
        }
        try receive(whole, from: rank - 1, adding: true)
        try exchange(DoublingPosition(index: rank / 2, bits: bits, foldedCount: foldedCount))
        _ = try post(whole, to: rank - 1)
        try communicator.completeAll()
    }
}
