// Passes messages through the standalone mailboxes, for `relaxed bench mailboxes`. Two worker threads run this code.

import Messaging
import Platform

/// One batch of messages through a new mailbox. The sender and the receiver each have a thread.
struct MailboxTraffic {
    /// Called on rank 0.
    let send: () throws -> Void
    /// Called on rank 1. Returns the number of messages that differ from those that were sent.
    let receive: () throws -> Int

    /// Runs both sides on the two threads of `team`. Returns the time, and the number of wrong messages.
    func run(on team: WorkerTeam) throws -> (seconds: Double, wrong: Int) {
        // Each closure runs on one thread only, and the two threads communicate only through the mailboxes.
        nonisolated(unsafe) let traffic = self
        let wrong = Locked<Result<Int, any Error>>(.success(0))
        let seconds = team.run { rank in
            let found = Result {
                if rank > 0 { return try unsafe traffic.receive() }
                try unsafe traffic.send()
                return 0
            }
            // The sender's result matters only if it failed.
            if rank > 0 || (try? found.get()) == nil { wrong.withLock { $0 = found } }
        }
        return (seconds, try wrong.withLock { try $0.get() })
    }

    static func ringStream(_ elements: Int, _ count: Int, _ capacity: Int) throws -> MailboxTraffic {
        let ring = try RingMailbox<Int32>(capacity: capacity, slotCount: elements)
        return MailboxTraffic(
            send: {
                for i in 0..<Int32(count) { try put(i, into: ring) }
            },
            receive: {
                var wrong = 0
                for i in 0..<Int32(count) where try take(from: ring) != i { wrong += 1 }
                return wrong
            })
    }

    static func ringRoundTrip(_ elements: Int, _ count: Int) throws -> MailboxTraffic {
        let there = try RingMailbox<Int32>(capacity: 2, slotCount: elements)
        let back = try RingMailbox<Int32>(capacity: 2, slotCount: elements)
        return MailboxTraffic(
            send: {
                for i in 0..<Int32(count) {
                    try put(i, into: there)
                    _ = try take(from: back)
                }
            },
            receive: {
                var wrong = 0
                for i in 0..<Int32(count) {
                    let found = try take(from: there)
                    if found != i { wrong += 1 }
                    try put(found, into: back)
                }
                return wrong
            })
    }

    static func oneSlotRoundTrip(_ count: Int) throws -> MailboxTraffic {
        let there = try OneSlotMailbox<Int64>()
        let back = try OneSlotMailbox<Int64>()
        return MailboxTraffic(
            send: {
                for i in 0..<Int64(count) {
                    try there.send(i)
                    _ = try back.receive()
                }
            },
            receive: {
                var wrong = 0
                for i in 0..<Int64(count) {
                    let found = try there.receive()
                    if found != i { wrong += 1 }
                    try back.send(found)
                }
                return wrong
            })
    }

    static func latestValue(_ elements: Int, _ count: Int) throws -> MailboxTraffic {
        let mailbox = try LatestValueMailbox<Int32>(count: elements)
        return MailboxTraffic(
            send: {
                for i in 1...Int32(count) { unsafe mailbox.write { unsafe $0.update(repeating: i) } }
            },
            receive: {
                var wrong = 0
                var seen: Int32 = 0
                while seen < count {
                    unsafe mailbox.read { vector, isNew in
                        if unsafe vector[0] != vector[elements - 1] || vector[0] < seen { wrong += 1 }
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
