// Reads a table as dense or as sparse rows. The reading thread calls it; all workers of a team parse.

package import Platform

/// Reads the same formats as `DenseReader`, but returns sparse rows if a table has too many categories for dense ones.
package struct TableReader {
    /// The rows that the caller wants.
    package enum Form {
        /// Dense rows, unless a column has too many categories or the model needs sparse rows.
        case automatic
        /// Sparse rows. With `hashing`, all categories are hashed into that many features.
        case sparse(hashing: Int?)
        /// Sparse rows with the features of a model's encoding.
        case like(TableEncoding)
    }

    package enum Rows {
        case dense(DenseReader.Loaded)
        case sparse(SparseTable, textBytes: Int, seconds: Double, notes: [String])
    }

    /// The scaling of sparse rows. Default: `logarithmic` for classification, otherwise `byKind`. If the rows are
    /// sparse only because of `needsSparseRows`, the default is always `byKind`.
    package var scaling: ColumnScaling?
    /// Whether the labels are classes. By default, this is inferred from their values.
    package var hasClasses: Bool?
    /// The labels that are merged into the positive class of sparse rows, if the table has more than two string labels.
    package var positive: [String]?
    /// Whether the model cannot use dense rows.
    package var needsSparseRows = false
    /// Whether the rows are for training, so that a table without labels is an error.
    package var needsLabels = false
    /// Whether to widen the scales of `Form.like` for columns whose values are out of range.
    package var widensScales = false
    /// Whether the model has an intercept, without which widening cannot move the centre of a column.
    package var hasIntercept = true
    /// The rows that will be held out for testing. The scales of sparse rows are fitted without them.
    package var holdOut: (rule: HoldOut, seed: UInt64)?
    /// The reader for dense rows. Its options also apply to sparse rows.
    package var dense: DenseReader
    /// If the table has more categories than this, they are hashed into this many features.
    package var maxCategories = TableEncoding.maxCategories
    private let team: WorkerTeam

    package init(team: WorkerTeam, options: DenseReader.Options) {
        self.team = team
        dense = DenseReader(team: team, options: options)
    }

    /// Throws as `DenseReader.read` does. Formats other than CSV are always dense.
    package func read(_ input: DataInput, as form: Form) throws(InputError) -> Rows {
        guard input.format == .csv, dense.options.like == nil else { return .dense(try dense.read(input)) }
        let start = monotonicNanoseconds()
        var options = dense.options
        if case .like(let encoding) = form {
            options.like = encoding.columns.map(Self.denseColumn)
            options.likeColumns = encoding.fileColumns
            options.defaultLabel = encoding.label
        }
        let reader = CSVReader(name: input.name, options: options, team: team, chunkBytes: dense.chunkBytes)
        return try input.checkingForChanges { () throws(InputError) -> Rows in
            let text = try input.wholeText()
            let (rows, notes) = unsafe try reader.read(text.text) { fields throws(InputError) -> ParsedTable in
                if needsLabels && fields.labelName == nil { throw fields.missingLabelsError(path: input.path) }
                guard let encoding = try encoding(of: fields, as: form) else {
                    return .dense(try fields.denseRows(followsTraining: false), fields.spelling)
                }
                return .sparse(try fields.sparseRows(encoding, needsEveryRow: options.needsEveryRow))
            }
            let bytes = unsafe text.text.count
            let seconds = Double(monotonicNanoseconds() - start) / 1e9
            withExtendedLifetime(text) {}
            return switch rows {
            case .dense(let rows, let spelling):
                .dense(.init(dataset: rows, textBytes: bytes, seconds: seconds, notes: notes, spelling: spelling))
            case .sparse(let rows): .sparse(rows, textBytes: bytes, seconds: seconds, notes: notes)
            }
        }
    }

    /// A categorical column gets one dummy category, so that the reader treats all its fields as strings.
    private static func denseColumn(_ column: TableEncoding.Column) -> DenseColumn {
        if column.scale == nil {
            return DenseColumn(column: column.name, category: "", joinsWholeNumbers: column.joinsWholeNumbers == true)
        }
        return DenseColumn(
            name: column.name, hasDates: column.hasDates == true, isDayFirst: column.isDayFirst,
            firstYear: column.firstYear)
    }

    /// The rows, before their reading time and notes are known.
    private enum ParsedTable {
        case dense(DenseDataset, TableDialect)
        case sparse(SparseTable)
    }

    /// The encoding for sparse rows; nil if the rows should be dense.
    private func encoding(of fields: TableFields, as form: Form) throws(InputError) -> TableEncoding? {
        if let holdOut {
            fields.isHeldOut = try holdOut.rule.rows(among: fields.rowCount, name: fields.name, seed: holdOut.seed)
        }
        if case .like(let encoding) = form {
            let widened = widensScales ? encoding.widened(to: fields, hasIntercept: hasIntercept) : encoding
            return dense.options.addsCategories ? widened.addingCodes(of: fields) : widened
        }
        try fields.checkSentences(isTraining: needsLabels)
        fields.removeUniqueTexts()
        var defaultScaling: ColumnScaling { (hasClasses ?? fields.hasClassLabels) ? .logarithmic : .byKind }
        func fitted(hashing: Int?, byDefault: ColumnScaling) throws(InputError) -> TableEncoding {
            try fields.encoding(
                hashing: hashing, maxCategories: maxCategories, scaling: scaling ?? byDefault, positive: positive)
        }
        if case .sparse(let hashing) = form { return try fitted(hashing: hashing, byDefault: defaultScaling) }
        let categoryCounts = (0..<fields.width).map { fields.texts(ofFeature: $0)?.table.count ?? 0 }
        let isTooWideForDense = categoryCounts.contains { $0 > CategoryTable.limit }
        if isTooWideForDense { return try fitted(hashing: nil, byDefault: defaultScaling) }
        return needsSparseRows ? try fitted(hashing: nil, byDefault: .byKind) : nil
    }
}
