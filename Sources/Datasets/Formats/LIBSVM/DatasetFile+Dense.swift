// Makes dense rows of sparse ones with few features. The reading thread uses it.

package import Platform

extension DatasetFile.Loaded {
    private static let mostColumns = 10_000

    /// Features beyond `columns` are left out. One that is always 0 or 1 becomes an indicator, which is not standardised.
    package func asDense(columns: Int?, hasLabels: Bool) throws(InputError) -> DenseReader.Loaded {
        let width = columns ?? dataset.featureCount
        guard (1...Self.mostColumns).contains(width) else {
            throw InputError(
                at: dataset.name, found: "\(width) features", expected: "1 to \(Self.mostColumns) for a network")
        }
        var memory = MemoryEstimate()
        // Standardising makes a copy.
        memory.add(8 * width, times: dataset.rowCount)
        try memory.requireFit(at: dataset.name, "\(dataset.rowCount) dense rows")
        let values = try PageBuffer<Float>(count: dataset.rowCount * width, hugePages: true)
        var isBinary = Array(repeating: true, count: width)
        for row in 0..<dataset.rowCount {
            for (index, value) in dataset.features(ofRow: row) where index < width {
                unsafe values.pointer[row * width + Int(index)] += value
                if value != 0 && value != 1 { isBinary[Int(index)] = false }
            }
        }
        let all = (0..<width).map {
            isBinary[$0] ? DenseColumn(column: "\($0 + 1)", category: "1") : DenseColumn(name: "\($0 + 1)")
        }
        let rows = DenseDataset(
            name: dataset.name, columns: all, labelName: hasLabels ? "label" : nil, classNames: nil,
            values: .floats(ValuePages(values)), labels: dataset.labels)
        return DenseReader.Loaded(
            dataset: rows, textBytes: textBytes, seconds: seconds,
            notes: notes.map { String($0.trimmingPrefix(dataset.name + ": ")) })
    }
}
