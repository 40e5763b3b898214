// Keeps the gradient of a linear model as one factor for each row. Each worker's thread calls this code for its own
// model.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// Lists whose entries are (row, factor), and not the nonzeros themselves. The gradient is the sum of each factor times
/// its row. Such a list is short, but only a thread that can read the rows can apply it.
///
/// If the model has an intercept, a last entry has its derivative. So lists must not be merged or joined.
///
/// Applying a list gives the same bits as applying its nonzeros.
struct RowFactors: ListsGradients {
    let problem: LinearProblem

    /// That of the nonzeros, which applying a list still visits.
    var listShape: GradientListShape { problem.listShape }
    var storedRows: SparseDataset? { problem.train }

    func makePass(_ setup: PassSetup) -> any MinibatchPass { problem.makePass(setup) }

    func append(_ gradient: SparseGradient, to list: SparseVector) {
        let rows = unsafe gradient.rows.pointer
        let factors = unsafe gradient.factors.elements
        let pairs = unsafe list.appendPairs(factors.count)
        for i in 0..<factors.count {
            unsafe pairs[i] = Pair(index: UInt32(truncatingIfNeeded: rows[i]), value: factors[i])
        }
        gradient.appendRuns(to: list)
    }

    func add(
        _ list: SparseEntries, isCached: Bool, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float,
        journal: SparseVector?
    ) {
        let rowCount = unsafe max(0, list.count - (problem.objective.intercept ? 1 : 0))
        let listed = unsafe ListedRows(entries: list[0..<rowCount], rows: problem.train.rows)
        let interceptEntry = unsafe list[rowCount..<list.count]
        if let journal {
            for entry in 0..<rowCount {
                let row = unsafe listed[entry]
                unsafe journal.record(
                    addingRow: row.indices, row.values, count: row.count, times: row.factor, to: x, scaledBy: factor)
            }
            return unsafe journal.record(adding: interceptEntry, to: x, scaledBy: factor)
        }
        if isCached {
            for entry in 0..<rowCount { unsafe listed[entry].add(to: x, scaledBy: factor) { _ in } }
        } else {
            unsafe listed.addPrefetching(to: x, scaledBy: factor)
        }
        unsafe interceptEntry.add(to: x, scaledBy: factor)
    }
}

/// The rows that a list names, with their factors.
@unsafe private struct ListedRows {
    @unsafe struct Row {
        let indices: UnsafePointer<UInt32>
        let values: UnsafePointer<Float>
        let count: Int
        let factor: Float

        /// x += scale * (factor * the row). The inner product is rounded first, as it is in a list of nonzeros. Calls
        /// `prefetch` with the position of each nonzero.
        @inline(__always) func add(to x: UnsafeMutablePointer<Float>, scaledBy scale: Float, prefetch: (Int) -> Void) {
            for k in unsafe 0..<count {
                prefetch(k)
                unsafe x[Int(indices[k])].addProduct(scale, factor * values[k])
            }
        }
    }

    let entries: SparseEntries
    let rows: CSRRows

    @inline(__always) subscript(entry: Int) -> Row {
        let row = unsafe Int(entries.index(entry))
        let start = unsafe rows.rowOffsets[row]
        return unsafe Row(
            indices: rows.indices + start, values: rows.values + start, count: rows.rowOffsets[row &+ 1] &- start,
            factor: entries.firstValue(entry))
    }

    /// Adds rows that are in no cache of this core. It prefetches the position of a far row, the features of a nearer
    /// one, and the weights of a still nearer one. Each of these needs the one before.
    func addPrefetching(to x: UnsafeMutablePointer<Float>, scaledBy scale: Float) {
        let count = unsafe entries.count
        let ahead = (position: 16, features: 8, weights: 4)
        func prefetchPosition(_ entry: Int) { unsafe prefetchForReading(rows.rowOffsets + Int(entries.index(entry))) }
        func prefetchFeatures(_ entry: Int) {
            let row = unsafe self[entry]
            unsafe prefetchRow(row.indices, row.values, row.count)
        }
        for entry in 0..<min(count, ahead.position) { prefetchPosition(entry) }
        for entry in 0..<min(count, ahead.features) { prefetchFeatures(entry) }
        for entry in 0..<min(count, ahead.weights) { unsafe prefetchWeights(x, self[entry].indices, self[entry].count) }
        for entry in 0..<count {
            if entry &+ ahead.position < count { prefetchPosition(entry &+ ahead.position) }
            if entry &+ ahead.features < count { prefetchFeatures(entry &+ ahead.features) }
            let row = unsafe self[entry]
            let later = unsafe self[min(entry &+ ahead.weights, count &- 1)]
            // Prefetches are spread over the arithmetic, because a core can have only a few cache misses in flight.
            if unsafe later.count >= row.count {
                unsafe row.add(to: x, scaledBy: scale) { unsafe prefetchWeight(x, later.indices[$0]) }
                unsafe prefetchWeights(x, later.indices + row.count, later.count &- row.count)
            } else {
                unsafe prefetchWeights(x, later.indices, later.count)
                unsafe row.add(to: x, scaledBy: scale) { _ in }
            }
        }
    }
}
