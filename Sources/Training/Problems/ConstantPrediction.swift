// Computes the loss of a model that ignores its features. The coordinator uses it after a run.

internal import Datasets
internal import Glibc
internal import Objectives
internal import Platform

/// Rows with a class or a target each.
protocol RowLabels {
    var rowCount: Int { get }
    func label(ofRow row: Int) -> Float
}

extension SparseDataset: RowLabels {}
extension DenseDataset: RowLabels {}
extension RatingsDataset: RowLabels {
    func label(ofRow row: Int) -> Float { unsafe rows[row].value }
}

extension RowLabels {
    /// The loss of the constant prediction that is best for these rows: on `test`, or else on these rows. `loss` is nil
    /// for softmax. Infinite if `test` has a class that these rows lack.
    func constantLoss(_ loss: LossKind?, classes: Int = 2, on test: Self?) -> Double {
        if loss == .squared {
            let best = mean { $0 }
            return (test ?? self).mean { SquaredLoss.value(best, $0) }
        }
        let own = shares(of: classes)
        let tested = test?.shares(of: classes) ?? own
        if loss == .hinge { return 2 * tested[own[0] < own[1] ? 0 : 1] }
        return zip(own, tested).reduce(0) { $1.1 > 0 ? $0 - $1.1 * log($1.0) : $0 }
    }

    func minorityShare(classes: Int) -> Double { 1 - (shares(of: classes).max() ?? 0) }

    private func mean(_ value: (_ label: Double) -> Double) -> Double {
        let sum = Blocks.sum(of: rowCount) { rows in rows.reduce(0.0) { $0 + value(Double(label(ofRow: $1))) } }
        return sum / Double(rowCount)
    }

    /// The share of the rows in each class. The label -1 is class 0.
    private func shares(of classes: Int) -> [Double] {
        let blocks = Blocks.map(of: rowCount, length: Blocks.usualLength / 2) { rows in
            var counts = [Int](repeating: 0, count: classes)
            let last = Float(classes - 1)
            for row in rows {
                // Comparisons in this form compile to instructions for the maximum and the minimum, not to branches.
                let label = label(ofRow: row)
                let atLeastZero = label > 0 ? label : 0
                counts[Int(atLeastZero < last ? atLeastZero : last)] += 1
            }
            return counts
        }
        return (0..<classes).map { k in Double(blocks.reduce(0) { $0 + $1[k] }) / Double(rowCount) }
    }
}
