// Holds the messages of a rank whose program is not known in advance. Its threads and the service thread use it.

internal import DequeModule
internal import Platform

/// Letters on any number of lanes, for the only rank of this process. Unlike channels, it never lets a sender wait, so
/// no order of sends can deadlock here that works on the virtual clock.
final class RankMail: Sendable {
    /// It rings when a letter has arrived, a pause is due, or a rank has ended.
    let bell = Doorbell()
    private let outgoing = Locked<[Packet]>([])
    /// By lane, in the order of arrival. No queue is empty.
    private let incoming = Locked<[UInt32: Deque<Packet>]>([:])

    func send(_ letter: Packet) { outgoing.withLock { $0.append(letter) } }
    func takeOutgoing() -> [Packet] { outgoing.withLock { exchange(&$0, with: []) } }

    func deliver(_ letter: Packet) {
        incoming.withLock { $0[letter.header.number, default: []].append(letter) }
        bell.ring()
    }

    /// Removes the oldest letter of one of `peers`.
    func take(on lane: UInt32, from peers: [Int]) -> Packet? {
        incoming.withLock { all in
            guard let index = all[lane]?.firstIndex(where: { peers.contains(Int($0.header.from)) }) else { return nil }
            defer { if all[lane]?.isEmpty == true { all[lane] = nil } }
            return all[lane]?.remove(at: index)
        }
    }
}
