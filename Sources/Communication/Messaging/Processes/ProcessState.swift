internal import Platform
internal import Synchronization

/// The state of a run that the ranks of this process share with the thread that polls the link.
final class ProcessState: Sendable {
    let layout: RankLayout
    /// The ranks of this process.
    let ranks: Range<Int>
    /// Whether the ranks run a hosted algorithm, such as one in Python, which may have background tasks. Sends then
    /// never wait for the receiver, as on the virtual clock. So a program that works there cannot deadlock here.
    let hasTasks: Bool
    private let inboxes: [Inbox]
    /// The latest pause that any rank of any process has begun, counted from 1. Relaxed: it publishes no other data.
    let latestPause = Atomic<UInt64>(0)
    /// The stop request that all processes forward to each other; nil if there is none. See `Fabric.share`.
    let stop = Locked<(any SharedStop)?>(nil)

    init(_ layout: RankLayout, count: Int, hasTasks: Bool) {
        self.layout = layout
        self.hasTasks = hasTasks
        ranks = layout.ranks(among: count)
        inboxes = ranks.map { _ in Inbox(flowControl: hasTasks ? nil : FlowControl(ranks: count)) }
    }

    func inbox(of rank: some BinaryInteger) -> Inbox { inboxes[Int(rank) - ranks.lowerBound] }

    func wakeRanks() { for inbox in inboxes { inbox.bell.ring() } }

    func deliverReply(_ packet: Packet) {
        let inbox = inbox(of: packet.header.to)
        inbox.replies[packet.header.number] = packet
        inbox.bell.ring()
    }
}
