// Keeps copies of the neighbours' models, for algorithms that only send changes. The thread of each rank uses its own
// copies.

internal import Collectives
internal import Compression
internal import Graphs
internal import Messaging
internal import Platform

/// The approximate copies x^_n of this worker's model and x^_j of its neighbours' models. All begin as the model x_0.
///
/// Worker n and its neighbours compute x^_n from x_0 and the bytes that n has sent. They do the same operations, so
/// they have the same x^_n, bit for bit.
final class NeighbourReplicas {
    /// The copy x^_n of this worker's own model.
    let own: Vector
    /// The copies x^_j of the neighbours' models, in the order of the neighbours.
    let theirs: [Vector]
    private let neighbours: Neighbourhood
    private let messages: CompressedGossip

    /// Sets the copies to x_0 = `x`. `copies` must have one vector for this worker and one per neighbour.
    init(
        of x: Vector, _ neighbours: Neighbourhood, _ messages: CompressedGossip, in copies: some Collection<Vector>
    ) {
        self.neighbours = neighbours
        self.messages = messages
        own = copies.first!
        theirs = Array(copies.dropFirst())
        for replica in copies { replica.copy(from: x) }
    }

    /// Allocates a worker's messages, and returns the vectors for its copies.
    static func makeCopies(for worker: RankWorker, _ compressed: CompressedNeighbours) throws(InputError) -> [Vector] {
        try compressed.prepare(worker)
        return try worker.makeVectors(1 + compressed.graph.graph.sources(of: worker.rank, round: 0).count)
    }

    convenience init(_ worker: RankWorker, _ compressed: CompressedNeighbours, in copies: [Vector]) {
        self.init(
            of: worker.x, Neighbourhood(compressed.graph.mixing, rank: worker.rank), compressed.messages(of: worker),
            in: copies)
    }

    /// Sends Q(v), which is v through the codec. This worker and its neighbours then set x^_n to `share` x^_n + `scale`
    /// Q(v). The neighbours do the same with their own messages, which changes x^_j here.
    func exchange(
        _ v: Vector, keeping share: Float = 1, adding scale: Float = 1, step t: UInt64, over communicator: Communicator
    ) throws {
        try neighbours.exchange(v, through: messages, step: t, over: communicator) {
            neighbour, _, message throws(CodecError) in
            // The worker's own message has no neighbour.
            let replica = neighbour.map { theirs[$0] } ?? own
            if share != 1 { replica.scale(by: share) }
            try message.add(scale, to: replica)
        }
    }

    /// x += factor sum_j W_nj (x^_j - x^_n). The changes at the two ends of an edge cancel, so the mean of all x stays
    /// the same.
    func mix(into x: Vector, _ factor: Float = 1) {
        for (weight, replica) in zip(neighbours.weights, theirs) {
            x.add(factor * weight, times: replica, minus: own)
        }
    }
}
