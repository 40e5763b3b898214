// Public mailboxes for a program's own threads. Each has one sender thread and one receiver thread.
//
// Training runs do not use them. The ranks of a run send through `Communicator`, which uses the internal `Mailbox` in
// Transports/Mailbox.swift.

public import Platform
internal import Synchronization

/// A bounded queue of slots with one or more elements. The sender writes a slot in place (`claim`, then `publish`), and
/// the receiver reads it in place (`peek`, then `release`).
@_documentation(visibility: internal)
@safe public final class RingMailbox<Element: BitwiseCopyable>: Sendable {
    public let slotCount: Int
    @usableFromInline let ring: SlotRing

    /// Creates a mailbox with at least `capacity` slots of `slotCount` elements, on memory node `node` if one is given.
    /// `threads` is the number of threads that compete for the CPUs. That number decides whether a wait spins.
    public init(capacity: Int, slotCount: Int = 1, node: Int? = nil, threads: Int = 2) throws(InputError) {
        precondition(capacity > 0 && slotCount > 0, "\(capacity) slots of \(slotCount) elements")
        self.slotCount = slotCount
        ring = try SlotRing(
            capacity: capacity, bytes: slotCount * MemoryLayout<Element>.stride,
            alignment: MemoryLayout<Element>.alignment, node: node, threads: threads)
    }

    /// The next free slot, or nil if all are full.
    @inlinable public func claim() -> UnsafeMutablePointer<Element>? {
        unsafe ring.claim()?.assumingMemoryBound(to: Element.self)
    }

    @inlinable public func publish() { ring.publish() }

    /// Waits for a free slot. Throws if the mailbox is closed.
    @inlinable public func waitToClaim() throws(MailboxClosed) -> UnsafeMutablePointer<Element> {
        try unsafe ring.waitToClaim().assumingMemoryBound(to: Element.self)
    }

    /// Sends one element. Returns false if all slots are full.
    @inlinable public func trySend(_ element: Element) -> Bool {
        guard let slot = unsafe claim() else { return false }
        unsafe slot.pointee = element
        publish()
        return true
    }

    /// The oldest published slot, or nil if there is none.
    @inlinable public func peek() -> UnsafePointer<Element>? {
        unsafe UnsafePointer(ring.peek()?.assumingMemoryBound(to: Element.self))
    }

    @inlinable public func release() { ring.release() }

    /// Waits for a published slot. Throws if the mailbox is closed and empty.
    @inlinable public func waitToPeek() throws(MailboxClosed) -> UnsafePointer<Element> {
        try unsafe UnsafePointer(ring.waitToPeek().assumingMemoryBound(to: Element.self))
    }

    /// Receives one element. Returns nil if there is none.
    @inlinable public func tryReceive() -> Element? {
        guard let slot = unsafe peek() else { return nil }
        let element = unsafe slot.pointee
        release()
        return element
    }

    /// Closes the mailbox and wakes both sides. Any thread may call this.
    public func close() { ring.close() }
}

/// A mailbox for one small message at a time.
@_documentation(visibility: internal)
public final class OneSlotMailbox<Element: BitwiseCopyable>: Sendable {
    @usableFromInline let ring: RingMailbox<Element>

    public init(node: Int? = nil, threads: Int = 2) throws(InputError) {
        ring = try RingMailbox(capacity: 1, node: node, threads: threads)
    }

    @inlinable public func trySend(_ element: Element) -> Bool { ring.trySend(element) }

    @inlinable public func send(_ element: Element) throws(MailboxClosed) {
        unsafe try ring.waitToClaim().pointee = element
        ring.publish()
    }

    @inlinable public func receive() throws(MailboxClosed) -> Element {
        let element = unsafe try ring.waitToPeek().pointee
        ring.release()
        return element
    }

    public func close() { ring.close() }
}

/// A triple buffer that passes the newest complete vector from one writer to one reader. Neither waits for the other.
@_documentation(visibility: internal)
@safe public final class LatestValueMailbox<Element: BitwiseCopyable>: @unchecked Sendable {
    // Sendable: of three buffers the writer has one, the reader has one, and the third changes hands by exchanges of
    // `middle`. Only the writer uses `writing`, and only the reader uses `reading`.

    public let count: Int
    /// The index of the buffer that neither side holds. Bit 2 (the value 4) is set if the reader has not seen its
    /// contents.
    private let middle = Atomic(1)
    private var writing = 0
    private var reading = 2
    private let buffer: PageBuffer<Element>

    public init(count: Int, node: Int? = nil) throws(InputError) {
        self.count = count
        buffer = try PageBuffer(count: 3 * count)
        if let node { buffer.bind(0..<3 * count, toNode: node) }
    }

    /// Lets `fill` overwrite a free buffer, and publishes that buffer as the newest vector.
    public func write(_ fill: (UnsafeMutableBufferPointer<Element>) -> Void) {
        unsafe fill(UnsafeMutableBufferPointer(start: buffer.pointer + writing * count, count: count))
        // Releases the new vector to the reader. Also acquires the reader's reads of the buffer that the writer gets in
        // return.
        writing = middle.exchange(writing | 4, ordering: .acquiringAndReleasing) & 3
    }

    /// Calls `body` with the newest vector, and whether it is newer than the last one read.
    public func read<Result>(
        _ body: (_ vector: UnsafeBufferPointer<Element>, _ isNew: Bool) throws -> Result
    ) rethrows -> Result {
        // Relaxed: the exchange acquires the vector.
        let isNew = middle.load(ordering: .relaxed) & 4 != 0
        if isNew { reading = middle.exchange(reading, ordering: .acquiringAndReleasing) & 3 }
        return try unsafe body(UnsafeBufferPointer(start: buffer.pointer + reading * count, count: count), isNew)
    }
}

/// A mailbox was closed, or the rank at its other end is gone.
@_documentation(visibility: internal)
public struct MailboxClosed: Error, Sendable, Equatable, CustomStringConvertible {
    public let rank: Int?
    public let reason: String

    public init(rank: Int? = nil, reason: String) {
        self.rank = rank
        self.reason = reason
    }

    public var description: String { (rank.map { "rank \($0): " } ?? "") + reason }
}
