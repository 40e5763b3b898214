// Combines a saved linear model with what a run has learned from new rows. The coordinator's thread uses this code.

package import Losses
internal import Platform

/// Corrects a linear model after training, so that it keeps what it has learned from earlier rows. No step changes, so
/// this works with every algorithm, and sparse steps stay sparse.
///
/// The run trains on the new rows alone, and so moves the saved parameters by D. If the earlier rows have the curvature
/// H and the new rows N, the joined rows would have moved them by about
///
///     (H + N + P)^-1 (N + P) D  =  D - (H + N + P)^-1 H D.
///
/// The run evaluates and returns that model. P = I / T stands for the run's limited length T, the sum of its step sizes
/// per row. A weight with much less curvature than P is far from converged, so it keeps its whole change.
///
/// N is measured at the trained parameters. A file that lacks some classes drives their scores down without limit, and
/// has little curvature there.
package struct Blend: Sendable {
    private let earlier: FeatureCurvature
    private let earlierRows: Int
    private let new: FeatureCurvature
    private let newRowWeight: Int

    /// - Parameters:
    ///   - new: The curvature of the new rows for c = 1.
    ///   - weight: How many times the new rows count. With 0, the model stays as it is.
    package init(earlier: FeatureCurvature, rows: Int, new: FeatureCurvature, weight: Int) {
        // Adding the other curvature with the factor 0 gives both the same list of features, so one index serves both.
        self.earlier = earlier.adding(new.scaled(by: 0))
        earlierRows = rows
        self.new = new.adding(earlier.scaled(by: 0))
        newRowWeight = weight
    }

    /// The blend of the `saved` parameters and those that a run has `trained` on `rows`. `length` is T.
    func parameters(saved: [Float], trained: [Float], on rows: LinearRows, length: Double) throws(InputError) -> [Float]
    {
        if newRowWeight == 0 { return saved }
        let weightedNew = new.scaled(by: try Double(newRowWeight) * rows.meanCurvature(at: trained))
        let columns = makeColumns(weightedNew: weightedNew, rows: rows, length: length)
        /// The products of both vectors of sums with the vector whose elements `value` gives.
        func products(with value: (Column) -> Double) -> SIMD2<Double> {
            let ofBlocks = Blocks.map(of: columns.count) { block in
                columns[block].reduce(SIMD2<Double>.zero) { $0 + $1.sums * value($1) }
            }
            return ofBlocks.reduce(.zero, +)
        }
        // H + N + P is a diagonal matrix A, plus s s^T / total for each of the two vectors s of sums. Let U hold these
        // vectors. By Woodbury's identity, (H + N + P)^-1 v = A^-1 (v - U z), where z solves the 2 x 2 system
        // (diag(totals) + U^T A^-1 U) z = U^T A^-1 v.
        let topRow = products { $0.sums.x / $0.diagonal } + SIMD2(earlier.total, 0)
        let bottomRow = products { $0.sums.y / $0.diagonal } + SIMD2(0, weightedNew.total)
        let determinant = topRow.x * bottomRow.y - topRow.y * bottomRow.x
        var blended = trained
        for output in 0..<rows.outputs {
            func change(_ column: Column) -> Double {
                let j = rows.parameter(column.index, output)
                return Double(trained[j]) - Double(saved[j])
            }
            // How much the output has changed for the mean of the earlier rows.
            let shift = products(with: change).x / earlier.total
            /// An element of v = H D.
            func pull(_ column: Column) -> Double { column.earlierDiagonal * change(column) + column.sums.x * shift }
            let rightSide = products { pull($0) / $0.diagonal }
            // Cramer's rule gives z.
            let solution =
                SIMD2(
                    bottomRow.y * rightSide.x - topRow.y * rightSide.y,
                    topRow.x * rightSide.y - bottomRow.x * rightSide.x) / determinant
            for column in columns {
                let correction = (pull(column) - (column.sums * solution).sum()) / column.diagonal
                blended[rows.parameter(column.index, output)] -= Float(correction)
            }
        }
        return blended
    }

    private func makeColumns(weightedNew: FeatureCurvature, rows: LinearRows, length: Double) -> [Column] {
        let weight = Double(newRowWeight)
        let earlierPenalty = rows.l2 * Double(earlierRows)
        let newPenalty = weight * rows.l2 * Double(rows.count)
        let diagonalOfP = weight / length
        var columns = weightedNew.features.indices.map { k -> Column in
            let diagonalOfH = earlier.scatter(at: k) + earlierPenalty
            let diagonal = diagonalOfH + weightedNew.scatter(at: k) + newPenalty + diagonalOfP
            let sums = SIMD2<Double>(Double(earlier.sums[k]), Double(weightedNew.sums[k]))
            return Column(
                index: Int(weightedNew.features[k]), sums: sums, earlierDiagonal: diagonalOfH, diagonal: diagonal)
        }
        if rows.hasIntercept {
            // The intercept is a feature that is 1 in every row. It has no scatter and no penalty.
            let totals = SIMD2<Double>(earlier.total, weightedNew.total)
            columns.append(Column(index: rows.features, sums: totals, earlierDiagonal: 0, diagonal: diagonalOfP))
        }
        return columns
    }

    /// A feature or the intercept.
    private struct Column {
        let index: Int
        /// The sums of its values, weighted by curvature: x in the earlier rows, and y in the new ones.
        let sums: SIMD2<Double>
        /// Its elements in the diagonal parts of H, and of H + N + P.
        let earlierDiagonal, diagonal: Double
    }
}

/// Evaluates the `Blend` instead of the parameters that the workers train.
final class BlendEvaluator: ProblemEvaluator {
    typealias Blending = (_ trained: [Float]) throws(InputError) -> [Float]

    private let base: any ProblemEvaluator
    private let blending: Blending

    init(_ base: any ProblemEvaluator, _ blending: @escaping Blending) {
        self.base = base
        self.blending = blending
    }

    private func blended(_ parameters: Span<Float>) throws(InputError) -> [Float] {
        try blending(unsafe parameters.withUnsafeBufferPointer { unsafe Blocks.copy(of: $0) })
    }

    func evaluate(
        _ parameters: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
    ) throws(InputError) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
        let x = try blended(parameters)
        return try base.evaluate(x.span, figures, gradient: &gradient)
    }

    func gradientNormSquared(at parameters: Span<Float>) throws(InputError) -> Double? {
        let x = try blended(parameters)
        return try base.gradientNormSquared(at: x.span)
    }

    func layOutGradient() throws(InputError) { try base.layOutGradient() }
    func layOutNorm(parameterCount: Int) throws(InputError) { try base.layOutNorm(parameterCount: parameterCount) }
}
