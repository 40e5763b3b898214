/// A communication pattern: which ranks send which data to each other. The N workers are the ranks 0..<N, and a
/// dedicated server is rank N.
public enum Pattern: String, Sendable, CaseIterable, Encodable {
    /// A dedicated server gathers the vectors of N workers and sends the sum to each (section 1.3.2 of the book).
    case parameterServer = "parameter-server"
    /// A ring of N chunks: reduce-scatter, then all-gather (Example 1.3.3 of the book).
    case ringAllReduce = "ring-allreduce"
    /// The first half of `ringAllReduce`: rank n ends with chunk n + 1 (mod N) of the sum.
    case reduceScatter = "reduce-scatter"
    /// The second half of `ringAllReduce`: rank n begins with chunk n + 1 (mod N).
    case allGather = "all-gather"
    /// A ring without chunks: the whole vector travels around the ring twice (section 1.3.3 of the book).
    case ringUnpartitioned = "ring-unpartitioned"
    /// Each worker is the server of one chunk (Example 1.3.4 of the book).
    case multiServer = "multi-server"
    /// Binomial reduction to rank 0, then binomial broadcast. This is the reduction tree in section 5 of the book.
    case treeAllReduce = "tree-allreduce"
    /// In round k, ranks whose numbers differ in bit k exchange whole vectors. If N is not a power of two, some ranks
    /// first hand their vectors to a neighbour.
    case recursiveDoubling = "recursive-doubling"
    /// A reduce-scatter in ceil(log2 N) rounds. In each round, a rank passes on half of its remaining chunks. An
    /// all-gather follows, with the same rounds in reverse.
    case halvingDoubling = "halving-doubling"
    /// Each worker sends its model to its right and then to its left neighbour (section 5.1 of the book). With N = 2
    /// both neighbours are the same worker, which receives two messages.
    case ringExchange = "ring-exchange"
    /// Rank 0 sends its vector along a binomial tree.
    case broadcast
    /// N workers pull the model from a passive server, compute and push, each at its own pace (section 4.1 of the
    /// book).
    case asgd

    /// Whether the pattern has a dedicated server, rank N.
    var hasServer: Bool { self == .parameterServer || self == .asgd }

    /// Number of ranks for N workers, including a dedicated server.
    public func ranks(workers: Int) -> Int { workers + (hasServer ? 1 : 0) }

    /// Number of chunks into which the vector is divided.
    package func chunks(workers: Int) -> Int {
        switch self {
        case .ringAllReduce, .reduceScatter, .allGather, .multiServer, .halvingDoubling: workers
        default: 1
        }
    }

    /// Number of messages that the pattern sends. `updates` is the number of updates for `asgd`.
    package func messageCount(workers: Int, updates: Int) -> Int {
        // Recursive doubling: 2^rounds ranks exchange vectors, and each extra rank sends and receives one message.
        let rounds = workers.floorLog2
        let extraRanks = workers - (1 << rounds)
        return switch self {
        case .parameterServer: 2 * workers
        case .ringAllReduce, .multiServer: 2 * workers * (workers - 1)
        case .reduceScatter, .allGather: workers * (workers - 1)
        case .ringUnpartitioned, .treeAllReduce: 2 * (workers - 1)
        case .recursiveDoubling: rounds * (1 << rounds) + 2 * extraRanks
        case .halvingDoubling: 2 * workers * workers.ceilingLog2
        case .ringExchange: workers == 1 ? 0 : 2 * workers
        case .broadcast: workers - 1
        case .asgd: 2 * updates
        }
    }

    /// The total traffic of one run of the pattern, measured in whole vectors. For `asgd`, the traffic of one update.
    package func vectorCount(workers: Int) -> Double {
        // Only this pattern sends several chunks in a message. Each of its N ranks sends 2 (N - 1) / N vectors.
        if self == .halvingDoubling { return Double(2 * (workers - 1)) }
        return Double(messageCount(workers: workers, updates: 1)) / Double(chunks(workers: workers))
    }

    /// Whether ranks that begin together also end together, so that repeated runs take as long as the first.
    package func isEven(workers: Int) -> Bool {
        switch self {
        case .ringAllReduce, .reduceScatter, .allGather, .multiServer, .halvingDoubling, .ringExchange: true
        case .recursiveDoubling: workers.nonzeroBitCount == 1
        case .parameterServer, .ringUnpartitioned, .treeAllReduce, .broadcast, .asgd: false
        }
    }
}

extension Int {
    /// The largest p with 2^p <= self; self is positive.
    var floorLog2: Int { Int.bitWidth - 1 - leadingZeroBitCount }

    /// The smallest p with 2^p >= self; self is positive.
    var ceilingLog2: Int { self == 1 ? 0 : (self - 1).floorLog2 + 1 }
}

extension Pattern {
    /// Number of ordered pairs of ranks where the first sends to the second.
    package func pairCount(workers: Int) -> Int {
        guard workers > 1 else { return hasServer ? 2 : 0 }
        return switch self {
        case .parameterServer, .asgd, .ringExchange: 2 * workers
        case .ringAllReduce, .reduceScatter, .allGather, .ringUnpartitioned: workers
        case .multiServer: workers * (workers - 1)
        case .treeAllReduce: 2 * (workers - 1)
        case .broadcast: workers - 1
        // Each message has its own pair.
        case .recursiveDoubling: messageCount(workers: workers, updates: 0)
        // If N is a power of two, the second half uses the same pairs as the first.
        case .halvingDoubling: (workers.nonzeroBitCount == 1 ? 1 : 2) * workers * workers.ceilingLog2
        }
    }

    /// The largest number of messages in flight at once if all ranks run in lockstep, and their approximate total size
    /// in whole vectors.
    package func mostUnderWay(workers: Int) -> (messages: Int, vectors: Int) {
        switch self {
        case .parameterServer, .recursiveDoubling, .broadcast, .asgd: (workers, workers)
        case .ringAllReduce, .reduceScatter, .allGather: (workers, 1)
        case .ringUnpartitioned: (1, 1)
        case .multiServer: (workers * (workers - 1), workers)
        case .treeAllReduce, .halvingDoubling: (workers, (workers + 1) / 2)
        case .ringExchange: (2 * workers, 2 * workers)
        }
    }
}
