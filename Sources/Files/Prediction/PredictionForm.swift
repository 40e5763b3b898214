// Formats the predictions of `relaxed predict`, a line for each row. The main thread calls it, and it formats on all
// cores.

import Datasets
import Glibc
import Kernels
package import Objectives
package import Platform

/// The kind of prediction that `--out` writes for each row, as chosen by `--write`.
package enum PredictionForm: String, CaseIterable {
    /// The predicted label, or the predicted value of a regression.
    case labels
    /// <w, x> + b. A softmax has a score for each class, in the order of the model.
    case scores
    /// The probability of the positive label. A softmax has a probability for each class.
    case probabilities
}

extension PredictionForm {
    /// Formats the scores of a linear model, one line per row. `names` are the names of its negative and its positive
    /// class.
    package func lines(_ scores: [Float], of model: LinearModel, names: [String]) -> BlockText {
        if self == .probabilities {
            return unsafe Self.lines(rows: scores.count, columns: 1, separator: " ") { row, _, text in
                unsafe FloatText.write(sigmoid(Double(scores[row])), to: &text)
            }
        }
        if self == .scores || !model.loss.isClassification { return Self.lines(ratings: scores) }
        return Self.lines(rows: scores.count, names: names) { scores[$0] > 0 ? 1 : 0 }
    }

    /// Formats the outputs of a neural network, one line per row. `values` has the outputs row after row. `names` are
    /// the names of the classes; nil for a regression.
    package func lines(_ values: [Double], outputs: Int, names: [String]?, separator: Unicode.Scalar) -> BlockText {
        let rows = values.count / outputs
        guard let names else { return Self.lines(rows: rows, outputs: outputs, separator: separator) { values[$0] } }
        return lines(rows: rows, classes: names, separator: separator) { values[$0] }
    }

    /// Formats one line per row from the row's class scores. `score(row * names.count + k)` is the score of class k. It
    /// is called on several threads at once.
    func lines(
        rows: Int, classes names: [String], separator: Unicode.Scalar, score: @escaping (Int) -> Double
    ) -> BlockText {
        let classes = names.count
        switch self {
        case .scores: return Self.lines(rows: rows, outputs: classes, separator: separator, value: score)
        case .labels:
            return Self.lines(rows: rows, names: names) { row in
                (0..<classes).reduce(0) { score(row * classes + $1) > score(row * classes + $0) ? $1 : $0 }
            }
        case .probabilities:
            return unsafe BlockText(lines: rows, mostBytesPerLine: classes * (FloatText.mostDoubleBytes + 1)) {
                rows, text in
                var powers = [Double](repeating: 0, count: classes)
                for row in rows {
                    for k in 0..<classes { powers[k] = score(row * classes + k) }
                    let largest = powers.max() ?? 0
                    for k in 0..<classes { powers[k] = exp(powers[k] - largest) }
                    let sum = powers.reduce(0, +)
                    for k in 0..<classes {
                        unsafe FloatText.write(powers[k] / sum, to: &text)
                        unsafe text.put(k + 1 < classes ? separator : "\n")
                    }
                }
            }
        }
    }

    /// Formats the predictions of a regression with `outputs` consecutive values per row. The form makes no difference
    /// here.
    ///
    /// Each value gets the fewest digits that parse back to it. It is printed as a `Float` if that is exact, otherwise
    /// as a `Double`.
    private static func lines(
        rows: Int, outputs: Int, separator: Unicode.Scalar, value: @escaping (Int) -> Double
    ) -> BlockText {
        unsafe lines(rows: rows, columns: outputs, separator: separator) { row, column, text in
            let value = value(row * outputs + column)
            if Double(Float(value)) == value {
                unsafe FloatText.write(Float(value), to: &text)
            } else {
                unsafe FloatText.write(value, to: &text)
            }
        }
    }

    /// The lines of predicted ratings, or of other single values.
    package static func lines(ratings values: [Float]) -> BlockText {
        unsafe BlockText(lines: values.count, mostBytesPerLine: FloatText.mostBytes + 1) { rows, text in
            unsafe values.withUnsafeBufferPointer { values in
                let own = unsafe UnsafeBufferPointer(rebasing: values[rows])
                unsafe FloatText.writeLines(own, columns: 1, hasLastBlank: false, to: &text)
            }
        }
    }

    private static func lines(
        rows: Int, columns: Int, separator: Unicode.Scalar,
        number: @escaping (_ row: Int, _ column: Int, _ text: inout UnsafeMutablePointer<UInt8>) -> Void
    ) -> BlockText {
        unsafe BlockText(lines: rows, mostBytesPerLine: columns * (FloatText.mostDoubleBytes + 1)) { rows, text in
            for row in rows {
                for column in 0..<columns {
                    unsafe number(row, column, &text)
                    unsafe text.put(column + 1 < columns ? separator : "\n")
                }
            }
        }
    }

    /// A line for each row with the name of its class.
    private static func lines(rows: Int, names: [String], class chosen: @escaping (_ row: Int) -> Int) -> BlockText {
        // Join the names into one array. With an array per name, the threads would contend for their reference counts.
        let bytes = names.flatMap { Array(($0 + "\n").utf8) }
        let starts = names.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1.utf8.count + 1) }
        return unsafe BlockText(lines: rows, mostBytesPerLine: 1 + (names.map(\.utf8.count).max() ?? 0)) { rows, text in
            for row in rows {
                let k = chosen(row)
                for place in starts[k]..<starts[k + 1] {
                    unsafe text.pointee = bytes[place]
                    unsafe text += 1
                }
            }
        }
    }
}
