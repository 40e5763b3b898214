// Defines the problem of fitting a matrix factorisation to ratings. All workers share one instance.

package import DataRows
internal import Kernels
package import Losses
internal import Measurement
package import Platform

/// A matrix factorisation on ratings. Its gradients contain all coordinates, most of them zero.
package final class RatingsProblem: MinibatchProblem {
    package let shape: MatrixFactorisation
    let train: RatingsDataset
    let test: RatingsDataset?
    /// The number of training ratings of each user and each item.
    let counts: (users: [Int], items: [Int])

    /// `factors` is K, the number of factors per user and item. `test` must have the same users and items as `train`.
    package init(
        factors: Int, l2: Double = 0, train: RatingsDataset, test: RatingsDataset? = nil
    ) throws(InputError) {
        shape = try MatrixFactorisation(factors: factors, l2: l2, fitting: train)
        self.train = train
        self.test = test
        counts = train.counts
    }

    init(
        _ shape: MatrixFactorisation, train: RatingsDataset, test: RatingsDataset?, counts: (users: [Int], items: [Int])
    ) {
        self.shape = shape
        self.train = train
        self.test = test
        self.counts = counts
    }

    /// The same problem, with the mean and the standard deviation of the ratings that a model of the shape `earlier`
    /// was first trained on. A later file may be small, so its own statistics can be far off.
    /// `range` is that of the earlier ratings. `knowsDeviation` is false if the saved model lacks the deviation.
    package func keepingScale(
        of earlier: MatrixFactorisation, range: ClosedRange<Float>?, knowsDeviation: Bool
    ) throws(InputError) -> RatingsProblem {
        // On the usual scales, the deviation is about a quarter of the range.
        let guess = range.map { $0.upperBound / 4 - $0.lowerBound / 4 } ?? 0
        let kept = try MatrixFactorisation(
            users: shape.users, items: shape.items, factors: shape.factors, mean: earlier.mean,
            deviation: knowsDeviation ? earlier.deviation : max(shape.deviation, guess), l2: shape.l2)
        return RatingsProblem(kept, train: train, test: test, counts: counts)
    }

    /// The same problem, with its penalty, step size and biases scaled to suit ratings within `range`.
    package func followingScale(within range: ClosedRange<Float>?) -> RatingsProblem {
        RatingsProblem(shape.scaled(to: scaleOfRatings(within: range)), train: train, test: test, counts: counts)
    }

    /// The scale of the ratings: 1 for star ratings and others with a similar spread, otherwise the power of two
    /// nearest to the standard deviation.
    private func scaleOfRatings(within range: ClosedRange<Float>?) -> Float {
        let areStars = range.map { $0.lowerBound >= 0 && (4...5).contains($0.upperBound) } ?? false
        let deviation = shape.deviation
        let isNearOne = deviation > 0.5 && deviation < 2
        if areStars || isNearOne || !deviation.isFinite { return 1 }
        // `binade` rounds down to a power of two. With the factor sqrt(2), it rounds to the nearest on a log scale.
        return (deviation * Float(2).squareRoot()).binade
    }

    package var parameterCount: Int { shape.parameterCount }
    package var parameterShapes: [[Int]] {
        [[shape.users, shape.factors], [shape.items, shape.factors], [shape.users], [shape.items]]
    }
    package var rowCount: Int { train.rowCount }
    package var dataChecksum: UInt64 { train.checksum }
    package var hasSparseGradients: Bool { true }

    /// 1 / (5 (s + sigma + l2)), where s is the scale and sigma the standard deviation of the ratings. The curvature of
    /// one rating's loss is 2 s along the biases, and about 2 sigma along the factors.
    package var automaticRowStepSize: Double { 1 / (5 * (Double(shape.scale) + Double(shape.deviation) + shape.l2)) }

    /// 32 times the step size for a row. In a minibatch few ratings share a user or an item, so a coordinate's gradient
    /// is one rating's gradient divided by B.
    package var automaticStepSize: Double { 32 * automaticRowStepSize }

    package func initialParameters(seed: UInt64) -> [Float] { shape.initialParameters(seed: seed) }

    package func makeGradients(batchSize: Int) -> any MinibatchGradients { RatingGradients(problem: self) }

    package func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        let onTrain = try RatingsEvaluator(data: train, shape: shape)
        let onTest: RatingsEvaluator? = if let test { try RatingsEvaluator(data: test, shape: shape) } else { nil }
        return DatasetEvaluator(
            train: { onTrain.evaluate($0, team: team, onSample: $1.contains(.sample)) },
            test: onTest.map { test in { test.evaluate($0, team: team, onSample: $1.contains(.sample)) } },
            gradient: { onTrain.gradient(of: $0, into: &$1) }, penalty: onTrain.penalty)
    }

    package func place(_ ranges: NodeRanges) { train.place(ranges) }

    package var shuffledBytes: Int? { train.byteCount }

    package func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem {
        RatingsProblem(shape, train: try train.shuffled(seed: seed, team: team), test: test, counts: counts)
    }

    package var summary: ProblemSummary {
        func size(_ data: RatingsDataset) -> ProblemSummary.Rows {
            ProblemSummary.Rows(
                name: data.name, rows: data.rowCount, features: shape.users + shape.items, nonzeros: 2 * data.rowCount)
        }
        return ProblemSummary(
            objective: "ratings, \(shape.factors) factors", l2: shape.l2, intercept: false, train: size(train),
            test: test.map(size))
    }
}

