internal import Synchronization

/// A dissemination barrier of ceil(log2 N) rounds: in round k, rank r signals rank r + 2^k and waits for rank r - 2^k
/// (mod N). No two ranks write to the same cache line, and with two ranks the barrier costs one line transfer each way.
///
/// Like `MemoryRendezvous`, this is only a view. The fabric owns the memory, which outlives the view.
@safe struct DisseminationBarrier: @unchecked Sendable {
    // Sendable: each flag has one writer and one reader, and only a rank itself uses its epoch.

    private let count: Int
    private let rounds: Int
    private let base: UnsafeMutableRawPointer
    private let sleepers: RankSleepers

    private static func rounds(_ count: Int) -> Int {
        var rounds = 0
        while 1 << rounds < count { rounds += 1 }
        return rounds
    }

    /// The number of zeroed bytes that the barrier needs. Each rank has a line of 128 bytes for its epoch, which counts
    /// its barriers, and then one line for its flag in each round.
    static func byteCount(ranks: Int) -> Int { ranks * (rounds(ranks) + 1) * 128 }

    init(count: Int, memory: UnsafeMutableRawPointer, sleepers: RankSleepers) {
        self.count = count
        self.sleepers = sleepers
        rounds = Self.rounds(count)
        unsafe base = memory
    }

    private func line(_ rank: Int, _ index: Int) -> UnsafeMutableRawPointer {
        unsafe base + (rank * (rounds + 1) + index) * 128
    }

    private func flag(of rank: Int, _ round: Int) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe line(rank, round + 1).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The `endsBefore` of the peer that signals `rank` in this round. It follows the flag in the same cache line.
    private func stopRequest(for rank: Int, _ round: Int) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (line(rank, round + 1) + 8).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// Waits until all ranks have arrived, and returns nil. If `isLost` reports that an awaited rank will never arrive,
    /// returns that rank instead.
    ///
    /// Lowers `endsBefore`, the step before which a rank stops, to the smallest value of all ranks.
    func wait(rank: Int, endsBefore: inout UInt64, or isLost: (_ awaited: Int) -> Bool) -> Int? {
        // A flag holds the epoch of its latest signal, so it needs no reset.
        let epoch = unsafe line(rank, 0).assumingMemoryBound(to: UInt64.self)
        unsafe epoch.pointee += 1
        let currentEpoch = unsafe epoch.pointee
        for round in 0..<rounds {
            let peer = (rank + (1 << round)) % count
            // Relaxed: the store of the flag below releases this value. This rank may lower the value again in the next
            // barrier before the peer has read it, which does no harm.
            unsafe stopRequest(for: peer, round).pointee.store(endsBefore, ordering: .relaxed)
            // Releases this rank's writes, and those that it has acquired from other ranks: pairs with the peer's
            // acquiring load below.
            unsafe flag(of: peer, round).pointee.store(currentEpoch, ordering: .releasing)
            sleepers.wake(peer, from: .message(from: rank))

            let awaited = (rank + count - (1 << round)) % count
            let flag = unsafe flag(of: rank, round)
            // Acquires what the awaited rank released: pairs with the release above.
            if unsafe flag.pointee.load(ordering: .acquiring) < currentEpoch {
                sleepers.wait(rank, for: .message(from: awaited)) {
                    unsafe flag.pointee.load(ordering: .acquiring) >= currentEpoch || isLost(awaited)
                }
                if unsafe flag.pointee.load(ordering: .acquiring) < currentEpoch { return awaited }
            }
            endsBefore = unsafe min(endsBefore, stopRequest(for: rank, round).pointee.load(ordering: .relaxed))
        }
        return nil
    }
}
