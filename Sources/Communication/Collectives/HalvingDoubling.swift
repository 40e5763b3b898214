// AllReduce by recursive halving, followed by the same rounds backwards (section 5 of the book).
//
// With N ranks and d elements, chunk c has the elements d c / N ..< d (c + 1) / N. There are ceil(log2 N) halving
// rounds, counted from 1. Let m = ceil(N / 2^k) in round k. Rank n keeps the m chunks that start at chunk n (mod N). It
// sends its other chunks to rank n + m, and adds the chunks that it gets from rank n - m (J. L. Träff, "Optimal,
// Non-pipelined Reduce-scatter and Allreduce Algorithms", 2024). So for any N, a rank sends 2 ceil(log2 N) messages,
// which total 2 (N - 1) / N times the vector.
//
// If N is a power of two, ranks exchange chunks in pairs instead. Rank n then keeps the m chunks that start at n
// rounded down to a multiple of m. So the chunks of a message are always contiguous.

public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all, in 2 ceil(log2 N) rounds.
    ///
    /// All ranks must pass vectors of the same length. The order of summation depends only on the rank and the element.
    public func halvingDoublingAllReduce(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).halveAndDouble()
    }
}

extension ExactPayload {
    func halveAndDouble() throws(FabricError) {
        let rank = communicator.rank
        let count = communicator.count
        guard count > 1 else { return }
        // With pairs, `kept` is a power of two, and `x & ~(kept - 1)` rounds x down to a multiple of it.
        let isPaired = count.nonzeroBitCount == 1
        let rounds = Int.bitWidth - (count - 1).leadingZeroBitCount  // ceil(log2 N)
        // Halving: each message goes to the rank that keeps its chunks, which adds them.
        for round in 1...rounds {
            let (kept, sent) = chunkCounts(inRound: round)
            let target = isPaired ? rank ^ kept : communicator.right(by: kept)
            let source = isPaired ? target : communicator.left(by: kept)
            let targetStart = isPaired ? target & ~(kept - 1) : target
            try sendChunks(sent, startingAt: targetStart, to: target)
            let ownStart = isPaired ? rank & ~(kept - 1) : rank
            try receiveChunks(sent, startingAt: ownStart, from: source, adding: true)
        }
        // Waits until the peers have read the posted chunks, because the next rounds overwrite them.
        try communicator.completeAll()
        // Doubling: the same chunks travel back as finished sums.
        for round in (1...rounds).reversed() {
            let (kept, sent) = chunkCounts(inRound: round)
            let target = isPaired ? rank ^ kept : communicator.left(by: kept)
            let source = isPaired ? target : communicator.right(by: kept)
            let ownStart = isPaired ? rank & ~(kept - 1) : rank
            try sendChunks(sent, startingAt: ownStart, to: target)
            let sourceStart = isPaired ? source & ~(kept - 1) : source
            try receiveChunks(sent, startingAt: sourceStart, from: source, adding: false)
        }
        try communicator.completeAll()
    }

    /// The number of chunks that a rank keeps in a round, ceil(N / 2^round), and the number that it sends.
    private func chunkCounts(inRound round: Int) -> (kept: Int, sent: Int) {
        let kept = ((communicator.count - 1) >> round) + 1
        let keptBefore = ((communicator.count - 1) >> (round - 1)) + 1
        return (kept, keptBefore - kept)
    }

    private func sendChunks(_ length: Int, startingAt start: Int, to peer: Int) throws(FabricError) {
        let (head, tail) = cyclicChunks(length, from: start)
        try send(head, and: tail, to: peer)
    }

    private func receiveChunks(_ length: Int, startingAt start: Int, from peer: Int, adding: Bool) throws(FabricError) {
        let (head, tail) = cyclicChunks(length, from: start)
        try receive(head, and: tail, from: peer, adding: adding)
    }

    /// The elements of `length` chunks, starting at `start`. If they wrap around, `head` is the part up to the end of
    /// the vector and `tail` is the rest.
    private func cyclicChunks(_ length: Int, from start: Int) -> (head: Range<Int>, tail: Range<Int>) {
        let end = start + length
        let count = communicator.count
        return (elements(ofChunks: start..<min(end, count)), elements(ofChunks: 0..<max(0, end - count)))
    }
}
