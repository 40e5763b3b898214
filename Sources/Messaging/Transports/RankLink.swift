// Defines what a program that is not known in advance needs beside its communicator. Only its own thread uses a link.

/// A rank's program, or one of its tasks. Sends never wait.
package protocol RankLink: AnyObject {
    var communicator: Communicator { get }
    /// Seconds since the run began.
    var now: Double { get }

    /// Lets time pass as in a computation.
    func pass(seconds: Double) throws
    /// Sends a message that counts as `byteCount` bytes.
    func send(_ content: [UInt8]?, byteCount: Int, to peer: Int, _ passage: Faults.Passage) throws(FabricError)
    /// Waits for the first message of `peers`; nil if none arrives until `deadline`.
    func receive(from peers: [Int], until deadline: Double?) throws(FabricError) -> (sender: Int, content: [UInt8])?
    /// Runs `body`, whose messages are priced as if they were `factor` times as long. Returns the bytes that were priced.
    func exchange(sizeFactor factor: Double, _ body: () throws -> Void) rethrows -> Int
    /// The sender of each message that `body` receives and that a fault could affect.
    func senders(during body: () throws -> Void) rethrows -> [Int]

    func awaitTask(_ number: Int) throws(FabricError)
    /// Ends the program. Peers may need its remaining tasks, so these run to their end.
    func finish() throws(FabricError)
}

extension Communicator.AllTraffic {
    /// Adds the messages of a task.
    mutating func add(_ other: Self) {
        for path: WritableKeyPath<Self, Int> in [
            \.sent.bytes, \.sent.messages, \.received.bytes, \.received.messages, \.lost, \.missing,
        ] { self[keyPath: path] += other[keyPath: path] }
    }
}
