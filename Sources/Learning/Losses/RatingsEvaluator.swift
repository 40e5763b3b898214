package import DataRows
internal import Kernels
package import Platform

/// Computes the loss, the root mean squared error, R2 and the full gradient of a matrix factorisation.
///
/// As with `LinearEvaluator`, the same model gives the same bits with any number of workers.
package final class RatingsEvaluator {
    /// The smallest number of ratings whose losses are summed together.
    private static let rowsPerSum = 1_024

    let data: RatingsDataset
    let shape: MatrixFactorisation
    private let sums: PageBuffer<Sums>
    /// How often the penalty applies to each user and item; empty without a penalty.
    private let ratingCounts: (users: [Int], items: [Int])

    /// The sums over one part of the ratings.
    private struct Sums: BitwiseCopyable {
        var squaredErrors = 0.0
        /// The sum of the centred ratings, and the sum of their squares, for R2.
        var centred = 0.0
        var centredSquares = 0.0
    }

    package init(data: RatingsDataset, shape: MatrixFactorisation) throws(InputError) {
        self.data = data
        self.shape = shape
        sums = try PageBuffer(count: max(1, min(256, data.rowCount / Self.rowsPerSum)))
        ratingCounts = shape.l2 > 0 ? data.counts(users: shape.users, items: shape.items) : ([], [])
    }

    /// Returns the metrics at `x` on all ratings or on a sample of them. Predictions omit the terms of unknown users
    /// and items.
    package func evaluate(_ x: Span<Float>, team: WorkerTeam, onSample: Bool = false) -> Evaluation {
        precondition(x.count == shape.parameterCount, "\(x.count) parameters for \(shape.parameterCount)")
        let parts = sums.count
        let all = (0..<parts).map { data.rowCount * $0 / parts..<data.rowCount * ($0 + 1) / parts }
        let ranges = onSample ? all.map(SampledRows.head) : all
        let shape = shape
        let mean = Double(shape.mean)
        let sums = unsafe SendablePointer(sums.pointer)
        unsafe x.withUnsafeBufferPointer { x in
            let view = unsafe RatingStep(shape, ratings: data.rows, model: parameterPointer(x.baseAddress!))
            _ = team.run { rank in
                for part in stride(from: rank, to: parts, by: team.count) {
                    var sum = Sums()
                    for row in ranges[part] {
                        let rating = unsafe view.ratings[row]
                        let y = unsafe shape.prediction(user: rating.user, item: rating.item, at: view.model)
                        let error = Double(y) - Double(rating.value)
                        // Subtracting the mean first avoids a loss of precision.
                        let centred = Double(rating.value) - mean
                        sum.squaredErrors += error * error
                        sum.centred += centred
                        sum.centredSquares += centred * centred
                    }
                    unsafe sums.pointer[part] = sum
                }
            }
        }
        var total = Sums()
        for part in 0..<parts {
            let sum = unsafe sums.pointer[part]
            total.squaredErrors += sum.squaredErrors
            total.centred += sum.centred
            total.centredSquares += sum.centredSquares
        }
        let count = Double(max(1, ranges.reduce(0) { $0 + $1.count }))
        var result = Evaluation(loss: total.squaredErrors / count / 2)
        result.rmse = (total.squaredErrors / count).squareRoot()
        // The ratings were centred on the training mean. R2 needs the squares about the mean of these rows.
        let squaresAboutMean = total.centredSquares - total.centred * total.centred / count
        if squaresAboutMean > 0 { result.r2 = 1 - total.squaredErrors / squaresAboutMean }
        if onSample && Int(count) < data.rowCount { result.sampledRows = Int(count) }
        return result
    }

    /// Writes the gradient of the objective, penalty included, to `gradient`, which must have one element per
    /// parameter.
    package func gradient(of x: Span<Float>, into gradient: inout [Double]) {
        precondition(gradient.count == x.count, "\(gradient.count) coordinates for \(x.count)")
        let share = 1 / Double(max(1, data.rowCount))
        for j in gradient.indices { gradient[j] = 0 }
        unsafe x.withUnsafeBufferPointer { x in
            let step = unsafe RatingStep(shape, ratings: data.rows, model: parameterPointer(x.baseAddress!))
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                for row in 0..<data.rowCount {
                    let error = unsafe step.prediction(row) - step.target(row)
                    unsafe step.accumulate(row, derivative: error, share: share, into: gradient.baseAddress!)
                }
            }
        }
    }

    /// Returns the penalty: the mean over the ratings of (l2 / 2) times the squared norm of the parameters that each
    /// rating uses.
    package func penalty(_ x: Span<Float>) -> Double {
        if shape.l2 == 0 { return 0 }
        /// Sums count * (squared norm) over all users, or over all items.
        func sum(_ counts: [Int], factorStart: Int, biasStart: Int) -> Double {
            Blocks.sum(of: counts.count, length: 1 << 12) { ids in
                var total = 0.0
                for id in ids {
                    let first = factorStart + id * shape.factors
                    var normSquared = Double(x[biasStart + id]) * Double(x[biasStart + id])
                    for j in first..<first + shape.factors { normSquared += Double(x[j]) * Double(x[j]) }
                    total += Double(counts[id]) * normSquared
                }
                return total
            }
        }
        let total =
            sum(ratingCounts.users, factorStart: 0, biasStart: shape.userBiases)
            + sum(ratingCounts.items, factorStart: shape.itemFactors, biasStart: shape.itemBiases)
        return shape.l2 / 2 * total / Double(max(1, data.rowCount))
    }
}
