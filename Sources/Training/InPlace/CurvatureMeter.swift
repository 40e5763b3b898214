// Measures the curvature of the loss on the rows between two merges. Each worker's thread has its own meter.

internal import Kernels
internal import Platform

/// The mean of p (1 - p) over a worker's rows, for the logistic loss and softmax. With rare labels it is hundreds of
/// times below its bound, so merges that assumed the bound would discard most progress.
///
/// Other losses need no meter. The squared loss has a constant curvature. That of the hinge loss is all in its kink,
/// which the rows of a dominant class stay close to.
final class CurvatureMeter {
    /// For each class, the sums of p (1 - p) and of the squared derivative.
    @safe struct Sums {
        fileprivate let pointer: UnsafeMutablePointer<Double>
        fileprivate let classes: Int

        /// Counts a row. The magnitude of each derivative is p or 1 - p.
        @inline(__always) func add(_ derivatives: UnsafePointer<Float>, of step: some RowStep) {
            // For one output, the compiler then knows that there is no loop.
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
    private let assumed: Double
    private let penalty: Float

    /// Nil unless the model predicts probabilities.
    init?(_ rows: LinearRows?) throws(InputError) {
        guard let rows, rows.predictsProbabilities else { return nil }
        let memory = try PageBuffer<Double>(count: 2 * rows.outputs)
        sums = unsafe Sums(pointer: memory.pointer, classes: rows.outputs)
        self.memory = memory
        (assumed, penalty) = (Double(meanClassCurvature(classes: max(2, rows.outputs))), Float(rows.l2))
    }

    /// The curvature of the `rows` rows since the last call, for the class in which it is largest.
    func take(rows: Int) -> MeasuredCurvature {
        var largest = 0.0
        for k in 0..<sums.classes {
            let (expected, squares) = unsafe (sums.pointer[k], sums.pointer[sums.classes + k])
            // If the probabilities are right, both sums have the same mean. Far more errors show that the rows have
            // changed, and that the merged model will reach a higher curvature than this worker has seen.
            largest = max(largest, expected, squares - 2 - 3 * expected.squareRoot())
        }
        unsafe sums.pointer.update(repeating: 0, count: memory.count)
        return MeasuredCurvature(ratio: Float(min(0.25, largest / Double(max(1, rows))) / assumed), penalty: penalty)
    }
}
