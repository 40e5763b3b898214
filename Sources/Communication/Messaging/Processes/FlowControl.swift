/// Credit-based flow control for one rank. It bounds the memory that unread messages to a slow rank can take.
///
/// Each message costs its sender credits. The receiver returns them in batches, after it has read the messages.
struct FlowControl {
    /// The number of credits that a receiver returns at a time. A sender starts with three batches for each peer.
    private static let creditsPerBatch = 32

    /// For each peer: the credits that this rank can still spend, and the credits that it has yet to return.
    private var credits: [Int]
    private var creditsToReturn: [Int]

    init(ranks: Int) {
        credits = Array(repeating: 3 * Self.creditsPerBatch, count: ranks)
        creditsToReturn = Array(repeating: 0, count: ranks)
    }

    /// The cost of a message in credits. Short messages cost less, because returning credits takes as long as sending a
    /// short message.
    private static func cost(_ header: PacketHeader) -> Int { header.byteCount > Wire.inlineBytes ? 8 : 1 }

    /// Pays for a message. Returns false if no credit is left, so that the sender must wait.
    mutating func spend(on message: PacketHeader) -> Bool {
        guard credits[Int(message.to)] > 0 else { return false }
        credits[Int(message.to)] -= Self.cost(message)
        return true
    }

    /// Records that this rank has read a message. Once a batch is full, returns the packet that gives the credits back.
    mutating func noteRead(_ message: PacketHeader) -> PacketHeader? {
        let peer = Int(message.from)
        creditsToReturn[peer] += Self.cost(message)
        guard creditsToReturn[peer] >= Self.creditsPerBatch else { return nil }
        var confirmation = PacketHeader(.credit, from: Int(message.to), to: peer)
        confirmation.credits = Int32(exchange(&creditsToReturn[peer], with: 0))
        return confirmation
    }

    /// Takes back the credits that a peer has returned.
    mutating func add(_ confirmation: PacketHeader) { credits[Int(confirmation.from)] += Int(confirmation.credits) }
}
