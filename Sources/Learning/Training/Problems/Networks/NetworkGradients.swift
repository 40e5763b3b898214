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
        let read = unsafe NetworkStep(self, on: parameterPointer(x))
        return unsafe addGradients(chosen, read, to: NetworkStep(self, on: atomics(gradient)), outputs!)
    }

    var gatheredWidth: Int? { network.width }

    func addGradient(
        of rows: RenumberedRows, gathered x: UnsafePointer<Float>, to gradient: UnsafeMutablePointer<Float>,
        _ outputs: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe rows.addGradient(in: train.rows, intercept: true, at: x, to: gradient, outputs) {
            unsafe NetworkStep(self, rows: $0, features: $1, on: $2)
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
            width: network.width, entriesPerRow: nonzerosPerRow, scratchCount: outputCount + 2 * network.denseCount,
            penalty: l2)
    }

    func listGradient(
        of minibatch: WeightedRows, at x: UnsafePointer<Float>, times scale: Float, into list: SparseVector,
        _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool {
        let part = unsafe network.densePart
        let rows = unsafe train.rows
        let chosen = unsafe minibatch.chosen
        let (width, tableCount, denseCount) = (network.width, network.tableCount, network.denseCount)
        let trace = unsafe scratch
        let dense = unsafe scratch + part.traceCount
        let ofDense = unsafe dense + denseCount
        // The caller shrinks all parameters by the penalty. The list undoes that for the dense part, which has its own.
        let undoing = -Float(l2)
        for j in 0..<denseCount {
            unsafe dense[j] = scale * x[tableCount &+ j]
            unsafe ofDense[j] = undoing * dense[j]
        }
        if undoing != 0 { unsafe addPenalty(ofDensePart: dense, to: ofDense) }
        let share = unsafe minibatch.sharePerRow
        var isFinite = true
        for i in 0..<chosen.count {
            if i &+ 3 < chosen.count { unsafe rows.prefetch(chosen[i &+ 3]..<chosen[i &+ 3] &+ 1) }
            let row = unsafe chosen[i]
            let start = unsafe rows.rowOffsets[row]
            let count = unsafe rows.rowOffsets[row &+ 1] &- start
            unsafe trace.update(repeating: 0, count: width)
            unsafe addClassProducts(
                to: trace, parameterPointer(x), isShared: false, rows.indices + start, rows.values + start, count,
                classes: width)
            for k in 0..<width { unsafe trace[k] = scale * trace[k] + dense[k] }
            unsafe part.pass(trace, label: rows.labels[row], atomics(dense), isShared: false)
            if unsafe !trace[part.scores].isFinite { isFinite = false }
            unsafe part.addSteps(trace, scale: share * denseShare, to: atomics(ofDense), isShared: false)
            let ofTable = unsafe trace + part.tableDerivatives
            for k in 0..<width { unsafe ofTable[k] *= share }
            unsafe list.appendProducts(rows.indices + start, rows.values + start, count: count, times: ofTable)
        }
        unsafe list.append(ofDense, count: denseCount, at: tableCount)
        return isFinite
    }
}
