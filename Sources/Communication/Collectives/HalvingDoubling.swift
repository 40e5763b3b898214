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
        let rounds = Int.bitWidth - (count - 1).leadingZeroBitCount
        for round in 1...rounds {
            let (kept, given) = shares(round)
            let to = isPaired ? rank ^ kept : communicator.right(by: kept)
            let from = isPaired ? to : communicator.left(by: kept)
            try sendChunks(given, from: isPaired ? to & ~(kept - 1) : to, to: to)
            try receiveChunks(given, from: isPaired ? rank & ~(kept - 1) : rank, sentBy: from, adding: true)
        }
        // Waits until the peers have read the posted chunks, because the next rounds overwrite them.
        try communicator.completeAll()
        for round in (1...rounds).reversed() {
            let (kept, given) = shares(round)
            let to = isPaired ? rank ^ kept : communicator.left(by: kept)
            let from = isPaired ? to : communicator.right(by: kept)
            try sendChunks(given, from: isPaired ? rank & ~(kept - 1) : rank, to: to)
            try receiveChunks(given, from: isPaired ? from & ~(kept - 1) : from, sentBy: from, adding: false)
        }
        try communicator.completeAll()
    }

    /// The number of chunks that a rank keeps in a round, and the number that it sends.
    private func shares(_ round: Int) -> (kept: Int, given: Int) {
        let kept = (communicator.count - 1) >> round + 1
        return (kept, (communicator.count - 1) >> (round - 1) + 1 - kept)
    }

    /// Sends `length` chunks starting at chunk `start`.
    private func sendChunks(_ length: Int, from start: Int, to peer: Int) throws(FabricError) {
        let (head, tail) = cyclicChunks(length, from: start)
        try send(head, and: tail, to: peer)
    }

    /// Receives `length` chunks starting at chunk `start`, and adds them to the vector or copies them into it.
    private func receiveChunks(_ length: Int, from start: Int, sentBy peer: Int, adding: Bool) throws(FabricError) {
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
