// Holds what other processes have sent to one rank. Threads use it under the lock of `LinkDriver`.

internal import DequeModule
internal import Platform

/// An independent stream of letters. A rank's program is task 0, and each task has a lane for each purpose.
struct Lane {
    enum Purpose: UInt32, CaseIterable { case collectives, messages, agreement, notes }

    let number: UInt32

    init(of header: PacketHeader) { number = header.number }
    init(_ purpose: Purpose, task: Int) { number = UInt32(truncatingIfNeeded: 4 * task) + purpose.rawValue }

    fileprivate var queue: Int { Int(number % 4) }
}

/// Memory in which a waiting rank wants the next letter of a peer.
@safe final class PostedReceive {
    fileprivate let (lane, peer): (Lane, Int)
    fileprivate let memory: UnsafeMutableRawBufferPointer
    /// Whether the link has begun to write there. The rank must then wait for the letter, even after a failure.
    fileprivate(set) var isTaken = false

    init(_ memory: UnsafeMutableRawBufferPointer, on lane: Lane, from peer: Int) {
        unsafe self.memory = memory
        (self.lane, self.peer) = (lane, peer)
    }
}

/// The letters and answers that a rank has not taken yet.
final class Inbox: @unchecked Sendable {
    // Sendable: the bell is, and the driver's lock protects the rest.

    /// It rings when something has happened that the rank may wait for.
    let bell = Doorbell()
    /// By the numbers of the requests.
    var answers: [UInt32: Packet] = [:]
    var landings: [PostedReceive] = []
    var credit: FlowControl?
    /// By purpose, in the order of arrival.
    private var letters = Lane.Purpose.allCases.map { _ in Deque<Packet>() }

    /// Without `credit`, a sender never waits.
    init(credit: FlowControl?) { self.credit = credit }

    func deliver(_ letter: Packet) {
        letters[Lane(of: letter.header).queue].append(letter)
        bell.ring()
    }

    func has(on lane: Lane, from peer: Int) -> Bool { index(on: lane, from: CollectionOfOne(peer)) != nil }

    /// Removes the oldest letter from any of `peers`.
    func take(on lane: Lane, from peers: some Collection<Int>) -> Packet? {
        index(on: lane, from: peers).map {
            $0 == 0 ? letters[lane.queue].removeFirst() : letters[lane.queue].remove(at: $0)
        }
    }

    private func index(on lane: Lane, from peers: some Collection<Int>) -> Int? {
        letters[lane.queue].firstIndex { $0.header.number == lane.number && peers.contains(Int($0.header.from)) }
    }

    /// The memory for the letter with this header, if the rank waits for exactly this one.
    func place(for header: PacketHeader) -> UnsafeMutableRawBufferPointer? {
        guard let landing = landings.first(where: { $0.lane.number == header.number && $0.peer == header.from }),
            !landing.isTaken, unsafe landing.memory.count == header.byteCount,
            !has(on: landing.lane, from: landing.peer)
        else { return nil }
        landing.isTaken = true
        return unsafe landing.memory
    }
}

/// Limits the unread letters between two ranks, so that those to a slow rank take bounded memory.
struct FlowControl {
    /// The weight that a reader confirms at a time. A sender may be three times as much ahead.
    private static let batch = 32

    /// By peer: the weight that this rank may still send, and the weight that it has read but not confirmed.
    private var left: [Int]
    private var read: [Int]

    init(ranks: Int) {
        (left, read) = (Array(repeating: 3 * Self.batch, count: ranks), Array(repeating: 0, count: ranks))
    }

    /// Short letters weigh less, because a confirmation takes as long as one of them.
    private static func weight(_ header: PacketHeader) -> Int { header.byteCount > Wire.inlineBytes ? 8 : 1 }

    /// Returns whether the letter may leave.
    mutating func spend(on letter: PacketHeader) -> Bool {
        guard left[Int(letter.to)] > 0 else { return false }
        left[Int(letter.to)] -= Self.weight(letter)
        return true
    }

    /// Returns a confirmation for the sender, if one is due.
    mutating func noteRead(_ letter: PacketHeader) -> PacketHeader? {
        let peer = Int(letter.from)
        read[peer] += Self.weight(letter)
        guard read[peer] >= Self.batch else { return nil }
        var confirmation = PacketHeader(.credit, from: Int(letter.to), to: peer)
        confirmation.detail = Int32(exchange(&read[peer], with: 0))
        return confirmation
    }

    mutating func add(_ confirmation: PacketHeader) { left[Int(confirmation.from)] += Int(confirmation.detail) }
}
