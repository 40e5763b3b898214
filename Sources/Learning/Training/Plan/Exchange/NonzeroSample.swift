// Estimates how long the lists of nonzeros in a sum of sparse gradients are. The coordinator's thread uses this code.

internal import Collectives
internal import Compression
internal import Glibc
internal import Measurement
internal import Platform

/// The parameters that a sample of the rows touches, in the order in which they first occur.
struct NonzeroSample: Sendable {
    /// The sample has about this many nonzeros, unless one minibatch of each worker has fewer.
    private static let mostNonzeros = 1 << 14

    private let parameterCount, workers, batchSize, rowCount: Int
    /// The distinct ranges of adjacent parameters that the sample touches.
    private var runs: [ParameterRun] = []
    /// Entry k is the number of `runs` that the first k rows of the sample touch.
    private var runCounts = [0]

    init(of problem: any SparseRowProblem, workers: Int, batchSize: Int) {
        parameterCount = problem.parameterCount
        rowCount = problem.rowCount
        self.workers = workers
        self.batchSize = batchSize
        let nonzerosPerRow = 1 + problem.summary.train.nonzeros / max(1, rowCount)
        let affordableRows = max(16, Self.mostNonzeros / nonzerosPerRow)
        let sampledRows = min(rowCount, workers.multiplied(by: batchSize), affordableRows)
        let rowRuns = UnsafeMutablePointer<ParameterRun>.allocate(capacity: problem.mostRunsPerRow)
        defer { unsafe rowRuns.deallocate() }
        var seen: Set<Int> = []
        for k in 0..<sampledRows {
            let runCount = unsafe problem.findParameters(of: k * rowCount / sampledRows, rowRuns)
            for index in 0..<runCount {
                let run = unsafe rowRuns[index]
                if seen.insert(run.first).inserted { runs.append(run) }
            }
            runCounts.append(runs.count)
        }
    }

    /// Whether the list of one worker's gradient is shorter than its dense vector. Sums of lists are only longer.
    var hasShorterLists: Bool { sizeRatio(terms: 1, parts: 1) < 1 }

    /// The length of a dense vector that `sum` exchanges as fast as the lists.
    func equivalentFloats(in sum: SumCollective) -> Int { Int(Double(parameterCount) * meanSizeRatio(in: sum)) }

    /// The bytes of the lists, divided by those of dense messages. A list grows with the gradients that it sums.
    private func meanSizeRatio(in collective: SumCollective) -> Double {
        // 1, 2, 4, ...: the gradients in a message of each round, if ranks sum in pairs.
        let termsByRound = Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < max(2, workers) })
        /// The mean ratio of two messages: a sum of `terms` gradients going out, and the whole sum coming back.
        func roundTrip(terms: Int, parts: Int) -> Double {
            (sizeRatio(terms: terms, parts: parts) + sizeRatio(terms: workers, parts: parts)) / 2
        }
        switch collective {
        case .flat(.multiServer): return roundTrip(terms: 1, parts: workers)
        case .flat(.ring), .hierarchical:
            // On its way around a ring, a partial sum holds half of the gradients on average.
            return roundTrip(terms: (workers + 1) / 2, parts: workers)
        case .flat(.halvingDoubling):
            // Each round sends half as many elements as the one before, so it has the weight 1 / terms in the mean.
            let total = termsByRound.reduce(0.0) { $0 + roundTrip(terms: $1, parts: 2 * $1) / Double($1) }
            return total / termsByRound.reduce(0.0) { $0 + 1 / Double($1) }
        case .flat(.recursiveDoubling):
            // Ranks beyond a power of two take no part in the rounds, and get the whole sum afterwards.
            let isPowerOfTwo = workers.nonzeroBitCount == 1
            let rounds = termsByRound + (isPowerOfTwo ? [] : [workers])
            return rounds.reduce(0.0) { $0 + sizeRatio(terms: $1, parts: 1) } / Double(rounds.count)
        case .flat:
            // All other collectives count as a tree of whole vectors.
            return termsByRound.reduce(0.0) { $0 + roundTrip(terms: $1, parts: 1) } / Double(termsByRound.count)
        }
    }

    /// The same ratio for a sum of `terms` gradients that is cut into equal `parts`. The fullest part counts, because
    /// the other ranks wait for it.
    private func sizeRatio(terms: Int, parts: Int) -> Double {
        let length = (parameterCount + parts - 1) / parts
        let rows = min(rowCount, terms.multiplied(by: batchSize))
        let sampled = min(rows, runCounts.count - 1)
        var nonzeros = Double(fullestPart(of: length, inRows: sampled))
        if rows > sampled {
            // The number of different features grows like a power of the number of rows (Heaps' law).
            let nonzerosOfHalf = Double(max(1, fullestPart(of: length, inRows: sampled / 2)))
            let growthPerDoubling = min(max(nonzeros / nonzerosOfHalf, 1), 2)
            nonzeros *= pow(growthPerDoubling, log2(Double(rows) / Double(sampled)))
        }
        let bytes = NonzerosCodec.encodedBytes(count: length, nonzeros: Int(min(nonzeros, Double(length))))
        return Double(bytes) / Double(4 * length)
    }

    /// The most parameters that the first `rows` rows touch in any part of this `length`.
    private func fullestPart(of length: Int, inRows rows: Int) -> Int {
        var counts = [Int](repeating: 0, count: parameterCount / length + 1)
        for run in runs[..<runCounts[rows]] { counts[run.first / length] += run.count }
        return counts.max() ?? 0
    }
}
