// Computes the gradients of a network on sparse rows for algorithms that send messages: as whole vectors, at the
// coordinates of their rows, or as lists. Each worker's thread calls this code for its own buffers.
// The parameters are a table, with the first layer's weights for each feature, and then the dense part with all others.
// The dense part's gradient is multiplied by `denseShare`. A "run" is a range of adjacent parameters.

internal import DataRows
internal import Kernels
internal import Losses
package import Platform

extension SparseNetworkProblem: SparseRowProblem {
    var largestRow: (runs: Int, parameters: Int) {
        (train.longestRow + 1, train.longestRow * network.width + network.denseCount)
    }

    /// The last run of a row is the dense part, which begins where a linear model has its intercept.
    func findParameters(of row: Int, _ runs: UnsafeMutablePointer<ParameterRun>) -> Int {
        let count = unsafe train.findParameters(of: row, runs, width: network.width, intercept: true)
        unsafe runs[count - 1].count = network.denseCount
        return count
    }

    func addGradient(
        of chosen: UnsafeBufferPointer<Int>, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>?
    ) -> Bool {
        let step = unsafe NetworkStep(self, on: parameterPointer(x))
        return unsafe addGradient(rows: chosen.count, at: x, to: gradient, denseStart: network.tableCount) {
            unsafe step.block(of: UnsafeBufferPointer(rebasing: chosen[$0]), in: outputs!)
        }
    }

    /// Adds the mean gradient of some rows, block by block.
    @inline(__always) private func addGradient(
        rows: Int, at x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>, denseStart: Int,
        block makeBlock: (Range<Int>) -> SparseBlock
    ) -> Bool {
        let share = 1 / Float(max(1, rows))
        var isFinite = true
        for first in unsafe stride(from: 0, to: rows, by: SparseBlock.usualRows) {
            let block = unsafe makeBlock(first..<min(rows, first + SparseBlock.usualRows))
            if unsafe !block.pass(parameterPointer(x), parameterPointer(x + denseStart)) { isFinite = false }
            unsafe block.addGradient(scale: share * denseShare, toDensePart: atomics(gradient + denseStart))
            unsafe block.addGradient(of: 0..<block.rows, scale: share, toTable: atomics(gradient))
        }
        return isFinite
    }

    var gradientScratchCount: Int { scratchCount(rows: unsafe SparseBlock.usualRows) }
    var hasDensePart: Bool { true }
    var storedRows: SparseDataset? { train }

    var gatheredWidth: Int? { network.width }

    func addGradient(
        of rows: RenumberedRows, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        let (data, chosen) = unsafe (train.rows, rows.chosen)
        var places = unsafe rows.places
        // Runs are gathered in the order of their first occurrence, so the dense part follows the first row's features.
        let firstRowLength = unsafe data.rowOffsets[chosen[0] &+ 1] &- data.rowOffsets[chosen[0]]
        let denseStart = firstRowLength &* network.width
        return unsafe addGradient(rows: chosen.count, at: x, to: gradient, denseStart: denseStart) { range in
            let block = unsafe SparseBlock(network.densePart, rows: range.count, in: outputs)
            for i in 0..<range.count {
                let row = unsafe chosen[range.lowerBound &+ i]
                let start = unsafe data.rowOffsets[row]
                let count = unsafe data.rowOffsets[row &+ 1] &- start
                unsafe block.nonzeros[i] = (features: places, values: data.values + start, count: count, later: places)
                unsafe block.labels[i] = data.labels[row]
                // Skip the row's features, and its last run, the dense part.
                unsafe places += count &+ 1
            }
            return unsafe block
        }
    }

    package func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try unsafe RowGradients(of: self) { [self] x, gradient in
            unsafe addScaled(into: gradient, x, scale: Float(l2), count: network.tableCount)
            unsafe addPenalty(ofDensePart: x + network.tableCount, to: gradient + network.tableCount)
        }
    }

    private func addPenalty(ofDensePart x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>) {
        unsafe network.densePart.forEachWeightRange {
            unsafe addScaled(
                into: gradient + $0.lowerBound, x + $0.lowerBound, scale: denseShare * Float(l2), count: $0.count)
        }
    }
}

extension SparseNetworkProblem: ListsGradients {
    /// The dense part is listed once for a minibatch, not for each row.
    var listShape: GradientListShape {
        GradientListShape(
            width: network.width, entriesPerRow: nonzerosPerRow,
            scratchCount: gradientScratchCount + 2 * wholeLines(network.denseCount), penalty: l2)
    }

    func listGradient(
        of minibatch: WeightedRows, at x: UnsafePointer<Float>, times scale: Float, into list: SparseVector,
        _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool {
        let step = unsafe NetworkStep(self, on: parameterPointer(x))
        let chosen = unsafe minibatch.chosen
        let width = network.width
        let tableCount = network.tableCount
        let denseCount = network.denseCount
        // The scratch space holds the scaled dense part, its gradient, and a block of rows.
        let dense = unsafe scratch
        let denseGradient = unsafe dense + wholeLines(denseCount)
        let blockScratch = unsafe denseGradient + wholeLines(denseCount)
        // The caller shrinks all parameters by the penalty. The list undoes that for the dense part, which has its own.
        let negatedL2 = -Float(l2)
        for j in 0..<denseCount {
            unsafe dense[j] = scale * x[tableCount &+ j]
            unsafe denseGradient[j] = negatedL2 * dense[j]
        }
        if negatedL2 != 0 { unsafe addPenalty(ofDensePart: dense, to: denseGradient) }
        let share = unsafe minibatch.sharePerRow
        var isFinite = true
        for first in unsafe stride(from: 0, to: chosen.count, by: SparseBlock.usualRows) {
            let rows = unsafe UnsafeBufferPointer(rebasing: chosen[first...].prefix(SparseBlock.usualRows))
            let block = unsafe step.block(of: rows, in: blockScratch)
            if unsafe !block.pass(parameterPointer(x), scale: scale, atomics(dense)) { isFinite = false }
            unsafe block.addGradient(scale: share * denseShare, toDensePart: atomics(denseGradient))
            for i in 0..<rows.count {
                let derivatives = unsafe block.trace(i) + network.densePart.firstDerivatives
                for k in 0..<width { unsafe derivatives[k] *= share }
                let row = unsafe block.nonzeros[i]
                unsafe list.appendProducts(row.features, row.values, count: row.count, times: derivatives)
            }
        }
        unsafe list.append(denseGradient, count: denseCount, at: tableCount)
        return isFinite
    }
}
