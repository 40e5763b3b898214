// Passes the messages that `relaxed bench mailboxes` times. Two ranks exchange them, each on its own thread, like the
// workers of a training run.

import Messaging
package import Platform

/// A way to pass vectors from one rank to another.
package enum MailboxContest: String, CaseIterable, Sendable {
    /// Messages in one direction, as in collectives.
    case communicator
    /// Each message is answered before the next is sent.
    case roundTrip = "round-trip"
    /// One rank pushes to a window (a shared vector) and the other reads it, as in asynchronous training.
    case window
    // The library's standalone mailboxes, which training runs do not use.
    case ring
    case ringRoundTrip = "ring-round-trip"
    case oneSlotRoundTrip = "one-slot-round-trip"
    case latestValue = "latest-value"

    package static let usedByRuns: [Self] = [.communicator, .roundTrip, .window]

    package var name: String { rawValue }
    package var isRoundTrip: Bool { [.roundTrip, .ringRoundTrip, .oneSlotRoundTrip].contains(self) }

    /// Passes `count` vectors of `bytes` bytes. Returns how long it took, and how many vectors arrived damaged.
    package func exchange(bytes: Int, count: Int, capacity: Int, team: WorkerTeam) throws -> (
        seconds: Double, wrong: Int
    ) {
        switch self {
        case .communicator, .roundTrip, .window: try communicate(bytes: bytes, count: count, team: team)
        case .ring: try MailboxTraffic.ringStream(bytes / 4, count, capacity).run(on: team)
        case .ringRoundTrip: try MailboxTraffic.ringRoundTrip(bytes / 4, count).run(on: team)
        case .oneSlotRoundTrip: try MailboxTraffic.oneSlotRoundTrip(count).run(on: team)
        case .latestValue: try MailboxTraffic.latestValue(bytes / 4, count).run(on: team)
        }
    }

    private func communicate(bytes: Int, count: Int, team: WorkerTeam) throws -> (seconds: Double, wrong: Int) {
        let fabric = try Fabric(count: 2, placement: team.placement)
        if self == .window { try fabric.openWindow(.parameters, on: 0, count: bytes / 4) }
        let results = try fabric.run(on: team) { communicator -> (seconds: Double, wrong: Int) in
            let vector = try Vector(count: bytes / 4)
            vector.fill(with: 0)
            try communicator.barrier()
            let start = communicator.now
            let wrong =
                self == .window
                ? try update(vector, count, over: communicator) : try send(vector, count, over: communicator)
            try communicator.barrier()
            return (communicator.now - start, wrong)
        }
        return (results.map(\.seconds).max()!, results.map(\.wrong).reduce(0, +))
    }

    private func send(_ vector: Vector, _ count: Int, over communicator: Communicator) throws -> Int {
        let (peer, byteCount) = (1 - communicator.rank, 4 * vector.count)
        var wrong = 0
        for i in 1...count {
            for sender in 0...(self == .roundTrip ? 1 : 0) {
                if communicator.rank == sender {
                    try unsafe communicator.send(byteCount: byteCount, to: peer) { slot in
                        unsafe slot.assumingMemoryBound(to: Float.self).update(repeating: Float(i))
                    }
                } else {
                    try unsafe communicator.receive(byteCount: byteCount, from: peer) { message in
                        unsafe UnsafeMutableRawBufferPointer(vector.floats).copyMemory(from: message)
                    }
                    if vector[0] != Float(i) || vector[vector.count - 1] != Float(i) { wrong += 1 }
                }
            }
        }
        return wrong
    }

    /// Rank 0 makes the updates. Rank 1 pulls until it has seen the last one.
    private func update(_ vector: Vector, _ count: Int, over communicator: Communicator) throws -> Int {
        let window = communicator.window(.parameters, on: 0)
        var wrong = 0
        if communicator.rank == 0 {
            for i in 1...count {
                vector.fill(with: Float(i))
                try window.push(vector) { x, payload in x.copy(from: payload) }
            }
        } else {
            var version: UInt64 = 0
            while version < count {
                version = try window.pull(into: vector)
                if vector[0] != Float(version) || vector[vector.count - 1] != Float(version) { wrong += 1 }
            }
        }
        return wrong
    }
}
