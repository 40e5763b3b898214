// Computes and updates the first layer of a network for sparse rows. Its weights are a "table", which has one row for
// each feature. The loops take one `Strip` of adjacent columns at a time. Every worker thread runs this code.

/// A sparse row. `later` points to `count` features whose weights are prefetched meanwhile. They do not affect the
/// result.
@usableFromInline package typealias Nonzeros = (
    features: UnsafePointer<UInt32>, values: UnsafePointer<Float>, count: Int, later: UnsafePointer<UInt32>
)

extension LayerKernels {
    /// sums = max(`floor`, `scale` X table + biases), where X is the sparse rows. The table's stride is its width.
    @inline(always) package static func forwardTable(
        _ table: Matrix, scale: Float, biases: UnsafePointer<Float>, _ nonzeros: UnsafePointer<Nonzeros>, rows: Int,
        floor: Float, into sums: Matrix
    ) {
        @inline(always) func multiply(_ strip: Strip) {
            // The whole sum is multiplied by `scale` at the end, so the biases are divided by it first.
            let start = unsafe scale == 1 ? strip.load(biases) : strip.load(biases).times(1 / scale)
            for i in 0..<rows {
                let sparseRow = unsafe nonzeros[i]
                var (sum, secondSum) = (start, StripRow())
                var k = 0
                @inline(always) func add(to sum: inout StripRow) {
                    unsafe strip.prefetch(row(Int(sparseRow.later[k]), of: table))
                    sum = unsafe sum.adding(
                        sparseRow.values[k], times: strip.load(row(Int(sparseRow.features[k]), of: table)))
                    k &+= 1
                }
                // A single vector has two partial sums, so that an addition need not wait for the one before it.
                while unsafe strip.vectors == 1 && k &+ 2 <= sparseRow.count {
                    add(to: &sum)
                    add(to: &secondSum)
                }
                while unsafe k < sparseRow.count { add(to: &sum) }
                if strip.vectors == 1 { sum = sum.adding(secondSum) }
                if _slowPath(scale != 1) { sum = sum.times(scale) }
                unsafe strip.store(sum.atLeast(floor), row(i, of: sums))
            }
        }
        unsafe Strip.forEach(of: table.stride, multiply)
    }

    /// table += `scale` X^T derivatives, where X is the sparse rows. Adds one row after the other.
    @inline(always) package static func addTableGradient(
        _ derivatives: Matrix, _ nonzeros: UnsafePointer<Nonzeros>, rows: Int, scale: Float, to table: Matrix
    ) {
        @inline(always) func add(_ strip: Strip) {
            for i in 0..<rows {
                let sparseRow = unsafe nonzeros[i]
                let steps = unsafe strip.load(row(i, of: derivatives)).times(scale)
                for k in unsafe Range(uncheckedBounds: (0, sparseRow.count)) {
                    unsafe strip.add(sparseRow.values[k], times: steps, to: row(Int(sparseRow.features[k]), of: table))
                }
            }
        }
        unsafe Strip.forEach(of: table.stride, add)
    }
}
