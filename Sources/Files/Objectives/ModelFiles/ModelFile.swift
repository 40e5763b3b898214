// Writes linear and softmax models in LIBLINEAR's text format, on all cores. The coordinator uses it after a run.

package import Datasets
internal import Kernels
package import Platform

/// The header and the weights of a model's file. After the line `w`, each line has the weights of one feature, and the
/// last line has the intercepts.
package struct ModelFile {
    /// The error that rounding each intercept to a Float causes; nil if the intercepts are floats already. These errors
    /// are saved after the weights (`ModelTrailer`), so that a reader can restore the exact intercepts.
    package private(set) var interceptRemainders: [Double]?
    private let header: String
    /// The number of weights in a line: 1 for a linear model, and otherwise one for each class.
    private let columns: Int
    private var weights: [Float]
    /// The lines that are written with the full precision of a Double, in ascending order. If there are any, the last
    /// one has the intercepts.
    private var exactLines: [Int] = []

    /// The file of a linear model. The intercept is the last parameter. `scales` are folded into the weights, so that
    /// the saved model takes unscaled rows.
    ///
    /// Throws if a label is not a whole number, as LIBLINEAR requires.
    package init(
        loss: LossKind, labels: (positive: Label, negative: Label), parameters: [Float], hasIntercept: Bool,
        scales: FeatureScales? = nil
    ) throws(InputError) {
        try self.init(
            solver: Self.solvers[loss]!, labels: loss.isClassification ? [labels.positive, labels.negative] : [],
            columns: 1, parameters, hasIntercept: hasIntercept, scales)
    }

    package init(_ model: SoftmaxModel, scales: FeatureScales? = nil) throws(InputError) {
        // With two classes, LIBLINEAR stores two columns of weights only for the solver that trains all classes
        // jointly.
        let needsJointSolver = model.labels.count == 2 || model.oneVersusRest == .squared
        let oneVersusRest = needsJointSolver ? nil : model.oneVersusRest
        try self.init(
            solver: oneVersusRest.map { Self.solvers[$0]! } ?? SoftmaxModel.solver, labels: model.labels,
            columns: model.labels.count, model.parameters, hasIntercept: model.intercept, scales)
    }

    /// The LIBLINEAR solver that gives the same predictions as each loss.
    private static let solvers: [LossKind: String] = [
        .logistic: "L2R_LR", .hinge: "L2R_L1LOSS_SVC_DUAL", .squared: "L2R_L2LOSS_SVR",
    ]

    private init(
        solver: String, labels: [Label], columns: Int, _ parameters: [Float], hasIntercept: Bool,
        _ scales: FeatureScales?
    ) throws(InputError) {
        if let label = labels.first(where: { !LinearModel.isLabel($0) }) {
            throw InputError(at: "the model", found: "the label \(label.text)", expected: "whole numbers as labels")
        }
        let features = parameters.count / columns - (hasIntercept ? 1 : 0)
        header =
            "solver_type \(solver)\nnr_class \(max(2, columns))\n"
            + (labels.isEmpty ? "" : "label \(labels.map(\.text).joined(separator: " "))\n")
            + "nr_feature \(features)\nbias \(hasIntercept ? 1 : -1)\nw\n"
        self.columns = columns
        // Floats suffice unless a feature is so far from 0 that its term nearly cancels the intercept.
        guard let scales, scales.needsDoubles else {
            weights = Self.balanced(scales?.folded(parameters, outputs: columns) ?? parameters, columns: columns)
            return
        }
        // Balance the weights before folding in the scales. The folded intercepts compensate for the rounding of the
        // weights, so the weights must not be rounded again afterwards.
        let forScaledRows = Self.balanced(parameters, columns: columns)
        weights = scales.folded(forScaledRows, outputs: columns)
        interceptRemainders = scales.interceptRemainders(of: weights, foldedFrom: forScaledRows, outputs: columns)
        exactLines = scales.centredFeatures.map { Int($0) } + [features]
    }

    /// With two columns, LIBLINEAR predicts by the sign of the first score alone. So the two weights of each feature
    /// are shifted to a sum of 0, which changes no probability.
    private static func balanced(_ weights: [Float], columns: Int) -> [Float] {
        guard columns == 2 else { return weights }
        return unsafe Blocks.array(of: weights.count) { block, balanced in
            for k in stride(from: block.lowerBound, to: block.upperBound, by: 2) {
                let half = Float((Double(weights[k]) - Double(weights[k + 1])) / 2)
                unsafe balanced[k] = half
                unsafe balanced[k + 1] = 0 - half  // Unlike `-half`, this is never -0.
            }
        }
    }

    /// The text of the file, without a trailer.
    package var text: BlockText {
        let mostBytesPerNumber = exactLines.isEmpty ? FloatText.mostBytes : FloatText.mostDoubleBytes
        // A blank follows each number, and a newline the last blank.
        let mostBytesPerLine = columns * (mostBytesPerNumber + 1) + 1
        var text = unsafe BlockText(lines: weights.count / columns, mostBytesPerLine: mostBytesPerLine) { lines, end in
            var next = lines.lowerBound
            for line in exactLines where lines.contains(line) {
                unsafe write(next..<line, to: &end)
                unsafe writeExactly(line, to: &end)
                next = line + 1
            }
            unsafe write(next..<lines.upperBound, to: &end)
        }
        text.head = header
        return text
    }

    private func write(_ lines: Range<Int>, to text: inout UnsafeMutablePointer<UInt8>) {
        unsafe weights.withUnsafeBufferPointer { all in
            let lineWeights = unsafe UnsafeBufferPointer(
                rebasing: all[lines.lowerBound * columns..<lines.upperBound * columns])
            unsafe FloatText.writeLines(lineWeights, columns: columns, hasLastBlank: true, to: &text)
        }
    }

    private func writeExactly(_ line: Int, to text: inout UnsafeMutablePointer<UInt8>) {
        let hasIntercepts = line == exactLines.last
        for column in 0..<columns {
            let remainder = hasIntercepts ? (interceptRemainders?[column] ?? 0) : 0
            unsafe FloatText.write(Double(weights[line * columns + column]) + remainder, to: &text)
            unsafe text.put(" ")
        }
        unsafe text.put("\n")
    }
}
