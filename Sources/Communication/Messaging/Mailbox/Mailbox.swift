// The lock-free mailbox between two threads. Each of the two threads has an end of its own.

internal import CPlatformShims
internal import Platform
internal import Synchronization

/// One thread's end of a link to another thread. It sends and receives messages in order, without a lock.
///
/// On the native and the wall clock, each rank has one for each of its peers. A program's own threads get theirs from a
/// `MailboxLink`.
///
/// Up to four messages can be in flight in each direction. A message of up to 1,088 bytes is copied into its slot.
/// That costs less than waiting until the receiver has read it. The receiver reads a longer one in the sender's memory.
///
/// The receiver releases a message when it no longer needs the bytes. For the sender, the message is then complete.
/// A sender reloads the receiver's count of released messages only when all slots seem to be in use. So a message moves
/// the cache lines of its slot between the cores, and every fourth message moves one more line. An answer saves even
/// that, because it brings the count along.
///
/// Each message also carries `endsBefore`, the step before which its sender stops. That is how a stop request spreads.
@safe public struct Mailbox: ~Copyable {
    private let outbox, inbox: MailboxSlots
    private var sentCount: UInt64 = 0
    /// How many of the sent messages the peer is known to have released.
    private var acknowledgedCount: UInt64 = 0
    /// How many of the peer's messages this end has read, and how many of those it has released.
    private var readCount: UInt64 = 0
    private var releasedCount: UInt64 = 0
    /// The address that each slot of the inbox held last time.
    private var lastAddresses = InlineArray<4, UInt>(repeating: 0)
    /// The number of the last message that the peer reads in this thread's own memory; nil if none is pending.
    var lastLent: UInt64?

    private let rank, peer: Int
    /// The most times that `awaitBriefly` polls again; 0 if this thread shares its core.
    private let spinRounds: Int
    private let sleepers: RankSleepers
    private let signals: FailureSignals
    private let failure: Unmanaged<FabricFailure>
    /// Keeps the memory alive for a program's own thread; nil for a rank, which the fabric outlives.
    private let link: MailboxLink?

    init(of rank: Int, to peer: Int, in fabric: Fabric, for link: MailboxLink? = nil) {
        self.rank = rank
        self.peer = peer
        self.link = link
        unsafe outbox = fabric.slots(from: rank, to: peer)
        unsafe inbox = fabric.slots(from: peer, to: rank)
        sleepers = fabric.sleepers
        signals = fabric.failure.signals
        unsafe failure = .passUnretained(fabric.failure)
        spinRounds = sleepers.spinning(of: rank) == .never ? 0 : Backoff.spinRounds
    }

    deinit { if link != nil { signals.leave(rank) } }

    // MARK: Sending

    /// The number that the next message will get.
    var nextNumber: UInt64 { sentCount }

    /// Whether all slots are in use, as far as this end knows.
    @inline(__always) private var seemsFull: Bool { unsafe sentCount &- acknowledgedCount >= MailboxSlots.count }

    /// Whether the next message has a free slot.
    @inline(__always) mutating func canSend() -> Bool {
        unsafe !seemsFull || isComplete(sentCount &- UInt64(MailboxSlots.count))
    }

    /// Whether the peer has released message `number`, so that its memory may change again.
    @inline(__always) mutating func isComplete(_ number: UInt64) -> Bool {
        if acknowledgedCount > number { return true }
        // Acquires the peer's reads: pairs with the store in `release`.
        acknowledgedCount = unsafe outbox.releasedCount.pointee.load(ordering: .acquiring)
        return acknowledgedCount > number
    }

    /// Lets `fill` write at most `inlineBytes` bytes into the next slot, and sends them. Requires `canSend`.
    @inline(__always) mutating func sendInline(
        byteCount: Int, endsBefore: UInt64, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) {
        // The sequence word and the header take 32 bytes. Up to 96 bytes follow them directly, and so end within the
        // second cache line of 64 bytes. Longer data starts at the second line.
        let dataOffset = byteCount <= 96 ? 32 : 64
        let data = unsafe UnsafeMutableRawBufferPointer(start: outbox.slot(sentCount) + dataOffset, count: byteCount)
        unsafe fill(data)
        unsafe sendAddress(UnsafeRawBufferPointer(data), endsBefore: endsBefore)
        // Prefetches the lines of the next slot for writing, because the next message is often as long as this one.
        // Leaves out the first line, because the peer may be polling the sequence word in it.
        var offset = 64
        while offset < dataOffset &+ byteCount {
            unsafe relaxed_prefetch_for_writing(outbox.slot(sentCount) + offset)
            offset &+= 64
        }
    }

    /// Like `sendInline`, but returns false at once if the message is too long, or if no slot is free.
    @inline(__always) mutating func trySendInline(
        byteCount: Int, endsBefore: UInt64, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) -> Bool {
        guard unsafe byteCount <= MailboxSlots.inlineBytes && canSend() else { return false }
        unsafe sendInline(byteCount: byteCount, endsBefore: endsBefore, fill)
        return true
    }

