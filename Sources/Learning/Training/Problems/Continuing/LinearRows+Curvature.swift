// Measures the second derivatives of a linear model's loss. The coordinator's thread uses this code.

internal import Losses
package import Platform

extension RowReader {
    /// The second derivative of a row's loss along output k. `outputs` must hold the first derivatives of that row.
    func curvature(row: Int, output k: Int) -> Double {
        switch rows.loss {
        case .squared: return 1
        // The size of the first derivative is the probability p of the wrong class, and the second is p (1 - p).
        case .logistic: return abs(outputs[0]) * (1 - abs(outputs[0]))
        // The slope changes by 1 at the kink. That is spread over the width of the margin, which is 2.
        case .hinge: return abs(outputs[0]) / 2
        case nil:
            // Softmax. The first derivative is the class's probability, minus 1 for the row's own class.
            let classes = Double(rows.outputs)
            let probability = outputs[k] + (Int(label(row)) == k ? 1 : 0)
            // The factor makes up for the terms between two classes. It is exact for two, and for equal probabilities.
            return max(0, probability * (1 - probability)) * classes / max(1, classes - 1)
        }
    }
}

extension LinearRows {
    private static let sampledRows = 2_000
    /// A lower bound on the mean curvature, so that rows still have some weight if the model fits them perfectly.
    private static let leastCurvature = 1e-6

    /// The second derivative of the loss at `parameters`, on average over the outputs and a sample of the rows.
    func meanCurvature(at parameters: [Float]) throws(InputError) -> Double {
        let sample = min(count, Self.sampledRows)
        let reader = try RowReader(self)
        var sum = 0.0
        for index in (0..<sample).lazy.map({ $0 * count / sample }) {
            guard reader.differentiate(index, reader.load(index), at: parameters.span) else { continue }
            for k in 0..<outputs { sum += reader.curvature(row: index, output: k) }
        }
        return max(Self.leastCurvature, sum / Double(sample * outputs))
    }
}

extension MinibatchProblem {
    /// See `LinearRows.meanCurvature`. Nil unless the model is linear.
    package func meanCurvature(at parameters: [Float]) throws(InputError) -> Double? {
        try capabilities.linearRows?.meanCurvature(at: parameters)
    }
}
