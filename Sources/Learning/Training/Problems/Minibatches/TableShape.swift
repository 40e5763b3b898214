// Decides whether a worker gathers each minibatch's parameters into a private copy. Runs on the coordinator's thread.

internal import DataRows
internal import Kernels
internal import Losses

/// A model that has `width` parameters for each feature of `rows`, followed by `denseCount` that every row uses.
struct TableShape {
    /// With more workers, a single cache line that most rows write already limits the speed.
    private static let fewWorkers = 4
    /// With few workers, renumbering and copying longer rows takes more time than it saves.
    private static let longestRow = (nonzeros: 32, parameters: 1_024)
    private static let mostSampledRows = 128

    let rows: SparseDataset
    let width: Int
    let denseCount: Int
    let penalty: SparsePenalty?

    /// The mean number of nonzeros in a row, rounded up.
    var nonzerosPerRow: Int { rows.nonzeroCount / max(1, rows.rowCount) + 1 }

    /// Whether a `GatheredBatch` saves more in transfers of cache lines than its copies cost. With few workers, it must
    /// save at least a third of the accesses.
    func isWorthGathering(for worker: SharedWorker) -> Bool {
        if worker.workers == 1 { return false }
        if worker.workers > Self.fewWorkers { return true }
        guard nonzerosPerRow <= Self.longestRow.nonzeros, nonzerosPerRow * width <= Self.longestRow.parameters else {
            return false
        }
        let sampled = min(worker.batchSize, rows.rowCount, Self.mostSampledRows)
        let data = unsafe rows.rows
        // The cache line of each nonzero in a typical minibatch. Gathering accesses each distinct line only once.
        let lines = (0..<sampled).flatMap { place in
            let row = place * rows.rowCount / sampled
            return unsafe (data.rowOffsets[row]..<data.rowOffsets[row + 1]).map {
                unsafe Int(data.indices[$0]) * width / lineFloats
            }
        }
        return 3 * Set(lines).count <= 2 * lines.count
    }
}
