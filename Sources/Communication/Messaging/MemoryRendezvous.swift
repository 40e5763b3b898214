internal import CPlatformShims
internal import Platform
internal import Synchronization

/// A barrier at which each rank publishes ("shows") a piece of its memory, by its address or as a short copy.
///
/// Each rank has two slots and alternates between them. A slot holds a phase number and the address or the copy.
/// Every rank reads the slots of all others, so one round is enough. That takes N^2 transfers of cache lines, so
/// large groups of ranks use a `TreeRendezvous` instead.
///
/// A rank advances its phase when it shows memory, and again when it has finished with the others' memory. Ranks that
/// exchange copies skip the second phase. That is safe: a slot is overwritten only two phases later, and every rank
/// reads it before it enters the phase in between.
///
/// A waiting rank never reads its own slot. Other cores have taken those cache lines, and fetching them back would
/// take as long as the wait itself.
///
/// This is only a view. The fabric owns the memory, which outlives the view. There is no reference count, because all
/// ranks would write to it.
@safe public struct MemoryRendezvous: @unchecked Sendable {
    // Sendable: only the rank itself writes to its slot, before it releases the phase. The others read the slot after
    // they have acquired the phase.

    /// The maximum number of bytes that a rank can show as a copy.
    package static let mostBytes = 2_048
    /// A slot begins with four words: the phase at byte 0, the memory's address at 8, its length at 16, and
    /// `endsBefore`, the step before which the rank stops, at 24. The copy follows them.
    private static let headBytes = 32
    /// The size of a slot, rounded up to a multiple of 128 bytes, which is a pair of cache lines.
    private static let slotBytes = (headBytes + mostBytes + 127) & ~127

    /// A rank's private state, on cache lines of its own.
    @unsafe private struct State {
        let rank: Int
        let count: Int
        let slots: UnsafeMutableRawPointer
        let sleepers: RankSleepers
        let signals: FailureSignals
        /// If present, the ranks synchronise through this tree and do not use the slots.
        let tree: TreeRendezvous?
        /// The rank's current phase. It selects which of each rank's two slots is read.
        var phase: UInt64 = 0
        /// The memory that the rank shows.
        var memory = unsafe UnsafeMutableRawBufferPointer(start: nil, count: 0)
        /// The address that `memory(of:)` returned last. It serves as a prediction of the next address, because with
        /// two ranks the peer usually shows the same memory again.
        var lastAddress: UInt = 0
    }

    private let state: UnsafeMutablePointer<State>
    private var rank: Int { unsafe state.pointee.rank }
    private var count: Int { unsafe state.pointee.count }

    var tree: TreeRendezvous? { unsafe state.pointee.tree }

    /// The number of zeroed bytes that the rendezvous needs. Each rank has its private state, and either two slots or
    /// its part of the tree.
    package static func byteCount(ranks: Int) -> Int { (sharedBytes + stateBytes) * ranks }
    private static let sharedBytes = max(2 * slotBytes, TreeRendezvous.bytesPerRank)
    private static let stateBytes = (unsafe MemoryLayout<State>.size + 127) & ~127

    /// The view that `rank` has of `memory`, which `count` ranks share.
    package init(
        seenBy rank: Int, of count: Int, memory: UnsafeMutableRawPointer, sleepers: RankSleepers,
        signals: FailureSignals, byTree: Bool = false
    ) {
        let tree = unsafe TreeRendezvous(rank: rank, count: count, memory: memory, sleepers: sleepers, signals: signals)
        unsafe state = (memory + Self.sharedBytes * count + Self.stateBytes * rank).assumingMemoryBound(to: State.self)
        unsafe state.initialize(
            to: State(
                rank: rank, count: count, slots: memory, sleepers: sleepers, signals: signals,
                tree: byTree ? tree : nil))
    }

    /// The slot that `rank` uses in `phase`: its first in even phases, and its second in odd ones.
    private func slot(_ rank: Int, _ phase: UInt64) -> UnsafeMutableRawPointer {
        unsafe state.pointee.slots + Self.slotBytes &* (2 &* rank &+ Int(truncatingIfNeeded: phase & 1))
    }

