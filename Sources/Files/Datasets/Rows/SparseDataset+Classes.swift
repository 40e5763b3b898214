// Converts the labels of sparse rows to classes. The coordinator calls it before a run.

package import Platform

extension SparseDataset {
    /// The same rows with labels 0, 1, … that index `classLabels`, sharing the nonzeros.
    ///
    /// By default, the classes are the distinct labels, ascending. To evaluate a model on the rows, pass its classes as
    /// `labels`.
    ///
    /// Throws if there are more than `LabelSummary.limit` distinct labels, or if a label is not among `labels`. Without
    /// `labels`, it also throws if there is only one class.
    package func classified(as labels: [Label]? = nil) throws(InputError) -> SparseDataset {
        if let classLabels, labels == nil || labels == classLabels { return self }
        guard case .distinct(let counts) = labelSummary() else {
            throw InputError(
                at: name, found: "labels \(labelSummary().brief)",
                expected: "classes; \(Setting.objective) squared fits real values")
        }
        let distinctLabels = counts.map(\.label)
        if labels == nil && distinctLabels.count < 2 {
            throw InputError.oneClass(distinctLabels.first?.text ?? "", in: name)
        }
        let known = labels ?? distinctLabels
        let numbers = Dictionary(known.enumerated().map { ($1, Float($0)) }, uniquingKeysWith: { first, _ in first })
        if let unknownLabel = distinctLabels.first(where: { numbers[$0] == nil }) {
            let names = known.prefix(20).map(\.text).joined(separator: ", ") + (known.count > 20 ? ", …" : "")
            throw InputError(
                at: name, found: "label \(unknownLabel.text)",
                expected: "one of the model's \(known.count) classes \(names)")
        }
        let classIndices = distinctLabels.map { numbers[$0]! }
        let indices = try self.labels.mapped { classIndices[distinctLabels.place(of: $0)!] }
        return SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, classLabels: known,
            nonzeros: nonzeros,
            labels: indices, permutation: permutation)
    }

    /// The `classLabels` of `classified()`, without a copy of the labels.
    package func distinctClasses() throws(InputError) -> [Label] {
        if case .distinct(let counts) = labelSummary(), counts.count > 1 { return counts.map(\.label) }
        return try classified().classLabels ?? []
    }

    /// Whether the labels form more than two classes, with at least two rows per class on average.
    ///
    /// Counts and years are not classes. Up to 10 distinct integers are always classes, even with gaps between them,
    /// because a file may have rows of only some classes.
    package var hasManyClasses: Bool {
        let summary = labelSummary()
        guard case .distinct(let counts) = summary, counts.count > 2, 2 * counts.count <= rowCount else { return false }
        return counts.allSatisfy(\.label.isWhole) && summary.areClasses(few: 10, first: -1...1, rowCount: rowCount)
    }

    /// Throws if this file counts its features from 0 and the training data do not.
    package func requireNumbering(of train: SparseDataset) throws(InputError) {
        guard countsFromZero && !train.countsFromZero else { return }
        throw InputError(
            at: name, found: "a feature 0",
            expected: "features from 1, as in \(train.name) (\(Setting.zeroBased) counts both from 0)")
    }
}
