// The transport of a program or task whose messages are letters. Only its own thread uses it.

internal import Platform

final class MailTransport: ProcessTransport {
    /// Each task has a lane for each purpose.
    enum Purpose: UInt32 { case collectives, messages, agreement, notes }

    private let mail: RankMail
    private let task: Int
    /// The letters that `peek` has shown and that are not released, by sender.
    private var opened: [Int: [Packet]] = [:]

    init(fabric: Fabric, rank: Int, post: RankPost, mail: RankMail, task: Int) {
        (self.mail, self.task) = (mail, task)
        super.init(fabric: fabric, rank: rank, post: post)
    }

    private func lane(_ purpose: Purpose) -> UInt32 { UInt32(truncatingIfNeeded: 4 * task) + purpose.rawValue }

    func send(_ purpose: Purpose, to peer: Int, stamp: Int = 0, byteCount: Int = 0, _ fill: (Packet) -> Void = { _ in })
    {
        var header = PacketHeader(.letter, from: rank, to: peer)
        (header.number, header.version, header.endsBefore) = (lane(purpose), UInt64(stamp), endsBefore)
        let letter = Packet(header, byteCount: byteCount)
        fill(letter)
        if task == 0 && byteCount > 0 { activity.note(.sent, peer: peer, byteCount: byteCount) }
        mail.send(letter)
        post.layout.group.service.wake()
    }

    /// The next letter of one of `peers` if it has arrived.
    func take(_ purpose: Purpose, from peers: [Int]) -> Packet? {
        guard let letter = mail.take(on: lane(purpose), from: peers) else { return nil }
        let header = letter.header
        endsBefore = min(endsBefore, header.endsBefore)
        if task == 0 && header.byteCount > 0 {
            activity.note(.received, peer: Int(header.from), byteCount: header.byteCount)
        }
        return letter
    }

    /// Waits for such a letter. Returns nil once `now` has passed `deadline`.
    func receive(_ purpose: Purpose, from peers: [Int], until deadline: Double? = nil) throws(FabricError) -> Packet? {
        let signals = context.signals
        while true {
            let seen = mail.bell.rings
            try followPause()
            // A rank counts as ended only after its last letter has arrived.
            let isHopeless = deadline == nil && peers.allSatisfy(signals.hasLeft)
            if let letter = take(purpose, from: peers) { return letter }
            try context.check()
            if isHopeless {
                // A peer that has ended for a reason, such as a time limit, takes this rank with it.
                endsBefore = min(endsBefore, signals.endKnownToLeavers)
                throw endsBefore == .max ? context.lost(peers.first ?? rank) : .cancelled
            }
            // A failure does not ring the bell.
            let seconds = min(0.05, (deadline ?? .infinity) - now)
            if seconds <= 0 { return nil }
            mail.bell.wait(after: seen, deadline: monotonicNanoseconds() + UInt64(seconds * 1e9))
        }
    }

    /// The values of all ranks.
    func share(_ value: Int) throws(FabricError) -> [Int] {
        for peer in 0..<context.count where peer != rank { send(.agreement, to: peer, stamp: value) }
        return try (0..<context.count).map { peer throws(FabricError) in
            peer == rank ? value : Int(try receive(.agreement, from: [peer])!.header.version)
        }
    }

    override func barrier() throws(FabricError) { _ = try share(0) }

    override func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) -> Communicator.Posted {
        unsafe send(byteCount: bytes.count, to: peer) { unsafe $0.copyMemory(from: bytes) }
        return Communicator.Posted(peer: peer, number: nil)
    }

    override func send(byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) {
        send(.collectives, to: peer, byteCount: byteCount) { unsafe fill($0.payload) }
    }

    override func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        let letter = try receive(.collectives, from: [peer])!
        opened[peer, default: []].append(letter)
        return unsafe UnsafeRawBufferPointer(letter.payload)
    }

    override func finish(from peer: Int, releasing: Bool) { if releasing { release(from: peer) } }
    override func release(from peer: Int) { opened[peer] = nil }
}
