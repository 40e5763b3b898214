// Defines what the transport between processes needs from MPI. One thread at a time uses a link.

/// Point-to-point transfers between the processes of a group. No call waits for the program of another process, except
/// `sum`.
///
/// Transfers from one process to another on the same lane are matched in the order in which they were started.
package protocol ProcessLink: AnyObject {
    /// The index of this process, in 0..<count.
    var process: Int { get }
    /// The number of processes.
    var count: Int { get }

    func isOnThisMachine(_ process: Int) -> Bool
    /// Starts to send at most 1 GiB. The bytes must not change until the transfer is complete.
    func send(_ bytes: UnsafeRawBufferPointer, to process: Int, on lane: LinkLane) -> LinkTransfer
    /// Starts to receive a long payload, which must fit into `bytes`.
    func receiveBody(into bytes: UnsafeMutableRawBufferPointer, from process: Int) -> LinkTransfer
    /// Checks up to `attempts` times for a header from any process. Returns true if one has arrived in `bytes`.
    /// Otherwise the receive stays pending: the link may still write to `bytes`, and the next call must pass the same
    /// buffer.
    func takeHeader(into bytes: UnsafeMutableRawBufferPointer, attempts: Int) -> Bool
    /// Lets all transfers make progress, and returns whether this one is complete. If so, its handle becomes invalid.
    func isComplete(_ transfer: LinkTransfer) -> Bool
    /// The MPI library's AllReduce, for comparison in benchmarks. All processes must call it.
    func sum(_ floats: UnsafeMutableBufferPointer<Float>)
    func close()
}

/// Independent streams between two processes. They are the tags of MPI.
package enum LinkLane: Int32, Sendable {
    /// Headers, each followed by its payload if that is short.
    case headers
    /// Long payloads.
    case bodies
}

/// The handle of a transfer in flight.
package struct LinkTransfer: Hashable, Sendable {
    package let bits: UInt

    package init(bits: UInt) { self.bits = bits }
}
