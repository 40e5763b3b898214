// The mailbox that training runs use: on the native and the wall clock, a fabric has one for each ordered pair of
// ranks. Runs do not use the public types in Mailboxes.swift, which are for a program's own threads.

internal import CPlatformShims
internal import Synchronization

/// A bounded, lock-free queue of messages from one sender thread to one receiver thread. It lives in a block of memory
/// on the receiver's node. A block of zeros is an empty mailbox.
///
/// Messages are numbered from 0, and message n uses slot n mod 4. A message of up to 1,088 bytes is copied into its
/// slot, which costs less than waiting until the receiver has read it. For a larger message the slot holds only the
/// address, and the receiver reads the bytes in the sender's memory.
///
/// ```text
/// part                             bytes       written by
/// 4 slots: sequence, header, data  4 * 1,152   the sender
/// SenderState                      128         the sender
/// read count, last addresses       128         the receiver
/// released count                   128         the receiver
/// ```
///
/// Each cache line has one writer. The sender caches the released count, and reloads it only when the mailbox seems
/// full. So a message moves the lines of its slot between the cores, and every fourth message moves one more line.
/// An answer saves even that, because it brings the released count of the opposite mailbox along.
///
/// The mailbox never sleeps or wakes a thread. `NativeMessages` does that after each send and each release.
@unsafe struct Mailbox {
    /// A received message. Its bytes are still in the slot or in the sender's memory.
    @unsafe struct Message {
        let bytes: UnsafeRawBufferPointer
        let tidings: Tidings
    }

    /// What every message tells its receiver besides its bytes.
    struct Tidings {
        /// The sender's `Communicator.endsBefore`.
        let endsBefore: UInt64
        /// The number of the receiver's own messages that the sender has released.
        let releasedCount: UInt64
    }

    /// Describes the message in a slot. It follows the slot's sequence number.
    private struct Header {
        var byteCount: Int
        var address: UInt
        var endsBefore: UInt64
    }

    /// The counters that only the sender reads and writes.
    private struct SenderState {
        /// The number of messages sent so far.
        var sentCount: UInt64
        /// The value of `releasedCount` when the sender last loaded it.
        var cachedReleasedCount: UInt64
        /// The value of `sentCount` after the last message that was posted by address; 0 if none is pending.
        var lentCount: UInt64
    }

    /// The number of messages that may be in flight.
    static let slotCount = 4
    /// The size of one mailbox: the slots, and three groups of counters of 128 bytes each.
    static let blockBytes = slotBytes * slotCount + 128 * 3
    /// One cache line of 64 bytes for the sequence number and the header, and 17 for data: a multiple of 128 bytes.
    private static let slotBytes = 1_152
    /// The longest message that fits into a slot.
    static let inlineBytes = slotBytes - 64

    private let block: UnsafeMutableRawPointer

    init(block: UnsafeMutableRawPointer) { unsafe self.block = unsafe block }

    // MARK: The sender's side

    /// The number that the next message will get.
    var nextNumber: UInt64 { unsafe sender.pointee.sentCount }

    /// Whether the next message has a free slot.
    var canSend: Bool { unsafe !seemsFull || isComplete(nextNumber - UInt64(Self.slotCount)) }

    /// Whether all slots are in use according to the cached count. The receiver may have released some since.
    @inline(__always) private var seemsFull: Bool {
        unsafe sender.pointee.sentCount &- sender.pointee.cachedReleasedCount >= UInt64(Self.slotCount)
    }

    /// Whether the receiver has released message `number`, so that the sender may change its memory again.
    func isComplete(_ number: UInt64) -> Bool {
        if unsafe sender.pointee.cachedReleasedCount > number { return true }
        // Acquires the receiver's reads: pairs with the store in `release`.
        unsafe sender.pointee.cachedReleasedCount = releasedCount.pointee.load(ordering: .acquiring)
        return unsafe sender.pointee.cachedReleasedCount > number
    }

