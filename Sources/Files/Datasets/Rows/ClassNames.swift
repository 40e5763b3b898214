// Names the classes of sparse rows, whose labels are always numbers.

package import Platform

/// The classes for which the labels 0, 1, … of sparse rows stand.
package struct ClassNames: Codable, Sendable, Equatable {
    package let names: [String]
    /// The classes that are merged into label 1, while all others get 0; nil if no classes are merged.
    package let positive: [String]?

    var isValid: Bool { !names.isEmpty && (positive == nil || names.count == 2) }
}

extension ClassNames {
    /// The classes of a new model. Nil if all `names` are small whole numbers, which can be labels themselves.
    package init?(fitting names: [String], positive: [String]?) throws(InputError) {
        // A Float holds every integer of up to 7 digits exactly.
        if names.allSatisfy({ (Spellings.isWholeNumber($0.utf8) && $0.count < 8) || $0 == "+1" }) { return nil }
        if let positive, names.count > 2 {
            self.init(names: try names.twoClasses(positive: positive), positive: positive)
        } else {
            self.init(names: names, positive: nil)
        }
    }
}

extension SparseDataset {
    /// The same rows with labels that index the names of their distinct labels.
    package func indexingLabels() throws(InputError) -> (rows: SparseDataset, names: [String]) {
        guard case .distinct(let counts) = labelSummary() else {
            throw InputError(at: name, found: "labels \(labelSummary().brief)", expected: "classes")
        }
        let classes = counts.map(\.label)
        let indexed = SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero, nonzeros: nonzeros,
            labels: try labels.mapped { Float(classes.place(of: $0) ?? 0) }, permutation: permutation)
        return (indexed, classes.map(\.text))
    }

    /// Converts labels that index `own` to those of a model with the `known` classes, or with numeric labels if nil.
    package func relabelled(from own: [String], to known: ClassNames?) throws(InputError) -> SparseDataset {
        if let positive = known?.positive {
            let chosen = own.places(ofLabels: positive)
            return try relabelled { chosen.contains(Int($0)) ? 1 : 0 }
        }
        let numbers = known?.names.places(ofLabels: own) ?? own.map { Int(whole: $0) ?? Spellings.truthValue($0) }
        if let unknown = numbers.firstIndex(of: nil) {
            throw InputError(
                at: name, found: "the unknown label \(TextLines.shown(own[unknown]))",
                expected: "labels like those of the training data")
        }
        return try relabelled { Float(numbers[Int($0)] ?? 0) }
    }
}
