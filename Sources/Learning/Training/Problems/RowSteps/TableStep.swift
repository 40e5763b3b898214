// Defines the step of a model that has a row of weights for each feature.

/// A step on a table with one row of weights for each feature. The parameters after the table belong to every row.
protocol TableStep: SharedRowStep {
    /// The indices of the parameters after the table.
    var denseParameters: Range<Int> { get }

    /// Returns the table's gradient without a penalty, and writes that of `denseParameters` to `dense`.
    func gradient(of row: Int, _ derivatives: UnsafePointer<Float>, dense: UnsafeMutablePointer<Float>) -> OuterProduct
}
