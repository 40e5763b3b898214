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
        if let gossip { return Int(gossip.figures.degree * Double(workers * cycle)) }
        // With an odd N, the last rank has no partner.
        if collective == .pairs { return workers / 2 * 2 }
        return uncompressedPattern?.messageCount(workers: workers, updates: 0) ?? 0
    }

    /// The collective's message pattern. For a compressed collective, this is the pattern of the uncompressed exchange.
    private var uncompressedPattern: Pattern? {
        switch collective {
        case .compressed(let route, _): route.pattern
        case .lists(let algorithm, _): algorithm.pattern
        default: collective.pattern
        }
    }

    /// The numbers of the timed iterations at the size `sizes[size]`. The straggler model uses such a number to decide
    /// which workers are slow.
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
        let exchanges = programs(bytes: bytes)
        if collective.isPredictable { return stepSeconds(over: cost, steps: steps) { _ in exchanges } }
        return secondsFromCommonStart(over: cost, steps: steps) { _ in exchanges }
    }

    /// The predicted time of each of `steps`. With `isBackToBack`, it is the steady time from one step to the next, as
    /// training forecasts it. Otherwise it is `secondsFromCommonStart`, which also describes `exchanges`.
    func stepSeconds(over cost: NetworkCost, steps: Range<UInt64>, exchanges: ([Double]) -> [any RankPrograms])
        -> [Double]
    {
        guard isBackToBack else { return secondsFromCommonStart(over: cost, steps: steps, exchanges: exchanges) }
        var cluster = Cluster(workers: workers, over: cost, computeSeconds: computeSeconds, straggler: straggler)
        // Measured codec times need a new simulation in every round. Their noise exceeds the error of a short one.
        if codecTime != .measured || collective.codec == nil { cluster.mostOperations = 1_200_000 }
        return Array(repeating: cluster.price(of: exchanges(cluster.factors)).seconds, count: steps.count)
    }

    /// The time of an exchange from a common start, averaged over the `cycle` exchanges of an iteration. `exchanges`
    /// gets the slowdown factor of each worker, and returns the messages of these exchanges.
    private func secondsFromCommonStart(
        over cost: NetworkCost, steps: Range<UInt64>, exchanges: ([Double]) -> [any RankPrograms]
    ) -> [Double] {
        func seconds(_ iteration: UInt64) -> Double {
            // Each exchange is a step of the straggler model, with a factor for each worker.
            let factors = (iteration * UInt64(cycle)..<(iteration + 1) * UInt64(cycle)).map { step in
                (0..<workers).map { straggler.factor(rank: $0, step: step) }
            }
            let computing = factors.map { ofExchange in ofExchange.map { $0 * computeSeconds } }
            let allPrograms = ComputingPrograms(exchanges(factors[0]), computeSeconds: computing)
            let timeline = Timeline(running: allPrograms, cost: cost, keepingPassages: false)
            return max(timeline.lastEnd, timeline.programsEnd) / Double(cycle)
        }
        return straggler.isDrawn ? steps.map(seconds) : Array(repeating: seconds(0), count: steps.count)
    }

    /// The messages of each exchange of a cycle, without any codec.
    func programs(bytes: Int) -> [any RankPrograms] { (0..<cycle).map { programs(elements: bytes / 4, round: $0) } }

    private func programs(elements: Int, round: Int) -> any RankPrograms {
        if let lists { return lists }
        if let hierarchy { return hierarchy.programs(VectorChunks(elements: elements, count: workers)) }
        if let gossip {
            return NeighbourPrograms(gossip.mixing.graph, round: round, megabytes: Double(4 * elements) / 1e6)
        }
        guard let pattern = uncompressedPattern else {
            // Of the collectives whose messages can be predicted, only `pairs` remains.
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

/// Exchanges one after the other, before each of which the workers compute. A dedicated server does not compute.
private struct ComputingPrograms: RankPrograms {
    private let exchanges: [any RankPrograms]
    /// For each exchange, the time that each worker computes.
    private let computeSeconds: [[Double]]
    /// For each exchange but the last, the number of each rank's operations.
    private let operationCounts: [[Int]]

    init(_ exchanges: [any RankPrograms], computeSeconds: [[Double]]) {
        self.exchanges = exchanges
        self.computeSeconds = computeSeconds
        operationCounts = exchanges.dropLast().map { exchange in
            (0..<exchange.rankCount).map { exchange.operationCount(of: $0) }
        }
    }

    var rankCount: Int { exchanges[0].rankCount }

    func operation(of rank: Int, at step: Int) -> RankOperation? {
        // Find the exchange that has this step. Position 0 is its computation, and its own operations follow.
        var index = 0
        var position = step
        while index < operationCounts.count, position > operationCounts[index][rank] {
            position -= 1 + operationCounts[index][rank]
            index += 1
        }
        guard position == 0 else { return exchanges[index].operation(of: rank, at: position - 1) }
        let isWorker = rank < computeSeconds[index].count
        return .compute(seconds: isWorker ? computeSeconds[index][rank] : 0)
    }
}

extension RankPrograms {
    fileprivate func operations(of rank: Int) -> [RankOperation] {
        var all: [RankOperation] = []
        while let next = operation(of: rank, at: all.count) { all.append(next) }
        return all
    }

    /// The bytes that all ranks send.
    func sentBytes(over cost: NetworkCost) -> Double {
        if let price = formula(over: cost), price.isExact { return (1e6 * price.megabytes).rounded() }
        return (0..<rankCount).lazy.flatMap(operations).reduce(0) { sum, operation in
            if case .send(_, let megabytes) = operation { sum + (1e6 * megabytes).rounded() } else { sum }
        }
    }
}