    /// The rank's `Communicator.endsBefore`.
    private func publishedEndsBefore(_ slot: UnsafeMutableRawPointer) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (slot + 24).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The latest phase that the rank has published in this slot.
    private func publishedPhase(_ slot: UnsafeMutableRawPointer) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe slot.assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The memory that `rank` shows. Valid until this rank calls `finish`.
    package func memory(of rank: Int) -> UnsafeMutableRawBufferPointer {
        if let tree { return unsafe tree.shown(by: rank).pointee }
        if rank == self.rank { return unsafe state.pointee.memory }
        let slot = unsafe slot(rank, state.pointee.phase)
        let shownAddress = unsafe slot.load(fromByteOffset: 8, as: UInt.self)
        // Always equals `shownAddress`, but lets the processor speculate on the last address.
        let address = unsafe relaxed_foreseen(shownAddress, state.pointee.lastAddress)
        unsafe state.pointee.lastAddress = address
        return unsafe UnsafeMutableRawBufferPointer(
            start: UnsafeMutableRawPointer(bitPattern: address), count: slot.load(fromByteOffset: 16, as: Int.self))
    }

    /// The copied bytes of `rank`. Valid until this rank shows something again.
    func bytes(of rank: Int) -> UnsafeRawPointer {
        unsafe UnsafeRawPointer(slot(rank, state.pointee.phase) + Self.headBytes)
    }

    /// The number of bytes that `rank` shows.
    func byteCount(of rank: Int) -> Int {
        if let tree { return unsafe tree.shown(by: rank).pointee.count }
        return unsafe rank == self.rank
            ? state.pointee.memory.count : slot(rank, state.pointee.phase).load(fromByteOffset: 16, as: Int.self)
    }

    /// How a rendezvous ended.
    package enum Outcome: Equatable {
        /// All ranks came and showed the same number of bytes.
        case all
        /// All ranks came, but some showed another number of bytes.
        case differs
        /// The given rank will never arrive, according to `isLost`.
        case misses(Int)
    }

    /// Shows `memory`, by its address or as a copy of its bytes, and waits until all other ranks have shown theirs.
    ///
    /// Lowers `endsBefore` to the smallest value of all ranks. `isLost` says whether a rank will never come. By default
    /// the fabric's failure signals decide that. They are read only while a rank is missing.
    @inline(__always) package func show(
        _ memory: UnsafeMutableRawBufferPointer, asBytes: Bool, endsBefore: inout UInt64,
        or isLost: ((Int) -> Bool)? = nil
    ) -> Outcome {
        if tree != nil { return unsafe meetByTree(memory, summing: false, endsBefore: &endsBefore) }
        unsafe state.pointee.memory = memory
        let phase = beginPhase()
        let ownSlot = unsafe slot(rank, phase)
        if asBytes { unsafe (ownSlot + Self.headBytes).copyMemory(from: memory.baseAddress!, byteCount: memory.count) }
        unsafe ownSlot.storeBytes(of: UInt(bitPattern: memory.baseAddress), toByteOffset: 8, as: UInt.self)
        unsafe ownSlot.storeBytes(of: memory.count, toByteOffset: 16, as: Int.self)
        // Relaxed: released with the phase.
        unsafe publishedEndsBefore(ownSlot).pointee.store(endsBefore, ordering: .relaxed)
        if let missing = meet(phase, or: isLost) { return .misses(missing) }
        var lengthsDiffer = false
        for other in 0..<count where other != rank {
            let slot = unsafe slot(other, phase)
            endsBefore = unsafe min(endsBefore, publishedEndsBefore(slot).pointee.load(ordering: .relaxed))
            let otherByteCount = unsafe slot.load(fromByteOffset: 16, as: Int.self)
            if otherByteCount != memory.count { lengthsDiffer = true }
        }
        return lengthsDiffer ? .differs : .all
    }

