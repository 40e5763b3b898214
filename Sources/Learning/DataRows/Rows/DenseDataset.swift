// Defines the dense data set in memory, which is a row-major matrix. All worker threads read it, and none writes to it
// after loading.

internal import Kernels
package import Platform

/// A pointer to the values of dense rows. The values do not change while they are in use.
@usableFromInline @frozen @unsafe package enum DenseNumbers: @unchecked Sendable {
    // Sendable: no thread writes to the memory.

    case floats(UnsafePointer<Float>)
    /// Each byte stands for the float that is nearest to byte / divisor.
    case bytes(UnsafePointer<UInt8>, divisor: Float)
}

/// Plain pointers to the rows of a dense data set, for hot loops; valid while the data set is alive.
///
/// Row r has the values `r * columnCount ..< (r + 1) * columnCount`.
@usableFromInline @frozen @unsafe package struct DenseRows: @unchecked Sendable {
    // Sendable: the pages behind the pointers are never written once the data set is built.

    /// `rowCount * columnCount` values, each finite, or NaN if it is missing.
    @usableFromInline package let values: DenseNumbers
    /// One label per row: raw as in the file, or an index into the data set's `classNames`.
    @usableFromInline package let labels: UnsafePointer<Float>
    @usableFromInline package let rowCount: Int
    @usableFromInline package let columnCount: Int

    @inlinable package init(
        values: DenseNumbers, labels: UnsafePointer<Float>, rowCount: Int, columnCount: Int
    ) {
        unsafe self.values = unsafe values
        unsafe self.labels = unsafe labels
        unsafe self.rowCount = rowCount
        unsafe self.columnCount = columnCount
    }
}

extension DenseRows {
    /// A single value, for code outside hot loops.
    package func value(_ row: Int, _ column: Int) -> Float {
        switch unsafe values {
        case .floats(let floats): unsafe floats[row * columnCount + column]
        case .bytes(let bytes, let divisor): unsafe Float(bytes[row * columnCount + column]) / divisor
        }
    }
}

