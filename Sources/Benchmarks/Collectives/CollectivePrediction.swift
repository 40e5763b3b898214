// Predicts the times of a sweep of collectives with the switch model.

import Collectives
import Graphs
import Messaging
package import SwitchModel
import Training

extension CollectiveSweep {
    /// The number of messages in one iteration. With a codec it is an upper bound.
    package var messageCount: Int {
        if let hierarchy { return workers * hierarchy.rounds }
        if let gossip { return Int(gossip.figures.degree * Double(workers)) }
        if collective == .pairs { return workers / 2 * 2 }
        return boundingPattern?.messageCount(workers: workers, updates: 0) ?? 0
    }

    /// The collective's message pattern. For a compressed collective, this is the pattern of the uncompressed exchange.
    private var boundingPattern: Pattern? {
        switch collective {
        case .compressed(let exchange, _): exchange.collective.pattern ?? .ringAllReduce
        case .lists(let algorithm, _): algorithm.pattern
        default: collective.pattern
        }
    }

    /// The step numbers of the timed iterations at the size `sizes[size]`. The straggler model uses a step number to
    /// decide which workers are slow.
    package func steps(size: Int) -> Range<UInt64> {
        let before = iterations[..<size].reduce(0, +) + (size + 1) * warmups
        return UInt64(before)..<UInt64(before + iterations[size])
    }

    /// Predicts the duration of an iteration in seconds, once for each step number in `steps`. The step number
    /// determines which workers are slow. The prediction ignores any codec.
    ///
    /// An iteration lasts from the common start until all computations have finished and the last message has arrived.
    ///
    /// - Precondition: the collective sends messages.
    package func predictedSeconds(over cost: NetworkCost, bytes: Int, steps: Range<UInt64>) -> [Double] {
        let communication = programs(elements: bytes / 4)
        func seconds(_ step: UInt64) -> Double {
            let rounds = ComputingPrograms(
                communication: communication,
                computeSeconds: (0..<workers).map { straggler.factor(rank: $0, step: step) * computeSeconds })
            let timeline = Timeline(running: rounds, cost: cost, keepingPassages: false)
            return max(timeline.lastEnd, rounds.computeSeconds.max() ?? 0)
        }
        return straggler.isDrawn ? steps.map(seconds) : Array(repeating: seconds(0), count: steps.count)
    }

    private func programs(elements: Int) -> any RankPrograms {
        if let hierarchy { return hierarchy.programs(VectorChunks(elements: elements, count: workers)) }
        if let gossip { return NeighbourPrograms(gossip.mixing.graph, round: 0, megabytes: Double(4 * elements) / 1e6) }
        guard let pattern = boundingPattern else {
            return PairPrograms(rankCount: workers, megabytes: Double(4 * elements) / 1e6)
        }
        return PatternPrograms(
            pattern, workers: workers, chunks: VectorChunks(elements: elements, count: pattern.chunks(workers: workers))
        )
    }
}

/// The messages of the `pairs` benchmark, in which each rank exchanges its vector with one partner.
private struct PairPrograms: RankPrograms {
    let rankCount: Int
    let megabytes: Double

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        guard step < 2, let partner = SweptCollective.partner(of: rank, workers: rankCount) else { return nil }
        return step == 0 ? .send(to: partner, megabytes: megabytes) : .receive(from: partner)
    }
}

/// A communication pattern before which each worker computes. A dedicated server does not compute.
private struct ComputingPrograms: RankPrograms {
    let communication: any RankPrograms
    /// The time that each worker computes.
    let computeSeconds: [Double]

    var rankCount: Int { communication.rankCount }

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        guard step == 0 else { return communication.operation(of: rank, at: step - 1) }
        return .compute(seconds: rank < computeSeconds.count ? computeSeconds[rank] : 0)
    }
}
