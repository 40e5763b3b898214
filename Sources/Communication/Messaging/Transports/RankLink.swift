// Hosted algorithms, such as those written in Python, need more than a `Communicator` offers: deadlines, background
// tasks, and sends that never wait. Each link is used by one thread only.

/// The connection of a hosted rank, or of one of its background tasks, to the other ranks. Sends never wait.
package protocol RankLink: AnyObject {
    var communicator: Communicator { get }
    /// Seconds since the run began.
    var now: Double { get }

    /// Spends `seconds` as if the rank were computing.
    func pass(seconds: Double) throws
    /// Sends a message that counts as `byteCount` bytes. `passage` says whether an injected fault affects it.
    func send(_ content: [UInt8]?, byteCount: Int, to peer: Int, _ passage: Faults.Passage) throws(FabricError)
    /// Waits for the first message from any of `peers`. Returns nil if none has arrived by `deadline`.
    func receive(from peers: [Int], until deadline: Double?) throws(FabricError) -> (sender: Int, content: [UInt8])?
    /// Runs `body`, and charges its messages as if they were `factor` times as long. Returns the number of bytes that
    /// were charged, before that factor.
    func exchange(sizeFactor factor: Double, _ body: () throws -> Void) rethrows -> Int
    /// Runs `body`, and returns the sender of each message that it receives. The caller can then check whether an
    /// injected fault affects these messages. Across processes the result is empty.
    func senders(during body: () throws -> Void) rethrows -> [Int]

    func awaitTask(_ number: Int) throws(FabricError)
    /// Ends the program, after its remaining tasks have finished. Peers may depend on those tasks.
    func finish() throws(FabricError)
}

extension Communicator.AllTraffic {
    /// Adds the traffic of a background task.
    mutating func add(_ other: Self) {
        for path: WritableKeyPath<Self, Int> in [
            \.sent.bytes, \.sent.messages, \.received.bytes, \.received.messages, \.lost, \.missing,
        ] { self[keyPath: path] += other[keyPath: path] }
    }
}
