// Passes the messages that `relaxed bench mailboxes` times. Two ranks exchange them, each on its own thread, like the
// workers of a training run.

import Messaging
package import Platform
package import Training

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

    /// The memory for messages of `bytes`, and for the memcpy next to them. `ringBytes` is the size of the ring.
    package func memoryBytes(bytes: Int, ringBytes: Int) -> Int {
        // A rank has a vector, and each direction a buffer for every message in flight.
        let buffers = Communicator.messagesUnderWay
        return switch self {
        case .communicator: (2 + buffers) * bytes
        case .roundTrip: (2 + 2 * buffers) * bytes
        case .ring: max(2 * bytes, 2 * ringBytes)
        case .ringRoundTrip: 4 * bytes
        case .window, .latestValue, .oneSlotRoundTrip: 3 * bytes
        }
    }

    /// Times `batches` batches of messages, after `warmUps` untimed ones. A stop request or `deadline` ends them early.
    package func measure(
        bytes: Int, capacity: Int, batches: Int, warmUps: Int, team: WorkerTeam, stop: StopRequest,
        deadline: UInt64 = .max
    ) throws -> MailboxRound {
        let count = min(isRoundTrip ? 3_000 : 50_000, max(4, Self.batchBytes / bytes))
        let capacity = min(capacity, max(1, Self.batchBytes / bytes))
        var seconds: [Double] = []
        var wrong = 0
        for batch in 0..<warmUps + batches where seconds.isEmpty || monotonicNanoseconds() < deadline {
            if stop.isRequested { throw CancellationError() }
            let (time, bad) = try exchange(bytes: bytes, count: count, capacity: capacity, team: team)
            wrong += bad
            if batch >= warmUps { seconds.append(time / Double(count)) }
        }
        return MailboxRound(
            messages: count, seconds: seconds, wrong: wrong, copyBytesPerSecond: try copyRate(bytes: bytes, team: team))
    }

    /// The most bytes of a batch and of the ring, unless the messages are huge.
    package static let batchBytes = 64 << 20

    /// Passes `count` vectors of `bytes` bytes. Returns how long it took, and how many vectors arrived damaged.
    private func exchange(bytes: Int, count: Int, capacity: Int, team: WorkerTeam) throws -> (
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
                ? try update(vector, count, over: communicator)
                : try exchangeMessages(vector, count, over: communicator)
            try communicator.barrier()
            return (communicator.now - start, wrong)
        }
        return (results.map(\.seconds).max()!, results.map(\.wrong).reduce(0, +))
    }

    /// Rank 0 sends. In a round trip, rank 1 answers each message. Like the collectives, a rank sends its next message
    /// before it releases and checks the last one.
    private func exchangeMessages(_ vector: Vector, _ count: Int, over communicator: Communicator) throws -> Int {
        let peer = 1 - communicator.rank
        let floats = unsafe vector.floats
        let byteCount = 4 * floats.count
        var wrong = 0
        @inline(__always) func send(_ number: Int) throws {
            let value = Float(number)
            try unsafe communicator.send(byteCount: byteCount, to: peer) { slot in
                unsafe slot.assumingMemoryBound(to: Float.self).update(repeating: value)
            }
        }
        @inline(__always) func receive(_ number: Int, thenSend next: Int?) throws {
            try unsafe communicator.receive(byteCount: byteCount, from: peer, releasing: next == nil) { message in
                unsafe UnsafeMutableRawBufferPointer(floats).copyMemory(from: message)
            }
            if let next {
                try send(next)
                try communicator.release(from: peer)
            }
            if unsafe floats[0] != Float(number) || floats[floats.count - 1] != Float(number) { wrong += 1 }
        }
        switch (communicator.rank, self == .roundTrip) {
        case (0, false): for i in 1...count { try send(i) }
        case (_, false): for i in 1...count { try receive(i, thenSend: nil) }
        case (0, true):
            try send(1)
            for i in 1...count { try receive(i, thenSend: i < count ? i + 1 : nil) }
        case (_, true): for i in 1...count { try receive(i, thenSend: i) }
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

/// The measurements of one mailbox at one size, in one round.
package struct MailboxRound {
    /// The number of messages or round trips in a batch.
    package let messages: Int
    /// For each batch, the mean time of a message.
    package var seconds: [Double]
    package let wrong: Int
    package let copyBytesPerSecond: Double

    package init(messages: Int, seconds: [Double], wrong: Int, copyBytesPerSecond: Double) {
        self.messages = messages
        self.seconds = seconds
        self.wrong = wrong
        self.copyBytesPerSecond = copyBytesPerSecond
    }
}
