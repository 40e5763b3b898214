// Performs a round of gossip with the parts that training uses. Each worker's thread has instances of its own.

import Collectives
import Compression
import Glibc
import Graphs
import Messaging
import Platform
import Training

/// Mixes vectors as `dsgd` does. With a codec, it adds the neighbours' decoded messages as `choco-sgd` does.
final class GossipRound: TimedCollective {
    private let mixing: Mixing
    private let neighbours: Neighbourhood
    private let messages: CompressedGossip?
    private let communicator: Communicator
    private let x: Vector
    private let mixed: Vector
    private let input: SampleGradient?

    init(
        _ mixing: Mixing, through messages: CompressedGossip?, input: SampleGradient?, _ communicator: Communicator,
        vector: Vector, spare: Vector
    ) {
        self.mixing = mixing
        self.messages = messages
        self.communicator = communicator
        neighbours = Neighbourhood(mixing, rank: communicator.rank)
        x = vector
        mixed = spare
        self.input = input
    }

    var coded: CodedMessages? { messages }

    func prepare(iteration: Int) {
        if let input { input.fill(x, iteration: iteration) } else { x.fill(with: Float(communicator.rank + 1)) }
    }

    func perform(from start: Double, iteration: Int) throws -> Double {
        guard let messages else {
            try neighbours.mix(x, into: mixed, step: UInt64(iteration), over: communicator)
            x.swap(with: mixed)
            return communicator.now
        }
        try neighbours.exchange(x, through: messages, step: UInt64(iteration), over: communicator) {
            _, weight, message throws(CodecError) in try message.add(weight, to: mixed)
        }
        return communicator.now
    }

    /// Counts the elements that differ from the weighted mean. With a codec, it counts those that are not finite.
    func check() throws -> CollectiveCheck {
        prepare(iteration: 0)
        _ = try perform(from: 0, iteration: 0)
        if messages != nil { return CollectiveCheck(wrong: (0..<x.count).count { !mixed[$0].isFinite }) }
        let rank = communicator.rank
        let sources = zip(mixing.graph.sources(of: rank, round: 0), mixing.incoming(of: rank, round: 0))
        // Rank r starts with r + 1, and moves towards each source by that source's weight.
        var mean = Double(rank + 1)
        for (source, weight) in sources { mean += weight * Double(source - rank) }
        let slack = 1e-4 * Double(communicator.count)
        // The negation also counts NaN as wrong.
        return CollectiveCheck(wrong: (0..<x.count).count { !(abs(Double(x[$0]) - mean) <= slack) })
    }
}

/// How fast a graph makes the workers agree.
package struct GraphMixing: Sendable {
    /// The mean number of messages that a worker sends in a round.
    package let degree: Double
    /// The factor by which a round shrinks the workers' disagreement in the long run; nil if it was not computed.
    package let rho: Double?
    /// The rounds that reduce the workers' disagreement tenfold, in the long run; nil if rho is unknown or 1.
    package let roundsToTenth: Int?

    init(_ mixing: Mixing, findsRho: Bool) {
        let graph = mixing.graph
        let messages = (0..<graph.period).reduce(0) { sum, round in
            (0..<graph.workers).reduce(sum) { $0 + graph.targets(of: $1, round: round).count }
        }
        degree = Double(messages) / Double(graph.period * graph.workers)
        let spectrum = findsRho ? try? Spectrum(mixing) : nil
        rho = spectrum?.rho
        roundsToTenth = spectrum.flatMap { spectrum in
            guard spectrum.rho < 1 - 1e-12 else { return nil }
            // A graph with rho = 0 reaches the exact mean, but may need several rounds for it.
            if spectrum.rho == 0 { return max(1, spectrum.roundsToConsensus ?? spectrum.period) }
            // Solve rho^n = 0.1. The 1e-9 keeps a rounding error from adding a round.
            return max(1, Int((log(0.1) / log(spectrum.rho) - 1e-9).rounded(.up)))
        }
    }
}
