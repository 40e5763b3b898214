// The plain loops for `relaxed bench mailboxes`. Two worker threads run them.

import BenchSupport
import Benchmarks
import Messaging
import Platform

/// In each loop, the sender writes a whole vector and the receiver reads it.
struct MailboxLoops: Instrument {
    let placement: Placement
    private static let mailboxes = [
        "communicator", "round-trip", "window", "ring", "ring-round-trip", "one-slot-round-trip", "latest-value",
    ]
    private static let capacity = 4

    init(on machine: Topology) throws { placement = try Placement(.physicalFirst, workers: 2, on: machine) }

    /// A mailbox has at least three vectors, and larger ones would take minutes.
    func size(beyondLastCache bytes: Int) -> Int { bytes / 8 * 4 }

    private struct Row: Decodable {
        let mailbox: String
        let seconds: Median
        let copyBytesPerSecond: Double
    }

    func reported(bytes: Int, isReversed: Bool) throws -> Times {
        var request = BenchmarkRequest(.mailboxes)
        request.mailboxes = isReversed ? Self.mailboxes.reversed() : Self.mailboxes
        request.mailboxCapacity = Self.capacity
        request.iterations = 2
        request.warmUps = 1
        request.placements = [placement.cpuList]
        let rows: [Row] = try request.rows(bytes: bytes)
        var times = Times(uniqueKeysWithValues: rows.map { ($0.mailbox, $0.seconds.p50Seconds) })
        times["memcpy"] = rows.first { $0.mailbox == Self.mailboxes[0] }.map { Double(bytes) / $0.copyBytesPerSecond }
        return times
    }

    func plain(bytes: Int) throws -> Times {
        let copy = try placement.results { $0 == 0 ? try plainCopySeconds(bytes: bytes) : 0 }[0]
        let loop = Loop(placement: placement, count: bytes / 4, calls: callsOfBatch(bytes: bytes, most: 10_000))
        // A stream's sender runs a few messages ahead, so its batches must be longer than that.
        let stream = Loop(placement: placement, count: loop.count, calls: max(16, loop.calls))
        let seconds = [
            try stream.messages(areAnswered: false), try loop.messages(areAnswered: true), try loop.window(),
            try stream.ring(capacity: min(Self.capacity, max(1, (64 << 20) / bytes)), isAnswered: false),
            try loop.ring(capacity: 2, isAnswered: true), try loop.oneSlot(), try loop.latestValue(),
        ]
        var times = Times(uniqueKeysWithValues: zip(Self.mailboxes, seconds))
        times["memcpy"] = copy
        return times
    }
}

/// Batches of `calls` messages of `count` elements.
private struct Loop: Sendable {
    let placement: Placement
    let count: Int
    let calls: Int

    func messages(areAnswered: Bool) throws -> Double {
        try Fabric(count: 2, placement: placement).run(on: WorkerTeam(placement: placement)) { communicator in
            let vector = try Vector(count: count)
            let peer = 1 - communicator.rank
            func send(_ number: Int) throws {
                try unsafe communicator.send(byteCount: 4 * count, to: peer) {
                    unsafe $0.assumingMemoryBound(to: Float.self).update(repeating: Float(number))
                }
            }
            func receive() throws {
                try unsafe communicator.receive(byteCount: 4 * count, from: peer) {
                    unsafe UnsafeMutableRawBufferPointer(vector.floats).copyMemory(from: $0)
                }
            }
            return try secondsPerCall(calls: calls) {
                for number in 0..<calls {
                    if peer == 1 { try send(number) } else { try receive() }
                    guard areAnswered else { continue }
                    if peer == 1 { try receive() } else { try send(number) }
                }
            }
        }[1]
    }

    func window() throws -> Double {
        let fabric = try Fabric(count: 2, placement: placement)
        try fabric.openWindow(.parameters, on: 0, count: count)
        return try fabric.run(on: WorkerTeam(placement: placement)) { communicator in
            let vector = try Vector(count: count)
            let window = communicator.window(.parameters, on: 0)
            var last: UInt64 = 0
            return try secondsPerCall(calls: calls) {
                last += UInt64(calls)
                if communicator.rank == 0 {
                    for _ in 0..<calls {
                        vector.fill(with: 1)
                        try window.push(vector) { x, payload in x.copy(from: payload) }
                    }
                } else {
                    while try window.pull(into: vector) < last {}
                }
                try communicator.barrier()
            }
        }[1]
    }

    /// The receiver checks that all elements of a message are equal.
    func ring(capacity: Int, isAnswered: Bool) throws -> Double {
        let rings = try (0..<2).map { _ in try RingMailbox<Int32>(capacity: capacity, slotCount: count) }
        return try placement.results { rank in
            let outgoing = rings[rank]
            let incoming = rings[1 - rank]
            func send(_ number: Int) throws {
                try unsafe outgoing.waitToClaim().update(repeating: Int32(number), count: count)
                outgoing.publish()
            }
            func receive() throws {
                let slot = try unsafe incoming.waitToPeek()
                var difference: Int32 = 0
                for i in 1..<count { unsafe difference |= slot[i] ^ slot[0] }
                incoming.release()
                if difference != 0 { throw WrongResult("a message of the ring is torn") }
            }
            return try secondsPerCall(calls: calls) {
                for number in 0..<calls {
                    if rank == 0 { try send(number) } else { try receive() }
                    guard isAnswered else { continue }
                    if rank == 0 { try receive() } else { try send(number) }
                }
            }
        }[1]
    }

    func oneSlot() throws -> Double {
        let there = try OneSlotMailbox<Int>()
        let back = try OneSlotMailbox<Int>()
        let calls = 3_000
        return try placement.results { rank in
            try secondsPerCall(calls: calls) {
                var wrong = 0
                for i in 0..<calls where rank == 0 {
                    try there.send(i)
                    if try back.receive() != i { wrong += 1 }
                }
                for i in 0..<calls where rank == 1 {
                    let found = try there.receive()
                    if found != i { wrong += 1 }
                    try back.send(found)
                }
                if wrong > 0 { throw WrongResult("the one-slot mailbox has lost a message") }
            }
        }[1]
    }

    /// The reader looks at both ends of each vector.
    func latestValue() throws -> Double {
        let mailbox = try LatestValueMailbox<Int32>(count: count)
        return try placement.results { rank in
            var number: Int32 = 0
            var last: Int32 = 0
            return secondsPerCall(calls: calls) {
                last += Int32(calls)
                while number < last {
                    if rank == 0 {
                        number += 1
                        unsafe mailbox.write { unsafe $0.update(repeating: number) }
                    } else {
                        number = unsafe mailbox.read { vector, _ in unsafe min(vector[0], vector[count - 1]) }
                    }
                }
            }
        }[0]
    }
}
