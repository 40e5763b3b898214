// The exchange of vectors with both neighbours on a ring (section 5.1 of the book).
//
// Each rank sends its vector to the right, then to the left, and gets the vectors of both neighbours: 2 messages of d
// elements per rank. Training does not use it: `Neighbourhood` serves all graphs, the ring included.

public import Messaging

extension Communicator {
    /// Calls `combine` with the left neighbour's vector, then with the right neighbour's, both in place. Returns once
    /// the neighbours have read this rank's vector.
    ///
    /// `combine` must not change `vector`, because the neighbours are reading it. With N = 2 both neighbours are the
    /// same rank, and `combine` gets its vector twice. With N = 1 it gets this rank's own vector twice, and nothing is
    /// sent. All ranks must call this with the same number of elements.
    public func ringExchange(
        _ vector: UnsafeBufferPointer<Float>,
        _ combine: (_ side: RingSide, _ neighbour: UnsafeBufferPointer<Float>) -> Void
    ) throws(FabricError) {
        guard count > 1 else {
            unsafe combine(.left, vector)
            return unsafe combine(.right, vector)
        }
        try unsafe post(UnsafeRawBufferPointer(vector), to: right())
        // Waits for the send port. Otherwise this rank's second message could take a receive port ahead of another
        // rank's first one.
        try awaitSendPort()
        try unsafe post(UnsafeRawBufferPointer(vector), to: left())
        for (side, peer) in [(RingSide.left, left()), (.right, right())] {
            try unsafe receive(byteCount: 4 * vector.count, from: peer) { bytes in
                unsafe combine(side, bytes.assumingMemoryBound(to: Float.self))
            }
        }
        try completeAll()
    }
}

/// A neighbour on the ring.
public enum RingSide: Sendable {
    /// The previous rank. For rank 0, that is the last rank.
    case left
    /// The next rank. For the last rank, that is rank 0.
    case right
}
