// Stores a text column as one category number per row, instead of many indicators. The reading thread writes the rows;
// afterwards all threads read them.

internal import Glibc
internal import Kernels
package import Platform

/// Maps the numbers that are stored for a row to the columns of the matrix.
@safe package final class PackedColumns: @unchecked Sendable {
    // Sendable: nothing is written after `init`.

    /// The matrix columns that one stored number expands to: a single column, or the one-hot indicators of its
    /// categories.
    package struct Field: Equatable {
        /// The field's first column in the matrix.
        package let first: Int
        /// The number of indicators; nil if the stored number is itself the value of the column.
        package let categories: Int?

        /// The columns of the indicators.
        package var indicators: Range<Int> { first..<first + (categories ?? 0) }
    }

    package let fields: [Field]
    /// The number of columns in the matrix.
    package let width: Int
    /// Three sections of `width` values, each indexed by column. They hold an indicator's value in a row with another
    /// category (off), in a row with its category (on), and in a row whose category is missing.
    private let indicatorValues: PageBuffer<Float>
    /// Two numbers for each field: its first column, and its number of categories, or -1 if it has no indicators.
    private let fieldLayout: PageBuffer<Int32>

    /// Creates indicators with the values 0 and 1, and NaN if the category is missing. `categories` has each field's
    /// number of categories, or nil for a numeric field.
    package convenience init(categories: [Int?]) throws(InputError) {
        try self.init(categories: categories, off: { _ in 0 }, on: { _ in 1 }, missing: { _ in .nan })
    }

    private init(
        categories: [Int?], off: (Int) -> Float, on: (Int) -> Float, missing: (Int) -> Float
    ) throws(InputError) {
        var width = 0
        fields = categories.map { count in
            defer { width += count ?? 1 }
            return Field(first: width, categories: count)
        }
        self.width = width
        indicatorValues = try PageBuffer(count: 3 * width)
        fieldLayout = try PageBuffer(count: 2 * categories.count)
        for (k, field) in fields.enumerated() {
            unsafe fieldLayout.pointer[2 * k] = Int32(field.first)
            unsafe fieldLayout.pointer[2 * k + 1] = Int32(field.categories ?? -1)
            for column in field.indicators {
                unsafe indicatorValues.pointer[column] = off(column)
                unsafe indicatorValues.pointer[width + column] = on(column)
                unsafe indicatorValues.pointer[2 * width + column] = missing(column)
            }
        }
    }

    /// A copy with rescaled indicators. `scaled` maps an indicator's value (0, 1 or NaN) and its column to the new
    /// value.
    package func scaled(_ scaled: (_ value: Double, _ column: Int) -> Float) throws(InputError) -> PackedColumns {
        try PackedColumns(
            categories: fields.map(\.categories), off: { scaled(0, $0) }, on: { scaled(1, $0) },
            missing: { scaled(.nan, $0) })
    }

    /// Returns the value of the one-hot indicator for `category`, which is in `column` of the matrix. `value` is the
    /// category number that the row stores, or NaN if it is missing.
    package func indicator(_ column: Int, _ category: Int, of value: Double) -> Double {
        let section = if value.isNaN { 2 } else if Int(value) == category { 1 } else { 0 }
        return unsafe Double(indicatorValues.pointer[section * width + column])
    }

    /// Whether the full matrix would take much more memory than the packed rows.
    package var isWorthwhile: Bool { width > 4 * fields.count }

    func rows(of values: UnsafePointer<Float>) -> PackedRows {
        unsafe PackedRows(
            values: values, indicatorValues: UnsafePointer(indicatorValues.pointer),
            fieldLayout: UnsafePointer(fieldLayout.pointer), fieldCount: fields.count, width: width)
    }
}

