internal import Platform

/// One rank's messages through shared memory. It has a `Mailbox` for each peer.
///
/// This type wraps a pointer instead of being a class. A message takes only 40 ns, and reference counting would double
/// that. The creator must call `deallocate`. The fabric owns everything that this type refers to.
@safe struct NativeMessages {
    @unsafe private struct State {
        let rank: Int
        /// The mailbox for each peer; nil until it is used, because most ranks have only a few peers.
        let mailboxes: UnsafeMutableBufferPointer<UnsafeMutablePointer<Mailbox>?>
        let sleepers: RankSleepers
        let signals: FailureSignals
        let barrier: DisseminationBarrier
        let time: RunTime
        let fabric: Unmanaged<Fabric>
        /// The peers that may still be reading memory that this rank has posted. The list has room for all peers, so
        /// posting never allocates.
        let lentPeers: UnsafeMutablePointer<Int>
        var lentPeerCount = 0
        /// The step before which this rank stops. Every message carries it, and a received one may lower it.
        var endsBefore = UInt64.max
        /// The index at which `firstToArrive` began its last search.
        var searchStart = 0
    }

    private let state: UnsafeMutablePointer<State>

    init(fabric: Fabric, rank: Int) {
        unsafe state = .allocate(capacity: 1)
        unsafe state.initialize(
            to: State(
                rank: rank, mailboxes: .allocate(capacity: fabric.count), sleepers: fabric.sleepers,
                signals: fabric.failure.signals, barrier: fabric.barrier, time: fabric.gate.time,
                fabric: .passUnretained(fabric), lentPeers: .allocate(capacity: fabric.count)))
        unsafe state.pointee.mailboxes.initialize(repeating: nil)
    }

    func deallocate() {
        for peer in unsafe state.pointee.mailboxes.indices {
            unsafe state.pointee.mailboxes[peer]?.deinitialize(count: 1).deallocate()
        }
        unsafe state.pointee.mailboxes.deallocate()
        unsafe state.pointee.lentPeers.deallocate()
        unsafe state.deallocate()
    }

    private var rank: Int { unsafe state.pointee.rank }
    private var sleepers: RankSleepers { unsafe state.pointee.sleepers }
    private var signals: FailureSignals { unsafe state.pointee.signals }
    private var lentPeers: UnsafeMutablePointer<Int> { unsafe state.pointee.lentPeers }

    var endsBefore: UInt64 {
        get { unsafe state.pointee.endsBefore }
        nonmutating set { unsafe state.pointee.endsBefore = newValue }
    }

    /// Seconds of real time since an arbitrary zero, pauses excluded.
    var now: Double { unsafe Double(state.pointee.time.nanoseconds) / 1e9 }

    func barrier() throws(FabricError) {
        let missing = unsafe state.pointee.barrier.wait(rank: rank, endsBefore: &state.pointee.endsBefore) {
            signals.isLost($0)
        }
        if let missing { throw lost(missing) }
    }

    @inline(__always) func mailbox(for peer: Int) -> UnsafeMutablePointer<Mailbox> {
        unsafe state.pointee.mailboxes[peer] ?? connect(to: peer)
    }

    /// Nil if `peer` is no rank, or if its mailbox has not been used yet.
    @inline(__always) func connectedMailbox(for peer: Int) -> UnsafeMutablePointer<Mailbox>? {
        let mailboxes = unsafe state.pointee.mailboxes
        return unsafe UInt(bitPattern: peer) < UInt(bitPattern: mailboxes.count) ? mailboxes[peer] : nil
    }

