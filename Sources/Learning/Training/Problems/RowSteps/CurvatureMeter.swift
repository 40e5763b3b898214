// Measures the curvature of the loss on the rows between two merges. Each worker's thread has its own meter.

internal import Kernels
internal import Platform

/// Measures the mean curvature p (1 - p) of the logistic or softmax loss over a worker's rows. With rare labels, it is
/// hundreds of times smaller than its upper bound. A merge that was damped for that bound would discard most of the
/// progress.
///
/// Other losses need no meter. The squared loss has a constant curvature. The hinge loss has all its curvature in its
/// kink, and the rows of a dominant class stay close to the kink.
final class CurvatureMeter {
    /// The sum of p (1 - p) for each class, followed by the sum of the squared derivative for each class.
    @safe struct Sums {
        fileprivate let pointer: UnsafeMutablePointer<Double>
        fileprivate let classes: Int

        /// Counts a row. The magnitude of each derivative is p or 1 - p.
        @inline(__always) func add(_ derivatives: UnsafePointer<Float>, of step: some RowStep) {
            // Written this way, the compiler can remove the loop for steps with one output.
            let count = step.outputCount == 1 ? 1 : classes
            for k in 0..<count {
                let size = unsafe Double(abs(derivatives[k]))
                unsafe pointer[k] += size - size * size
                unsafe pointer[count &+ k] += size * size
            }
        }
    }

    let sums: Sums
    private let memory: PageBuffer<Double>
    /// The curvature that was assumed before the run.
    private let assumed: Double
    private let penalty: Float

    /// Nil unless the model predicts probabilities.
    init?(_ rows: LinearRows?) throws(InputError) {
        guard let rows, rows.predictsProbabilities else { return nil }
        let memory = try PageBuffer<Double>(count: 2 * rows.outputs)
        sums = unsafe Sums(pointer: memory.pointer, classes: rows.outputs)
        self.memory = memory
        assumed = Double(meanClassCurvature(classes: max(2, rows.outputs)))
        penalty = Float(rows.l2)
    }

    /// Returns the mean curvature over the `rows` rows since the last call, and resets the sums. With several classes,
    /// it returns the largest of their curvatures.
    func take(rows: Int) -> MeasuredCurvature {
        var largest = 0.0
        for k in 0..<sums.classes {
            let expected = unsafe sums.pointer[k]
            let squares = unsafe sums.pointer[sums.classes + k]
            // If the predicted probabilities are right, both sums have the same mean. A much larger sum of squares
            // shows that the rows have changed. The merged model will then reach a higher curvature than this worker
            // has seen. The margin for noise is 2 plus three standard deviations of a count with the mean `expected`.
            let squaresBeyondNoise = squares - 2 - 3 * expected.squareRoot()
            largest = max(largest, expected, squaresBeyondNoise)
        }
        unsafe sums.pointer.update(repeating: 0, count: memory.count)
        // p (1 - p) is at most 1/4.
        let mean = min(0.25, largest / Double(max(1, rows)))
        return MeasuredCurvature(ratio: Float(mean / assumed), penalty: penalty)
    }
}
