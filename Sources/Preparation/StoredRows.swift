// Holds rows in either storage. Any thread may use it.

public import Datasets
internal import Platform

/// Dense or sparse rows.
public enum StoredRows: Sendable {
    case dense(DenseDataset)
    case sparse(SparseDataset)

    public var dense: DenseDataset? { if case .dense(let rows) = self { rows } else { nil } }
    public var sparse: SparseDataset? { if case .sparse(let rows) = self { rows } else { nil } }

    package var name: String {
        switch self {
        case .dense(let rows): rows.name
        case .sparse(let rows): rows.name
        }
    }

    /// Both storages hold out the same rows. `groups` become those of the training rows.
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

    /// For rows that continue a model: a note if they lack some of its classes.
    var absentClassesNote: String? {
        guard let all = sparse?.classLabels?.count ?? dense?.classNames?.count,
            case .distinct(let own) = sparse?.labelSummary() ?? dense?.labelSummary(), own.count < all
        else { return nil }
        return
            "\(name): the rows have only \(own.count) of the model's \(all) classes, so it will predict the others less often"
    }

    /// Throws if the labels are classes, and all rows have the same one.
    func refuseOneClass() throws(InputError) {
        if let dense, dense.classNames != nil { try dense.refuseOneClass() }
        if let sparse, sparse.classes != nil { try sparse.refuseOneClass() }
    }
}
