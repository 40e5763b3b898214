// Defines the sparse data set in memory, which has compressed sparse rows. All worker threads read it, and none writes
// to it after loading.

internal import Kernels
package import Platform

/// Plain pointers to the compressed sparse rows of a data set, for hot loops; valid while the data set is alive.
///
/// Row r has the nonzeros `rowOffsets[r] ..< rowOffsets[r + 1]` of `indices` and `values`.
@usableFromInline @frozen @unsafe package struct CSRRows: @unchecked Sendable {
    // Sendable: the pages behind the pointers are never written once the data set is built.

    /// `rowCount + 1` positions, ascending, the first 0.
    @usableFromInline package let rowOffsets: UnsafePointer<Int>
    /// 0-based feature of each nonzero, ascending and distinct within a row, below the data set's `featureCount`.
    @usableFromInline package let indices: UnsafePointer<UInt32>
    /// Value of each nonzero, finite.
    @usableFromInline package let values: UnsafePointer<Float>
    /// One label per row: raw as in the file, or -1 and +1 after `SparseDataset.binary`.
    @usableFromInline package let labels: UnsafePointer<Float>
    @usableFromInline package let rowCount: Int

    @inlinable package init(
        rowOffsets: UnsafePointer<Int>, indices: UnsafePointer<UInt32>, values: UnsafePointer<Float>,
        labels: UnsafePointer<Float>, rowCount: Int
    ) {
        unsafe self.rowOffsets = unsafe rowOffsets
        unsafe self.indices = unsafe indices
        unsafe self.values = unsafe values
        unsafe self.labels = unsafe labels
        unsafe self.rowCount = rowCount
    }
}

