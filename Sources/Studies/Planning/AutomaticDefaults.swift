// Chooses how a built-in model is trained if no algorithm is named.

internal import Training

/// The defaults of `relaxed train` without `--algorithm`. The batch size and the epochs depend only on the data, so the
/// number of cores changes the speed but not the model.
struct AutomaticDefaults {
    /// The minimum work per worker. With less, waiting for the other workers would cost more than it gains.
    private static let minimum = (batchSize: 16, operationsPerUpdate: 2e5, operationsPerEpoch: 2e7)
    /// The number of cores that typically share a last-level cache. With more workers than this, summing gradients
    /// takes about four times as long.
    private static let workersPerCache = 8
    /// Small data sets get extra epochs, up to this total.
    private static let maxEpochs = 20

    private let rows: Int
    private let operationsPerRow: Double
    /// The rows in one update, summed over all workers; nil if each worker uses the usual batch size.
    let globalBatchSize: Int?

    /// `rows` is the total over all processes.
    init(_ problem: any MinibatchProblem, rows: Int, hasGlobalBatch: Bool) {
        self.rows = rows
        operationsPerRow = problem.operationsPerRow
        // Aim for about 300 updates per epoch. A multiple of 64 divides evenly among many worker counts.
        globalBatchSize = hasGlobalBatch ? min(rows, 4_096, max(64, rows / 300 / 64 * 64)) : nil
    }

    /// The largest worker count at which all workers get the same number of rows and enough work; nil without a global
    /// batch size. `batchSize` is the user's batch size per worker, if given.
    func workers(cores: Int, batchSize: Int?) -> Int? {
        guard let globalBatchSize else { return nil }
        return (1...cores).last { workers in
            let workerBatch = batchSize ?? globalBatchSize / workers
            let costFactor = workers > Self.workersPerCache ? 4 : 1
            let totalBatch = workerBatch * workers
            let fitsGlobalBatch = batchSize == nil ? totalBatch == globalBatchSize : totalBatch <= globalBatchSize
            let hasEnoughPerUpdate =
                workerBatch >= costFactor * Self.minimum.batchSize
                && Double(workerBatch) * operationsPerRow >= Double(costFactor) * Self.minimum.operationsPerUpdate
            let hasEnoughPerEpoch = Double(rows / workers) * operationsPerRow >= Self.minimum.operationsPerEpoch
            return fitsGlobalBatch && hasEnoughPerUpdate && hasEnoughPerEpoch
        } ?? 1
    }

    /// The number of epochs: `usual`, or more if that would give too few updates.
    func epochs(usual: Int) -> Int {
        // Aim for 1,500 minibatches, or for 4,000 rows without a global batch size.
        let wantedRows = globalBatchSize.map { 1_500 * $0 } ?? 4_000
        return max(usual, min(Self.maxEpochs, wantedRows / rows))
    }
}
