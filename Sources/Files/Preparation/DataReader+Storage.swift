// Converts rows of any format to the storage (dense or sparse) and the classes of their model. The reading thread
// uses this code.

internal import Datasets
package import Platform
internal import Reporting

extension DataReader {
    /// Makes the rows dense or sparse, and attaches the names of their classes. `known` says how the training data
    /// became features; it is nil if there are no training data yet.
    func store(_ file: inout File, of input: DataInput, like known: ColumnMap?, for purpose: Purpose) throws(InputError)
    {
        // A program that passes an array may declare class names. Each label is then an index into these names.
        let declaredClasses = input.declaredLabels?.classes
        if let declaredClasses {
            let labels = file.rows.sparse?.labelSummary() ?? file.rows.dense?.labelSummary()
            guard labels?.areIndices(of: declaredClasses) == true else {
                throw InputError(
                    at: input.path, found: "\(declaredClasses.count) classes",
                    expected: "at most \(LabelSummary.limit), and one of them for each row")
            }
        }
        // The names that this file's labels index; nil if the labels are plain numbers.
        let names = declaredClasses ?? file.rows.dense?.classNames
        try convert(&file, of: input, like: known)
        switch file.rows {
        case .dense(let rows):
            if let names { file.rows = .dense(rows.with(labels: rows.labels, classNames: names)) }
        case .sparse(let rows):
            file.classes = file.columns.encoding?.classes ?? earlier?.classes
            file.declaresLabels = input.declaredLabels != nil
            // If the model has named classes, a label such as 7 means the class "7". Only the labels of a table, which
            // has an `encoding`, are class indices already.
            let numbersNameClasses = file.hasLabels && file.classes != nil && file.columns.encoding == nil
            guard names != nil || numbersNameClasses else { return }
            if known == nil, let names { file.classes = try ClassNames(fitting: names, positive: plan.positive) }
            file.declaresClasses = true
            do throws(InputError) {
                let indexed = if let names { (rows: rows, names: names) } else { try rows.indexingLabels() }
                file.rows = .sparse(try indexed.rows.relabelled(from: indexed.names, to: file.classes))
            } catch {
                guard purpose == .predicting else { throw error }
                add(["found \(error.found), so all rows are read without labels"], on: rows.name)
                file.hasLabels = false
            }
        }
    }

    /// Throws if a dense array has fewer columns than a model has numbered features. It may have more, because sparse
    /// rows do not show that their last columns are empty.
    package func checkWidth(of file: File, features: Int) throws(InputError) {
        guard let width = file.arrayWidth else { return }
        try Self.require(min(width, features), toBe: features, in: file)
        if width > features {
            add(
                ["left out, as features that the model lacks: \(Quantity.last(width - features, "column"))"],
                on: file.rows.name)
        }
    }

    /// Converts between dense and sparse rows, if `known` or the loss needs the other storage.
    private func convert(_ file: inout File, of input: DataInput, like known: ColumnMap?) throws(InputError) {
        let asSparseArray = file.rows.dense.map { ColumnMap.sparseArray(count: $0.columnCount) }
        // The hinge loss is implemented only for sparse rows.
        guard let wanted = known ?? (plan.loss == .hinge ? asSparseArray : nil) else { return }
        switch (file.rows, wanted) {
        case (.dense(let rows), .sparseArray(let count)):
            try Self.require(rows.columnCount, toBe: count, in: file)
            file.rows = .sparse(try rows.asSparse())
        case (.dense(let rows), .features):
            file.arrayWidth = rows.columnCount
            file.rows = .sparse(try rows.asSparse())
        case (.dense(let rows), .denseFeatures(_, let count?)) where input.isArray && rows.columnCount > count:
            file.arrayWidth = rows.columnCount
            // The round trip through sparse rows drops the columns after the first `count`.
            file.rows = .dense(try rows.asSparse().asDense(columns: count, hasLabels: file.hasLabels))
        case (.sparse(let rows), .dense(let columns, _, _)):
            try Self.require(rows.featureCount, toBe: columns?.count ?? rows.featureCount, in: file)
            file.rows = .dense(try rows.asDense(columns: rows.featureCount, hasLabels: file.hasLabels))
        default:
            // The storage is right already. A dense array has no column names, so it still takes the model's.
            guard input.isArray, file.rows.dense != nil else { return }
        }
        file.columns = wanted
    }

    private static func require(_ columns: Int, toBe count: Int, in file: File) throws(InputError) {
        if columns == count { return }
        throw InputError(at: file.rows.name, found: "\(columns) columns", expected: "\(count), as in the training data")
    }
}
