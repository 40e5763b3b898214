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

    private let elements, workers, batchSize, rowCount: Int
    private var runs: [ParameterRun] = []
    /// The number of `runs` that the first 0, 1, 2, ... rows of the sample touch.
    private var runCounts = [0]

    init(of problem: any SparseRowProblem, workers: Int, batchSize: Int) {
        elements = problem.parameterCount
        rowCount = problem.rowCount
        self.workers = workers
        self.batchSize = batchSize
        let perRow = 1 + problem.summary.train.nonzeros / max(1, rowCount)
        let count = min(rowCount, workers.multiplied(by: batchSize), max(16, Self.mostNonzeros / perRow))
        let rowRuns = UnsafeMutablePointer<ParameterRun>.allocate(capacity: problem.largestRow.runs)
        defer { unsafe rowRuns.deallocate() }
        var seen: Set<Int> = []
        for k in 0..<count {
            let runCount = unsafe problem.findParameters(of: k * rowCount / count, rowRuns)
            for index in 0..<runCount {
                let run = unsafe rowRuns[index]
                if seen.insert(run.first).inserted { runs.append(run) }
            }
            runCounts.append(runs.count)
        }
    }

    /// The length of a dense vector that `sum` exchanges as fast as the lists.
    func equivalentFloats(in sum: SumCollective) -> Int { Int(Double(elements) * meanShare(in: sum)) }

    /// The bytes of the lists, as a share of those of dense messages. A list grows with the gradients that it holds.
    private func meanShare(in sum: SumCollective) -> Double {
        let doublings = Array(sequence(first: 1) { 2 * $0 }.prefix { $0 < max(2, workers) })
        /// The mean share of two messages: a sum of `terms` gradients on its way out, and the whole sum on its way
        /// back.
        func roundTrip(terms: Int, andBackIn parts: Int) -> Double {
            (share(terms: terms, parts: parts) + share(terms: workers, parts: parts)) / 2
        }
        switch sum {
        case .flat(.multiServer): return roundTrip(terms: 1, andBackIn: workers)
        case .flat(.ring), .hierarchical: return roundTrip(terms: (workers + 1) / 2, andBackIn: workers)
        case .flat(.halvingDoubling):
            // Each round sends half as many elements as the one before.
            let total = doublings.reduce(0.0) { $0 + roundTrip(terms: $1, andBackIn: 2 * $1) / Double($1) }
            return total / doublings.reduce(0.0) { $0 + 1 / Double($1) }
        case .flat(.recursiveDoubling):
            // Ranks beyond a power of two take no part in the rounds, and get the whole sum afterwards.
            let rounds = doublings + (workers.nonzeroBitCount == 1 ? [] : [workers])
            return rounds.reduce(0.0) { $0 + share(terms: $1, parts: 1) } / Double(rounds.count)
        case .flat:
            return doublings.reduce(0.0) { $0 + roundTrip(terms: $1, andBackIn: 1) } / Double(doublings.count)
        }
    }

    /// The same share for a sum of `terms` gradients that is cut into equal `parts`. The fullest part counts, because
    /// the other ranks wait for it.
    private func share(terms: Int, parts: Int) -> Double {
        let length = (elements + parts - 1) / parts
        let rows = min(rowCount, terms.multiplied(by: batchSize))
        let sampled = min(rows, runCounts.count - 1)
        var nonzeros = Double(fullestPart(of: length, inRows: sampled))
        if rows > sampled {
            // The number of different features grows like a power of the number of rows (Heaps' law).
            let growth = nonzeros / Double(max(1, fullestPart(of: length, inRows: sampled / 2)))
            nonzeros *= pow(min(max(growth, 1), 2), log2(Double(rows) / Double(sampled)))
        }
        let bytes = NonzerosCodec.encodedBytes(count: length, nonzeros: Int(min(nonzeros, Double(length))))
        return Double(bytes) / Double(4 * length)
    }

    /// The most parameters that the first `rows` rows touch in any part of this `length`.
    private func fullestPart(of length: Int, inRows rows: Int) -> Int {
        var counts = [Int](repeating: 0, count: elements / length + 1)
        for run in runs[..<runCounts[rows]] { counts[run.first / length] += run.count }
        return counts.max() ?? 0
    }
}
