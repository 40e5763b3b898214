/// Iterations of data-parallel SGD: the computation, then the exchanges. Each rank begins its next iteration as soon as
/// its own part of the last exchange is over.
package struct IterationPrograms: RankPrograms {
    /// The number of workers, N. It excludes a dedicated server, which computes nothing.
    private let workers: Int
    private let computeSeconds: @Sendable (_ rank: Int, _ iteration: Int) -> Double
    private let exchanges: [any RankPrograms]
    /// The fraction of the computation that precedes each of the first `shares.count` exchanges.
    private let shares: [Double]
    /// By rank, then by exchange: the number of its operations, plus one if a part of the computation precedes it.
    private let stepCounts: [[Int]]
    package var iterations = 1

    /// Exchange k begins when `shares[0] + ... + shares[k]` of the computation is done. The rest of the computation
    /// continues in the background. An exchange without an entry in `shares` follows the previous one directly.
    package init(
        _ exchanges: [any RankPrograms], workers: Int, shares: [Double] = [1],
        computeSeconds: @escaping @Sendable (_ rank: Int, _ iteration: Int) -> Double
    ) {
        precondition((1...exchanges.count).contains(shares.count), "\(shares.count) shares")
        self.workers = workers
        self.computeSeconds = computeSeconds
        self.exchanges = exchanges
        self.shares = shares
        stepCounts = (0..<exchanges[0].rankCount).map { rank in
            exchanges.enumerated().map { index, exchange in
                exchange.operationCount(of: rank) + (index < shares.count ? 1 : 0)
            }
        }
    }

    package var rankCount: Int { exchanges[0].rankCount }
    /// The operations of all ranks in one iteration.
    package var operationCount: Int { stepCounts.joined().reduce(0, +) }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        let counts = stepCounts[rank]
        var (iteration, offset) = step.quotientAndRemainder(dividingBy: counts.reduce(0, +))
        if iteration >= iterations { return nil }
        // Finds the exchange to which the step belongs, and the step's offset in that exchange.
        var index = 0
        while offset >= counts[index] {
            offset -= counts[index]
            index += 1
        }
        let beginsWithComputation = index < shares.count
        guard beginsWithComputation else {
            return exchanges[index].operation(of: rank, at: offset, iteration: iteration)
        }
        if offset > 0 { return exchanges[index].operation(of: rank, at: offset - 1, iteration: iteration) }
        return .compute(seconds: rank < workers ? shares[index] * computeSeconds(rank, iteration) : 0)
    }

    /// True at each part of an iteration's computation except the first.
    package func continuesComputation(of rank: Int, at step: Int) -> Bool {
        guard shares.count > 1 else { return false }
        let stepInIteration = step % stepCounts[rank].reduce(0, +)
        var nextExchangeStart = 0
        for length in stepCounts[rank].prefix(shares.count - 1) {
            nextExchangeStart += length
            if stepInIteration == nextExchangeStart { return true }
        }
        return false
    }
}

extension RankPrograms {
    /// The number of a rank's operations. A rank can have thousands, so this finds their end by bisection.
    package func operationCount(of rank: Int) -> Int {
        var high = 0
        while operation(of: rank, at: high) != nil { high = 2 * high + 1 }
        var low = high / 2
        while low < high {
            let middle = (low + high) / 2
            if operation(of: rank, at: middle) == nil { high = middle } else { low = middle + 1 }
        }
        return high
    }
}
