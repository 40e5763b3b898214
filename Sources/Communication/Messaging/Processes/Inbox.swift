// Holds what other processes have sent to one rank. Threads use it under the lock of `LinkDriver`.

internal import DequeModule
internal import Platform

/// An independent stream of messages between two ranks, like an MPI tag. Each task has one lane for each purpose. The
/// rank's main program counts as task 0.
struct Lane {
    /// `collectives` carries the messages of a `Communicator`, and `agreement` those of `allGather`. `messages` and
    /// `notes` carry the two kinds of messages of a `ProcessRank`.
    enum Purpose: UInt32, CaseIterable { case collectives, messages, agreement, notes }

    /// 4 * task + purpose, because there are four purposes.
    let number: UInt32

    init(of header: PacketHeader) { number = header.lane }
    init(_ purpose: Purpose, task: Int) { number = UInt32(truncatingIfNeeded: 4 * task) + purpose.rawValue }

    fileprivate var purposeIndex: Int { Int(number % 4) }
}

/// A buffer that a waiting rank has provided for the next message from a peer, so that the message need not be copied.
@safe final class PostedReceive {
    fileprivate let lane: Lane
    fileprivate let peer: Int
    fileprivate let memory: UnsafeMutableRawBufferPointer
    /// Whether the link has begun to write into the buffer. The rank must then wait for the message, even after a
    /// failure.
    fileprivate(set) var isMatched = false

    init(_ memory: UnsafeMutableRawBufferPointer, on lane: Lane, from peer: Int) {
        unsafe self.memory = memory
        self.lane = lane
        self.peer = peer
    }
}

/// The messages and replies that a rank has not taken yet.
final class Inbox: @unchecked Sendable {
    // Sendable: `Doorbell` is thread-safe, and the driver's lock protects everything else.

    /// Wakes the rank after any event that it may be waiting for.
    let bell = Doorbell()
    /// The unread replies, by the number of their request.
    var replies: [UInt32: Packet] = [:]
    var postedReceives: [PostedReceive] = []
    var flowControl: FlowControl?
    /// The unread messages: one queue for each purpose, in the order of arrival.
    private var messages = Lane.Purpose.allCases.map { _ in Deque<Packet>() }

    /// Without `flowControl`, a sender never waits.
    init(flowControl: FlowControl?) { self.flowControl = flowControl }

    func deliver(_ message: Packet) {
        messages[Lane(of: message.header).purposeIndex].append(message)
        bell.ring()
    }

    func has(on lane: Lane, from peer: Int) -> Bool { index(on: lane, from: CollectionOfOne(peer)) != nil }

    /// Removes the oldest message from any of `peers`.
    func take(on lane: Lane, from peers: some Collection<Int>) -> Packet? {
        guard let position = index(on: lane, from: peers) else { return nil }
        let queue = lane.purposeIndex
        return position == 0 ? messages[queue].removeFirst() : messages[queue].remove(at: position)
    }

    private func index(on lane: Lane, from peers: some Collection<Int>) -> Int? {
        messages[lane.purposeIndex].firstIndex { $0.header.lane == lane.number && peers.contains(Int($0.header.from)) }
    }

    /// Returns the buffer that the rank has posted for exactly this message, and marks it as matched. Nil if there is
    /// none, or if an earlier message from the same peer is still unread on that lane.
    func destination(for header: PacketHeader) -> UnsafeMutableRawBufferPointer? {
        guard let receive = postedReceives.first(where: { $0.lane.number == header.lane && $0.peer == header.from }),
            !receive.isMatched, unsafe receive.memory.count == header.byteCount,
            !has(on: receive.lane, from: receive.peer)
        else { return nil }
        receive.isMatched = true
        return unsafe receive.memory
    }
}
