// Carries messages between the channels of two processes. Only the service thread uses it.

internal import DequeModule

/// Stands in for the ranks of other processes at their ends of the channels.
///
/// A rank thus sends and receives as in shared memory. The link reads a long message in the sender's memory, and the
/// message is complete when the link has done so.
final class MessageRelay {
    /// The receiver allows this many more messages at a time, and the sender begins with twice as many. This bounds
    /// the memory that the messages to a slow rank take.
    static let creditBatch = 4

    private struct Pair: Hashable {
        let from: Int
        let to: Int
    }

    private final class Outgoing {
        var credit = 2 * MessageRelay.creditBatch
        /// The numbers of messages that were given to the link, and that it has sent.
        var taken: UInt64 = 0
        var sent: UInt64 = 0
    }

    private final class Incoming {
        /// Messages for which the channel has no free slot yet.
        var waiting: Deque<Packet> = []
        /// Messages in the channel, which the receiver may not have read yet.
        var lent: Deque<(number: UInt64, packet: Packet)> = []
    }

    private let channels: ChannelTable
    private let sleepers: RankSleepers
    private let signals: FailureSignals
    private let layout: RankLayout
    private let wire: Wire
    private let run: UInt32
    private var outgoing: [Pair: Outgoing] = [:]
    private var incoming: [Pair: Incoming] = [:]
    /// The pairs with waiting messages.
    private var blocked: Set<Pair> = []
    /// The number of messages that the link is still sending, by receiver.
    private var inFlight: [Int]

    init(_ fabric: Fabric, _ layout: RankLayout, wire: Wire, run: UInt32) {
        (channels, sleepers, signals) = (fabric.channels, fabric.sleepers, fabric.failure.signals)
        (self.layout, self.wire, self.run) = (layout, wire, run)
        inFlight = Array(repeating: 0, count: fabric.count)
    }

    /// Whether the link has sent all messages that it was given.
    var isIdle: Bool { inFlight.allSatisfy { $0 == 0 } }

    /// Whether no message to `rank` is in flight, and all messages from it are in their channels.
    func isIdle(with rank: Int) -> Bool { inFlight[rank] == 0 && !blocked.contains { $0.from == rank } }

    // MARK: Sending

    /// Sends the messages that wait in a channel, as far as the receiver allows.
    func forward(from: Int, to: Int) {
        let (pair, channel) = (Pair(from: from, to: to), unsafe channels.channel(from: from, to: to))
        let state = outgoing[pair] ?? Outgoing()
        outgoing[pair] = state
        if signals.isOver { return drop(pair, state) }
        while unsafe state.credit > 0 && channel.canReceive && !signals.hasLeft(to) {
            let message = unsafe channel.peek()
            unsafe channel.advance()
            var header = PacketHeader(.message, from: from, to: to)
            (header.run, header.endsBefore) = (run, unsafe message.endsBefore)
            state.credit -= 1
            state.taken += 1
            inFlight[to] += 1
            unsafe wire.send(header, payload: message.bytes, to: layout.process(of: to)) { [self] in
                state.sent += 1
                inFlight[to] -= 1
                unsafe channel.release(first: state.sent)
                sleepers.wake(from, from: .reading(by: to))
                if signals.isOver { drop(pair, state) }
            }
        }
    }

    func credit(from: Int, to: Int) {
        outgoing[Pair(from: from, to: to)]?.credit += Self.creditBatch
        forward(from: from, to: to)
    }

    /// Sends the last messages of a rank that has ended, without waiting for credit.
    func flush(from rank: Int) {
        for (pair, state) in outgoing where pair.from == rank {
            state.credit += unsafe MessageChannel.slotCount
            forward(from: pair.from, to: pair.to)
        }
    }

    /// After a failure: gives unsent messages back to their senders, which wait for that before they free the memory.
    func dropAll() { for (pair, state) in outgoing { drop(pair, state) } }

    private func drop(_ pair: Pair, _ state: Outgoing) {
        guard state.sent == state.taken else { return }
        let channel = unsafe channels.channel(from: pair.from, to: pair.to)
        while unsafe channel.canReceive { unsafe channel.advance() }
        unsafe channel.release()
        sleepers.wake(pair.from, from: .reading(by: pair.to))
    }

    // MARK: Receiving

    func deliver(_ packet: Packet) {
        let pair = Pair(from: Int(packet.header.from), to: Int(packet.header.to))
        let state = incoming[pair] ?? Incoming()
        incoming[pair] = state
        state.waiting.append(packet)
        place(pair, state)
    }

    /// Moves waiting messages into slots that have become free. Returns whether there were any.
    func poll() -> Bool { blocked.count { place($0, incoming[$0]!) } > 0 }

    @discardableResult private func place(_ pair: Pair, _ state: Incoming) -> Bool {
        let channel = unsafe channels.channel(from: pair.from, to: pair.to)
        while let first = state.lent.first, unsafe channel.isComplete(first.number) { state.lent.removeFirst() }
        if signals.isLost(pair.to) { state.waiting.removeAll() }
        let before = state.waiting.count
        while unsafe channel.canSend, let packet = state.waiting.popFirst() {
            state.lent.append((unsafe channel.nextNumber, packet))
            unsafe channel.sendAddress(UnsafeRawBufferPointer(packet.payload), endsBefore: packet.header.endsBefore)
            sleepers.wake(pair.to, from: .message(from: pair.from))
            guard unsafe channel.nextNumber.isMultiple(of: UInt64(Self.creditBatch)) else { continue }
            var header = PacketHeader(.credit, from: pair.to, to: pair.from)
            header.run = run
            wire.send(Packet(header), to: layout.process(of: pair.from))
        }
        if state.waiting.isEmpty { blocked.remove(pair) } else { blocked.insert(pair) }
        return state.waiting.count < before
    }
}
