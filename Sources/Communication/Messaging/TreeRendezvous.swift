internal import Kernels
internal import Platform
internal import Synchronization

/// One rank's part in a rendezvous: a barrier at which each rank publishes ("shows") a piece of its memory.
///
/// The ranks form nested groups (`RankTree`), each led by its first rank. The leader of a group collects a report from
/// each subgroup, and reports to its own leader. The root's answer then travels back down. A rank polls at most seven
/// others at a time, and most of them share its cache.
///
/// Each rank has one buffer for its report and one for its answer. It overwrites the report only after it has received
/// the answer, and the answer only after all its subgroups have reported again.
///
/// This is only a view. The fabric owns the memory, which outlives the view.
@safe struct TreeRendezvous {
    /// The header of a report or an answer. A report describes one group, and an answer describes all ranks. Floats may
    /// follow the header.
    private struct Header: ~Copyable {
        /// The number of the rendezvous. It is stored last.
        let phase: Atomic<UInt64>
        /// The earliest step before which one of these ranks must stop (`Communicator.endsBefore`).
        var endsBefore: UInt64
        /// The number of bytes that each rank shows. If the ranks disagree, it is `unequalByteCounts`.
        var byteCount: Int
    }

    private static var unequalByteCounts: Int { -1 }
    /// The header has its own cache line, because other ranks poll it while the floats are being written.
    private static var headerBytes: Int { 64 }
    /// The size of a report or an answer, rounded up to whole pairs of cache lines.
    private static var bufferBytes: Int { (headerBytes + MemoryRendezvous.mostBytes + 127) & ~127 }
    /// Each rank has a report, an answer, and two cache lines for the address and length of the memory that it shows.
    static var bytesPerRank: Int { 2 * bufferBytes + 128 }

    private let rank: Int
    private let count: Int
    private let base: UnsafeMutableRawPointer
    private let sleepers: RankSleepers
    private let signals: FailureSignals

    init(rank: Int, count: Int, memory: UnsafeMutableRawPointer, sleepers: RankSleepers, signals: FailureSignals) {
        self.rank = rank
        self.count = count
        self.sleepers = sleepers
        self.signals = signals
        unsafe base = memory
    }

    private func report(_ rank: Int) -> UnsafeMutablePointer<Header> {
        unsafe (base + Self.bytesPerRank &* rank).assumingMemoryBound(to: Header.self)
    }

    private func answer(_ rank: Int) -> UnsafeMutablePointer<Header> {
        unsafe (base + Self.bytesPerRank &* rank + Self.bufferBytes).assumingMemoryBound(to: Header.self)
    }

    private func floats(_ header: UnsafeMutablePointer<Header>) -> UnsafeMutablePointer<Float> {
        unsafe (UnsafeMutableRawPointer(header) + Self.headerBytes).assumingMemoryBound(to: Float.self)
    }

    /// The address and length of the memory that `rank` shows. They are written only when they change, so that readers
    /// can keep them in their caches.
    func shown(by rank: Int) -> UnsafeMutablePointer<UnsafeMutableRawBufferPointer> {
        unsafe (base + Self.bytesPerRank &* rank + 2 * Self.bufferBytes)
            .assumingMemoryBound(to: UnsafeMutableRawBufferPointer.self)
    }

    /// Shows `memory` to the other ranks, and waits for all of them. `phase` is the number of this rendezvous. Lowers
    /// `endsBefore` to the smallest value of all ranks.
    ///
    /// With `summing`, it also replaces the floats in `memory` by their sums over all ranks. `memory` must then be at
    /// most `MemoryRendezvous.mostBytes` long.
    func meet(
        _ phase: UInt64, showing memory: UnsafeMutableRawBufferPointer, summing: Bool, endsBefore: inout UInt64
    ) -> MemoryRendezvous.Outcome {
        let shownBefore = unsafe shown(by: rank).pointee
        if unsafe shownBefore.baseAddress != memory.baseAddress || shownBefore.count != memory.count {
            unsafe shown(by: rank).pointee = memory
        }
        let sums = unsafe summing ? memory.baseAddress?.assumingMemoryBound(to: Float.self) : nil
        var byteCount = memory.count
        /// Combines a report (`adding`) or the answer with what this rank has so far.
        func read(_ header: UnsafeMutablePointer<Header>, adding: Bool) {
            endsBefore = unsafe min(endsBefore, header.pointee.endsBefore)
            if unsafe header.pointee.byteCount != byteCount { byteCount = Self.unequalByteCounts }
            guard let sums = unsafe sums, byteCount > 0 else { return }
            if adding {
                unsafe add(into: sums, from: floats(header), count: byteCount / 4)
            } else {
                unsafe copy(into: sums, from: floats(header), count: byteCount / 4)
            }
        }
        func write(_ header: UnsafeMutablePointer<Header>) {
            if let sums = unsafe sums, byteCount > 0 {
                unsafe copy(into: floats(header), from: sums, count: byteCount / 4)
            }
            unsafe header.pointee.endsBefore = endsBefore
            unsafe header.pointee.byteCount = byteCount
        }
        let missing = unsafe pass(phase, upTo: RankTree.top(count), isLost: signals.isLost, read, write)
        if let missing { return .misses(missing) }
        return byteCount == Self.unequalByteCounts ? .differs : .all
    }

