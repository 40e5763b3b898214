// Says how the columns of a file become the features of a model.

package import Datasets

/// The kind of file that a model was trained on, and how its columns map to features.
package enum ColumnMap: Codable, Sendable {
    /// The numbered features of a file of sparse rows. `fromZero` says whether the numbers start at 0 instead of 1.
    case features(fromZero: Bool)
    /// The first `count` features of a sparse file, stored as dense rows for a neural network. Default: all features.
    case denseFeatures(fromZero: Bool, count: Int?)
    /// A table or an array as dense rows. `columns` are the model's inputs; if nil, they are matched by position.
    /// `inFile` has the names of all columns of a training table, and `label` the name of its label column.
    case dense(columns: [DenseColumn]?, inFile: [String]?, label: String?)
    case sparseTable(TableEncoding)
    /// An array of `count` columns as sparse rows.
    case sparseArray(count: Int)

    package var encoding: TableEncoding? { if case .sparseTable(let encoding) = self { encoding } else { nil } }

    var isSparse: Bool {
        switch self {
        case .features, .sparseTable, .sparseArray: true
        case .denseFeatures, .dense: false
        }
    }

    /// The name of a table's column of labels.
    var label: String? { if case .dense(_, _, let label) = self { label } else { encoding?.label } }

    /// Whether the file numbers its features from 0; nil unless the file had sparse rows.
    package var countsFromZero: Bool? {
        switch self {
        case .features(let fromZero), .denseFeatures(let fromZero, _): fromZero
        case .dense, .sparseTable, .sparseArray: nil
        }
    }

    /// The number of features of each column, for a `FeatureGrowth`. Dense numbered features count as one column. Empty
    /// for sparse numbered features, which are appended, and for arrays.
    var featureCounts: [Int] {
        switch self {
        case .sparseTable(let encoding): return encoding.featureCounts
        case .denseFeatures(_, let count?): return [count]
        case .dense(let columns?, _, _):
            // Consecutive indicators of the same categorical column count together.
            var counts: [Int] = []
            var previousSource: String?
            for column in columns {
                let source: String? = if case .indicator(let name, _) = column.kind { name } else { nil }
                let continuesColumn = source != nil && source == previousSource
                if continuesColumn { counts[counts.count - 1] += 1 } else { counts.append(1) }
                previousSource = source
            }
            return counts
        case .features, .denseFeatures, .dense, .sparseArray: return []
        }
    }

    /// Whether the data can be read with these features. Sparse tables and arrays also accept LIBSVM text, because
    /// `data convert` writes them in that format.
    func accepts(_ input: DataInput) -> Bool {
        let format = input.format
        return switch self {
        case .features: format == .libsvm || input.isArray
        case .denseFeatures, .sparseArray: format != .ratings
        case .dense: format.isDense || input.isArray
        case .sparseTable: format == .csv || format == .libsvm
        }
    }

    /// The map with which a model of `count` features predicts `input`. A model that was trained on LIBSVM text also
    /// takes CSV, and a dense model without categories also takes LIBSVM text. Features are then matched by position.
    package func predicting(_ input: DataInput, count: Int) -> ColumnMap {
        switch (self, input.format) {
        case (.features, .csv): return .sparseArray(count: count)
        case (.dense(let columns, _, _), .libsvm) where !input.isArray:
            let areNumbers = (columns ?? []).allSatisfy { $0.kind == .numeric || $0.kind == .pixel }
            return areNumbers ? .denseFeatures(fromZero: false, count: count) : self
        default: return self
        }
    }

    /// The kind of data, for errors.
    var source: String {
        switch self {
        case .features: "sparse rows"
        case .denseFeatures, .dense: "dense rows"
        case .sparseTable: "a table"
        case .sparseArray: "an array"
        }
    }
}
