internal import Platform

/// One rank's messages through shared memory. It uses a `Mailbox` to and from each peer, and sleeps when one is full or
/// empty.
///
/// This type wraps a pointer instead of being a class. A message takes only 40 ns, and reference counting would double
/// that. The creator must call `deallocate`. The fabric owns everything that this type refers to.
@safe struct NativeMessages {
    @unsafe private struct State {
        let rank: Int
        let mailboxes: MailboxTable
        let sleepers: RankSleepers
        let signals: FailureSignals
        let barrier: DisseminationBarrier
        let time: RunTime
        let failure: Unmanaged<FabricFailure>
        /// The peers that may still be reading memory that this rank has posted. The list has room for all peers, so
        /// posting never allocates.
        let lentPeers: UnsafeMutablePointer<Int>
        /// How often `peekSoon` looks again; 0 if the rank shares its core.
        let briefRounds: Int
        var lentPeerCount = 0
        var endsBefore = UInt64.max
        /// The index at which `firstToArrive` began its last search.
        var searchStart = 0
    }

    private let state: UnsafeMutablePointer<State>

    init(fabric: Fabric, rank: Int) {
        unsafe state = .allocate(capacity: 1)
        unsafe state.initialize(
            to: State(
                rank: rank, mailboxes: fabric.mailboxes, sleepers: fabric.sleepers, signals: fabric.failure.signals,
                barrier: fabric.barrier, time: fabric.gate.time, failure: Unmanaged.passUnretained(fabric.failure),
                lentPeers: .allocate(capacity: fabric.count),
                briefRounds: fabric.sleepers.spinning(of: rank) == .never ? 0 : Backoff.spinRounds))
    }

    func deallocate() {
        unsafe state.pointee.lentPeers.deallocate()
        unsafe state.deallocate()
    }

    private var rank: Int { unsafe state.pointee.rank }
    private var mailboxes: MailboxTable { unsafe state.pointee.mailboxes }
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

    // MARK: The sender's side

