/// Limits the unread messages between two ranks, so that those to a slow rank take bounded memory.
struct FlowControl {
    /// The weight that a reader confirms at a time. A sender may be three times as much ahead.
    private static let batch = 32

    /// By peer: the weight that this rank may still send, and the weight that it has read but not confirmed.
    private var credits: [Int]
    private var unconfirmed: [Int]

    init(ranks: Int) {
        credits = Array(repeating: 3 * Self.batch, count: ranks)
        unconfirmed = Array(repeating: 0, count: ranks)
    }

    /// Short messages weigh less, because a confirmation takes as long as one of them.
    private static func weight(_ header: PacketHeader) -> Int { header.byteCount > Wire.inlineBytes ? 8 : 1 }

    /// Returns whether the message may leave.
    mutating func spend(on message: PacketHeader) -> Bool {
        guard credits[Int(message.to)] > 0 else { return false }
        credits[Int(message.to)] -= Self.weight(message)
        return true
    }

    /// Returns a confirmation for the sender, if one is due.
    mutating func noteRead(_ message: PacketHeader) -> PacketHeader? {
        let peer = Int(message.from)
        unconfirmed[peer] += Self.weight(message)
        guard unconfirmed[peer] >= Self.batch else { return nil }
        var confirmation = PacketHeader(.credit, from: Int(message.to), to: peer)
        confirmation.credits = Int32(exchange(&unconfirmed[peer], with: 0))
        return confirmation
    }

    mutating func add(_ confirmation: PacketHeader) { credits[Int(confirmation.from)] += Int(confirmation.credits) }
}
