// Chooses how a built-in model is trained if no algorithm is named. Any thread may use it.

internal import Training

/// The data decide how a model is trained, and the cores only how fast.
struct AutomaticDefaults {
    /// The least work that makes up for the time a worker waits for the others.
    private static let minimum = (batchSize: 16, operationsPerUpdate: 2e5, operationsPerEpoch: 2e7)
    /// Beyond the cores of a usual last-level cache, summing gradients takes about four times as long.
    private static let workersPerCache = 8
    /// The most epochs for data that are too small for the usual ones.
    private static let maxEpochs = 20

    private let rows: Int
    private let operationsPerRow: Double
    /// The rows of all workers in one update; nil if each worker has the usual batch.
    let globalBatchSize: Int?

    /// `rows` counts those of all processes.
    init(_ problem: any MinibatchProblem, rows: Int, hasGlobalBatch: Bool) {
        (self.rows, operationsPerRow) = (rows, problem.operationsPerRow)
        // An epoch has about 300 updates. A multiple of 64 has many divisors.
        globalBatchSize = hasGlobalBatch ? min(rows, 4_096, max(64, rows / 300 / 64 * 64)) : nil
    }

    /// The most workers that have enough work and equally many rows; nil without `globalBatchSize`. A given `batchSize` is that of each worker.
    func workers(cores: Int, batchSize: Int?) -> Int? {
        guard let globalBatchSize else { return nil }
        return (1...cores).last { workers in
            let (workerBatch, costFactor) = (
                batchSize ?? globalBatchSize / workers, workers > Self.workersPerCache ? 4 : 1
            )
            return
                (batchSize == nil ? workerBatch * workers == globalBatchSize : workerBatch * workers <= globalBatchSize)
                && workerBatch >= costFactor * Self.minimum.batchSize
                && Double(workerBatch) * operationsPerRow >= Double(costFactor) * Self.minimum.operationsPerUpdate
                && Double(rows / workers) * operationsPerRow >= Self.minimum.operationsPerEpoch
        } ?? 1
    }

    /// More than the `usual` epochs if these would make few updates.
    func epochs(usual: Int) -> Int {
        let wanted = globalBatchSize.map { 1_500 * $0 } ?? 4_000
        return max(usual, min(Self.maxEpochs, wanted / rows))
    }
}
