// Chooses the length of runs whose purpose is to measure staleness.

internal import Measurement

extension MinibatchProblem {
    /// The number of epochs that N workers need for a stable distribution of tau. The result is at least `usual`.
    ///
    /// Each worker should process 200,000 feature values and make at least 1,000 updates. But the run is not lengthened
    /// beyond 40 epochs. A data set that would need more has so few rows that workers barely overlap within an epoch,
    /// and more epochs would not help.
    package func epochsForStaleness(workers: Int, batchSize: Int, usual: Int) -> Int {
        let valuesPerRow =
            capabilities.isHosted ? Double(parameterCount) : max(1, Double(summary.train.nonzeros) / Double(rowCount))
        let rowsPerWorker = max(200_000 / valuesPerRow, 1_000 * Double(batchSize))
        let neededEpochs = (Double(workers) * rowsPerWorker / Double(rowCount)).rounded(.up)
        return max(usual, Int(min(40, neededEpochs)))
    }
}
