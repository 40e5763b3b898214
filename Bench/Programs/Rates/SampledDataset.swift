// Makes smaller data sets, for experiments that run hundreds of times. Any thread may use it.

import Datasets

extension SparseDataset {
    /// Every `step`-th row, starting with the first.
    func sample(every step: Int) throws -> SparseDataset {
        try SparseDataset(
            name: name, featureCount: featureCount,
            rows: stride(from: 0, to: rowCount, by: step).map { row in
                (label(ofRow: row), features(ofRow: row).map { ($0.index, $0.value) })
            })
    }
}
