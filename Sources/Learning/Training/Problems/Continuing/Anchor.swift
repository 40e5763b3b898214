// Keeps a linear model close to what its earlier rows taught it. Each worker has its own `AnchoredGradients`.

/// A penalty that stands in for the rows on which a saved model was trained. It pulls the parameters towards their
/// saved values, in proportion to the curvature that those rows gave them (Kirkpatrick et al. 2017).
///
/// A run minimises the mean loss of its M rows, so the penalty is divided by M, too.
package struct Anchor: Sendable {
    fileprivate let moments: InputMoments
    fileprivate let rowCount: Double

    package init(_ earlier: InputMoments, rowCount: Int) {
        moments = earlier
        self.rowCount = Double(rowCount)
    }

    /// The largest step size at which the penalty alone cannot overshoot: 1 over a bound on its curvature.
    package var mostStepSize: Double {
        // The Hessian of an output is total v v^T + S, with v = (means, 1) and the scatter matrix S.
        let curvatures = moments.outputs.map { output -> Double in
            let absoluteRowSums = output.means.indices.map { j -> Double in
                let row = output.scatterRow(j)
                return output.scatter[row.start..<row.start + row.inputs.count].reduce(0) { $0 + abs($1) }
            }
            let squaredNormOfV: Double = output.means.reduce(1) { $0 + $1 * $1 }
            // No eigenvalue of S exceeds the largest absolute sum of a row (Gershgorin).
            return output.total * squaredNormOfV + (absoluteRowSums.max() ?? 0)
        }
        return rowCount / max(curvatures.max() ?? 0, .leastNormalMagnitude)
    }
}

/// Adds the gradient of an `Anchor` to that of the rows. The model has the weights of each output, and then the biases.
final class AnchoredGradients: MinibatchGradients {
    private let base: any MinibatchGradients
    private let anchor: Anchor
    private let saved: [Float]

    init(_ base: any MinibatchGradients, _ anchor: Anchor, at saved: [Float]) {
        self.base = base
        self.anchor = anchor
        self.saved = saved
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        guard base.gradient(at: parameters, chosen: chosen, into: &gradient) else { return false }
        let outputs = anchor.moments.outputs
        let perRow = 1 / anchor.rowCount
        for (k, output) in outputs.enumerated() {
            let firstWeight = k * output.means.count
            let bias = outputs.count * output.means.count + k
            // The penalty is (total shift^2 + dw . S dw) / 2, where dw is the change of the weights. `shift` is how
            // much the output has changed for the mean of the earlier rows.
            var shift = Double(parameters[bias] - saved[bias])
            for j in output.means.indices {
                shift += output.means[j] * Double(parameters[firstWeight + j] - saved[firstWeight + j])
            }
            let biasDerivative = output.total * shift
            gradient[bias] += Float(biasDerivative * perRow)
            for j in output.means.indices {
                let row = output.scatterRow(j)
                var sum = biasDerivative * output.means[j]
                for (entry, input) in zip(row.start..., row.inputs) {
                    sum += output.scatter[entry] * Double(parameters[firstWeight + input] - saved[firstWeight + input])
                }
                gradient[firstWeight + j] += Float(sum * perRow)
            }
        }
        return true
    }
}
