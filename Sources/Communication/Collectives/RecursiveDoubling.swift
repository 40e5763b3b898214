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
        try unsafe FloatPayload(vector, self).amongPowerOfTwoRanks { position in
            // The rounds alternate between two buffers, because the peer reads `own` while this rank writes `sum`. The
            // last sum ends up in `vector`.
            var own = unsafe vector
            var sum = try unsafe scratch(byteCount: 4 * vector.count).bindMemory(to: Float.self)
            var previousSend: Posted?
            for round in 0..<position.rounds {
                let peer = position.peer(inRound: round)
                // An odd number of swaps would leave the result in the scratch buffer. A copy and a swap prevent that.
                let needsExtraSwap = round == position.rounds - 1 && !position.rounds.isMultiple(of: 2)
                if needsExtraSwap, let target = sum.baseAddress, vector.count > 0 {
                    // The previous round's peer may still be reading the buffer that the copy overwrites.
                    if let previousSend { try complete(previousSend) }
                    unpriced { unsafe copy(into: target, from: own.baseAddress!, count: vector.count) }
                    unsafe swap(&own, &sum)
                }
                let posted = try unsafe lend(own, to: peer)
                // `sum` is the buffer that was sent in the previous round.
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

/// A rank's index among the 2^`rounds` ranks that take part. Each other rank has handed its vector to a neighbour.
struct DoublingPosition {
    let index: Int
    let rounds: Int
    /// The number of ranks that take no part in the rounds.
    let idleCount: Int

    /// The rank whose index differs from this one in bit `round`.
    func peer(inRound round: Int) -> Int {
        let other = index ^ (1 << round)
        // The first indices belong to the odd ranks, whose even neighbours sit out.
        return other < idleCount ? 2 * other + 1 : other + idleCount
    }

    /// The number of the partial sum that this rank has after a round. The sums are the nodes of a binary tree, and are
    /// numbered as in a heap: this rank's own vector is the leaf 2^rounds + index, and each round goes up one level.
    func sumNumber(afterRound round: Int) -> Int { ((1 << rounds) | index) >> (round + 1) }
}

extension ExactPayload {
    /// Calls `exchange` on the ranks that take part in the rounds. The others send their vectors, and receive the sum.
    func amongPowerOfTwoRanks(_ exchange: (DoublingPosition) throws -> Void) throws {
        let rank = communicator.rank
        let count = communicator.count
        let rounds = Int.bitWidth - 1 - count.leadingZeroBitCount  // floor(log2 N)
        let idleCount = count - (1 << rounds)
        // The first 2 * idleCount ranks form pairs. In each, the even rank sits out and the odd one acts for both.
        if rank >= 2 * idleCount {
            return try exchange(DoublingPosition(index: rank - idleCount, rounds: rounds, idleCount: idleCount))
        }
        if rank.isMultiple(of: 2) {
            _ = try post(whole, to: rank + 1)
            try communicator.completeAll()
            return try receive(whole, from: rank + 1, adding: false)
        }
        try receive(whole, from: rank - 1, adding: true)
        try exchange(DoublingPosition(index: rank / 2, rounds: rounds, idleCount: idleCount))
        _ = try post(whole, to: rank - 1)
        try communicator.completeAll()
    }
}
