public import DataRows
package import Platform

/// The objective of a dense model: the mean loss F over M rows plus a penalty, f(x) = (1/M) sum_m F(x; row m) +
/// penalty(x). This is equation 1.1 of the book.
///
/// x is a flat vector of `parameterCount` floats, which collectives and codecs can exchange.
package protocol DenseObjective: Sendable {
    /// d, the length of the parameter vector.
    var parameterCount: Int { get }
    /// Number of predictions for each row.
    var predictionsPerRow: Int { get }

    /// Throws if `rows` cannot be used for training or evaluation, because the number of features is wrong or labels
    /// are invalid. `name` is for the message.
    func check(_ rows: LabelledRows, name: String) throws(InputError)

    /// Makes one worker's workspace for minibatches of up to `maximumRows` rows. Larger minibatches are divided into
    /// blocks of that size.
    ///
    /// Throws if memory or the matrix library is not available.
    func makeWorkspace(maximumRows: Int) throws(InputError) -> any DenseWorkspace
}

/// One worker's memory for an objective, and the computations that use it. None of them allocates memory.
///
/// Only one thread at a time uses a workspace. The objective's `check` must have accepted the rows. `parameters` and
/// `gradient` have `parameterCount` elements.
package protocol DenseWorkspace: AnyObject, Sendable {
    /// Writes the gradient of the mean loss over consecutive rows, penalty included, to `gradient`, and returns that
    /// mean loss without the penalty. If the returned loss is not finite, the gradient must not be used.
    func gradient(
        at parameters: Span<Float>, of rows: LabelledRows, in range: Range<Int>, into gradient: inout MutableSpan<Float>
    ) -> Double

    /// Like the function above, but for the rows with the indices `chosen`, which may repeat.
    func gradient(
        at parameters: Span<Float>, of rows: LabelledRows, chosen: Span<Int>, into gradient: inout MutableSpan<Float>
    ) -> Double

    /// Returns the sums over consecutive rows from which an evaluation is computed.
    func sums(at parameters: Span<Float>, of rows: LabelledRows, in range: Range<Int>) -> DenseSums

    /// Writes the predictions for consecutive rows, row after row: scores before the softmax, or values. Labels are not
    /// read.
    func predict(
        at parameters: Span<Float>, for rows: LabelledRows, in range: Range<Int>,
        into predictions: inout MutableSpan<Float>)
}

/// Sums over rows, from which an evaluation is computed.
package struct DenseSums: Sendable, Equatable {
    package var loss = 0.0
    /// Number of rows with the right predicted class; nil for regression.
    var right: Int?

    init(loss: Double = 0, right: Int? = nil) {
        self.loss = loss
        self.right = right
    }

    static func += (sums: inout DenseSums, more: DenseSums) {
        sums.loss += more.loss
        if let right = more.right { sums.right = (sums.right ?? 0) + right }
    }
}

/// A view of dense rows and their labels. The values are float32, or bytes that encode floats. Rows are `stride`
/// numbers apart.
///
/// Labels are contiguous: one class per row, as a whole number in 0..<classes, or `labelsPerRow` real targets per row.
@usableFromInline @frozen @unsafe package struct LabelledRows: @unchecked Sendable {
    // Sendable: the memory is never written while a view exists.

    @usableFromInline package let values: DenseNumbers
    /// The rows if they are packed, with category numbers instead of one-hot columns. `values` is then unused.
    @usableFromInline var packed: PackedRows?
    @usableFromInline package let rowCount: Int
    /// Number of features in a row.
    @usableFromInline package let width: Int
    /// Distance between the starts of two rows, in numbers; at least `width`.
    @usableFromInline package let stride: Int
    /// nil for rows without labels, which can only be predicted.
    @usableFromInline package let labels: UnsafePointer<Float>?
    @usableFromInline package let labelsPerRow: Int

    /// Makes a view of numbers of either type.
    @inlinable package init(
        values: DenseNumbers, rowCount: Int, width: Int, stride: Int? = nil, labels: UnsafePointer<Float>?,
        labelsPerRow: Int = 1
    ) {
        precondition(rowCount >= 0 && width > 0, "\(rowCount) rows of \(width)")
        precondition((stride ?? width) >= width && labelsPerRow > 0, "stride \(stride ?? width) for rows of \(width)")
        unsafe self.values = unsafe values
        unsafe packed = nil
        unsafe self.rowCount = rowCount
        unsafe self.width = width
        unsafe self.stride = stride ?? width
        unsafe self.labels = unsafe labels
        unsafe self.labelsPerRow = labelsPerRow
    }

    /// Makes a view of the rows as `dataset` stores them, valid while the data set exists. Only perceptrons can use
    /// this view, because they unpack blocks of rows.
    package init(packed dataset: DenseDataset) {
        guard let rows = unsafe dataset.packedRows else {
            unsafe self.init(dataset)
            return
        }
        // Packed rows have no array of values, so this pointer is never read.
        unsafe self.init(
            values: .floats(dataset.labelPointer), rowCount: dataset.rowCount, width: dataset.columnCount,
            labels: dataset.labelName == nil ? nil : dataset.labelPointer)
        unsafe packed = unsafe rows
    }

    /// Makes a view of the rows of `dataset`, valid while the data set exists. Its labels are classes, or one target
    /// per row.
    package init(_ dataset: DenseDataset) {
        let rows = unsafe dataset.rows
        unsafe self.init(
            values: rows.values, rowCount: rows.rowCount, width: rows.columnCount,
            labels: dataset.labelName == nil ? nil : rows.labels)
    }
}
