// AllReduce through N servers, where each worker is the server of one chunk (Example 1.3.4 of the book). For the
// compressed form, see eq. 3.2 and Figure 3.2.
//
// Phase 1 has N - 1 steps. In step k, rank n sends one chunk to that chunk's server, and receives chunk n from another
// rank. If N is a power of two, both peers are rank n xor k. Otherwise they are n + k and n - k (mod N). In step k of
// phase 2, rank n sends the sum of chunk n to rank n + k.
//
// The messages of a phase are independent, so a rank sends all of them before it receives any. It sends each one when
// the previous one has left the port. If the ranks run in lockstep, they always send to different ranks, and no message
// waits for a port. `Pattern.closedForm` has the times.
//
// If one worker is late, all messages to and from it queue at its ports. Clearing the queues takes the port time of
// 2 (N - 1) messages, as on the ring. But the waiting ranks also lose their lockstep, so their later messages collide
// at receive ports. With one worker that is three times slower, this takes up to 10% longer than the ring. The
// AllReduce would take up to 90% longer if each send waited for a receive.
//
// A server adds its own chunk first, and then the others in the order of the steps. With compression its own chunk is
// encoded and decoded too. The server encodes the mean once, and all ranks, itself included, decode the same bytes.
// A chunk's `site` selects its codec state and residual. Phase 1 uses the sites 0..<N, and phase 2 uses site N.

public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements.
    public func multiServerAllReduce(_ vector: FloatVector) throws {
        try unsafe multiServerReduceScatter(vector)
        try unsafe multiServerAllGather(vector)
    }

    /// The first half of `multiServerAllReduce`. Afterwards rank n has the sum in its chunk n. Its other chunks do not
    /// change.
    public func multiServerReduceScatter(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).sendToServers()
        // Waits until the servers have read the posted chunks, because the second half overwrites them.
        try completeAll()
    }

    /// The second half of `multiServerAllReduce`. It copies chunk n of each rank n to all other ranks.
    public func multiServerAllGather(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).receiveFromServers()
        try completeAll()
    }
}

extension Payload {
    /// Phase 1: sends each chunk to its server, and adds up this rank's own chunk.
    func sendToServers() throws {
        let rank = communicator.rank
        let count = communicator.count
        let isPaired = count.nonzeroBitCount == 1
        for k in 1..<max(1, count) {
            let server = isPaired ? rank ^ k : communicator.right(by: k)
            let chunk = chunk(server, of: count)
            try pack(chunk)
            try communicator.awaitSendPort()
            _ = try post(chunk, to: server)
        }
        // Starts the sum with this rank's own chunk while the messages are in flight. A codec encodes and decodes it.
        let own = chunk(rank, of: count)
        try pack(own)
        try unpack(own, as: .firstTerm)
        for k in 1..<max(1, count) {
            try receive(own, from: isPaired ? rank ^ k : communicator.left(by: k), as: .term, releasing: true)
        }
    }

    /// Phase 2: sends the sum of this rank's chunk to all, and receives the other sums.
    func receiveFromServers() throws {
        let rank = communicator.rank
        let count = communicator.count
        let sum = Chunk(range: chunk(rank, of: count).range, site: count)
        try pack(sum)
        for k in 1..<max(1, count) {
            try communicator.awaitSendPort()
            _ = try post(sum, to: communicator.right(by: k))
        }
        try unpack(sum, as: .result)
        // Each chunk ends where the one received before it begins, which saves a division. The fewer instructions lie
        // between two messages, the more of their cache misses overlap.
        var start = sum.range.lowerBound
        for k in 1..<max(1, count) {
            let server = communicator.left(by: k)
            let end = server == count &- 1 ? elements : start
            start = self.start(ofChunk: server, of: count)
            try receive(Chunk(range: start..<end, site: server), from: server, as: .result, releasing: true)
        }
    }
}
