// Gives two threads of a program the mailboxes that the ranks of a run use.

public import Platform

/// A link between two threads. Each of them takes one of its two ends.
public final class MailboxLink: Sendable {
    private let fabric: Fabric
    private let takenEnds = Locked<Set<Int>>([])

    /// Allocates the mailboxes for both directions.
    public init() throws(InputError) { fabric = try Fabric(count: 2) }

    /// The end with this number, 0 or 1. Each can be taken once. When an end is destroyed, the other one still receives
    /// what was sent. After that, it throws instead of waiting.
    public func end(_ number: Int) -> Mailbox {
        precondition((0...1).contains(number) && takenEnds.withLock { $0.insert(number).inserted }, "end \(number)")
        return Mailbox(of: number, to: 1 - number, in: fabric, for: self)
    }
}

// Only the ranks of a run pass on stop requests. So `endsBefore` is always `.max` here, which means no request.
extension Mailbox {
    /// Sends the bytes, and returns when the caller may change them. Waits while four messages are unread.
    public mutating func send(bytes: UnsafeRawBufferPointer) throws(FabricError) {
        try awaitFreeSlot()
        if unsafe bytes.count <= MailboxSlots.inlineBytes {
            return unsafe sendInline(byteCount: bytes.count, endsBefore: .max) { unsafe $0.copyMemory(from: bytes) }
        }
        unsafe sendAddress(bytes, endsBefore: .max)
        try complete(nextNumber - 1)
    }

    /// Waits for the next message, and calls `body` with its bytes, which are valid only within `body`.
    @inlinable public mutating func receive<Result>(_ body: (UnsafeRawBufferPointer) -> Result) throws(FabricError)
        -> Result
    {
        let result = unsafe body(try nextMessage())
        finishMessage()
        return result
    }

    /// Sends the bytes of `value`. Waits while four messages are unread.
    @inlinable public mutating func send(_ value: some BitwiseCopyable) throws(FabricError) {
        unsafe try withUnsafeBytes(of: value) { bytes throws(FabricError) in unsafe try send(bytes: bytes) }
    }

    /// Receives a message that has a value of this type.
    @inlinable public mutating func receive<Value: BitwiseCopyable>(_: Value.Type) throws(FabricError) -> Value {
        unsafe try receive { bytes in
            precondition(bytes.count == MemoryLayout<Value>.size, "a message of another type")
            return unsafe bytes.loadUnaligned(as: Value.self)
        }
    }

    @usableFromInline mutating func nextMessage() throws(FabricError) -> UnsafeRawBufferPointer {
        if !awaitBriefly() { try awaitMessage() }
        var endsBefore = UInt64.max
        return unsafe open(endsBefore: &endsBefore)
    }

    @usableFromInline mutating func finishMessage() { finish(releasing: true) }
}