extension RatingsProblem: InPlaceProblem {
    var outputCount: Int { RatingRowStep.outputCount(factors: shape.factors) }
    /// Two biases and two vectors of factors, of which eight count as one parameter.
    var parametersPerRow: Double { Double(2 + 2 * ((shape.factors + 7) / 8)) }

    var sparseFeatures: (any SparseFeatures)? { RatingFeatures(shape: shape, data: train) }

    /// The curvature of a rating's loss along its own step: see `automaticRowStepSize`.
    private var rowCurvature: Double { Double(2 * shape.scale + 2 * shape.deviation + Float(shape.l2)) }

    /// The largest curvature of a single rating's loss. It is reached at the rating farthest from the mean. When the
    /// model fits a rating, the squared norms of the user's factors and of the item's factors each grow to that
    /// distance.
    var steepestRating: Double {
        let farthest = train.range.map { max(abs($0.lowerBound - shape.mean), abs($0.upperBound - shape.mean)) } ?? 0
        return 2 * Double(shape.scale) + 2 * Double(farthest)
    }

    /// The curvature is largest along the parameters of the user or the item with the most ratings.
    func largestCurvature() -> Double? {
        rowCurvature * Double(max(counts.users.max() ?? 0, counts.items.max() ?? 0)) / Double(rowCount)
    }

    /// Computes how often replicas merge, from the curvature of each parameter: see `RatingFeatures.curvatures`.
    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        let curvatures = try PageBuffer<Float>(count: parameterCount)
        let sigma = shape.deviation
        let l2 = Float(shape.l2)
        let target = unsafe curvatures.pointer
        /// Writes the curvatures of all users, or of all items. Each is proportional to its share of the ratings.
        func writeCurvatures(_ ratingCounts: [Int], firstFactor: Int, firstBias: Int) {
            Blocks.forEach(of: ratingCounts.count, length: 1 << 12) { block in
                for index in block {
                    let share = Float(ratingCounts[index]) / Float(rowCount)
                    let ofFactors = unsafe target + firstFactor + index * shape.factors
                    unsafe ofFactors.update(repeating: share * (sigma + l2), count: shape.factors)
                    unsafe target[firstBias + index] = share * (shape.scale + l2)
                }
            }
        }
        writeCurvatures(counts.users, firstFactor: 0, firstBias: shape.userBiases)
        writeCurvatures(counts.items, firstFactor: shape.itemFactors, firstBias: shape.itemBiases)
        return try MergePeriod(
            curvatures: curvatures, common: [],
            mostSteps: MergePeriod.mostSteps(replicas: replicas, rowCurvature: rowCurvature), rows: rows)
    }

    /// `spreadsPenalty` is ignored: the step on a rating always includes the penalty on the parameters that it changes.
    func makeSteps(spreadsPenalty: Bool) -> StepMaker {
        { worker, parameters in
            unsafe .rating(
                RatingRowStep(self.shape, self.train.rows, count: self.rowCount, on: parameters.pointer, for: worker))
        }
    }
}

private final class RatingGradients: MinibatchGradients {
    private let problem: RatingsProblem

    init(problem: RatingsProblem) { self.problem = problem }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        unsafe parameters.withUnsafeBufferPointer { parameters in
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                unsafe gradient.update(repeating: 0)
                return unsafe chosen.withUnsafeBufferPointer {
                    unsafe problem.addGradient(of: $0, at: parameters.baseAddress!, to: gradient.baseAddress!, nil)
                }
            }
        }
    }
}
