// Makes views of data sets with changed labels. One thread does this before a run.

package import Platform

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
    func changed(_ change: (Float) -> Float) throws(InputError) -> LabelPages {
        let changed = try PageBuffer<Float>(count: count)
        for row in 0..<count { unsafe changed.pointer[row] = change(buffer.pointer[row]) }
        return LabelPages(changed)
    }
}
