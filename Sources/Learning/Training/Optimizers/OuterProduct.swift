// Describes the gradient of one sparse row of a softmax or a neural network without writing it out.

internal import DataRows
internal import Kernels

/// The nonzeros of a row, or some of them.
@unsafe struct SparseRow {
    let indices: UnsafePointer<UInt32>
    let values: UnsafePointer<Float>
    let count: Int
}

/// The outer product of a sparse row and `width` factors. Feature j has `width` parameters, which begin at the index
/// `first + j * width`.
@unsafe struct OuterProduct {
    let row: SparseRow
    let factors: UnsafePointer<Float>
    let width: Int
    var first = 0
    /// A factor on the whole product.
    var scale: Float = 1
    /// The features whose state is prefetched, one for each nonzero of the row; nil for no prefetching.
    var later: UnsafePointer<UInt32>?
}

extension OuterProduct {
    /// The squared norm without `scale`.
    var normSquared: Double { unsafe sumOfSquares(row.values, count: row.count) * sumOfSquares(factors, count: width) }

    @inline(__always)
    init(_ row: Int, of rows: CSRRows, times factors: UnsafePointer<Float>, width: Int, _ prefetch: WeightPrefetch) {
        let start = unsafe rows.rowOffsets[row]
        let end = unsafe rows.rowOffsets[row &+ 1]
        let nonzeros = unsafe SparseRow(indices: rows.indices + start, values: rows.values + start, count: end &- start)
        unsafe self.init(row: nonzeros, factors: factors, width: width)
        // The last rows do not look ahead, because that would read past the end of the data.
        if end < prefetch.end { unsafe later = nonzeros.indices + prefetch.distance }
    }
}
