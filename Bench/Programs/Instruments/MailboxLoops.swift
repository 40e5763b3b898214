// The plain loops for `relaxed bench mailboxes`. Two worker threads run them.

import BenchSupport
import Benchmarks
import Messaging
import Platform

/// In each loop, the sender writes a whole vector and the receiver reads it.
struct MailboxLoops: Instrument {
    let placement: Placement
    private static let mailboxes = ["communicator", "round-trip", "window"]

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
}
