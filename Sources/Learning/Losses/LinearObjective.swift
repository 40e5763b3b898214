public import DataRows
public import Kernels
package import Platform
public import Synchronization

/// The objective of a linear model (equation 1.1 of the book):
/// f(w, b) = (1/M) sum_m F(<w, x_m> + b, y_m) + (l2 / 2) norm(w)^2.
///
/// The parameters are the d weights, followed by b if there is an intercept. b is not penalised.
public struct LinearObjective: Sendable, Codable, Equatable {
    /// F, the loss of one row.
    public var loss: LossKind
    /// The strength of the L2 penalty, at least 0.
    public var l2: Double
    /// Whether the model has an intercept b.
    public var intercept: Bool

    /// Creates an objective. The default is logistic regression with an intercept and no penalty.
    public init(loss: LossKind = .logistic, l2: Double = 0, intercept: Bool = true) {
        self.loss = loss
        self.l2 = l2
        self.intercept = intercept
    }

    /// Returns an upper bound on the smoothness constant L of the objective, from the mean squared norm of the rows,
    /// including the 1 for the intercept.
    ///
    /// The mean loss contributes at most 1/4 (logistic) or 1 times that norm, and the penalty adds l2.
    package func curvature(meanRowNormSquared: Double) -> Double {
        (loss == .logistic ? 0.25 : 1) * meanRowNormSquared + l2
    }

    /// Returns the length of the parameter vector for `features` features.
    public func parameterCount(features: Int) -> Int { features + (intercept ? 1 : 0) }
}

/// Spreads the L2 penalty over the rows, so that an SGD step changes only the weights of the row's own features.
///
/// If n_j of the M rows have feature j, each of these rows carries the penalty (l2 / 2) (M / n_j) w_j^2. The mean over
/// all rows is then the whole penalty of feature j, so the step is unbiased (Niu et al., Hogwild, section 2).
///
/// The penalty is applied as an implicit step (see `sparseAddDecaying`). That keeps it stable for rare features, whose
/// M / n_j is large.
package final class SparsePenalty: Sendable {
    /// M / n_j for each feature; 0 for features that are in no row.
    package let weights: PageBuffer<Float>

    /// Counts the features of the training rows.
    package init(_ data: SparseDataset) throws(InputError) {
        weights = try Self.weights(counts: data.rowsOfFeatures(), rowCount: data.rowCount)
    }

    /// Returns M / n_j for each feature; 0 for features that are in no row. The counts are integers, because counting
    /// in floats would stop at 2^24.
    package static func weights(counts: borrowing PageBuffer<UInt32>, rowCount: Int) throws(InputError) -> PageBuffer<
        Float
    > {
        let buffer = try PageBuffer<Float>(count: counts.count)
        let n = unsafe counts.pointer
        let weights = unsafe buffer.pointer
        Blocks.forEach(of: buffer.count) { features in
            for j in features where unsafe n[j] > 0 { unsafe weights[j] = Float(Double(rowCount) / Double(n[j])) }
        }
        return buffer
    }
}

