// AllReduce through N servers, where each worker is the server of one chunk (Example 1.3.4; compressed: eq. 3.2, Figure 3.2).
//
// In message k of phase 1, 1 <= k < N, rank n sends chunk p to its server p, and receives chunk n from another rank. If N is a power of two, both
// ranks are n xor k; else they are n + k and n - k (mod N). In phase 2 rank n sends the sum of chunk n to rank n + k.
//
// No message of a phase depends on another, so a rank sends all of them before it waits for the first. It sends each one when the previous one has
// left the port. Ranks that keep step thus send to different ranks at any time, and no message waits for a port (`Pattern.closedForm` has the times).
//
// If one worker is late, all messages to and from it queue at its ports. Once that worker is ready, clearing the queues
// takes the port time of 2 (N - 1) messages, as on the ring. But the ranks that wait for its answers fall out of step,
// and their later messages collide at receive ports, which does not happen on a ring. With a worker that is three times
// slower this takes up to a tenth longer than the ring. It would take up to nine tenths longer if each message waited
// for another.
//
// A server adds up its own chunk first, then those of the others in the order of the messages. With compression its own chunk is encoded and decoded
// too. The server encodes the mean once, and all ranks, itself included, decode the same bytes. Sites: the chunks 0..<N in phase 1, site N in phase
// 2.

public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements.
    public func multiServerAllReduce(_ vector: FloatVector) throws {
        try unsafe multiServerReduceScatter(vector)
        try unsafe multiServerAllGather(vector)
    }

    /// The first half: chunk n of rank n's vector becomes that chunk of the sum. Its other chunks do not change.
    public func multiServerReduceScatter(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).sendToServers()
        // The posted chunks are about to be overwritten.
        try completeAll()
    }

    /// The second half: rank n contributes its chunk n, and every rank's vector becomes these chunks together.
    public func multiServerAllGather(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).receiveFromServers()
        try completeAll()
    }
}

extension Payload {
    /// Phase 1: sends each chunk to its server, and adds up this rank's own chunk.
    func sendToServers() throws {
        let (rank, count) = (communicator.rank, communicator.count)
        let isPaired = count.nonzeroBitCount == 1
        for k in 1..<max(1, count) {
            let server = isPaired ? rank ^ k : communicator.right(by: k)
            let chunk = chunk(server, of: count)
            try pack(chunk)
            try communicator.awaitSendPort()
            _ = try post(chunk, to: server)
        }
        // Done while the messages are in flight.
        let own = chunk(rank, of: count)
        try pack(own)
        try unpack(own, as: .firstTerm)
        for k in 1..<max(1, count) {
            try receive(own, from: isPaired ? rank ^ k : communicator.left(by: k), as: .term, releasing: true)
        }
    }

    /// Phase 2: sends the sum of this rank's chunk to all, and receives the other sums.
    func receiveFromServers() throws {
        let (rank, count) = (communicator.rank, communicator.count)
        let sum = Chunk(range: chunk(rank, of: count).range, site: count)
        try pack(sum)
        for k in 1..<max(1, count) {
            try communicator.awaitSendPort()
            _ = try post(sum, to: communicator.right(by: k))
        }
        try unpack(sum, as: .result)
        for k in 1..<max(1, count) {
            let server = communicator.left(by: k)
            try receive(chunk(server, of: count), from: server, as: .result, releasing: true)
        }
    }
}
