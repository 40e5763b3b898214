// Computes the baseline loss of a model that predicts the same value for every row. The coordinator uses this code
// after a run.

internal import DataRows
internal import Glibc
internal import Losses
internal import Platform

/// A data set in which each row has a class or a target value.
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
    /// Fits the best constant prediction to these rows, and returns its loss on `test`, or on these rows if `test` is
    /// nil. `loss` is nil for softmax. The result is infinite if `test` has a class that these rows lack.
    func constantLoss(_ loss: LossKind?, classes: Int = 2, on test: Self?) -> Double {
        if loss == .squared {
            let best = mean { $0 }
            return (test ?? self).mean { SquaredLoss.value(best, $0) }
        }
        let trainShares = shares(of: classes)
        let testShares = test?.shares(of: classes) ?? trainShares
        // The best constant predicts the majority class, so each row of the other class has a hinge loss of 2.
        var minorityClass: Int { trainShares[0] < trainShares[1] ? 0 : 1 }
        if loss == .hinge { return 2 * testShares[minorityClass] }
        var crossEntropy = 0.0
        for (predicted, actual) in zip(trainShares, testShares) where actual > 0 {
            crossEntropy -= actual * log(predicted)
        }
        return crossEntropy
    }

    /// The share of the rows that are not of the most frequent class.
    func minorityShare(classes: Int) -> Double { 1 - (shares(of: classes).max() ?? 0) }

    private func mean(_ value: (_ label: Double) -> Double) -> Double {
        let sum = Blocks.sum(of: rowCount) { rows in rows.reduce(0.0) { $0 + value(Double(label(ofRow: $1))) } }
        return sum / Double(rowCount)
    }

    /// The share of the rows in each class. The label -1 is class 0.
    private func shares(of classes: Int) -> [Double] {
        let countsByBlock = Blocks.map(of: rowCount, length: Blocks.usualLength / 2) { rows in
            var counts = [Int](repeating: 0, count: classes)
            let lastClass = Float(classes - 1)
            for row in rows {
                // Written this way, the comparisons compile to max and min instructions instead of branches.
                let label = label(ofRow: row)
                let atLeastZero = label > 0 ? label : 0
                counts[Int(atLeastZero < lastClass ? atLeastZero : lastClass)] += 1
            }
            return counts
        }
        return (0..<classes).map { k in Double(countsByBlock.reduce(0) { $0 + $1[k] }) / Double(rowCount) }
    }
}
