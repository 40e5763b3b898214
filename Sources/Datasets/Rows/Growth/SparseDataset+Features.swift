// Finds out which features sparse rows use. One thread does this before a run.

extension SparseDataset {
    /// Whether a row has the first feature.
    package var usesFirstFeature: Bool {
        let rows = unsafe rows
        return (0..<rowCount).contains {
            unsafe rows.rowOffsets[$0] < rows.rowOffsets[$0 + 1] && rows.indices[rows.rowOffsets[$0]] == 0
        }
    }

    /// The number of nonzeros that belong to the features after the first `count`.
    package func nonzeroCount(beyond count: Int) -> Int {
        if count >= featureCount { return 0 }
        let rows = unsafe rows
        var found = 0
        // Indices ascend, so only the end of each row is read.
        for row in 0..<rowCount {
            var end = unsafe rows.rowOffsets[row + 1]
            while unsafe end > rows.rowOffsets[row] && rows.indices[end - 1] >= count { end -= 1 }
            found += unsafe rows.rowOffsets[row + 1] - end
        }
        return found
    }
}
