// Computes the gradients of a network on sparse rows for algorithms that send messages: as whole vectors, at the
// coordinates of their rows, or as lists. Each worker's thread calls this code for its own buffers.

internal import DataRows
internal import Kernels
internal import Losses
package import Platform

extension SparseNetworkProblem: SparseRowProblem {
    var largestRow: (runs: Int, parameters: Int) {
        (train.longestRow + 1, train.longestRow * network.width + network.denseCount)
    }

    /// The dense part takes the place of the intercept.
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
        let (all, chosen) = unsafe (train.rows, rows.chosen)
        var places = unsafe rows.places
        let features = unsafe all.rowOffsets[chosen[0] &+ 1] &- all.rowOffsets[chosen[0]]
        return unsafe addGradient(rows: chosen.count, at: x, to: gradient, denseStart: features &* network.width) {
            let block = unsafe SparseBlock(network.densePart, rows: $0.count, in: outputs)
            for i in 0..<$0.count {
                let row = unsafe chosen[$0.lowerBound &+ i]
                let start = unsafe all.rowOffsets[row]
                let count = unsafe all.rowOffsets[row &+ 1] &- start
                unsafe block.nonzeros[i] = (places, all.values + start, count, places)
                unsafe block.labels[i] = all.labels[row]
                // The dense part is a row's last run.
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
        let dense = unsafe scratch
        let denseGradient = unsafe dense + wholeLines(denseCount)
        let blockScratch = unsafe denseGradient + wholeLines(denseCount)
        // The caller shrinks all parameters by the penalty. The list undoes that for the dense part, which has its own.
        let undoing = -Float(l2)
        for j in 0..<denseCount {
            unsafe dense[j] = scale * x[tableCount &+ j]
            unsafe denseGradient[j] = undoing * dense[j]
        }
        if undoing != 0 { unsafe addPenalty(ofDensePart: dense, to: denseGradient) }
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
