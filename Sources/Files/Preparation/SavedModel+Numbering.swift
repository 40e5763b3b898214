// Notices sparse rows whose features are numbered differently from those of a model. One thread uses this code.

package import Datasets
package import Objectives
internal import Platform

extension SavedModel {
    /// How many nonzeros at the start of a file `noteOnNumbering` examines.
    package static let sampledNonzeros = 10_000

    /// A note if the features of `rows` do not seem to be the model's. A file without a feature 0 does not show where its
    /// numbers start, and hashed words rarely have that feature.
    ///
    /// The rows are never renumbered, because one row would then change the predictions of others.
    package func noteOnNumbering(of rows: SparseDataset, isArray: Bool) -> String? {
        guard case .features(let fromZero)? = DataPreparation(of: self)?.columns else { return nil }
        if isArray, 2 * rows.featureCount < featureCount {
            return "found only \(rows.featureCount) columns, so the numbering may differ from that of the model's "
                + "\(featureCount) features"
        }
        let used = rows.features(ofFirst: Self.sampledNonzeros)
        // The model has the features 0..<featureCount. Rows that use 1...featureCount probably count from 1.
        let endsOneTooLate = (fromZero || isArray) && used.max() == featureCount && !rows.usesFirstFeature
        guard endsOneTooLate || knowsOnlyNeighbours(of: used) else { return nil }
        return "the numbering may differ by one from that of the model's features; a file that counts from 0 but has "
            + "no feature 0 needs \(Setting.zeroBased), also in training"
    }

    /// Whether most of the features are untrained, and far fewer would be if all were moved by one.
    private func knowsOnlyNeighbours(of features: Set<Int>) -> Bool {
        let weights = weights
        let known = 0..<featureCount
        // A feature counts as untrained if the weight of its first output is 0.
        let stride = if case .softmax(let model) = self { model.labels.count } else { 1 }
        func untrained(shift: Int) -> Double {
            Double(features.count { !known.contains($0 + shift) || weights[($0 + shift) * stride] == 0 })
        }
        let untrainedAsGiven = untrained(shift: 0)
        guard 2 * untrainedAsGiven > Double(features.count) else { return false }
        let untrainedIfMoved = min(untrained(shift: -1), untrained(shift: 1))
        // The variance of the difference of two Poisson counts is their sum.
        let deviation = (untrainedAsGiven + untrainedIfMoved).squareRoot()
        // Moving must remove more than a fifth of the untrained features, and more than chance would.
        return untrainedAsGiven - untrainedIfMoved > max(0.2 * untrainedAsGiven, 3 * deviation)
    }
}
