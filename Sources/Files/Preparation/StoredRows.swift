// Holds rows that are either dense or sparse.

package import Datasets
internal import Platform

/// Dense or sparse rows.
package enum StoredRows: Sendable {
    case dense(DenseDataset)
    case sparse(SparseDataset)

    package var dense: DenseDataset? { if case .dense(let rows) = self { rows } else { nil } }
    package var sparse: SparseDataset? { if case .sparse(let rows) = self { rows } else { nil } }

    package var name: String {
        switch self {
        case .dense(let rows): rows.name
        case .sparse(let rows): rows.name
        }
    }

    /// Splits the rows into training and test rows. The split is the same for dense and sparse storage. `groups` is
    /// updated to cover only the training rows.
    func split(_ holdOut: HoldOut, seed: UInt64, groups: inout RowGroups?) throws(InputError) -> (
        StoredRows, StoredRows
    ) {
        switch self {
        case .sparse(let rows):
            let (train, test) = try rows.split(holdOut, seed: seed, groups: &groups)
            return (.sparse(train), .sparse(test))
        case .dense(let rows):
            let (train, test) =
                switch holdOut {
                case .every(let k): try rows.split(holdingOutEvery: k)
                case .share(let share): try rows.split(holdingOut: share, seed: seed)
                }
            groups = train.groups
            return (.dense(train), .dense(test))
        }
    }

    /// A note if these held-out rows do not represent the classes of `train`; otherwise nil.
    func note(onClassesHeldOutBy holdOut: HoldOut, from train: StoredRows) -> String? {
        guard let testCounts = rowsByLabel, let trainCounts = train.rowsByLabel else { return nil }
        let allCounts = testCounts.merging(trainCounts, uniquingKeysWith: +)
        let share = Double(testCounts.values.reduce(0, +)) / Double(allCounts.values.reduce(0, +))
        // In a random split, a class's number of test rows is binomial, and hardly ever five standard deviations off.
        let unevenClasses = allCounts.count { label, rows in
            let deviation = (share * (1 - share) * Double(rows)).squareRoot()
            return abs(Double(testCounts[label] ?? 0) - share * Double(rows)) > 5 * deviation
        }
        let ofAll = "of the \(allCounts.count) classes"
        let effect: String
        if allCounts.count > trainCounts.count {
            effect = "takes all rows of \(allCounts.count - trainCounts.count) \(ofAll), so the model cannot learn them"
        } else if allCounts.count > testCounts.count {
            effect = "takes no row of \(allCounts.count - testCounts.count) \(ofAll), so the test leaves them out"
        } else if unevenClasses > 0 {
            effect = "takes far too many or too few rows of \(unevenClasses) \(ofAll), so the test is biased"
        } else {
            return nil
        }
        // A random choice would not help a class with very few rows.
        let remedy =
            if case .every = holdOut, unevenClasses > 0 { "; \(Setting.holdOut) 20% holds out rows at random" } else {
                ""
            }
        return "\(name): \(Setting.holdOut) \(effect)\(remedy)"
    }

    /// Nil if there are no labels, or too many to be classes.
    private var rowsByLabel: [String: Int]? {
        guard case .distinct(let counts) = sparse?.labelSummary() ?? dense?.labelSummary() else { return nil }
        return Dictionary(counts.map { ($0.label.text, $0.rows) }, uniquingKeysWith: +)
    }

    /// Throws if the labels are classes, and all rows have the same one.
    func refuseOneClass() throws(InputError) {
        if let dense, dense.classNames != nil { try dense.refuseOneClass() }
        if let sparse, sparse.classes != nil { try sparse.refuseOneClass() }
    }
}