/// Plain pointers to packed rows, for hot loops; valid while the data set is alive.
@usableFromInline @unsafe package struct PackedRows: BitwiseCopyable, @unchecked Sendable {
    // Sendable: the pages behind the pointers are never written once the data set is built.

    fileprivate let values: UnsafePointer<Float>
    fileprivate let indicatorValues: UnsafePointer<Float>
    fileprivate let fieldLayout: UnsafePointer<Int32>
    fileprivate let fieldCount: Int
    fileprivate let width: Int

    /// Writes all columns of a row to `target`.
    package func expand(_ row: Int, into target: UnsafeMutablePointer<Float>) {
        // Start with all indicators off. Then each field sets its value, turns one indicator on, or, if it is NaN,
        // marks all its indicators as missing.
        unsafe memcpy(target, indicatorValues, 4 * width)
        let source = unsafe values + row * fieldCount
        for k in unsafe 0..<fieldCount {
            let value = unsafe source[k]
            let first = unsafe Int(fieldLayout[2 * k])
            let categories = unsafe Int(fieldLayout[2 * k + 1])
            if categories < 0 {
                unsafe target[first] = value
            } else if value >= 0 {
                unsafe target[first + Int(value)] = indicatorValues[width + first + Int(value)]
            } else if value != value {  // NaN
                unsafe memcpy(target + first, indicatorValues + 2 * width + first, 4 * categories)
            }
        }
    }
}

extension DenseDataset {
    /// The packed rows, as they are stored; nil if the rows are not packed.
    ///
    /// - Precondition: `isNarrow`.
    package var packedRows: PackedRows? {
        guard let packing else { return nil }
        guard case .floats(let pages) = values else {
            preconditionFailure("\(name): packed rows must first be narrowed")
        }
        return unsafe packing.rows(of: pages.buffer.pointer)
    }

    /// The label of each row, as `rows` has it; valid while the data set is alive.
    package var labelPointer: UnsafePointer<Float> { unsafe UnsafePointer(labels.buffer.pointer) }

    /// A single value, for code outside hot loops.
    ///
    /// - Precondition: `isNarrow`.
    package func value(_ row: Int, _ column: Int) -> Float {
        precondition(isNarrow && row >= 0 && row < rowCount, "row \(row) of \(rowCount)")
        guard let packing else { return unsafe rows.value(row, column) }
        // The field of a column is the last one that begins at or before it.
        let k = packing.fields.partitioningIndex { $0.first > column } - 1
        let value = values[row * packing.fields.count + k]
        let field = packing.fields[k]
        return field.categories == nil
            ? Float(value) : Float(packing.indicator(column, column - field.first, of: value))
    }

    /// Writes all columns of a row to `target`.
    ///
    /// - Precondition: `isNarrow`.
    package func copyRow(_ row: Int, into target: UnsafeMutablePointer<Float>) {
        if let packed = unsafe packedRows {
            unsafe packed.expand(row, into: target)
            return
        }
        let rows = unsafe rows
        for column in 0..<columnCount { unsafe target[column] = rows.value(row, column) }
    }

    /// The full matrix of packed rows, for code that needs all of it at once.
    package func unpacked() throws(InputError) -> DenseValues {
        guard let packing else { return values }
        let matrix = try PageBuffer<Float>(count: rowCount * packing.width, hugePages: true)
        let narrow = try values.narrowed()
        guard case .floats(let pages) = narrow else { preconditionFailure("\(name): packed rows of bytes") }
        let packed = unsafe packing.rows(of: pages.buffer.pointer)
        let target = unsafe matrix.pointer
        let width = packing.width
        Blocks.forEach(of: rowCount, length: Blocks.length(forRowsOf: width)) { rows in
            for row in rows { unsafe packed.expand(row, into: target + row * width) }
        }
        withExtendedLifetime(narrow) {}
        return .floats(ValuePages(matrix))
    }
}

extension Array {
    /// The first index whose element satisfies the condition. All elements after it must satisfy the condition, too.
    @inlinable package func partitioningIndex(where condition: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if condition(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
