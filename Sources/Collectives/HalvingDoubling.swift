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

internal import Kernels
public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all, in 2 ceil(log2 N) rounds.
    ///
    /// All ranks must pass vectors of the same length. The order of summation depends only on the rank and the element.
    public func halvingDoublingAllReduce(_ vector: FloatVector) throws {
        guard count > 1 else { return }
        let isPaired = count.nonzeroBitCount == 1
        let rounds = Int.bitWidth - (count - 1).leadingZeroBitCount
        for round in 1...rounds {
            let (kept, given) = shares(round)
            let to = isPaired ? rank ^ kept : right(by: kept)
            let from = isPaired ? to : left(by: kept)
            let first = isPaired ? rank & ~(kept - 1) : rank
            try unsafe hand(vector, from: isPaired ? to & ~(kept - 1) : to, length: given, to: to)
            try unsafe take(vector, from: first, length: given, sentBy: from, adding: true)
        }
        // Waits until the peers have read the posted chunks, because the next rounds overwrite them.
        try completeAll()
        for round in (1...rounds).reversed() {
            let (kept, given) = shares(round)
            let to = isPaired ? rank ^ kept : left(by: kept)
            let from = isPaired ? to : right(by: kept)
            try unsafe hand(vector, from: isPaired ? rank & ~(kept - 1) : rank, length: given, to: to)
            try unsafe take(
                vector, from: isPaired ? from & ~(kept - 1) : from, length: given, sentBy: from, adding: false)
        }
        try completeAll()
    }

    /// The number of chunks that a rank keeps in a round, and the number that it sends.
    private func shares(_ round: Int) -> (kept: Int, given: Int) {
        let kept = (count - 1) >> round + 1
        return (kept, (count - 1) >> (round - 1) + 1 - kept)
    }

    /// Sends `length` chunks starting at chunk `start`, wrapping around after the last chunk. Contiguous chunks are
    /// sent without a copy.
    private func hand(_ vector: FloatVector, from start: Int, length: Int, to peer: Int) throws {
        let (head, tail) = unsafe vector.cyclicChunks(start, length, of: count)
        if tail.isEmpty {
            try unsafe lend(head, to: peer)
            return
        }
        try unsafe send(byteCount: 4 * (head.count + tail.count), to: peer) { bytes in
            unsafe bytes.copyMemory(from: UnsafeRawBufferPointer(head))
            unsafe UnsafeMutableRawBufferPointer(rebasing: bytes[(4 * head.count)...])
                .copyMemory(from: UnsafeRawBufferPointer(tail))
        }
    }

    /// Receives `length` chunks starting at chunk `start`, and adds them to the vector or copies them into it.
    private func take(
        _ vector: FloatVector, from start: Int, length: Int, sentBy peer: Int, adding: Bool
    ) throws(FabricError) {
        let (head, tail) = unsafe vector.cyclicChunks(start, length, of: count)
        try unsafe receive(byteCount: 4 * (head.count + tail.count), from: peer) { bytes in
            unsafe head.take(bytes.baseAddress, adding: adding)
            unsafe tail.take(bytes.baseAddress.map { unsafe $0 + 4 * head.count }, adding: adding)
        }
    }
}

extension FloatVector {
    /// Divides the vector into `owners` chunks and returns `length` of them, starting at `start`. If they wrap around,
    /// `head` is the part up to the end of the vector and `tail` is the rest.
    fileprivate func cyclicChunks(
        _ start: Int, _ length: Int, of owners: Int
    ) -> (head: FloatVector, tail: FloatVector) {
        func chunks(_ range: Range<Int>) -> FloatVector {
            unsafe FloatVector(
                rebasing: self[count * range.lowerBound / owners..<count * range.upperBound / owners])
        }
        let end = start + length
        return unsafe (chunks(start..<Swift.min(end, owners)), chunks(0..<Swift.max(0, end - owners)))
    }
}