    /// Sends only the address of the bytes. They must not change until the message is complete. Requires `canSend`.
    @inline(__always) mutating func sendAddress(_ bytes: UnsafeRawBufferPointer, endsBefore: UInt64) {
        let number = sentCount
        sentCount &+= 1
        unsafe outbox.header(number).pointee = MailboxSlots.Header(
            byteCount: bytes.count, address: UInt(bitPattern: bytes.baseAddress), endsBefore: endsBefore)
        // The low byte announces this message. The other bytes acknowledge the peer's messages.
        let sequenceWord = releasedCount &<< 8 | sentCount & 0xFF
        // Publishes the message, and the reads of the inbox: pairs with the acquire in `canReceive`.
        unsafe outbox.sequence(number).pointee.store(sequenceWord, ordering: .releasing)
        // The next send will have to reload the peer's count of released messages.
        if seemsFull { unsafe relaxed_prefetch(outbox.releasedCount) }
        sleepers.wake(peer, from: .message(from: rank))
    }

    // MARK: Receiving

    /// Whether the next message has arrived. The low byte of its slot's sequence word is then its number plus 1.
    @inline(__always) var canReceive: Bool {
        // Acquires the message: pairs with the release in `sendAddress`.
        let word = unsafe inbox.sequence(readCount).pointee.load(ordering: .acquiring)
        return UInt8(truncatingIfNeeded: word) == UInt8(truncatingIfNeeded: readCount &+ 1)
    }

    /// Like `canReceive`, but spins for a few microseconds.
    @inline(__always) func awaitBriefly() -> Bool {
        var roundsLeft = spinRounds
        while !canReceive {
            if roundsLeft == 0 { return false }
            roundsLeft &-= 1
            relaxed_pause()
        }
        return true
    }

    /// Returns the next message, which stays valid until it is released. Requires `canReceive`. Lowers
    /// `endsBefore` to that of the sender.
    @inline(__always) mutating func open(endsBefore: inout UInt64) -> UnsafeRawBufferPointer {
        let header = unsafe inbox.header(readCount).pointee
        // A slot usually holds the same address as last time. With this guess, the processor can begin to load the
        // data before the header has arrived from the sender's core.
        // `relaxed_foreseen` always returns its first argument.
        let slot = Int(truncatingIfNeeded: readCount & 3)  // Modulo the 4 slots.
        let address = relaxed_foreseen(header.address, lastAddresses[slot])
        lastAddresses[slot] = address
        if header.endsBefore < endsBefore { endsBefore = header.endsBefore }
        // The upper bytes count the messages that the peer has released. Relaxed: `canReceive` has acquired this word.
        let acknowledged = unsafe inbox.sequence(readCount).pointee.load(ordering: .relaxed) &>> 8
        // The test keeps an outbox that was never used untouched, so that it takes no memory.
        if acknowledged > 0 {
            // A peer that answers will soon get another message, so this prefetches the slot for that message. An
            // earlier prefetch would be useless if the peer polls that cache line.
            unsafe relaxed_prefetch_for_writing(outbox.slot(sentCount))
            acknowledgedCount = max(acknowledgedCount, acknowledged)
        }
        return unsafe UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: address), count: header.byteCount)
    }

    /// Moves on to the next message. Without `releasing`, the bytes of the current one stay valid until `release`.
    @inline(__always) mutating func finish(releasing: Bool) {
        readCount &+= 1
        if releasing { release() }
    }

    /// Lets the peer reuse the slots and the memory of all messages that have been read.
    @inline(__always) mutating func release() {
        releasedCount = readCount
        // Releases this thread's reads: pairs with the acquire in `isComplete`.
        unsafe inbox.releasedCount.pointee.store(readCount, ordering: .releasing)
        sleepers.wake(peer, from: .reading(by: rank))
    }

    // MARK: Waiting

    @inline(__always) mutating func awaitFreeSlot() throws(FabricError) {
        if !canSend() { unsafe try wait(for: .release(of: sentCount &- UInt64(MailboxSlots.count))) }
    }

    @inline(__always) mutating func complete(_ number: UInt64) throws(FabricError) {
        if !isComplete(number) { try wait(for: .release(of: number)) }
    }

    @inline(__always) mutating func awaitMessage() throws(FabricError) { if !canReceive { try wait(for: .message) } }

    private enum Event {
        case message
        case release(of: UInt64)
    }

    /// The only slow path. It spins, yields and sleeps, and throws if the peer will not act any more.
    @inline(never) private mutating func wait(for event: Event) throws(FabricError) {
        // A local copy, because the closure below needs exclusive access to `self`.
        let sleepers = sleepers
        let awaited: RankSleepers.Awaited =
            if case .message = event { .message(from: peer) } else { .reading(by: peer) }
        sleepers.wait(rank, for: awaited) { hasHappened(event) || signals.isLost(peer) }
        if !hasHappened(event) { throw unsafe failure.takeUnretainedValue().error(of: rank, awaiting: peer) }
    }

    @inline(__always) private mutating func hasHappened(_ event: Event) -> Bool {
        if case .release(let number) = event { isComplete(number) } else { canReceive }
    }
}

extension FabricFailure {
    /// The error for a `peer` that will not answer: the run is over, or the peer's program has ended.
    func error(of rank: Int, awaiting peer: Int) -> FabricError {
        signals.isOver ? forPeers : .rankEnded(rank: peer, waiting: rank)
    }
}