    @inline(never) private func connect(to peer: Int) -> UnsafeMutablePointer<Mailbox> {
        // Rounds up to whole pairs of cache lines, 128 bytes each, so that no other thread writes to them.
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: (MemoryLayout<Mailbox>.size + 127) & ~127, alignment: 128)
        let mailbox = unsafe memory.bindMemory(to: Mailbox.self, capacity: 1)
        unsafe state.pointee.fabric._withUnsafeGuaranteedRef {
            unsafe mailbox.initialize(to: Mailbox(of: rank, to: peer, in: $0))
        }
        unsafe state.pointee.mailboxes[peer] = mailbox
        return unsafe mailbox
    }

    // MARK: The sender's side

    /// Sends the bytes. A short message is copied. For a long one this rank lends its memory: the peer reads the bytes
    /// in place, so they must not change until `complete` has returned.
    @inline(__always)
    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        let mailbox = unsafe mailbox(for: peer)
        unsafe try mailbox.pointee.awaitFreeSlot()
        if unsafe bytes.count <= MailboxSlots.inlineBytes {
            unsafe mailbox.pointee.sendInline(byteCount: bytes.count, endsBefore: endsBefore) {
                unsafe $0.copyMemory(from: bytes)
            }
            return .copied(to: peer)
        }
        let number = unsafe mailbox.pointee.nextNumber
        // `lastLent` is nil exactly if the peer is not in `lentPeers` yet.
        if unsafe mailbox.pointee.lastLent == nil {
            unsafe lentPeers[state.pointee.lentPeerCount] = peer
            unsafe state.pointee.lentPeerCount += 1
        }
        unsafe mailbox.pointee.lastLent = number
        unsafe mailbox.pointee.sendAddress(bytes, endsBefore: endsBefore)
        return Communicator.Posted(peer: peer, number: number)
    }

    /// Whether a peer may still be reading this rank's memory.
    var hasLent: Bool { unsafe state.pointee.lentPeerCount > 0 }

    @inline(__always) func complete(_ posted: Communicator.Posted) throws(FabricError) {
        if let number = posted.number { unsafe try mailbox(for: posted.peer).pointee.complete(number) }
    }

    func completeAll() throws(FabricError) {
        while hasLent {
            let mailbox = unsafe mailbox(for: lentPeers[state.pointee.lentPeerCount - 1])
            // The peer reads messages in order, so all are complete when the last one is.
            if let number = unsafe mailbox.pointee.lastLent { unsafe try mailbox.pointee.complete(number) }
            unsafe mailbox.pointee.lastLent = nil
            unsafe state.pointee.lentPeerCount -= 1
        }
    }

    /// After a failure: waits until no peer reads posted memory any more.
    func awaitReaders() {
        while hasLent {
            unsafe state.pointee.lentPeerCount -= 1
            let peer = unsafe lentPeers[state.pointee.lentPeerCount]
            let mailbox = unsafe mailbox(for: peer)
            guard let number = unsafe mailbox.pointee.lastLent.take() else { continue }
            func isRead() -> Bool { unsafe mailbox.pointee.isComplete(number) || signals.hasLeft(peer) }
            if !isRead() { sleepers.wait(rank, for: .reading(by: peer), until: isRead) }
        }
    }

    // MARK: The receiver's side

    /// Waits for the next message from `peer`, and returns its bytes without consuming it.
    @inline(__always) func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        let mailbox = unsafe mailbox(for: peer)
        unsafe try mailbox.pointee.awaitMessage()
        return unsafe mailbox.pointee.open(endsBefore: &state.pointee.endsBefore)
    }

    /// Whether the mailbox for `peer` holds an unread message.
    func hasQueuedMessage(from peer: Int) -> Bool { unsafe mailbox(for: peer).pointee.canReceive }

    func hasArrived(from peer: Int) throws(FabricError) -> Bool {
        if hasQueuedMessage(from: peer) { return true }
        // Check again: the peer may have sent a message and left since the first check.
        if signals.isLost(peer), !hasQueuedMessage(from: peer) { throw lost(peer) }
        return false
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        // Rotates the start of the search, so that busy peers cannot starve the others.
        let start = unsafe (state.pointee.searchStart + 1) % peers.count
        unsafe state.pointee.searchStart = start
        func find() -> Int? {
            for offset in peers.indices {
                let peer = peers[(start + offset) % peers.count]
                if hasQueuedMessage(from: peer) { return peer }
            }
            return nil
        }
        if let peer = find() { return peer }
        sleepers.wait(rank, for: .anything) { find() != nil || signals.isOver || peers.allSatisfy(signals.hasLeft) }
        guard let peer = find() else { throw lost(peers[0]) }
        return peer
    }

    private func lost(_ peer: Int) -> FabricError {
        unsafe state.pointee.fabric.takeUnretainedValue().failure.error(of: rank, awaiting: peer)
    }
}