    @inline(__always)
    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        if unsafe bytes.count <= Mailbox.inlineBytes {
            try unsafe sendInline(byteCount: bytes.count, to: peer) { unsafe $0.copyMemory(from: bytes) }
            return .copied(to: peer)
        }
        let mailbox = unsafe mailbox(to: peer)
        if unsafe !mailbox.canSend { try unsafe waitToSend(mailbox, to: peer) }
        let number = unsafe mailbox.nextNumber
        if unsafe mailbox.markLent(number) {
            unsafe lentPeers[state.pointee.lentPeerCount] = peer
            unsafe state.pointee.lentPeerCount += 1
        }
        unsafe sendAddress(bytes, through: mailbox, to: peer)
        return Communicator.Posted(peer: peer, number: number)
    }

    /// The fast path of every short message: `fill` writes it into the mailbox's slot.
    @inline(__always) func sendInline(
        byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        let mailbox = unsafe mailbox(to: peer)
        if unsafe !mailbox.canSend { try unsafe waitToSend(mailbox, to: peer) }
        unsafe mailbox.sendInline(byteCount: byteCount, tidings(for: peer), fill)
        sleepers.wake(peer, from: .message(from: rank))
    }

    /// Like `sendInline`, but returns false at once if the message is too long or the mailbox is full.
    @inline(__always) func trySendInline(byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void)
        -> Bool
    {
        let mailbox = unsafe mailbox(to: peer)
        guard unsafe byteCount <= Mailbox.inlineBytes && mailbox.canSend else { return false }
        unsafe mailbox.sendInline(byteCount: byteCount, tidings(for: peer), fill)
        sleepers.wake(peer, from: .message(from: rank))
        return true
    }

    /// Sends the address of bytes through a mailbox that has a free slot.
    func sendAddress(_ bytes: UnsafeRawBufferPointer, through mailbox: Mailbox, to peer: Int) {
        unsafe mailbox.sendAddress(bytes, tidings(for: peer))
        sleepers.wake(peer, from: .message(from: rank))
    }

    @inline(__always) private func tidings(for peer: Int) -> Mailbox.Tidings {
        unsafe Mailbox.Tidings(endsBefore: endsBefore, releasedCount: mailbox(from: peer).ownReleasedCount)
    }

    @inline(__always) func complete(_ posted: Communicator.Posted) throws(FabricError) {
        guard let number = posted.number else { return }
        let mailbox = unsafe mailbox(to: posted.peer)
        if unsafe mailbox.isComplete(number) { return }
        try unsafe waitUntilComplete(mailbox, number, by: posted.peer)
    }

    func completeAll() throws(FabricError) {
        while unsafe state.pointee.lentPeerCount > 0 {
            let peer = unsafe lentPeers[state.pointee.lentPeerCount - 1]
            // The peer reads messages in order, so all are complete when the last one is.
            let mailbox = unsafe mailbox(to: peer)
            try complete(Communicator.Posted(peer: peer, number: unsafe mailbox.lastLent))
            unsafe mailbox.clearLent()
            unsafe state.pointee.lentPeerCount -= 1
        }
    }

    /// After a failure: waits until no peer reads posted memory any more.
    func awaitReaders() {
        while unsafe state.pointee.lentPeerCount > 0 {
            unsafe state.pointee.lentPeerCount -= 1
            let peer = unsafe lentPeers[state.pointee.lentPeerCount]
            let mailbox = unsafe mailbox(to: peer)
            let number = unsafe mailbox.lastLent
            func isRead() -> Bool { unsafe mailbox.isComplete(number) || signals.hasLeft(peer) }
            if !isRead() { sleepers.wait(rank, for: .reading(by: peer), until: isRead) }
            unsafe mailbox.clearLent()
        }
    }

    // MARK: The receiver's side

    @inline(__always) func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        let mailbox = unsafe mailbox(from: peer)
        if unsafe !mailbox.canReceive { try unsafe waitToReceive(mailbox, from: peer) }
        return unsafe open(mailbox, from: peer)
    }

    /// Like `peek`, but only spins briefly, and returns nil if no message has come by then.
    @inline(__always) func peekSoon(from peer: Int) -> UnsafeRawBufferPointer? {
        let mailbox = unsafe mailbox(from: peer)
        guard unsafe mailbox.awaitBriefly(rounds: state.pointee.briefRounds) else { return nil }
        return unsafe open(mailbox, from: peer)
    }

    /// Takes in the tidings of the message that has arrived, and returns its bytes.
    @inline(__always) private func open(_ mailbox: Mailbox, from peer: Int) -> UnsafeRawBufferPointer {
        let message = unsafe mailbox.peek()
        let tidings = unsafe message.tidings
        if tidings.endsBefore < endsBefore { endsBefore = tidings.endsBefore }
        // A mailbox that was never used stays untouched, and so takes no memory.
        if tidings.releasedCount > 0 { unsafe self.mailbox(to: peer).learn(releasedCount: tidings.releasedCount) }
        return unsafe message.bytes
    }

    @inline(__always) func finish(from peer: Int, releasing: Bool) {
        unsafe mailbox(from: peer).advance()
        if releasing { release(from: peer) }
    }

    @inline(__always) func release(from peer: Int) {
        unsafe mailbox(from: peer).release()
        sleepers.wake(peer, from: .reading(by: rank))
    }

    /// Whether the mailbox from `peer` holds an unread message.
    func hasQueuedMessage(from peer: Int) -> Bool { unsafe mailbox(from: peer).canReceive }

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

    // MARK: Waiting

    @inline(__always) func mailbox(to peer: Int) -> Mailbox { unsafe mailboxes.mailbox(from: rank, to: peer) }
    @inline(__always) private func mailbox(from peer: Int) -> Mailbox {
        unsafe mailboxes.mailbox(from: peer, to: rank)
    }

    @inline(never) func waitToSend(_ mailbox: Mailbox, to peer: Int) throws(FabricError) {
        if unsafe mailbox.canSend { return }
        sleepers.wait(rank, for: .reading(by: peer)) { unsafe mailbox.canSend || signals.isLost(peer) }
        if unsafe !mailbox.canSend { throw lost(peer) }
    }

    @inline(never) private func waitUntilComplete(
        _ mailbox: Mailbox, _ number: UInt64, by peer: Int
    ) throws(FabricError) {
        sleepers.wait(rank, for: .reading(by: peer)) { unsafe mailbox.isComplete(number) || signals.isLost(peer) }
        if unsafe !mailbox.isComplete(number) { throw lost(peer) }
    }

    @inline(never) private func waitToReceive(_ mailbox: Mailbox, from peer: Int) throws(FabricError) {
        sleepers.wait(rank, for: .message(from: peer)) { unsafe mailbox.canReceive || signals.isLost(peer) }
        if unsafe !mailbox.canReceive { throw lost(peer) }
    }

    /// The error for a `peer` that will not answer: the run is over, or the peer's program has ended.
    func lost(_ peer: Int) -> FabricError {
        signals.isOver
            ? unsafe state.pointee.failure.takeUnretainedValue().forPeers : .rankEnded(rank: peer, waiting: rank)
    }
}
