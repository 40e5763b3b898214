internal import CPlatformShims
internal import Synchronization

/// A message in place, as its receiver sees it.
@unsafe struct Message {
    let bytes: UnsafeRawBufferPointer
    /// The sender's `Communicator.endsBefore`.
    let endsBefore: UInt64
}

/// A bounded, lock-free channel in a block of memory on the receiver's node. One sender thread and one receiver thread use it.
///
/// A message of up to 1,088 bytes travels in a slot, next to its flag: copying it costs less than waiting until the receiver has read it. For a
/// larger message the slot holds its address: either where the sender wrote it in place, or in memory that the sender has posted.
///
/// A slot's sequence number is one more than the number of the message it holds. The receiver counts the messages it
/// has read on a cache line of its own. The sender keeps a copy of that count, and reads the line again only when the
/// copy says that the channel is full. Each line has one writer. So a message costs the transfer of its slot's lines,
/// and every fourth message also costs the transfer of the line with the count.
///
/// A block of zeros is a valid channel without messages. The channel does not put threads to sleep or wake them: after
/// each message and each release its user checks whether the peer sleeps.
@unsafe struct Mailbox {
    /// The number of messages that may be in flight.
    static let slotCount = 4
    /// Four slots, a line for each side's own counters, and a line for the count that the receiver publishes.
    static let blockBytes = slotBytes * slotCount + 128 * 3
    /// One line of 64 bytes for the flag and its header, and 17 for a message: a multiple of 128 bytes in total.
    private static let slotBytes = 1_152
    static let inlineBytes = slotBytes - 64

    private let block: UnsafeMutableRawPointer

    init(block: UnsafeMutableRawPointer) { unsafe self.block = unsafe block }

    private func slot(_ number: UInt64) -> UnsafeMutableRawPointer {
        unsafe block + Self.slotBytes * Int(number % UInt64(Self.slotCount))
    }

    private func line(_ index: Int) -> UnsafeMutableRawPointer {
        unsafe block + Self.slotBytes * Self.slotCount + 128 * index
    }

    private func sequence(_ slot: UnsafeMutableRawPointer) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe slot.assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The sender's own counters: the messages sent so far, its copy of the receiver's count, and one more than the number of the last message that
    /// it sent from posted memory, or 0.
    private var own: UnsafeMutablePointer<UInt64> { unsafe line(0).assumingMemoryBound(to: UInt64.self) }
    private var sent: UInt64 { unsafe own[0] }

    /// The receiver's own counters: the messages read so far, then for each slot the address of its last message. The next one usually lies there
    /// too.
    private var read: UnsafeMutablePointer<UInt64> { unsafe line(1).assumingMemoryBound(to: UInt64.self) }
    /// The number of messages that the receiver has given back to the sender so far.
    private var released: UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe line(2).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    // MARK: The sender's side

    var nextNumber: UInt64 { unsafe sent }

    /// Whether the next message has a free slot.
    var canSend: Bool { unsafe sent &- own[1] < UInt64(Self.slotCount) || isComplete(sent - UInt64(Self.slotCount)) }

    /// Whether the receiver has read message `number`, so that the sender may change its memory again.
    func isComplete(_ number: UInt64) -> Bool {
        if unsafe own[1] > number { return true }
        // Acquires the receiver's reads: pairs with the release in `release`.
        unsafe own[1] = released.pointee.load(ordering: .acquiring)
        return unsafe own[1] > number
    }

    /// Records that message `number` lies in posted memory. Returns whether it is the first one since `forgetLent`.
    func noteLent(_ number: UInt64) -> Bool {
        let isFirst = unsafe own[2] == 0
        unsafe own[2] = number + 1
        return isFirst
    }

    /// The last message that lies in posted memory. When it is complete, so are all before it.
    var lastLent: UInt64 { unsafe own[2] - 1 }

    func forgetLent() { unsafe own[2] = 0 }

    /// Copies bytes into the slot and sends them.
    @inline(__always) func sendInline(_ bytes: UnsafeRawBufferPointer, endsBefore: UInt64) {
        let slot = unsafe slot(sent)
        // A short message starts in the first cache line, behind the flag and the header, if that saves a line.
        let place = unsafe slot + (bytes.count <= 96 ? 32 : 64)
        if bytes.count > 0 { unsafe place.copyMemory(from: bytes.baseAddress!, byteCount: bytes.count) }
        unsafe publish(slot, address: place, count: bytes.count, endsBefore: endsBefore)
        // Prefetches the lines of the next slot for writing, because the next message is often as long as this one.
        // Leaves out the first line, because the receiver may be polling the flag in it.
        let next = unsafe self.slot(sent)
        for line in stride(from: 64, to: unsafe place - slot + bytes.count, by: 64) {
            unsafe relaxed_prefetch_for_writing(next + line)
        }
    }

    /// Sends the address of bytes, which must not change until the message is complete.
    func sendAddress(_ bytes: UnsafeRawBufferPointer, endsBefore: UInt64) {
        unsafe publish(
            slot(sent), address: bytes.baseAddress!, count: bytes.count, endsBefore: endsBefore)
    }

    @inline(__always) private func publish(
        _ slot: UnsafeMutableRawPointer, address: UnsafeRawPointer, count: Int, endsBefore: UInt64
    ) {
        unsafe slot.storeBytes(of: count, toByteOffset: 8, as: Int.self)
        unsafe slot.storeBytes(of: UInt(bitPattern: address), toByteOffset: 16, as: UInt.self)
        unsafe slot.storeBytes(of: endsBefore, toByteOffset: 24, as: UInt64.self)
        unsafe own[0] += 1
        // Releases the message: pairs with the acquire in `canReceive`.
        unsafe sequence(slot).pointee.store(own[0], ordering: .releasing)
        // Sending the next message will require the receiver's count.
        if unsafe own[0] &- own[1] >= UInt64(Self.slotCount) { unsafe relaxed_prefetch(released) }
    }

    // MARK: The receiver's side

    /// Whether the next message has arrived.
    var canReceive: Bool {
        // Acquires the message: pairs with the release in `publish`.
        unsafe sequence(slot(read.pointee)).pointee.load(ordering: .acquiring) == read.pointee + 1
    }

    /// The next message, which must have arrived. Valid until `advance` and `release`.
    @inline(__always) func peek() -> Message {
        let slot = unsafe slot(read.pointee)
        let count = unsafe slot.load(fromByteOffset: 8, as: Int.self)
        let last = unsafe read + (1 &+ Int(truncatingIfNeeded: read.pointee % UInt64(Self.slotCount)))
        let address = unsafe relaxed_foreseen(slot.load(fromByteOffset: 16, as: UInt.self), UInt(last.pointee))
        unsafe last.pointee = UInt64(address)
        return unsafe Message(
            bytes: UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: address), count: count),
            endsBefore: slot.load(fromByteOffset: 24, as: UInt64.self))
    }

    /// Moves on to the next message. `release` then gives the slot back.
    func advance() { unsafe read.pointee += 1 }

    /// Gives the slots of all messages that were read, and the memory that the sender posted, back to the sender.
    func release() {
        // Releases the reads: pairs with the acquire in `isComplete`.
        unsafe released.pointee.store(read.pointee, ordering: .releasing)
    }

    /// Like `release`, but only for the first `count` messages of the channel.
    func release(first count: UInt64) { unsafe released.pointee.store(count, ordering: .releasing) }
}