/// Dense rows of equal length, with a label for each row if the data have labels.
///
/// Immutable; views with other labels share the pages of the values. A value or label takes 4 bytes, and a pixel takes
/// 1. If the file's format is more precise than 32-bit floats, values and labels take 8 bytes until `Standardisation`
/// or `narrowed` is applied. A column with many categories is stored as one number per row, not as its one-hot
/// indicators.
package final class DenseDataset: Sendable {
    /// The source of the rows: a path or `standard input`, with the name of the array if the file has several.
    package let name: String
    /// The number of rows: at least 1, and below 2^32.
    package let rowCount: Int
    /// The columns of the matrix, without the label.
    package let columns: [DenseColumn]
    /// The column, array or file with the labels; nil if the data have none.
    package let labelName: String?
    /// The classes that the labels 0, 1, … stand for; nil if the labels are numbers as in the file.
    package let classNames: [String]?

    /// The names of all columns of the file, in order; nil unless the data are a table.
    package let fileColumns: [String]?
    /// The groups of the rows, if `DenseReader.Options.groups` has asked for them.
    package let groups: RowGroups?

    /// The stored numbers of each row: one for each column, or for each field of `packing`.
    package let values: DenseValues
    /// How stored category numbers expand to one-hot columns; nil if the rows are not packed in this way.
    package let packing: PackedColumns?
    package let labels: LabelPages
    /// If the rows are packed, their expanded matrix. It is created when `rows` is first used.
    private let cachedMatrix = Locked<DenseValues?>(nil)

    package init(
        name: String, columns: [DenseColumn], labelName: String?, classNames: [String]?, values: DenseValues,
        packing: PackedColumns? = nil, labels: LabelPages, fileColumns: [String]? = nil, groups: RowGroups? = nil
    ) {
        self.name = name
        self.columns = columns
        self.labelName = labelName
        self.classNames = classNames
        self.values = values
        self.packing = packing
        self.labels = labels
        self.fileColumns = fileColumns
        self.groups = groups
        rowCount = labels.count
        let valuesPerRow = packing?.fields.count ?? columns.count
        let expandedWidth = packing?.width ?? columns.count
        precondition(
            values.count == rowCount * valuesPerRow && expandedWidth == columns.count,
            "\(values.count) values for \(rowCount) rows of \(columns.count)")
    }

    /// Creates a data set from rows in code. NaN is a missing value.
    ///
    /// - Precondition: every row has as many values as there are columns.
    package convenience init(
        name: String = "memory", columns: [DenseColumn], classNames: [String]? = nil,
        rows: [(label: Float, values: [Float])]
    ) throws(InputError) {
        let values = try PageBuffer<Float>(count: rows.count * columns.count)
        let labels = try PageBuffer<Float>(count: rows.count)
        for (r, row) in rows.enumerated() {
            guard row.values.count == columns.count else {
                throw InputError(
                    at: "\(name), row \(r)", found: "\(row.values.count) values",
                    expected: "\(columns.count), one for each column")
            }
            for (c, value) in row.values.enumerated() { unsafe values.pointer[r * columns.count + c] = value }
            unsafe labels.pointer[r] = row.label
        }
        self.init(
            name: name, columns: columns, labelName: "label", classNames: classNames,
            values: .floats(ValuePages(values)), labels: LabelPages(labels))
    }

    /// The same rows with new values. The number of values must not change.
    package func with(values: DenseValues, packing: PackedColumns? = nil) -> DenseDataset {
        DenseDataset(
            name: name, columns: columns, labelName: labelName, classNames: classNames, values: values,
            packing: packing, labels: labels, fileColumns: fileColumns, groups: groups)
    }

    /// The same rows with other labels, one for each row. They index `classNames`, unless it is nil.
    package func with(labels: LabelPages, classNames: [String]?) -> DenseDataset {
        DenseDataset(
            name: name, columns: columns, labelName: labelName, classNames: classNames, values: values,
            packing: packing, labels: labels, fileColumns: fileColumns, groups: groups)
    }

    /// The number of values that are stored for a row.
    package var storedWidth: Int { packing?.fields.count ?? columnCount }

    package var columnCount: Int { columns.count }

    /// Whether the values are stored in at most 32 bits. For CSV and for arrays of 64-bit numbers, this is true only
    /// after a `Standardisation` or `narrowed`.
    package var isNarrow: Bool { if case .doubles = values { false } else { true } }

    /// The same rows with each value rounded to the nearest 32-bit float. This loses precision in a column whose values
    /// are large and close together. `Standardisation` avoids that loss by centring before it rounds.
    package func narrowed() throws(InputError) -> DenseDataset {
        isNarrow ? self : with(values: try values.narrowed(), packing: packing)
    }

    /// Plain pointers for hot loops; keep the data set alive while they are in use (`withExtendedLifetime`).
    ///
    /// If a table has many categories, this creates the full matrix, which takes 4 bytes for each row and column.
    /// - Precondition: `isNarrow`.
    package var rows: DenseRows {
        let numbers: DenseNumbers
        let needsExpanding = packing != nil && isNarrow
        let values = needsExpanding ? expandedMatrix : values
        switch values {
        case .bytes(let pages, let divisor): unsafe numbers = .bytes(pages.buffer.pointer, divisor: divisor)
        case .floats(let pages): unsafe numbers = .floats(pages.buffer.pointer)
        case .doubles: preconditionFailure("\(name): the values must first be standardised or narrowed")
        }
        return unsafe DenseRows(
            values: numbers, labels: labels.buffer.pointer, rowCount: rowCount, columnCount: columnCount)
    }

    private var expandedMatrix: DenseValues {
        cachedMatrix.withLock { matrix in
            if let matrix { return matrix }
            do throws(InputError) {
                let values = try unpacked()
                matrix = values
                return values
            } catch {
                preconditionFailure("\(error)")
            }
        }
    }

    /// The mean of norm(x)^2 over the rows x.
    ///
    /// - Precondition: `isNarrow`.
    package var meanRowNormSquared: Double {
        let count = rowCount * columnCount
        defer { withExtendedLifetime(self) {} }
        if let packed = unsafe packedRows {
            let rowsPerBlock = max(Blocks.shortLength, Self.squaresPerBlock / columnCount)
            let sum = Blocks.sum(of: rowCount, length: rowsPerBlock) { rows in
                unsafe withUnsafeTemporaryAllocation(of: Float.self, capacity: columnCount) { buffer in
                    let expanded = buffer.baseAddress!
                    return rows.reduce(0.0) { sum, row in
                        unsafe packed.expand(row, into: expanded)
                        return unsafe sum + sumOfSquares(expanded, count: columnCount)
                    }
                }
            }
            return sum / Double(rowCount)
        }
        switch unsafe rows.values {
        case .floats(let values):
            let sum = Blocks.sum(of: count, length: Self.squaresPerBlock) {
                unsafe sumOfSquares(values + $0.lowerBound, count: $0.count)
            }
            return sum / Double(rowCount)
        case .bytes(let values, let divisor):
            let sum = Blocks.sum(of: count, length: Self.squaresPerBlock) {
                unsafe sumOfSquares(values + $0.lowerBound, count: $0.count)
            }
            return Double(sum) / (Double(divisor) * Double(divisor)) / Double(rowCount)
        }
    }

    /// The number of values that one parallel task squares and sums.
    private static let squaresPerBlock = 1 << 18

    /// Bytes of all arrays.
    package var byteCount: Int { values.byteCount + labels.byteCount }

    /// The label of a row. For tests and reports; hot loops use `rows`.
    package func label(ofRow row: Int) -> Float {
        precondition(row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        return unsafe labels.buffer.pointer[row]
    }

    /// The label of a row exactly as in the file, or its index if labels are classes. For tests and reports.
    package func exactLabel(ofRow row: Int) -> Label {
        precondition(row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        return labels[row]
    }

    /// The values of a row. For tests and reports; hot loops use `rows`.
    package func values(ofRow row: Int) -> [Double] {
        precondition(row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        guard let packing else { return (0..<columnCount).map { values[row * columnCount + $0] } }
        var all = [Double](repeating: 0, count: columnCount)
        for (k, field) in packing.fields.enumerated() {
            let value = values[row * packing.fields.count + k]
            if field.categories == nil { all[field.first] = value }
            for column in field.indicators { all[column] = packing.indicator(column, column - field.first, of: value) }
        }
        return all
    }

    /// Counts the labels in one pass; nil if the data have none.
    package func labelSummary() -> LabelSummary? {
        if labelName == nil { return nil }
        return LabelSummary(of: labels)
    }

    /// Moves the pages of ranges of rows to memory nodes; does nothing without NUMA.
    package func place(_ ranges: NodeRanges) {
        values.bind(ranges.mapped { $0 * storedWidth })
        labels.buffer.bind(ranges)
    }

    /// Frees the memory of the values of some rows, which must never be read again.
    package func release(rows: Range<Int>) {
        values.release(rows.lowerBound * storedWidth..<rows.upperBound * storedWidth)
    }
}