    /// Takes note of the released count that an answer has brought.
    ///
    /// It also asks for the first cache line of the next slot, because a peer that answers will soon get another
    /// message. The line then travels while this rank reads. Earlier would be useless if the peer polls that line.
    @inline(__always) func learn(releasedCount count: UInt64) {
        unsafe relaxed_prefetch_for_writing(slot(nextNumber))
        if unsafe count > sender.pointee.cachedReleasedCount { unsafe sender.pointee.cachedReleasedCount = count }
    }

    /// Lets `fill` write at most `inlineBytes` bytes into the next slot, and sends them. Requires `canSend`.
    @inline(__always) func sendInline(
        byteCount: Int, _ tidings: Tidings, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) {
        let slot = unsafe slot(nextNumber)
        // A short message starts right after the header, in the first cache line, if that saves a line.
        let data = unsafe slot + (byteCount <= 96 ? 32 : 64)
        unsafe fill(UnsafeMutableRawBufferPointer(start: data, count: byteCount))
        unsafe publish(slot, address: data, byteCount: byteCount, tidings)
        // Prefetches the lines of the next slot for writing, because the next message is often as long as this one.
        // Leaves out the first line, because the receiver may be polling the sequence number in it.
        if byteCount <= 32 { return }
        let nextSlot = unsafe self.slot(nextNumber)
        for offset in stride(from: 64, to: unsafe data - slot + byteCount, by: 64) {
            unsafe relaxed_prefetch_for_writing(nextSlot + offset)
        }
    }

    /// Sends only the address of the bytes. They must not change until the message is complete. Requires `canSend`.
    func sendAddress(_ bytes: UnsafeRawBufferPointer, _ tidings: Tidings) {
        unsafe publish(slot(nextNumber), address: bytes.baseAddress!, byteCount: bytes.count, tidings)
    }

    /// Writes the slot's header, and makes the message visible to the receiver.
    @inline(__always) private func publish(
        _ slot: UnsafeMutableRawPointer, address: UnsafeRawPointer, byteCount: Int, _ tidings: Tidings
    ) {
        let header = unsafe header(of: slot)
        unsafe header.pointee.byteCount = byteCount
        unsafe header.pointee.address = UInt(bitPattern: address)
        unsafe header.pointee.endsBefore = tidings.endsBefore
        unsafe sender.pointee.sentCount &+= 1
        let word = unsafe tidings.releasedCount &<< 8 | sender.pointee.sentCount & 0xFF
        // Releases the message, and the reads of the opposite mailbox: pairs with the acquire in `canReceive`.
        unsafe sequence(of: slot).pointee.store(word, ordering: .releasing)
        // If the mailbox seems full, the next send will have to reload the released count. So this prefetches the
        // count.
        if unsafe seemsFull { unsafe relaxed_prefetch(releasedCount) }
    }

    /// Records that message `number` is lent: the receiver reads it in memory that the sender's program will reuse.
    /// Returns whether it is the first such message since `clearLent`.
    func markLent(_ number: UInt64) -> Bool {
        let isFirst = unsafe sender.pointee.lentCount == 0
        unsafe sender.pointee.lentCount = number + 1
        return isFirst
    }

    /// The number of the last lent message. When that message is complete, so are all earlier ones.
    var lastLent: UInt64 { unsafe sender.pointee.lentCount - 1 }

    func clearLent() { unsafe sender.pointee.lentCount = 0 }

    // MARK: The receiver's side

    /// Whether the next message has arrived.
    var canReceive: Bool {
        // Acquires the message: pairs with the release in `publish`.
        unsafe sequence(of: slot(readCount.pointee)).pointee.load(ordering: .acquiring) & 0xFF
            == (readCount.pointee &+ 1) & 0xFF
    }

