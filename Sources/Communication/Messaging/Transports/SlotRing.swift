// The queue behind `RingMailbox` and `OneSlotMailbox`. One thread sends, and one thread receives.

internal import CPlatformShims
internal import Platform
internal import Synchronization

/// A ring of slots with raw bytes. It is not generic, so that its code is equally fast for every type of element.
///
/// A slot begins with a word that says whose turn it is. In lap k around the ring, the word is 2 k while the slot is
/// free, and 2 k + 1 while it is full. A short message follows in the same cache line. The two threads share no
/// counter, so such a message moves only that line between their cores.
@usableFromInline @safe struct SlotRing: ~Copyable, @unchecked Sendable {
    // Sendable: a slot belongs to the sender until it is published, and then to the receiver until it is released. Each
    // side has its own count of messages.

    /// The number of slots, a power of two.
    let capacity: Int
    private let lapShift: UInt64
    private let payloadOffset: Int
    private let slotBytes: Int
    /// The sender's count and the receiver's, in 128 bytes each, and then the slots.
    private let memory: PageBuffer<UInt8>
    private let closed = Atomic(false)
    private let senderWait: WaitPoint
    private let receiverWait: WaitPoint

    /// A ring with at least `capacity` slots for `bytes` bytes each, which are aligned to `alignment`.
    init(capacity: Int, bytes: Int, alignment: Int, node: Int?, threads: Int) throws(InputError) {
        let shift = Int.bitWidth - (capacity - 1).leadingZeroBitCount
        let offset = bytes <= 48 && alignment <= 16 ? 16 : 64
        // Processors prefetch cache lines in pairs.
        let stride = (offset + bytes + 127) & ~127
        let memory = try PageBuffer<UInt8>(count: 256 + stride << shift)
        if let node { memory.bind(0..<memory.count, toNode: node) }
        self.capacity = 1 << shift
        lapShift = UInt64(shift)
        payloadOffset = offset
        slotBytes = stride
        self.memory = memory
        senderWait = WaitPoint(threads: threads)
        receiverWait = WaitPoint(threads: threads)
    }

    private var sentCount: UnsafeMutablePointer<UInt64> { unsafe count(at: 0) }
    private var receivedCount: UnsafeMutablePointer<UInt64> { unsafe count(at: 128) }

    @inline(__always) private func count(at offset: Int) -> UnsafeMutablePointer<UInt64> {
        unsafe UnsafeMutableRawPointer(memory.pointer + offset).assumingMemoryBound(to: UInt64.self)
    }

    /// The word at the start of the slot of message `number`.
    @inline(__always) private func turn(_ number: UInt64) -> UnsafeMutablePointer<Atomic<UInt64>> {
        let offset = 256 &+ slotBytes &* (Int(truncatingIfNeeded: number) & (capacity &- 1))
        return unsafe UnsafeMutableRawPointer(memory.pointer + offset).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The payload of message `number`, if its slot is free (`phase` 0) or full (`phase` 1).
    @inline(__always) private func payload(_ number: UInt64, inPhase phase: UInt64) -> UnsafeMutableRawPointer? {
        // Acquires what the other side did with the slot: pairs with the release in `pass`.
        let found = unsafe turn(number).pointee.load(ordering: .acquiring)
        guard found == 2 &* (number &>> lapShift) &+ phase else { return nil }
        return unsafe UnsafeMutableRawPointer(turn(number)) + payloadOffset
    }

    /// Ends `phase` for the slot of the message that `count` points to, and counts that message.
    @inline(__always) private func pass(_ count: UnsafeMutablePointer<UInt64>, phase: UInt64) {
        let number = unsafe count.pointee
        // Releases this side's accesses to the slot: pairs with the acquire in `payload`.
        unsafe turn(number).pointee.store(2 &* (number &>> lapShift) &+ phase &+ 1, ordering: .releasing)
        unsafe count.pointee = number &+ 1
    }

    // MARK: The sender's side

    @usableFromInline func claim() -> UnsafeMutableRawPointer? {
        // Otherwise the line would come twice: first for reading, and then for writing.
        unsafe relaxed_prefetch_for_writing(turn(sentCount.pointee))
        return unsafe payload(sentCount.pointee, inPhase: 0)
    }

    @usableFromInline func waitToClaim() throws(MailboxClosed) -> UnsafeMutableRawPointer {
        while !isClosed {
            if let slot = unsafe claim() { return unsafe slot }
            senderWait.wait { unsafe isClosed || payload(sentCount.pointee, inPhase: 0) != nil }
        }
        throw MailboxClosed(reason: "the mailbox is closed")
    }

    @usableFromInline func publish() {
        unsafe pass(sentCount, phase: 0)
        receiverWait.wake()
    }

    // MARK: The receiver's side

    @usableFromInline func peek() -> UnsafeMutableRawPointer? { unsafe payload(receivedCount.pointee, inPhase: 1) }

    @usableFromInline func waitToPeek() throws(MailboxClosed) -> UnsafeMutableRawPointer {
        while true {
            // Reads the closed flag before calling `peek`, so that slots published before the close are still
            // delivered.
            let hasEnded = isClosed
            if let slot = unsafe peek() { return unsafe slot }
            if hasEnded { throw MailboxClosed(reason: "the mailbox is closed") }
            receiverWait.wait { unsafe peek() != nil || isClosed }
        }
    }

    @usableFromInline func release() {
        unsafe pass(receivedCount, phase: 1)
        senderWait.wake()
    }

    // MARK: Any thread

    func close() {
        // Releases what the closing thread did: pairs with the acquire in `isClosed`.
        closed.store(true, ordering: .releasing)
        senderWait.wake()
        receiverWait.wake()
    }

    var isClosed: Bool { closed.load(ordering: .acquiring) }
}

/// Lets one thread sleep until another thread changes a condition and wakes it.
struct WaitPoint: ~Copyable, Sendable {
    private let futex: Futex
    private let order: AsymmetricFence
    private let spinning: Spinning

    init(threads: Int) {
        spinning = Spinning(threads: threads)
        order = AsymmetricFence(sleepsRarely: spinning != .never)
        futex = Futex(order.idle)
    }

    func wake() {
        let found = unsafe order.loadSleeperWord(at: futex.word)
        if found != 0, unsafe order.sleeper(at: futex.word, found: found) != 0 { unsafe order.wake(at: futex.word) }
    }

    @inline(__always) func wait(until condition: () -> Bool) {
        if !condition() { unsafe order.wait(at: futex.word, token: 1, spinning, until: condition) }
    }
}
