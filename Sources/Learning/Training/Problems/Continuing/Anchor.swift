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

    /// The largest step size at which the penalty alone cannot overshoot.
    package var mostStepSize: Double {
        let curvatures = moments.outputs.map { output in
            // No eigenvalue of S exceeds the largest absolute sum of a row (Gershgorin).
            let sums = output.means.indices.map(output.row).map { row in
                output.scatter[row.first..<row.first + row.inputs.count].reduce(0) { $0 + abs($1) }
            }
            return output.total * output.means.reduce(1) { $0 + $1 * $1 } + (sums.max() ?? 0)
        }
        return rowCount / max(curvatures.max() ?? 0, .leastNormalMagnitude)
    }
}

/// Adds the gradient of an `Anchor` to that of the rows. The model has the weights of each output, and then the biases.
final class AnchoredGradients: MinibatchGradients {
    private let rows: any MinibatchGradients
    private let anchor: Anchor
    private let saved: [Float]

    init(_ rows: any MinibatchGradients, _ anchor: Anchor, at saved: [Float]) {
        self.rows = rows
        self.anchor = anchor
        self.saved = saved
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        guard rows.gradient(at: parameters, chosen: chosen, into: &gradient) else { return false }
        let outputs = anchor.moments.outputs
        let perRow = 1 / anchor.rowCount
        for (k, output) in outputs.enumerated() {
            let first = k * output.means.count
            let bias = outputs.count * output.means.count + k
            // How much the output has changed for the mean of the earlier rows.
            var shift = Double(parameters[bias] - saved[bias])
            for j in output.means.indices {
                shift += output.means[j] * Double(parameters[first + j] - saved[first + j])
            }
            let pull = output.total * shift
            gradient[bias] += Float(pull * perRow)
            for j in output.means.indices {
                let row = output.row(j)
                var sum = pull * output.means[j]
                for (place, input) in zip(row.first..., row.inputs) {
                    sum += output.scatter[place] * Double(parameters[first + input] - saved[first + input])
                }
                gradient[first + j] += Float(sum * perRow)
            }
        }
        return true
    }
}