    /// Like `canReceive`, but looks again up to `rounds` times.
    @inline(__always) func awaitBriefly(rounds: Int) -> Bool {
        let word = unsafe sequence(of: slot(readCount.pointee))
        let expected = unsafe UInt8(truncatingIfNeeded: readCount.pointee &+ 1)
        var left = rounds
        // Acquires the message, as in `canReceive`.
        while unsafe UInt8(truncatingIfNeeded: word.pointee.load(ordering: .acquiring)) != expected {
            if left == 0 { return false }
            left &-= 1
            relaxed_pause()
        }
        return true
    }

    /// Returns the next message, which stays valid until `advance` and `release`. Requires `canReceive`.
    @inline(__always) func peek() -> Message {
        let number = unsafe readCount.pointee
        let slot = unsafe slot(number)
        let header = unsafe header(of: slot)
        let byteCount = unsafe header.pointee.byteCount
        // A slot usually holds the same address as last time. With this guess, the processor can begin to load the
        // data before the header has arrived from the sender's core.
        let lastAddress = unsafe lastAddress(inSlotOf: number)
        let address = unsafe relaxed_foreseen(header.pointee.address, UInt(lastAddress.pointee))
        unsafe lastAddress.pointee = UInt64(address)
        // Relaxed: `canReceive` has acquired this word.
        let released = unsafe sequence(of: slot).pointee.load(ordering: .relaxed) &>> 8
        return unsafe Message(
            bytes: UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: address), count: byteCount),
            tidings: Tidings(endsBefore: header.pointee.endsBefore, releasedCount: released))
    }

    /// Moves on to the next message. The slot of the current one stays in use until `release`.
    func advance() { unsafe readCount.pointee &+= 1 }

    /// Lets the sender reuse the slots and the memory of all messages that have been read.
    func release() {
        // Releases the receiver's reads: pairs with the acquire in `isComplete`.
        unsafe releasedCount.pointee.store(readCount.pointee, ordering: .releasing)
    }

    /// The number of messages that this receiver has released. Relaxed: only this thread writes it.
    var ownReleasedCount: UInt64 { unsafe releasedCount.pointee.load(ordering: .relaxed) }

    // MARK: The layout of the block

    /// The slot of message `number`.
    private func slot(_ number: UInt64) -> UnsafeMutableRawPointer {
        unsafe block + Self.slotBytes * Int(number % UInt64(Self.slotCount))
    }

    /// The first word of a slot. Its low byte is that of the message's number plus 1, which tells the message from the
    /// slot's previous one. The other bytes have `Tidings.releasedCount`.
    private func sequence(of slot: UnsafeMutableRawPointer) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe slot.assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    private func header(of slot: UnsafeMutableRawPointer) -> UnsafeMutablePointer<Header> {
        unsafe (slot + 8).assumingMemoryBound(to: Header.self)
    }

    /// One of the three groups of counters after the slots. Each has 128 bytes, because processors prefetch cache
    /// lines in pairs.
    private func counters(_ group: Int) -> UnsafeMutableRawPointer {
        unsafe block + Self.slotBytes * Self.slotCount + 128 * group
    }

    private var sender: UnsafeMutablePointer<SenderState> {
        unsafe counters(0).assumingMemoryBound(to: SenderState.self)
    }

    /// The number of messages read so far. Only the receiver uses it.
    private var readCount: UnsafeMutablePointer<UInt64> { unsafe counters(1).assumingMemoryBound(to: UInt64.self) }

    /// The address that the receiver last found in the slot of message `number`. The four addresses follow `readCount`.
    @inline(__always) private func lastAddress(inSlotOf number: UInt64) -> UnsafeMutablePointer<UInt64> {
        unsafe readCount + (1 &+ Int(truncatingIfNeeded: number % UInt64(Self.slotCount)))
    }

    /// The number of messages that the receiver has released so far.
    private var releasedCount: UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe counters(2).assumingMemoryBound(to: Atomic<UInt64>.self)
    }
}
