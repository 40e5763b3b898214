// Orders messages that are sent at the same instant, so that few of them wait for a port.

/// Sorts messages into rounds in which no rank sends twice or receives twice.
///
/// This is an edge colouring of a bipartite graph: ports are vertices, messages are edges, and rounds are colours. If a
/// new message has no round that is free at both its ports, two rounds are swapped along an alternating path. So there
/// are only as many rounds as the busiest port has messages (König 1916).
struct SendOrder {
    /// The two ports of each message. Rank r has the send port 2 r and the receive port 2 r + 1.
    private let ports: [(send: Int, receive: Int)]
    /// The round of each message.
    private var rounds: [Int]
    /// The message that uses a port in a round, by (port, round).
    private var messageAt: [SIMD2<Int>: Int] = [:]
    /// For each port, the round at which the search for a free round starts. The port is in use in all earlier rounds.
    private var searchStarts: [Int: Int] = [:]

    /// Returns the indices of `messages` in the order in which they should reserve their ports. Messages between the
    /// same two ranks keep their order.
    static func of(_ messages: [(from: Int, to: Int)]) -> [Int] {
        var order = SendOrder(ports: messages.map { (2 * $0.from, 2 * $0.to + 1) }, rounds: messages.map { _ in 0 })
        for index in messages.indices { order.add(index) }
        func pair(_ index: Int) -> SIMD2<Int> { SIMD2(messages[index].from, messages[index].to) }
        let byRound = messages.indices.sorted { (order.rounds[$0], $0) < (order.rounds[$1], $1) }
        // The rounds may reorder the messages of one pair of ranks. So each position of a pair goes to its oldest
        // remaining message, which is the last in its reversed list.
        var remaining = Dictionary(grouping: messages.indices.reversed(), by: pair)
        return byRound.compactMap { remaining[pair($0)]?.popLast() }
    }

    /// Assigns a round to a message. Round a is free at its send port, and round b at its receive port.
    private mutating func add(_ message: Int) {
        let (send, receive) = ports[message]
        let a = firstFreeRound(send)
        let b = firstFreeRound(receive)
        if messageAt[SIMD2(send, b)] == nil { return place(message, in: b) }
        // Follows the messages in rounds a, b, a, … from the receive port. Swapping their rounds frees a at that port.
        func otherRound(than round: Int) -> Int { round == a ? b : a }
        var path = [Int]()
        var port = receive
        var round = a
        while let next = messageAt[SIMD2(port, round)] {
            path.append(next)
            port = port == ports[next].send ? ports[next].receive : ports[next].send
            round = otherRound(than: round)
        }
        for other in path {
            messageAt[SIMD2(ports[other].send, rounds[other])] = nil
            messageAt[SIMD2(ports[other].receive, rounds[other])] = nil
        }
        for other in path { place(other, in: otherRound(than: rounds[other])) }
        // The swap may have freed round a or b at the last port of the path.
        searchStarts[port] = min(searchStarts[port] ?? 0, a, b)
        place(message, in: a)
    }

    private mutating func firstFreeRound(_ port: Int) -> Int {
        while messageAt[SIMD2(port, searchStarts[port] ?? 0)] != nil { searchStarts[port, default: 0] += 1 }
        return searchStarts[port] ?? 0
    }

    private mutating func place(_ message: Int, in round: Int) {
        rounds[message] = round
        messageAt[SIMD2(ports[message].send, round)] = message
        messageAt[SIMD2(ports[message].receive, round)] = message
    }
}