/// Rows of sparse features with a label each, in compressed sparse row form.
///
/// Immutable; views with other labels share the pages of the nonzeros. Takes `8 * nonzeroCount + 12 * rowCount + 8`
/// bytes, and up to `10 * rowCount` more if 32-bit floats do not hold the labels.
package final class SparseDataset: Sendable {
    /// The source of the rows: a path or `standard input`.
    package let name: String
    /// The number of rows, below 2^32.
    package let rowCount: Int
    /// The number of features: one more than the largest index, or more if the caller asked for it.
    package let featureCount: Int
    /// The number of stored values in all rows, including zeros that the file gives explicitly.
    package let nonzeroCount: Int
    /// The labels in the file that -1 and +1 stand for; nil unless `binary` has mapped them.
    package let classes: BinaryClasses?
    /// The labels in the file that 0, 1, … stand for; nil unless `classified` has mapped them.
    package let classLabels: [Label]?

    /// Whether the file counts its features from 0; if not, from 1.
    package let countsFromZero: Bool

    package let nonzeros: NonzeroPages
    package let labels: LabelPages
    /// The random order that the rows were moved to; nil if they are in the order of the file.
    package let permutation: RowPermutation?

    package init(
        name: String, featureCount: Int, countsFromZero: Bool = false, classes: BinaryClasses? = nil,
        classLabels: [Label]? = nil, nonzeros: NonzeroPages, labels: LabelPages, permutation: RowPermutation? = nil
    ) {
        self.name = name
        self.featureCount = featureCount
        self.countsFromZero = countsFromZero
        self.classes = classes
        self.classLabels = classLabels
        self.nonzeros = nonzeros
        self.labels = labels
        self.permutation = permutation
        rowCount = labels.buffer.count
        nonzeroCount = nonzeros.indices.count
    }

    /// Creates a data set from rows in code. Each has a label and pairs of a feature, from 0, and its value.
    ///
    /// - Precondition: the features of a row are ascending and distinct, and below `featureCount` if that is given.
    package convenience init(
        name: String = "memory", featureCount: Int? = nil, rows: [(label: Float, features: [(UInt32, Float)])]
    ) throws(InputError) {
        let nonzeroCount = rows.reduce(0) { $0 + $1.features.count }
        let rowOffsets = try PageBuffer<Int>(count: rows.count + 1)
        let indices = try PageBuffer<UInt32>(count: nonzeroCount, hugePages: true)
        let values = try PageBuffer<Float>(count: nonzeroCount, hugePages: true)
        let labels = try PageBuffer<Float>(count: rows.count)
        var next = 0
        // One more than the largest feature so far.
        var neededFeatures = 0
        unsafe rowOffsets.pointer[0] = 0
        for (r, row) in rows.enumerated() {
            var leastAllowed = 0
            for (index, value) in row.features {
                guard Int(index) >= leastAllowed else {
                    throw InputError(
                        at: "\(name), row \(r)", found: "feature \(index) after \(leastAllowed - 1)",
                        expected: "ascending features")
                }
                leastAllowed = Int(index) + 1
                unsafe indices.pointer[next] = index
                unsafe values.pointer[next] = value
                next += 1
            }
            neededFeatures = max(neededFeatures, leastAllowed)
            unsafe labels.pointer[r] = row.label
            unsafe rowOffsets.pointer[r + 1] = next
        }
        if let featureCount, neededFeatures > featureCount {
            throw InputError(
                at: name, found: "feature \(neededFeatures - 1)", expected: "features below \(featureCount)")
        }
        self.init(
            name: name, featureCount: featureCount ?? neededFeatures,
            nonzeros: NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values),
            labels: LabelPages(labels))
    }

    /// Plain pointers for hot loops; keep the data set alive while they are in use (`withExtendedLifetime`).
    package var rows: CSRRows {
        unsafe CSRRows(
            rowOffsets: nonzeros.rowOffsets.pointer, indices: nonzeros.indices.pointer,
            values: nonzeros.values.pointer, labels: labels.buffer.pointer, rowCount: rowCount)
    }

    /// The mean of norm(x)^2 over the rows.
    package var meanRowNormSquared: Double { nonzeros.sumOfSquares / Double(max(1, rowCount)) }

    /// The largest number of nonzeros in a row.
    package var longestRow: Int { nonzeros.longestRow }

    /// The number of rows per task in a parallel pass, chosen so that a task has about `Blocks.usualLength` nonzeros.
    package var blockRows: Int { max(1, Blocks.usualLength / (1 + nonzeroCount / max(1, rowCount))) }

    /// Bytes of all arrays: 8 for each nonzero, 8 for each of the `rowCount + 1` offsets, and the labels.
    package var byteCount: Int { nonzeroCount * 8 + rowCount * 8 + 8 + labels.byteCount }

    /// The label of a row. For tests and reports; hot loops use `rows`.
    package func label(ofRow row: Int) -> Float {
        precondition(row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        return unsafe labels.buffer.pointer[row]
    }

    /// The label of a row as the file has it, or -1 or +1 after `binary`.
    package func exactLabel(ofRow row: Int) -> Label {
        precondition(row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        return labels[row]
    }

    /// The 0-based features and values of a row. For tests and reports; hot loops use `rows`.
    package func features(ofRow row: Int) -> [(index: UInt32, value: Float)] {
        precondition(row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        let rows = unsafe rows
        return unsafe (rows.rowOffsets[row]..<rows.rowOffsets[row + 1]).map {
            unsafe (rows.indices[$0], rows.values[$0])
        }
    }

    /// The same rows with `count` features, which must be at least `featureCount`.
    package func widened(to count: Int) -> SparseDataset {
        precondition(count >= featureCount, "\(count) of \(featureCount) features")
        return SparseDataset(
            name: name, featureCount: count, countsFromZero: countsFromZero, classes: classes, classLabels: classLabels,
            nonzeros: nonzeros, labels: labels, permutation: permutation)
    }

    /// The same nonzeros with other labels, one per row.
    func withLabels(_ labels: LabelPages, classes: BinaryClasses) -> SparseDataset {
        SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, classes: classes,
            nonzeros: nonzeros, labels: labels, permutation: permutation)
    }
}

/// The pages of the row offsets, indices and values, shared by the views of one data set.
package final class NonzeroPages: Sendable {
    /// The number of values per task in a vectorised parallel pass.
    package static let blockValues = 1 << 18

    let rowOffsets: PageBuffer<Int>
    let indices: PageBuffer<UInt32>
    let values: PageBuffer<Float>
    private let cachedSumOfSquares = Locked<Double?>(nil)
    private let cachedLongestRow = Locked<Int?>(nil)

    /// The largest number of nonzeros in a row. It is computed once, since the buffers of each worker depend on it.
    var longestRow: Int {
        cachedLongestRow.once {
            let offsets = unsafe rowOffsets.pointer
            let blocks = Blocks.map(of: rowOffsets.count - 1) { rows in
                rows.reduce(0) { unsafe max($0, offsets[$1 + 1] - offsets[$1]) }
            }
            return blocks.max() ?? 0
        }
    }

    /// The sum of the squares of all values. It is computed once, since several step sizes depend on it.
    var sumOfSquares: Double {
        cachedSumOfSquares.once {
            Blocks.sum(of: values.count, length: Self.blockValues) {
                unsafe Kernels.sumOfSquares(values.pointer + $0.lowerBound, count: $0.count)
            }
        }
    }

    package init(
        rowOffsets: consuming PageBuffer<Int>, indices: consuming PageBuffer<UInt32>,
        values: consuming PageBuffer<Float>
    ) {
        self.rowOffsets = rowOffsets
        self.indices = indices
        self.values = values
    }
}
