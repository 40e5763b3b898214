// Reads an array from a file into row-major order. The reading thread calls it, and all cores read a plain file.

internal import Platform

/// An array of at least one dimension. The first dimension is the number of rows.
struct NumberArray {
    /// The file, or the array in it, for messages.
    let name: String
    let shape: [Int]
    let type: NumberType
    /// The numbers in row-major order. NaN stays as in the file.
    let values: DenseValues
    /// For integer labels that a Double cannot hold exactly, their differences from the nearest Double.
    let remainders: [LabelRemainder]

    var rowCount: Int { shape[0] }
    var columnCount: Int { shape.dropFirst().reduce(1, *) }

    /// Reads the numbers after the header. With `asLabels`, integers keep all their digits.
    ///
    /// Throws if the file has fewer or more numbers than `shape`, or if a number is infinite as a 32-bit float.
    static func read(
        _ name: String, shape: [Int], type: NumberType, isColumnMajor: Bool = false, asLabels: Bool = false,
        from bytes: ByteReader
    ) throws(InputError) -> NumberArray {
        let count = try count(of: shape, name: name)
        bytes.keepsRemainders = asLabels
        let reader = NumberReader(name: name, shape: shape, type: type, count: count, isColumnMajor: isColumnMajor)
        let values: DenseValues =
            if asLabels || type.needsDouble { .doubles(ValuePages(try reader.values(bytes))) } else if type.isByte {
                .bytes(ValuePages(try reader.values(bytes)), divisor: 1)
            } else { .floats(ValuePages(try reader.values(bytes))) }
        return NumberArray(name: name, shape: shape, type: type, values: values, remainders: bytes.remainders)
    }

    /// The number of elements. Throws if there are none, or too many.
    private static func count(of shape: [Int], name: String) throws(InputError) -> Int {
        func refusal(_ expected: String) -> InputError {
            InputError(at: name, found: "an array of \(text(shape))", expected: expected)
        }
        if shape.isEmpty { throw InputError(at: name, found: "a single number", expected: "an array with rows") }
        if shape[0] == 0 { throw refusal("at least one row") }
        if shape.contains(0) { throw refusal("at least one column") }
        var count = 1
        for extent in shape {
            let (product, overflow) = count.multipliedReportingOverflow(by: extent)
            // The size in bytes must not overflow either, and a number takes up to 8 bytes.
            if overflow || product > Int.max / 8 { throw refusal("an array that fits into memory") }
            count = product
        }
        if shape[0] > Int(UInt32.max) { throw refusal("at most \(UInt32.max) rows") }
        return count
    }

    /// Converts the numbers to labels for the `rowCount` rows of the file `rowsName`. Throws unless there is exactly
    /// one number per row.
    func labels(ofRows rowCount: Int, in rowsName: String) throws(InputError) -> LabelPages {
        if columnCount != 1 {
            throw InputError(
                at: name, found: "an array of \(Self.text(shape))",
                expected: "one label for each of the \(rowCount) rows of \(rowsName), in a single column")
        }
        if self.rowCount != rowCount {
            throw InputError(
                at: name, found: "\(self.rowCount) labels", expected: "\(rowCount), one for each row of \(rowsName)")
        }
        defer { withExtendedLifetime(values) {} }
        let numbers = unsafe values.numbers
        if let row = Blocks.firstIndex(of: rowCount, where: { unsafe numbers[$0].isNaN }) {
            throw InputError(at: name, found: "NaN as the label of row \(row + 1)", expected: "a number")
        }
        let labels = try PageBuffer<Double>(count: rowCount)
        let target = unsafe labels.pointer
        let isNarrow = type.kind == .real && type.byteCount < 8
        Blocks.forEach(of: rowCount, length: Blocks.shortLength) { rows in
            for row in rows {
                let value = unsafe numbers[row]
                // Convert a Float through its shortest decimal form, so that it equals the same label in other files:
                // 0.1, not 0.10000000149.
                unsafe target[row] = isNarrow && value != value.rounded() ? Double("\(Float(value))")! : value
            }
        }
        return try LabelPages(labels, remainders: remainders)
    }

    static func text(_ shape: [Int]) -> String { shape.map(String.init).joined(separator: " x ") }
}

/// Reads the numbers after a header.
private struct NumberReader {
    let name: String
    let shape: [Int]
    let type: NumberType
    let count: Int
    let isColumnMajor: Bool

    private var rows: Int { shape[0] }
    private var columns: Int { count / shape[0] }

    func values<Value: ArrayElement>(_ bytes: ByteReader) throws(InputError) -> PageBuffer<Value> {
        let values = try PageBuffer<Value>(count: count, hugePages: true)
        let isTransposed = isColumnMajor && columns > 1 && rows > 1
        let numbersRead =
            isTransposed
            ? unsafe try readColumns(bytes, into: values.pointer)
            : unsafe try bytes.numbers(count, type, into: values.pointer)
        let excess = numbersRead < count ? 0 : try bytes.skipRest()
        if numbersRead < count || excess > 0 {
            throw InputError(
                at: name, found: "\(bytes.count - bytes.headerBytes) bytes of numbers",
                expected: "\(count * type.byteCount), for \(NumberArray.text(shape)) numbers of "
                    + (type.byteCount == 1 ? "1 byte" : "\(type.byteCount) bytes"))
        }
        if type.kind == .real, let k = unsafe firstInfinite(values.pointer) {
            throw InputError(
                at: name, found: "an infinite number in row \(k / columns + 1), column \(k % columns + 1)",
                expected: "finite 32-bit floats")
        }
        return values
    }

    /// Reads a column-major array, several columns at a time, so that whole cache lines are written. Returns how many
    /// numbers were read.
    private func readColumns<Value: ArrayElement>(
        _ bytes: ByteReader, into values: UnsafeMutablePointer<Value>
    ) throws(InputError) -> Int {
        let rows = rows
        let columns = columns
        // A panel holds adjacent columns in the order of the file. 16 floats fill a cache line.
        let panelWidth = 16
        let panel = try PageBuffer<Value>(count: rows * min(panelWidth, columns))
        var numbersRead = 0
        for first in stride(from: 0, to: columns, by: panelWidth) {
            let width = min(panelWidth, columns - first)
            numbersRead += unsafe try bytes.numbers(rows * width, type, into: panel.pointer)
            let targetColumns = (first..<first + width).map(rowMajorColumn)
            let source = unsafe panel.pointer
            Blocks.forEach(of: rows, length: Blocks.shortLength) { block in
                for row in block {
                    let target = unsafe values + row * columns
                    for k in 0..<width { unsafe target[targetColumns[k]] = source[k * rows + row] }
                }
            }
        }
        return numbersRead
    }

    /// Converts a column index from column-major to row-major order. The two differ only if the array has more than two
    /// dimensions. In `column`, the first of them varies fastest, and in the result the last one does.
    private func rowMajorColumn(_ column: Int) -> Int {
        var rest = column
        var result = 0
        var rowMajorStride = columns
        for extent in shape.dropFirst() {
            rowMajorStride /= extent
            result += rest % extent * rowMajorStride
            rest /= extent
        }
        return result
    }

    private func firstInfinite<Value: ArrayElement>(_ values: UnsafePointer<Value>) -> Int? {
        let found = Blocks.map(of: count) { block -> Int? in
            var isInfinite = false
            for k in block { unsafe isInfinite = isInfinite || Float(values[k].number).magnitude == .infinity }
            return isInfinite ? block.first { unsafe Float(values[$0].number).isInfinite } : nil
        }
        return found.compactMap(\.self).first
    }
}