/// One worker's view of its rows and of the model. It computes the prediction for a row, and applies the sparse SGD
/// step in place.
@usableFromInline @frozen @unsafe package struct LinearStep: @unchecked Sendable {
    // Sendable: no thread writes to rows and penalty while a view exists, and all accesses to the model are relaxed
    // atomics.

    @usableFromInline package let loss: LossKind
    /// The number of weights.
    @usableFromInline package let features: Int
    @usableFromInline package let rows: CSRRows
    @usableFromInline package let model: ParameterPointer
    /// The index of the intercept among the parameters; -1 if there is none.
    @usableFromInline package let interceptIndex: Int
    /// M / n_j for each feature; nil if there is no penalty.
    @usableFromInline package let penaltyWeights: UnsafePointer<Float>?
    @usableFromInline package let l2: Float
    /// The worker's random state for stochastic rounding; never nil if there is a penalty.
    @usableFromInline package let dither: UnsafeMutablePointer<UInt64>?
    /// A row that ends before nonzero number `end` prefetches the weights that are `distance` nonzeros ahead.
    @usableFromInline package var weightPrefetch: WeightPrefetch

    /// Makes a view that is valid while the data set, the model and the penalty exist.
    @inlinable package init(
        objective: LinearObjective, features: Int, rows: CSRRows, model: ParameterPointer,
        penaltyWeights: UnsafePointer<Float>?, dither: UnsafeMutablePointer<UInt64>? = nil
    ) {
        precondition(unsafe penaltyWeights == nil || dither != nil, "a penalty needs `dither` for its rounding")
        unsafe loss = objective.loss
        unsafe self.features = features
        unsafe self.dither = unsafe dither
        unsafe self.rows = unsafe rows
        unsafe self.model = unsafe model
        unsafe interceptIndex = objective.intercept ? features : -1
        unsafe self.penaltyWeights = objective.l2 > 0 ? penaltyWeights : nil
        unsafe l2 = Float(objective.l2)
        unsafe weightPrefetch = WeightPrefetch()
    }

    /// The same model and objective for other rows, and for the random state of another worker.
    @inlinable @inline(__always) package init(_ other: LinearStep, rows: CSRRows, dither: UnsafeMutablePointer<UInt64>?)
    {
        unsafe loss = other.loss
        unsafe features = other.features
        unsafe self.rows = rows
        unsafe model = other.model
        unsafe interceptIndex = other.interceptIndex
        unsafe penaltyWeights = other.penaltyWeights
        unsafe l2 = other.l2
        unsafe self.dither = dither
        unsafe weightPrefetch = WeightPrefetch()
    }

    /// Returns the target y of a row.
    @inlinable @inline(__always) package func target(_ row: Int) -> Float { unsafe rows.labels[row] }

    /// Returns the prediction <w, x> + b for a row.
    @inlinable @inline(__always) package func prediction(_ row: Int) -> Float {
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        let indices = unsafe rows.indices + start
        let values = unsafe rows.values + start
        let dot: Float
        if unsafe start &+ count < weightPrefetch.end {
            let model = unsafe model
            let later = unsafe indices + weightPrefetch.distance
            // This prefetches for about half of the nonzeros. `sparseAdd` in `apply` does so for the other half.
            dot = unsafe sparseDot(model, indices, values, count) { unsafe prefetchWeight(model, later[$0]) }
        } else {
            dot = unsafe sparseDot(model, indices, values, count)
        }
        return unsafe interceptIndex < 0 ? dot : dot + model[interceptIndex].load(ordering: .relaxed)
    }

    /// Adds derivative * (x, 1), the gradient of the row's loss, to `sums`, which has one number per parameter.
    package func accumulate(_ row: Int, derivative: Double, into sums: UnsafeMutablePointer<Double>) {
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        unsafe sparseAccumulate(sums, rows.indices + start, rows.values + start, count, scale: derivative)
        if unsafe interceptIndex >= 0 { unsafe sums[interceptIndex] += derivative }
    }

    /// Takes an SGD step: w -= stepSize * (derivative * x + this row's share of the penalty), b -=
    /// stepSize * derivative.
    @inlinable @inline(__always) package func apply(_ row: Int, derivative: Float, stepSize: Float) {
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        let scale = -stepSize * derivative
        unsafe applyNonzeros(start, count, scale: scale, stepSize: stepSize)
        if unsafe interceptIndex >= 0 { unsafe addProduct(scale, 1, to: model + interceptIndex) }
    }

    /// Prefetches the weights of `count` nonzeros from `start` on, and their shares of the penalty.
    @inlinable @inline(__always) package func prefetchWeights(nonzeros start: Int, count: Int) {
        unsafe Kernels.prefetchWeights(model, rows.indices + start, count)
        if let shares = unsafe penaltyWeights { unsafe Kernels.prefetchWeights(shares, rows.indices + start, count) }
    }

    /// Prefetches the row's weights for writing, which helps if another core wrote them last.
    @inlinable @inline(__always) package func claim(_ row: Int) {
        let start = unsafe rows.rowOffsets[row]
        unsafe prefetchForAdding(model, rows.indices + start, rows.rowOffsets[row &+ 1] &- start)
    }

    /// Marks the cache lines that `apply` changes for a row.
    @inlinable @inline(__always) package func mark(_ row: Int, in marks: LineMarks) {
        let start = unsafe rows.rowOffsets[row]
        unsafe markLines(marks, rows.indices + start, rows.rowOffsets[row &+ 1] &- start)
        if unsafe interceptIndex >= 0 {
            // `markLines` takes a list of indices, here of length 1.
            var intercept = unsafe UInt32(truncatingIfNeeded: interceptIndex)
            unsafe markLines(marks, &intercept, 1)
        }
    }

    /// Returns the number of parameters that `prediction` reads for a row: one per nonzero, plus the intercept.
    @inlinable @inline(__always) package func coordinateCount(_ row: Int) -> Int {
        unsafe rows.rowOffsets[row &+ 1] &- rows.rowOffsets[row] &+ (interceptIndex >= 0 ? 1 : 0)
    }

    /// Copies the parameters that `prediction` reads for a row to `coordinates`, and returns their number.
    @inlinable @inline(__always) package func read(_ row: Int, into coordinates: UnsafeMutablePointer<Float>) -> Int {
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        unsafe gather(model, rows.indices + start, count, into: coordinates)
        if unsafe interceptIndex >= 0 { unsafe coordinates[count] = model[interceptIndex].load(ordering: .relaxed) }
        return unsafe coordinateCount(row)
    }

    /// Returns exactly the same value as `prediction(_:)`, computed from the parameters that `read` has copied.
    @inlinable @inline(__always) package func prediction(_ row: Int, from coordinates: UnsafePointer<Float>) -> Float {
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        let dot = unsafe gatheredDot(coordinates, rows.values + start, count)
        return unsafe interceptIndex < 0 ? dot : dot + coordinates[count]
    }

    /// Adds `scale` times each of `count` nonzeros from `start` on to its weight, and applies the penalty to it.
    @inlinable @inline(__always)
    func applyNonzeros(_ start: Int, _ count: Int, scale: Float, stepSize: Float) {
        let prefetches = unsafe start &+ count < weightPrefetch.end
        if let weights = unsafe penaltyWeights, let dither = unsafe dither {
            if prefetches { unsafe prefetchWeights(nonzeros: start &+ weightPrefetch.distance, count: count) }
            unsafe sparseAddDecaying(
                model, rows.indices + start, rows.values + start, count, scale: scale, decay: stepSize * l2,
                weights: weights, dither: dither)
        } else if prefetches {
            let model = unsafe model
            let later = unsafe rows.indices + start + weightPrefetch.distance
            unsafe sparseAdd(model, rows.indices + start, rows.values + start, count, scale: scale) {
                unsafe prefetchWeight(model, later[$0])
            }
        } else {
            unsafe sparseAdd(model, rows.indices + start, rows.values + start, count, scale: scale)
        }
    }
}
