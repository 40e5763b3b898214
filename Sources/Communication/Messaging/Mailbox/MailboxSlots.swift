// Lays out the memory through which one thread sends messages to another.

internal import Synchronization

/// The slots for the messages from one sender to one receiver, in a block of memory on the receiver's node. A block of
/// zeros has no messages.
///
/// Messages are numbered from 0, and message n uses slot n mod 4. Each cache line has one writer:
///
/// ```text
/// part                             bytes       written by
/// 4 slots: sequence, header, data  4 * 1,152   the sender
/// released count                   128         the receiver
/// ```
@unsafe struct MailboxSlots {
    /// Describes the message in a slot. It follows the slot's sequence word.
    struct Header {
        var byteCount: Int
        var address: UInt
        /// The step before which the sender stops: see `Communicator.endsBefore`.
        var endsBefore: UInt64
    }

    /// The number of messages that may be in flight.
    static var count: Int { 4 }
    /// All slots, and 128 bytes for `releasedCount`, because processors prefetch cache lines in pairs.
    static var blockBytes: Int { unsafe slotBytes * count + 128 }
    /// One cache line of 64 bytes for the sequence word and the header, and 17 for data: a multiple of 128 bytes.
    private static var slotBytes: Int { 1_152 }
    /// The longest message that fits into a slot.
    static var inlineBytes: Int { unsafe slotBytes - 64 }

    private let block: UnsafeMutableRawPointer

    init(block: UnsafeMutableRawPointer) { unsafe self.block = unsafe block }

    /// The slot of message `number`.
    @inline(__always) func slot(_ number: UInt64) -> UnsafeMutableRawPointer {
        unsafe block + Self.slotBytes &* Int(truncatingIfNeeded: number % UInt64(Self.count))
    }

    /// The first word of a slot. Its low byte is (`number` + 1) mod 256, which distinguishes the message from the
    /// slot's previous one. The other bytes say how many messages the sender has released in the opposite direction.
    @inline(__always) func sequence(_ number: UInt64) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe slot(number).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    @inline(__always) func header(_ number: UInt64) -> UnsafeMutablePointer<Header> {
        unsafe (slot(number) + 8).assumingMemoryBound(to: Header.self)
    }

    /// The number of messages that the receiver has released, which means that it has finished reading them.
    @inline(__always) var releasedCount: UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (block + Self.slotBytes * Self.count).assumingMemoryBound(to: Atomic<UInt64>.self)
    }
}
