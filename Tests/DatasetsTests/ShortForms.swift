// Short forms that only these tests need.

import DataRows
import Datasets

extension DenseReader.Options {
    /// Whether a table has decimal commas. Setting this to false resets `decimal` to its default.
    var hasDecimalComma: Bool {
        get { decimal == .comma }
        set { decimal = newValue ? .comma : nil }
    }
}

extension DenseDataset {
    /// The categorical columns that were replaced by one-hot indicators, and the number of indicators of each.
    var categoryCounts: [(column: String, count: Int)] {
        columns.reduce(into: []) { counts, column in
            guard case .indicator(let source, _) = column.kind else { return }
            if counts.last?.column == source {
                counts[counts.count - 1].count += 1
            } else {
                counts.append((source, 1))
            }
        }
    }
}
