// Passes messages through the standalone mailboxes, for `relaxed bench mailboxes`. Two worker threads run this code.

import Messaging

/// Batches of numbered messages through one mailbox. The sender and the receiver each have a thread.
struct MailboxTraffic: @unchecked Sendable {
    // Sendable: each closure runs on one thread only, and the two threads communicate only through the mailboxes.

    /// Called on rank 0 with the numbers of a batch. Returns the number of
    /// wrong answers.
    let send: (Range<Int>) throws -> Int
    /// Called on rank 1. Returns the number of messages that differ from those that were sent.
    let receive: (Range<Int>) throws -> Int

    /// The content of the message with this number. A float holds it exactly.
    @inline(__always) static func content(_ number: Int) -> Int32 { Int32(truncatingIfNeeded: number & 0xFF_FFFF) }

    static func ringStream(_ elements: Int, _ capacity: Int) throws -> MailboxTraffic {
        let ring = try RingMailbox<Int32>(capacity: capacity, slotCount: elements)
        return MailboxTraffic(
            send: { numbers in
                for i in numbers { try put(content(i), into: ring) }
                return 0
            },
            receive: { numbers in
                var wrong = 0
                for i in numbers where try take(from: ring) != content(i) { wrong += 1 }
                return wrong
            })
    }

    static func ringRoundTrip(_ elements: Int) throws -> MailboxTraffic {
        let there = try RingMailbox<Int32>(capacity: 2, slotCount: elements)
        let back = try RingMailbox<Int32>(capacity: 2, slotCount: elements)
        return MailboxTraffic(
            send: { numbers in
                var wrong = 0
                for i in numbers {
                    try put(content(i), into: there)
                    // Unless the answer is checked, the compiler drops its reads.
                    if try take(from: back) != content(i) { wrong += 1 }
                }
                return wrong
            },
            receive: { numbers in
                var wrong = 0
                for i in numbers {
                    let found = try take(from: there)
                    if found != content(i) { wrong += 1 }
                    try put(found, into: back)
                }
                return wrong
            })
    }

    static func oneSlotRoundTrip() throws -> MailboxTraffic {
        let there = try OneSlotMailbox<Int>()
        let back = try OneSlotMailbox<Int>()
        return MailboxTraffic(
            send: { numbers in
                var wrong = 0
                for i in numbers {
                    try there.send(i)
                    if try back.receive() != i { wrong += 1 }
                }
                return wrong
            },
            receive: { numbers in
                var wrong = 0
                for i in numbers {
                    let found = try there.receive()
                    if found != i { wrong += 1 }
                    try back.send(found)
                }
                return wrong
            })
    }

    static func latestValue(_ elements: Int) throws -> MailboxTraffic {
        let mailbox = try LatestValueMailbox<Int32>(count: elements)
        return MailboxTraffic(
            send: { numbers in
                for i in numbers {
                    unsafe mailbox.write { unsafe $0.update(repeating: Int32(truncatingIfNeeded: i)) }
                }
                return 0
            },
            receive: { numbers in
                var wrong = 0
                // The numbers can wrap around, so only their differences are compared.
                var seen = Int32(truncatingIfNeeded: numbers.lowerBound - 1)
                let last = Int32(truncatingIfNeeded: numbers.upperBound - 1)
                while last &- seen > 0 {
                    unsafe mailbox.read { vector, isNew in
                        if unsafe vector[0] != vector[elements - 1] || vector[0] &- seen < 0 { wrong += 1 }
                        unsafe seen = vector[0]
                    }
                }
                return wrong
            })
    }

    @inline(__always)
    private static func put(_ value: Int32, into ring: RingMailbox<Int32>) throws(MailboxClosed) {
        let slot = try unsafe ring.waitToClaim()
        if ring.slotCount == 1 {
            unsafe slot.pointee = value
        } else {
            unsafe slot.update(repeating: value, count: ring.slotCount)
        }
        ring.publish()
    }

    /// Reads all elements of the oldest slot. Returns their common value, or -1 if they differ.
    @inline(__always)
    private static func take(from ring: RingMailbox<Int32>) throws(MailboxClosed) -> Int32 {
        let slot = try unsafe ring.waitToPeek()
        let value = unsafe slot.pointee
        var difference: Int32 = 0
        for i in 1..<max(1, ring.slotCount) { unsafe difference |= slot[i] ^ value }
        ring.release()
        return difference == 0 ? value : -1
    }
}
