// Converts between sparse and dense rows. The reading thread calls it, and all cores work.

package import Platform

extension SparseDataset {
    private static let mostColumns = 10_000
    private static let smallCopyBytes = 64 << 20

    /// Whether `asDense` accepts this many features.
    package var canBeDense: Bool { featureCount <= Self.mostColumns }

    /// Whether a dense copy is small, or takes at most four times the memory of these rows.
    package var hasSmallDenseCopy: Bool {
        MemoryLayout<Float>.size * rowCount * featureCount <= max(Self.smallCopyBytes, 4 * byteCount)
    }

    /// Converts to dense rows, leaving out features beyond `columns`. A feature that is always 0 or 1 becomes an
    /// indicator, which is not standardised.
    ///
    /// Throws unless there is also room for `testRows` rows that will be converted next, and for standardising both.
    package func asDense(columns: Int?, hasLabels: Bool, testRows: Int = 0) throws(InputError) -> DenseDataset {
        let width = columns ?? featureCount
        guard width > 0, columns != nil || canBeDense else {
            throw InputError(
                at: name, found: "\(width) features", expected: "1 to \(Self.mostColumns) for a network")
        }
        // Standardising copies the training rows and the test rows, one after the other.
        let memory = MemoryEstimate(
            MemoryLayout<Float>.size * width, times: rowCount + testRows + max(rowCount, testRows))
        try memory.requireFit(at: name, "\(rowCount) dense rows" + (testRows > 0 ? " and \(testRows) test rows" : ""))
        let values = try PageBuffer<Float>(count: rowCount * width, hugePages: true)
        let source = unsafe rows
        let target = unsafe values.pointer
        let isBinaryByBlock = Blocks.map(of: rowCount, length: max(256, Blocks.length(forRowsOf: width))) { block in
            var isBinary = Array(repeating: true, count: width)
            for row in block {
                for k in unsafe source.rowOffsets[row]..<source.rowOffsets[row + 1] {
                    let column = unsafe Int(source.indices[k])
                    let value = unsafe source.values[k]
                    guard column < width else { continue }
                    unsafe target[row * width + column] += value
                    if value != 0 && value != 1 { isBinary[column] = false }
                }
            }
            return isBinary
        }
        let isBinary = (0..<width).map { column in isBinaryByBlock.allSatisfy { $0[column] } }
        let all = (0..<width).map {
            isBinary[$0] ? DenseColumn(column: "\($0 + 1)", category: "1") : DenseColumn(name: "\($0 + 1)")
        }
        return DenseDataset(
            name: name, columns: all, labelName: hasLabels ? "label" : nil, classNames: nil,
            values: .floats(ValuePages(values)), labels: labels)
    }
}

extension DenseDataset {
    /// The same numbers as sparse rows. Throws if one is missing, or if a column has categories.
    package func asSparse() throws(InputError) -> SparseDataset {
        defer { withExtendedLifetime(self) {} }
        for case .indicator(let column, _) in columns.map(\.kind) {
            throw InputError(at: name, found: "strings in column \"\(column)\"", expected: "numbers, as in training")
        }
        let source = unsafe values.numbers
        let width = columnCount
        if let place = Blocks.firstIndex(of: values.count, where: { unsafe source[$0].isNaN }) {
            throw InputError(
                at: name, found: "NaN in row \(place / width + 1)",
                expected: "numbers, because this model cannot fill gaps")
        }
        let length = Blocks.length(forRowsOf: width)
        let starts = Blocks.starts(of: rowCount, length: length) { rows in
            (rows.lowerBound * width..<rows.upperBound * width).count { unsafe source[$0] != 0 }
        }
        let count = starts[starts.count - 1]
        // A nonzero (index and value) takes 8 bytes, and so does the offset of a row.
        try MemoryEstimate.requireRoomForCopy(of: count + rowCount, bytes: 8, at: name)
        let offsets = try PageBuffer<Int>(count: rowCount + 1)
        let indices = try PageBuffer<UInt32>(count: count, hugePages: true)
        let numbers = try PageBuffer<Float>(count: count, hugePages: true)
        let ends = unsafe offsets.pointer + 1
        let columns = unsafe indices.pointer
        let target = unsafe numbers.pointer
        Blocks.forEach(of: rowCount, length: length) { rows in
            var next = starts[rows.lowerBound / length]
            for row in rows {
                for column in 0..<width where unsafe source[row * width + column] != 0 {
                    unsafe columns[next] = UInt32(column)
                    unsafe target[next] = Float(source[row * width + column])
                    next += 1
                }
                unsafe ends[row] = next
            }
        }
        return SparseDataset(
            name: name, featureCount: columnCount,
            nonzeros: NonzeroPages(rowOffsets: offsets, indices: indices, values: numbers), labels: labels)
    }
}
