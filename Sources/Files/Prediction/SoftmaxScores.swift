// Evaluates the scores that a softmax model gives to sparse rows, for `relaxed predict`. The main thread uses this
// code.

package import Datasets
import Glibc
import Kernels
package import Objectives
package import Platform

/// A score for each row and class.
package struct SoftmaxScores {
    private let classes: Int
    private let scores: [Float]
    private let isJoint: Bool

    package init(_ scores: [Float], of model: SoftmaxModel) {
        classes = model.labels.count
        self.scores = scores
        isJoint = model.oneVersusRest == nil
    }

    /// Converts a score to the logarithm of an unnormalised probability.
    ///
    /// For a softmax, that is the score itself. For a one-versus-rest model, LIBLINEAR uses 1 / (1 + exp(-score)) as
    /// the unnormalised probability.
    private func logarithm(_ place: Int) -> Double {
        isJoint ? Double(scores[place]) : -softplus(-Double(scores[place]))
    }

    /// The lines of `--out`, with these names for the classes.
    package func lines(_ form: PredictionForm, names: [String], separator: Unicode.Scalar) -> BlockText {
        form.lines(rows: scores.count / classes, classes: names, separator: separator) {
            form == .probabilities ? logarithm($0) : Double(scores[$0])
        }
    }

    /// Returns the mean of -log p over the rows, where p is the softmax probability of the row's label.
    package func logLoss(of rows: SparseDataset) -> Double {
        let sum = Blocks.sum(of: rows.rowCount, length: 4_096) { block in
            var own = [Double](repeating: 0, count: classes)
            return block.reduce(0.0) { sum, row in
                for k in 0..<classes { own[k] = logarithm(row * classes + k) }
                let largest = own.max() ?? 0
                let total = own.reduce(0) { $0 + exp($1 - largest) }
                return sum + largest + log(total) - own[Int(rows.label(ofRow: row))]
            }
        }
        return sum / Double(max(1, rows.rowCount))
    }
}
