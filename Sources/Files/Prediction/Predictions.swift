// Turns the scores of rows into labels and probabilities. One thread calls it, and all cores work.

import Datasets
import Glibc
import Kernels
import Platform

/// The kind of prediction for each row, as chosen by `--write`.
package enum PredictionForm: String, CaseIterable, Sendable {
    /// The predicted label, or the predicted value of a regression.
    case labels
    /// <w, x> + b. A softmax has a score for each class, in the order of the model.
    case scores
    /// The probability of the positive label. A softmax has a probability for each class.
    case probabilities
}

/// The scores that a model gives to rows, row after row.
package struct Predictions: Sendable {
    /// How scores become predictions.
    enum Meaning {
        /// The scores are the predicted values.
        case values
        /// A row has one score. If it is positive, the second class is predicted.
        case binary
        case softmax
        /// LIBLINEAR's probabilities are 1 / (1 + exp(-score)), divided by their sum.
        case oneVersusRest
    }

    let meaning: Meaning
    /// The number of scores of a row.
    let outputs: Int
    /// The names of the classes; empty for a regression.
    let classes: [String]
    /// Either `floats` or `doubles` has the scores, and the other is empty.
    var floats: [Float] = []
    var doubles: [Double] = []

    package var rowCount: Int { (floats.count + doubles.count) / outputs }

    /// Whether this form has a class for each row, instead of numbers.
    package func hasClasses(as form: PredictionForm) -> Bool { form == .labels && meaning != .values }

    package func columnCount(as form: PredictionForm) -> Int { hasClasses(as: form) ? 1 : outputs }

    /// Writes the index of each row's class.
    package func copyClasses(to target: UnsafeMutablePointer<Int>) {
        Blocks.forEach(of: rowCount, length: Blocks.length(forRowsOf: outputs)) { rows in
            for row in rows { unsafe target[row] = chosenClass(ofRow: row) }
        }
    }

    /// Writes the numbers of all rows.
    package func copyNumbers(as form: PredictionForm, to target: UnsafeMutablePointer<Double>) {
        Blocks.forEach(of: rowCount, length: Blocks.length(forRowsOf: outputs)) { rows in
            for row in rows { unsafe writeNumbers(ofRow: row, as: form, to: target + row * outputs) }
        }
    }

    @inline(__always) private func score(_ row: Int, _ output: Int) -> Double {
        doubles.isEmpty ? Double(floats[row * outputs + output]) : doubles[row * outputs + output]
    }

    /// The index of the predicted class. Among equal scores, the first one wins.
    @inline(__always) func chosenClass(ofRow row: Int) -> Int {
        if meaning == .binary { return score(row, 0) > 0 ? 1 : 0 }
        return (0..<outputs).reduce(0) { best, k in score(row, k) > score(row, best) ? k : best }
    }

    /// Writes the `outputs` scores or probabilities of a row.
    @inline(__always) func writeNumbers(
        ofRow row: Int, as form: PredictionForm, to numbers: UnsafeMutablePointer<Double>
    ) {
        if form != .probabilities || meaning == .values {
            for k in 0..<outputs { unsafe numbers[k] = score(row, k) }
        } else if meaning == .binary {
            unsafe numbers[0] = sigmoid(score(row, 0))
        } else {
            let sum = unsafe writeTerms(ofRow: row, to: numbers).sum
            for k in 0..<outputs { unsafe numbers[k] /= sum }
        }
    }

    /// The logarithm of a term (an unnormalised probability). For one-versus-rest, log sigmoid(s) = -softplus(-s).
    private func logTerm(_ row: Int, _ output: Int) -> Double {
        meaning == .oneVersusRest ? -softplus(-score(row, output)) : score(row, output)
    }

    /// Writes the terms of a row, divided by the largest so that none overflows. Returns their
    /// sum, and the logarithm of the largest.
    private func writeTerms(ofRow row: Int, to terms: UnsafeMutablePointer<Double>) -> (sum: Double, logLargest: Double)
    {
        for k in 0..<outputs { unsafe terms[k] = logTerm(row, k) }
        let all = unsafe UnsafeBufferPointer(start: terms, count: outputs)
        let largest = unsafe all.max() ?? 0
        for k in 0..<outputs { unsafe terms[k] = exp(terms[k] - largest) }
        return unsafe (all.reduce(0, +), largest)
    }

    /// The mean of -log p over the rows, where p is the probability of the row's label.
    func logLoss(of rows: SparseDataset) -> Double {
        let sum = Blocks.sum(of: rows.rowCount, length: 4_096) { block in
            var terms = [Double](repeating: 0, count: outputs)
            return block.reduce(0.0) { loss, row in
                let (total, logLargest) = unsafe writeTerms(ofRow: row, to: &terms)
                // p is the label's term, divided by (largest * total).
                return loss + logLargest + log(total) - logTerm(row, Int(rows.label(ofRow: row)))
            }
        }
        return sum / Double(max(1, rows.rowCount))
    }
}
