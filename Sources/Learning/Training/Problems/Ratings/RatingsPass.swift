// Computes the sparse gradients of ratings. Each worker's thread has its own pass.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

extension RatingsProblem: ListsGradients {
    /// The penalty is part of each rating's loss, so the gradient has all of it.
    var listShape: GradientListShape {
        GradientListShape(
            width: 1, entriesPerRow: Double(2 * shape.factors + 2), denseCount: 0, penalty: 0, isScalable: false)
    }

    func makePass(_ setup: PassSetup) -> any MinibatchPass { RatingsPass(self) }
}

extension MatrixFactorisation {
    /// Writes the four runs of a rating: the factors of its user and of its item, and then their biases.
    @inline(__always) func findParameters(of rating: Rating, _ runs: UnsafeMutablePointer<ParameterRun>) {
        let user = Int(rating.user)
        let item = Int(rating.item)
        unsafe runs[0] = ParameterRun(first: user &* factors, count: factors)
        unsafe runs[1] = ParameterRun(first: itemFactors &+ item &* factors, count: factors)
        unsafe runs[2] = ParameterRun(first: userBiases &+ user, count: 1)
        unsafe runs[3] = ParameterRun(first: itemBiases &+ item, count: 1)
    }

    /// Writes these runs, and the rating's gradient in them. Returns false if it is not finite.
    @inline(__always) func writeGradient(
        of rating: UnsafePointer<Rating>, at x: ParameterPointer, _ runs: UnsafeMutablePointer<ParameterRun>,
        _ values: UnsafeMutablePointer<Float>
    ) -> Bool {
        let error = unsafe RatingStep(self, ratings: rating, model: x).prediction(0) - rating.pointee.value
        let penalty = Float(l2)
        unsafe findParameters(of: rating.pointee, runs)
        unsafe factorGradient(
            x + runs[0].first, x + runs[1].first, factors, error: error, penalty: penalty, into: values)
        for k in 0..<2 {
            // Relaxed, like every access to a shared model.
            let bias = unsafe x[runs[2 &+ k].first].load(ordering: .relaxed)
            unsafe values[2 &* factors &+ k] = (error * biasUnit).addingProduct(penalty, bias)
        }
        return error.isFinite
    }
}

/// `read` computes the whole gradient, which costs little more than copying the factors.
@safe private final class RatingsPass: MinibatchPass {
    private let shape: MatrixFactorisation
    private let ratings: UnsafePointer<Rating>
    private var isFinite = true

    init(_ problem: RatingsProblem) {
        shape = problem.shape
        unsafe ratings = problem.train.rows
    }

    func read(_ gradient: SparseGradient, at x: ParameterPointer, times scale: Float) {
        precondition(scale == 1, "the prediction of a rating is not linear in the model")
        let rows = unsafe gradient.rows.elements
        isFinite = true
        for i in 0..<rows.count {
            let runs = unsafe gradient.runs.extend(by: 4)
            let values = unsafe gradient.values.extend(by: 2 &* shape.factors &+ 2)
            if unsafe !shape.writeGradient(of: ratings + rows[i], at: x, runs, values) { isFinite = false }
        }
    }

    func finish(_ gradient: SparseGradient) -> Bool { isFinite }
}
