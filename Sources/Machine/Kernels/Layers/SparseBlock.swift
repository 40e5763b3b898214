// Runs the forward and the backward pass of a neural network for sparse rows. Each worker's thread uses its own memory.
//
// The weights of the first layer are a table with a row for each feature. All other parameters are the dense part, x.
// A data row's trace holds its intermediate results: activations, derivatives and scores (see `DenseLayers`).

#if arch(x86_64)
    internal import KernelsAVX512
#endif

extension DenseLayers {
    /// Runs both passes for a single row, and leaves the results in `trace`.
    package func pass(
        _ row: Nonzeros, label: UnsafePointer<Float>, _ table: ParameterPointer, _ x: ParameterPointer,
        trace: UnsafeMutablePointer<Float>
    ) {
        var nonzeros = unsafe row
        let batch = unsafe batch(trace)
        unsafe forwardTable(table, &nonzeros, batch, x)
        _ = unsafe pass(batch, labels: label, x)
    }

    /// x += scale * gradient, for the single row whose `trace` was filled by `pass`.
    package func addGradient(ofTrace trace: UnsafePointer<Float>, scale: Float, to x: ParameterPointer) {
        unsafe addGradient(batch(UnsafeMutablePointer(mutating: trace)), scale: scale, to: x)
    }

    /// Computes the first activations, with the weights `scale` times `table`.
    @inline(__always) fileprivate func forwardTable(
        _ table: ParameterPointer, scale: Float = 1, _ nonzeros: UnsafePointer<Nonzeros>, _ batch: Batch,
        _ x: ParameterPointer
    ) {
        let weights: Matrix = unsafe (floats(table), width)
        let (biases, sums) = unsafe (floats(x), batch.matrix(at: layers[0].sums))
        let (rows, floor) = unsafe (batch.rows, floor(of: 0))
        unsafe isWide
            ? WideKernels.forwardTable(
                weights, scale: scale, biases: biases, nonzeros, rows: rows, floor: floor, into: sums)
            : LayerKernels.forwardTable(
                weights, scale: scale, biases: biases, nonzeros, rows: rows, floor: floor, into: sums)
        unsafe activate(layer: 0, batch)
    }

    /// table += scale * gradient, for the single row whose `trace` was filled by `pass`.
    package func addTableGradient(
        of row: Nonzeros, trace: UnsafePointer<Float>, scale: Float, to table: ParameterPointer
    ) {
        var nonzeros = unsafe row
        unsafe addTableGradient(trace, &nonzeros, rows: 1, scale: scale, to: table)
    }

    @inline(__always) fileprivate func addTableGradient(
        _ traces: UnsafePointer<Float>, _ nonzeros: UnsafePointer<Nonzeros>, rows: Int, scale: Float,
        to table: ParameterPointer
    ) {
        let weights: Matrix = unsafe (floats(table), width)
        let derivatives: Matrix = unsafe (UnsafeMutablePointer(mutating: traces) + firstDerivatives, traceCount)
        unsafe isWide
            ? WideKernels.addTableGradient(derivatives, nonzeros, rows: rows, scale: scale, to: weights)
            : LayerKernels.addTableGradient(derivatives, nonzeros, rows: rows, scale: scale, to: weights)
    }
}

/// Some sparse rows, and their traces. A view of memory that holds traces, nonzeros, labels and scratch, in order.
@unsafe package struct SparseBlock {
    /// The traces of this many rows stay in the cache between the passes, and their gradients sum well in floats.
    package static var usualRows: Int { 128 }
    /// The size of one `Nonzeros`, which points to the indices and values of a row.
    private static var floatsPerRowHeader: Int { unsafe MemoryLayout<Nonzeros>.stride / 4 }

    private let layers: DenseLayers
    private let traces, scratch: UnsafeMutablePointer<Float>
    /// The caller writes these for each of the `rows`.
    package let nonzeros: UnsafeMutablePointer<Nonzeros>
    package let labels: UnsafeMutablePointer<Float>
    package let rows: Int

    /// The floats that a block needs for this many rows.
    package static func floatCount(_ layers: DenseLayers, rows: Int) -> Int {
        unsafe rows * layers.traceCount + wholeLines(rows * (floatsPerRowHeader + 1)) + layers.scratchCount
    }

    package init(_ layers: DenseLayers, rows: Int, in memory: UnsafeMutablePointer<Float>) {
        let tracesEnd = unsafe memory + rows &* layers.traceCount
        unsafe self.layers = layers
        unsafe self.rows = rows
        unsafe traces = memory
        unsafe nonzeros = UnsafeMutableRawPointer(tracesEnd).bindMemory(to: Nonzeros.self, capacity: rows)
        unsafe labels = tracesEnd + rows &* Self.floatsPerRowHeader
        unsafe scratch = tracesEnd + wholeLines(rows &* (Self.floatsPerRowHeader &+ 1))
    }

    package func trace(_ i: Int) -> UnsafeMutablePointer<Float> { unsafe traces + i &* layers.traceCount }

    /// Writes the scores, row after row. Those of a row do not depend on the other rows.
    package func predict(_ table: ParameterPointer, _ dense: ParameterPointer, into scores: UnsafeMutablePointer<Float>)
    {
        // All batches use the first traces, which stay in the first-level cache.
        let batchRows = 64
        for first in unsafe stride(from: 0, to: rows, by: batchRows) {
            var batch = unsafe layers.batch(traces, rows: min(batchRows, rows &- first), scratch: scratch)
            unsafe batch.scores = (scores + first &* layers.outputs, layers.outputs)
            unsafe layers.forwardTable(table, nonzeros + first, batch, dense)
            unsafe layers.forward(batch, dense)
        }
    }

    /// Runs both passes. Returns false if a derivative is not finite.
    package func pass(_ table: ParameterPointer, _ dense: ParameterPointer) -> Bool {
        unsafe read(table, scale: 1, dense)
        return unsafe pass(dense)
    }

    /// Computes the first layer's activations, with the weights `scale` times `table`. Nothing else reads the table.
    package func read(_ table: ParameterPointer, scale: Float, _ dense: ParameterPointer) {
        unsafe forEachBatch { unsafe layers.forwardTable(table, scale: scale, nonzeros + $0, $1, dense) }
    }

    /// Runs the rest of both passes, after `read`. Returns false if a derivative is not finite.
    package func pass(_ dense: ParameterPointer) -> Bool {
        var isFinite = true
        unsafe forEachBatch { first, batch in
            if unsafe !layers.pass(batch, labels: labels + first, dense) { isFinite = false }
        }
        return isFinite
    }

    /// Adds `scale` times the sum of the rows' gradients to the dense part.
    package func addGradient(scale: Float, toDensePart dense: ParameterPointer) {
        unsafe forEachBatch { unsafe layers.addGradient($1, scale: scale, to: dense) }
    }

    /// Adds `scale` times the gradients of some rows to the table.
    package func addGradient(of range: Range<Int>, scale: Float, toTable table: ParameterPointer) {
        unsafe layers.addTableGradient(
            trace(range.lowerBound), nonzeros + range.lowerBound, rows: range.count, scale: scale, to: table)
    }

    @inline(__always) private func forEachBatch(_ body: (_ first: Int, DenseLayers.Batch) -> Void) {
        for first in unsafe stride(from: 0, to: rows, by: Self.usualRows) {
            let count = unsafe min(Self.usualRows, rows &- first)
            // With scratch space the kernels transpose the weights, which does not pay for one or two rows.
            unsafe body(first, layers.batch(trace(first), rows: count, scratch: count > 2 ? scratch : nil))
        }
    }
}