    /// Waits for the ranks in this rank's group at `level`. This cannot hang, because all of them arrived at the last
    /// `meet`.
    func wait(_ phase: UInt64, level: Int) {
        _ = unsafe pass(phase, upTo: level, isLost: { _ in false }, { _, _ in }, { _ in })
    }

    /// Passes reports up the tree to level `top`, and the answer back down. Returns nil on success, or else a rank that
    /// will never arrive.
    @inline(__always) private func pass(
        _ phase: UInt64, upTo top: Int, isLost: (Int) -> Bool,
        _ read: (UnsafeMutablePointer<Header>, _ adding: Bool) -> Void, _ write: (UnsafeMutablePointer<Header>) -> Void
    ) -> Int? {
        func publish(_ header: UnsafeMutablePointer<Header>) {
            unsafe write(header)
            // Releases this rank's writes, and those that it has acquired from other ranks: pairs with the acquire in
            // `awaitAll`.
            unsafe header.pointee.phase.store(phase, ordering: .releasing)
        }
        // The number of levels at which this rank leads its group. A leader's rank is a multiple of the group's full
        // size, `span`, which is a power of two.
        var ledLevels = 0
        while ledLevels < top && rank & (RankTree.span(ledLevels + 1) - 1) == 0 {
            ledLevels += 1
            if let missing = unsafe awaitAll(subgroupLeaders(ledLevels), phase, isLost, report) { return missing }
            for other in subgroupLeaders(ledLevels) { unsafe read(report(other), true) }
        }
        // Every rank except the root reports to its leader, and waits for the answer.
        if ledLevels < top {
            let leader = RankTree.group(of: rank, level: ledLevels + 1, count: count).lowerBound
            unsafe publish(report(rank))
            sleepers.wake(leader, from: .anything)
            let onlyLeader = stride(from: leader, to: leader + 1, by: 1)
            if let missing = unsafe awaitAll(onlyLeader, phase, isLost, answer) { return missing }
            unsafe read(answer(leader), false)
        }
        if ledLevels == 0 { return nil }
        unsafe publish(answer(rank))
        for level in (1...ledLevels).reversed() {
            for other in subgroupLeaders(level) { sleepers.wake(other, from: .anything) }
        }
        return nil
    }

    /// The leaders of the subgroups that report to this rank at `level`.
    @inline(__always) private func subgroupLeaders(_ level: Int) -> StrideTo<Int> {
        let step = RankTree.span(level - 1)
        return stride(from: rank + step, to: min(count, rank + RankTree.span(level)), by: step)
    }

    /// Waits until the headers of all `ranks` have reached `phase`. Returns nil on success, or else a rank that will
    /// never arrive.
    @inline(__always) private func awaitAll(
        _ ranks: StrideTo<Int>, _ phase: UInt64, _ isLost: (Int) -> Bool,
        _ header: (Int) -> UnsafeMutablePointer<Header>
    ) -> Int? {
        /// Acquires what the other rank has released: pairs with the store in `publish`.
        func hasArrived(_ other: Int) -> Bool { unsafe header(other).pointee.phase.load(ordering: .acquiring) >= phase }
        var missing: Int?
        func isOver() -> Bool {
            var isComplete = true
            // Reads all headers in each pass, so that the transfers of their cache lines overlap.
            for other in ranks where !hasArrived(other) {
                isComplete = false
                // The rank may have come and left since the first check.
                if isLost(other) && !hasArrived(other) { missing = missing ?? other }
            }
            return isComplete || missing != nil
        }
        if !isOver() { sleepers.wait(rank, for: .anything, until: isOver) }
        return missing
    }
}
