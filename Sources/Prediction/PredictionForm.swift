// Formats the predictions of `relaxed predict`, a line for each row. The main thread uses it.

import Datasets
import Glibc
import Kernels
package import Objectives

/// What `--out` gets for each row (`--write`).
package enum PredictionForm: String, CaseIterable {
    /// The predicted label, or the predicted value of a regression.
    case labels
    /// <w, x> + b. A softmax has a score for each class, in the order of the model.
    case scores
    /// The probability of the positive label. A softmax has a probability for each class.
    case probabilities
}

extension PredictionForm {
    /// The lines for the scores of a linear model.
    package func lines(_ scores: [Float], of model: LinearModel) -> String {
        scores.map { score in
            if self == .probabilities { return "\(sigmoid(Double(score)))\n" }
            if self == .scores || !model.loss.isClassification { return "\(score)\n" }
            return (score > 0 ? model.positiveLabel : model.negativeLabel).text + "\n"
        }.joined()
    }

    /// The lines for rows that have a score for each of the classes `names`.
    package func lines(_ scores: [Double], classes names: [String]) -> String {
        if scores.isEmpty { return "" }
        return stride(from: 0, to: scores.count, by: names.count).map { first in
            let own = scores[first..<first + names.count]
            let line =
                switch self {
                case .scores: Self.text(own)
                case .labels: names[own.indices.reduce(first) { own[$1] > own[$0] ? $1 : $0 } - first]
                case .probabilities: Self.probabilities(own)
                }
            return line + "\n"
        }.joined()
    }

    /// The lines of a regression with `outputs` values for each row. They are the same in all forms.
    package static func lines(_ values: [Double], outputs: Int) -> String {
        stride(from: 0, to: values.count, by: outputs).map { text(values[$0..<$0 + outputs]) + "\n" }.joined()
    }

    /// The lines of predicted ratings.
    package static func lines(ratings: [Float]) -> String { ratings.map { "\($0)\n" }.joined() }

    /// Lines of numbers as CSV.
    package static func withCommas(_ lines: String) -> String {
        String(decoding: lines.utf8.map { $0 == UInt8(ascii: " ") ? UInt8(ascii: ",") : $0 }, as: UTF8.self)
    }

    private static func probabilities(_ scores: ArraySlice<Double>) -> String {
        let largest = scores.max() ?? 0
        let powers = scores.map { exp($0 - largest) }
        let sum = powers.reduce(0, +)
        return powers.map { "\($0 / sum)" }.joined(separator: " ")
    }

    /// Formats each score with the fewest digits that round-trip: as a `Float` if that is exact, otherwise as a
    /// `Double`.
    private static func text(_ scores: ArraySlice<Double>) -> String {
        scores.map { Double(Float($0)) == $0 ? "\(Float($0))" : "\($0)" }.joined(separator: " ")
    }
}
