// Defines the neighbours of each worker and their weights, for all algorithms on a graph.

package import Collectives
package import Compression
package import Graphs
package import Messaging
internal import Platform
internal import SwitchModel

/// One worker's neighbours and their weights. A graph may change from step to step, in a cycle of rounds.
///
/// In the formulas, n is this worker, j is a neighbour, and W is the mixing matrix. The worker receives from its
/// sources, and sends to its targets.
@safe package struct Neighbourhood: Sendable {
    private final class Round: Sendable {
        let peers: NeighbourRound
        let ownWeight: Float
        let weights: [Float]
        /// The sum of `weights`.
        let weightSum: Float

        init(peers: NeighbourRound, ownWeight: Float, weights: [Double]) {
            self.peers = peers
            self.ownWeight = ownWeight
            self.weights = weights.map { Float($0) }
            weightSum = Float(weights.reduce(0, +))
        }

        /// Implements `Neighbourhood.mix` without faults. `Round` is a class, so that a step need not copy it and
        /// retain its arrays.
        @inline(__always) func mix(
            _ x: Vector, into mixed: Vector, from startIndex: Int, over communicator: Communicator
        ) throws(FabricError) {
            // `mixed` begins as `ownWeight` times x. That is deferred until the first vectors arrive, so that one pass
            // can scale and add.
            var lacksOwnShare = true
            try communicator.exchange(x, in: peers) { sourceA, xA, sourceB, xB in
                let weightA = weights[sourceA]
                let weightB = weights[sourceB]
                if lacksOwnShare {
                    mixed.mix(ownWeight, times: x, weightA, times: xA, weightB, times: xB, from: startIndex)
                } else {
                    mixed.add(weightA, times: xA, weightB, times: xB)
                }
                lacksOwnShare = false
            } _: { source, received in
                if lacksOwnShare {
                    mixed.mix(ownWeight, times: x, weights[source], times: received, from: startIndex)
                } else {
                    mixed.add(weights[source], times: received)
                }
                lacksOwnShare = false
            }
            if lacksOwnShare { writeOwnShare(of: x, to: mixed) }
        }

        func writeOwnShare(of x: Vector, to mixed: Vector) {
            mixed.copy(from: x)
            mixed.scale(by: ownWeight)
        }
    }

    private let rounds: [Round]
    private let unretainedRounds: [Unmanaged<Round>]
    private let faults: Faults
    private let hasFaults: Bool
    /// Every second rank begins to mix in the middle of the vectors, because neighbours read each other's vectors at
    /// the same time. See `Vector.mix`.
    private let isOddRank: Bool

    package init(_ mixing: Mixing, rank: Int, under faults: Faults = .none) {
        self.init(
            mixing.graph, rank: rank, under: faults,
            // Floats cannot represent weights such as 1/3 exactly. The rank's own weight makes up for the rounding of
            // the others. Otherwise all models would grow or shrink in each step.
            own: { round in mixing.incoming(of: rank, round: round).reduce(1) { $0 - Double(Float($1)) } },
            weights: { mixing.incoming(of: rank, round: $0) })
    }

    /// Uses the algorithm's own weights. In each round, `own` is the weight of the rank's own vector, and `weights` are
    /// those of `graph.sources`.
    init(
        _ graph: any Graph, rank: Int, under faults: Faults = .none, own: (_ round: Int) -> Double,
        weights: (_ round: Int) -> [Double]
    ) {
        self.faults = faults
        hasFaults = !faults.isNone
        isOddRank = !rank.isMultiple(of: 2)
        rounds = (0..<graph.period).map { round in
            Round(
                peers: NeighbourRound(
                    targets: graph.slots(of: rank, round: round), sources: graph.sources(of: rank, round: round),
                    receivingOrder: graph.receivingOrder(of: rank, round: round)),
                ownWeight: Float(own(round)), weights: weights(round))
        }
        unsafe unretainedRounds = rounds.map { unsafe .passUnretained($0) }
    }

    /// The weight of each neighbour that sends to this rank. Only valid if the graph is the same in every round.
    var weights: [Float] { rounds[0].weights }

    /// One gossip step: sends x to this worker's neighbours, receives their x_j, and writes the weighted average sum_j
    /// W_nj x_j to `mixed`. If a neighbour's x_j does not arrive, x takes its place.
    package func mix(
        _ x: Vector, into mixed: Vector, step t: UInt64, over communicator: Communicator
    ) throws(FabricError) {
        try mix(x, into: mixed, round: t, step: t, over: communicator)
    }

    /// The same gossip step, for algorithms that do not mix in every step. `round` selects the neighbours, and `t`
    /// selects the faults.
    @inline(__always) func mix(
        _ x: Vector, into mixed: Vector, round: UInt64, step t: UInt64, over communicator: Communicator
    ) throws(FabricError) {
        if hasFaults { return try mixUnderFaults(x, into: mixed, round: round, step: t, over: communicator) }
        // Reference counting would take a tenth of a short round.
        try unsafe unretainedRounds[index(ofRound: round)]._withUnsafeGuaranteedRef { round in
            Result { () throws(FabricError) in
                try round.mix(x, into: mixed, from: mixingStart(of: x), over: communicator)
            }
        }.get()
    }

    /// Gives the same rounding as `Round.mix`.
    @inline(never) private func mixUnderFaults(
        _ x: Vector, into mixed: Vector, round number: UInt64, step t: UInt64, over communicator: Communicator
    ) throws(FabricError) {
        let round = round(number)
        communicator.unpriced { round.writeOwnShare(of: x, to: mixed) }
        try communicator.exchange(
            x, in: round.peers, at: t, under: faults, missing: { mixed.add(round.weights[$0], times: x) },
            { source, received in mixed.add(round.weights[source], times: received) })
    }

    private func round(_ number: UInt64) -> Round { rounds[index(ofRound: number)] }

    /// Most graphs have only one round, and need no division.
    @inline(__always) private func index(ofRound number: UInt64) -> Int {
        rounds.count == 1 ? 0 : Int(number % UInt64(rounds.count))
    }

    /// The index at which mixing begins. Short vectors travel as copies, so ranks do not compete for them.
    @inline(__always) private func mixingStart(of x: Vector) -> Int {
        let longestCopiedVector = 256
        return isOddRank && x.count > longestCopiedVector ? x.count / 2 : 0
    }

    /// Sends u to the targets of step `t` and adds sum_j W_nj (u_j - u_n) to `target`. The terms that the two ends of
    /// an edge add cancel exactly.
    func addDifferences(of u: Vector, to target: Vector, step t: UInt64, over communicator: Communicator)
        throws(FabricError)
    {
        let round = round(t)
        let startIndex = mixingStart(of: u)
        try communicator.exchange(u, in: round.peers, at: t) { source, received in
            target.add(round.weights[source], times: received, minus: u, from: startIndex)
        }
    }

    /// Why a message of a neighbour cannot be decoded.
    package typealias DecodingFailure = CodecError

    /// Sends `vector` through a codec to the targets of step `t`. Calls `decode` with this rank's own message Q_n and
    /// with the message Q_j of each source. `place` is the source's index, or nil for Q_n. `weight` is the message's
    /// factor in sum_j W_nj (Q_j - Q_n), so it is negative for Q_n.
    package func exchange(
        _ vector: Vector, through messages: CompressedGossip, step t: UInt64, over communicator: Communicator,
        _ decode: (_ place: Int?, _ weight: Float, _ message: CodedMessage) throws(DecodingFailure) -> Void
    ) throws {
        let round = round(t)
        try messages.exchange(vector, step: t, in: round.peers, over: communicator) {
            place, message throws(CodecError) in
            let weight = place.map { round.weights[$0] } ?? -round.weightSum
            try decode(place, weight, message)
        }
    }
}
