// Computes the gradients of a network on sparse rows as whole vectors. Each worker's thread calls this code for its own
// buffers.
// The parameters are a table, with the first layer's weights for each feature, and then the dense part with all others.
// The dense part's gradient is multiplied by `denseShare`. A "run" is a range of adjacent parameters.

internal import DataRows
internal import Kernels
internal import Losses
package import Platform

extension SparseNetworkProblem: SparseRowProblem {
    var mostRunsPerRow: Int { train.longestRow + 1 }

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
        let share = 1 / Float(max(1, chosen.count))
        var isFinite = true
        for first in unsafe stride(from: 0, to: chosen.count, by: SparseBlock.usualRows) {
            let rows = unsafe UnsafeBufferPointer(rebasing: chosen[first...].prefix(SparseBlock.usualRows))
            let block = unsafe step.block(of: rows, in: outputs!)
            if unsafe !step.read(block) { isFinite = false }
            unsafe block.addGradient(scale: share * denseShare, toDensePart: atomics(gradient + network.tableCount))
            unsafe block.addGradient(of: 0..<block.rows, scale: share, toTable: atomics(gradient))
        }
        return isFinite
    }

    var gradientScratchCount: Int { scratchCount(rows: unsafe SparseBlock.usualRows) }
    var storedRows: SparseDataset? { train }
    func rowPenalty() -> SparsePenalty? { penalty }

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