    /// See `TreeRendezvous.meet`.
    @inline(never) func meetByTree(_ memory: UnsafeMutableRawBufferPointer, summing: Bool, endsBefore: inout UInt64)
        -> Outcome
    {
        unsafe tree!.meet(beginPhase(), showing: memory, summing: summing, endsBefore: &endsBefore)
    }

    /// Waits for this rank's group at a level of the `RankTree`. All ranks must make the same calls. Requires
    /// `Communicator.synchronisesByTree`.
    @inline(never) package func waitForGroup(level: Int) { tree!.wait(beginPhase(), level: level) }

    /// Tells the other ranks that this one has finished with their memory, and waits until all have finished. This
    /// cannot hang, because all ranks have arrived at the rendezvous.
    package func finish() {
        if tree != nil { return waitForGroup(level: RankTree.top(count)) }
        _ = meet(beginPhase()) { _ in false }
    }

    private func beginPhase() -> UInt64 {
        let phase = unsafe state.pointee.phase &+ 1
        unsafe state.pointee.phase = phase
        return phase
    }

    /// Publishes that this rank has reached `phase`, and waits until all others have. Returns nil on success, or else a
    /// rank that will never arrive.
    @inline(__always) private func meet(_ phase: UInt64, or isLost: ((Int) -> Bool)?) -> Int? {
        let rank = rank
        let count = count
        // Releases what this rank shows or has written: pairs with the acquire in `hasArrived`.
        unsafe publishedPhase(slot(rank, phase)).pointee.store(phase, ordering: .releasing)
        // Orders the store above before the checks below, so that no wake-up is lost. A rank wakes the sleepers only
        // after it has seen all ranks arrive. With this fence, the last rank to arrive sees every rank that is already
        // asleep. Any other rank sees that all have arrived, and does not go to sleep.
        unsafe state.pointee.sleepers.order.afterChange()
        var hasWaited = false
        for other in 0..<count where other != rank && !hasArrived(other, phase) {
            hasWaited = true
            if unsafe !state.pointee.sleepers.spinBriefly(rank, until: { hasArrived(other, phase) }) {
                return keepWaiting(phase, firstMissing: other, or: isLost)
            }
        }
        // With two ranks, a rank that had to wait need not wake its peer: the peer arrived later, so it is not asleep.
        if count > 2 || !hasWaited { unsafe state.pointee.sleepers.wakeAll() }
        return nil
    }

    /// The slow path of `meet`: keeps spinning, then yields and sleeps. Its result is that of `meet`.
    @inline(never) private func keepWaiting(_ phase: UInt64, firstMissing: Int, or isLost: ((Int) -> Bool)?) -> Int? {
        let rank = rank
        let count = count
        let sleepers = unsafe state.pointee.sleepers
        let isLost = unsafe isLost ?? state.pointee.signals.isLost
        var awaited = firstMissing
        func allHaveArrived() -> Bool {
            while awaited < count && (awaited == rank || hasArrived(awaited, phase)) { awaited += 1 }
            return awaited == count
        }
        /// Whether the wait is over: all ranks have arrived, or the awaited rank never will. That rank may have arrived
        /// and left since the last check, so its phase is checked again.
        func isWaitOver() -> Bool {
            while !allHaveArrived() {
                if !isLost(awaited) { return false }
                if !hasArrived(awaited, phase) { return true }
            }
            return true
        }
        sleepers.keepWaiting(rank, for: .anything, until: isWaitOver)
        if awaited < count { return awaited }
        sleepers.wakeAll()
        return nil
    }

    /// Whether the other rank has reached `phase`. Acquires that rank's writes: pairs with the release in `meet`.
    ///
    /// The test is `>=`, because the other rank may already be ahead. The other rank overwrites its slot two phases
    /// later, but only after this rank has reached the phase in between.
    private func hasArrived(_ rank: Int, _ phase: UInt64) -> Bool {
        unsafe publishedPhase(slot(rank, phase)).pointee.load(ordering: .acquiring) >= phase
    }
}
