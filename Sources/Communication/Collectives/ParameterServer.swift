// AllReduce through one dedicated server (section 1.3.2 of the book). The compressed form is the EC-SGD of section 3.3.
//
// Ranks 0..<N are the workers, and rank N is the server. N messages come in and N go out, all through the server's two
// ports. The server adds the vectors in rank order. With compression it encodes the mean once, and all ranks, itself
// included, decode the same bytes. `pack` encodes and `unpack` decodes; without a codec they do nothing.

public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of the workers' vectors. The last rank is the server.
    ///
    /// The server forms the sum in its own vector, in the order of the ranks, and ignores what the vector held before.
    /// All ranks must call this with the same number of elements.
    public func parameterServerAllReduce(_ vector: FloatVector) throws {
        try unsafe parameterServerReduce(vector)
        try unsafe parameterServerBroadcast(vector)
    }

    /// The first half: the server's vector becomes the sum of the workers' vectors, which do not change.
    public func parameterServerReduce(_ vector: FloatVector) throws {
        // A server without workers gets the empty sum.
        if count == 1 { unsafe vector.update(repeating: 0) }
        try unsafe FloatPayload(vector, self).sendToServer()
        try completeAll()
    }

    /// The second half: every worker's vector becomes the server's.
    public func parameterServerBroadcast(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).receiveFromServer()
        try completeAll()
    }
}

extension Payload {
    /// Sends the workers' vectors to the server, which adds them up.
    func sendToServer() throws {
        let server = communicator.count - 1
        guard communicator.rank == server else {
            try pack(whole)
            _ = try post(whole, to: server)
            return
        }
        for worker in 0..<server {
            try receive(whole, from: worker, as: worker == 0 ? .firstTerm : .term, releasing: true)
        }
    }

    func receiveFromServer() throws {
        let server = communicator.count - 1
        guard communicator.rank == server else {
            return try receive(whole, from: server, as: .result, releasing: true)
        }
        try pack(whole)
        for worker in 0..<server { _ = try post(whole, to: worker) }
        try unpack(whole, as: .result)
    }
}
