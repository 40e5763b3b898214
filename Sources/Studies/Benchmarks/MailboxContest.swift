// Passes the messages that `relaxed bench mailboxes` times. Two ranks exchange them, each on its own thread, like the
// workers of a training run.

package import Measurement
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

    package var name: String { rawValue }

    /// The memory for messages of `bytes`, and for the memcpy next to them.
    package func memoryBytes(bytes: Int) -> Int {
        // A rank has a vector, and each direction a buffer for every message in flight.
        let buffers = Communicator.messagesUnderWay
        return switch self {
        case .communicator: (2 + buffers) * bytes
        case .roundTrip: (2 + 2 * buffers) * bytes
        case .window: 3 * bytes
        }
    }

    /// Times `batches` batches of messages, after `warmUps` untimed ones. A stop request or `deadline` ends them early.
    ///
    /// All batches use one mailbox. A batch through a new one would mostly time the page faults of its buffers.
    package func measure(
        bytes: Int, batches: Int, warmUps: Int, team: WorkerTeam, stop: StopRequest,
        deadline: UInt64 = .max
    ) throws -> MailboxRound {
        // The receiver of a stream ends a batch one message after the sender, which must be a small part of the time.
        let fewest = self == .communicator ? 16 : 4
        let most = self == .roundTrip ? 3_000 : 50_000
        let messages = min(most, max(fewest, Self.batchBytes / bytes))
        let plan = MailboxBatches(messages: messages, untimed: warmUps, timed: batches, stop: stop, deadline: deadline)
        let batchesByRank = try communicate(bytes: bytes, plan, team: team)
        if stop.isRequested { throw CancellationError() }
        let seconds = zip(batchesByRank[0], batchesByRank[1]).dropFirst(warmUps).map {
            max($0.seconds, $1.seconds) / Double(plan.messages)
        }
        return MailboxRound(
            messages: plan.messages, seconds: seconds,
            wrong: batchesByRank.joined().reduce(0) { $0 + $1.wrong },
            copyBytesPerSecond: try copyRate(bytes: bytes, team: team))
    }

    /// The most bytes of a batch, unless the messages are huge.
    private static let batchBytes = 64 << 20

    private func communicate(bytes: Int, _ batches: MailboxBatches, team: WorkerTeam) throws -> [[MailboxBatches.Batch]]
    {
        let fabric = try Fabric(count: 2, placement: team.placement)
        if self == .window { try fabric.openWindow(.parameters, on: 0, count: bytes / 4) }
        return try fabric.run(on: team) { communicator in
            let vector = try Vector(count: bytes / 4)
            vector.fill(with: 0)
            return try batches.run(rank: communicator.rank, barrier: communicator.barrier) { numbers in
                self == .window
                    ? try update(vector, numbers, over: communicator)
                    : try exchangeMessages(vector, numbers, over: communicator)
            }
        }
    }

    /// The content of the message with this number: its low 24 bits, which a float holds exactly.
    @inline(__always) private func content(_ number: Int) -> Float { Float(number & 0xFF_FFFF) }

    /// Rank 0 sends. In a round trip, rank 1 answers each message. Like the collectives, a rank sends its next message
    /// before it releases and checks the last one. Returns the number of damaged messages.
    private func exchangeMessages(_ vector: Vector, _ numbers: Range<Int>, over communicator: Communicator) throws
        -> Int
    {
        let peer = 1 - communicator.rank
        let floats = unsafe vector.floats
        let byteCount = 4 * floats.count
        var wrong = 0
        @inline(__always) func send(_ number: Int) throws {
            let value = content(number)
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
            if unsafe floats[0] != content(number) || floats[floats.count - 1] != content(number) { wrong += 1 }
        }
        switch (communicator.rank, self == .roundTrip) {
        case (0, false): for i in numbers { try send(i) }
        case (_, false): for i in numbers { try receive(i, thenSend: nil) }
        case (0, true):
            try send(numbers.lowerBound)
            for i in numbers { try receive(i, thenSend: i + 1 < numbers.upperBound ? i + 1 : nil) }
        case (_, true): for i in numbers { try receive(i, thenSend: i) }
        }
        return wrong
    }

    /// Rank 0 makes the updates. Rank 1 pulls until it has seen the last one, and counts the damaged vectors.
    /// The window's version is the number of its latest update.
    private func update(_ vector: Vector, _ numbers: Range<Int>, over communicator: Communicator) throws -> Int {
        let window = communicator.window(.parameters, on: 0)
        var wrong = 0
        if communicator.rank == 0 {
            for i in numbers {
                vector.fill(with: content(i))
                try window.push(vector) { x, payload in x.copy(from: payload) }
            }
        } else {
            var version: UInt64 = 0
            while version < numbers.upperBound - 1 {
                version = try window.pull(into: vector)
                let expected = content(Int(version))
                if vector[0] != expected || vector[vector.count - 1] != expected { wrong += 1 }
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
    /// The times of a cache line around the round; nil if they were not measured.
    package var span: LineSpan?

    package init(messages: Int, seconds: [Double], wrong: Int, copyBytesPerSecond: Double) {
        self.messages = messages
        self.seconds = seconds
        self.wrong = wrong
        self.copyBytesPerSecond = copyBytesPerSecond
    }
}
