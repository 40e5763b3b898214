import Datasets
import Testing

/// The values of each row by feature, after a check that the rows are valid.
func checkedRows(_ data: SparseDataset) -> [[UInt32: Float]] {
    (0..<data.rowCount).map(data.features(ofRow:)).map { row in
        #expect(zip(row, row.dropFirst()).allSatisfy { $0.index < $1.index })
        #expect(row.allSatisfy { $0.index < data.featureCount && $0.value.isFinite })
        return Dictionary(row.map { ($0.index, $0.value) }, uniquingKeysWith: +)
    }
}
