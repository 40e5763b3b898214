// Converts between sparse and dense rows. The reading thread uses it.

package import Platform

extension SparseDataset {
    private static let mostColumns = 10_000

    /// Features beyond `columns` are left out. One that is always 0 or 1 becomes an indicator, which is not standardised.
    package func asDense(columns: Int?, hasLabels: Bool) throws(InputError) -> DenseDataset {
        let width = columns ?? featureCount
        guard (1...Self.mostColumns).contains(width) else {
            throw InputError(
                at: name, found: "\(width) features", expected: "1 to \(Self.mostColumns) for a network")
        }
        var memory = MemoryEstimate()
        // Standardising makes a copy.
        memory.add(8 * width, times: rowCount)
        try memory.requireFit(at: name, "\(rowCount) dense rows")
        let values = try PageBuffer<Float>(count: rowCount * width, hugePages: true)
        var isBinary = Array(repeating: true, count: width)
        for row in 0..<rowCount {
            for (index, value) in features(ofRow: row) where index < width {
                unsafe values.pointer[row * width + Int(index)] += value
                if value != 0 && value != 1 { isBinary[Int(index)] = false }
            }
        }
        let all = (0..<width).map {
            isBinary[$0] ? DenseColumn(column: "\($0 + 1)", category: "1") : DenseColumn(name: "\($0 + 1)")
        }
        return DenseDataset(
            name: name, columns: all, labelName: hasLabels ? "label" : nil, classNames: nil,
            values: .floats(ValuePages(values)), labels: labels)
    }
}

extension DenseDataset {
    /// The same numbers as sparse rows. Throws if one is missing.
    ///
    /// - Precondition: the rows are from an array, so they have no categories.
    package func asSparse() throws(InputError) -> SparseDataset {
        let count = (0..<values.count).count { values[$0] != 0 }
        let offsets = try PageBuffer<Int>(count: rowCount + 1)
        let indices = try PageBuffer<UInt32>(count: count, hugePages: true)
        let numbers = try PageBuffer<Float>(count: count, hugePages: true)
        var next = 0
        for row in 0..<rowCount {
            for (column, value) in values(ofRow: row).enumerated() where value != 0 {
                if value.isNaN {
                    throw InputError(at: name, found: "NaN in row \(row + 1)", expected: "numbers for the hinge loss")
                }
                unsafe (indices.pointer[next], numbers.pointer[next]) = (UInt32(column), Float(value))
                next += 1
            }
            unsafe offsets.pointer[row + 1] = next
        }
        return SparseDataset(
            name: name, featureCount: columnCount,
            nonzeros: NonzeroPages(rowOffsets: offsets, indices: indices, values: numbers), labels: labels)
    }
}
