// Makes views of data sets with changed labels. The coordinator calls it before a run, and `change` runs on all cores.

public import Platform

extension SparseDataset {
    /// The same rows with `change` applied to each label, sharing the nonzeros.
    package func relabelled(_ change: (Float) -> Float) throws(InputError) -> SparseDataset {
        SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, classes: classes,
            classLabels: classLabels, nonzeros: nonzeros, labels: try labels.changed(change), permutation: permutation)
    }
}

extension DenseDataset {
    /// The same rows with `change` applied to each label, sharing the values.
    package func relabelled(_ change: (Float) -> Float) throws(InputError) -> DenseDataset {
        with(labels: try labels.changed(change), classNames: classNames)
    }
}

extension LabelPages {
    @inlinable package func changed(_ change: (Float) -> Float) throws(InputError) -> LabelPages {
        try mapped { change(Float($0.value)) }
    }
}
