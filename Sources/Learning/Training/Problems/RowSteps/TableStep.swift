// Describes the gradient of one sparse row of a softmax or a neural network without writing it out.

internal import DataRows
internal import Kernels

/// The outer product of a sparse row and `width` factors. Feature j has the parameters from `first` + j `width` on.
@unsafe struct OuterProduct {
    let row: SparseRow
    let factors: UnsafePointer<Float>
    let width: Int
    var first = 0
    /// A factor on the whole product.
    var scale: Float = 1
    /// As many features to prefetch as the row has nonzeros.
    var later: UnsafePointer<UInt32>?
}

extension OuterProduct {
    /// The squared norm without `scale`.
    var normSquared: Double { unsafe sumOfSquares(row.values, count: row.count) * sumOfSquares(factors, count: width) }

    @inline(__always)
    init(_ row: Int, of rows: CSRRows, times factors: UnsafePointer<Float>, width: Int, _ prefetch: WeightPrefetch) {
        let start = unsafe rows.rowOffsets[row]
        let end = unsafe rows.rowOffsets[row &+ 1]
        let own = unsafe SparseRow(indices: rows.indices + start, values: rows.values + start, count: end &- start)
        unsafe self.init(row: own, factors: factors, width: width)
        if end < prefetch.end { unsafe later = own.indices + prefetch.distance }
    }
}

/// A step on a table with one row of weights for each feature. The parameters after the table belong to every row.
protocol TableStep: SharedRowStep {
    var denseParameters: Range<Int> { get }

    /// Returns the table's gradient without a penalty, and writes that of `denseParameters` to `dense`.
    func gradient(of row: Int, _ derivatives: UnsafePointer<Float>, dense: UnsafeMutablePointer<Float>) -> OuterProduct
}
