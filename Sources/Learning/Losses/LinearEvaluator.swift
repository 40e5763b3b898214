package import DataRows
package import Kernels
package import Platform

/// Computes the loss, accuracy, AUC or R2, and the full gradient of a linear model on one data set.
///
/// The rows are divided into slices that depend only on the data, and partial sums are added in the order of the
/// slices. The same model therefore gives the same bits with any number of workers.
package final class LinearEvaluator {
    /// The largest size of all partial gradients together, in bytes.
    private static let gradientBudget = 16 << 20
    /// The smallest number of rows whose losses are summed together.
    private static let rowsPerSum = 1_024

    package let data: SparseDataset
    let objective: LinearObjective
    /// The model's number of features. If a row has further features, they count as 0.
    package let features: Int
    /// The number of slices of the rows. Each has its own partial gradient.
    private let slices: Int
    /// Number of parts whose losses are summed separately.
    private let parts: Int
    private var sums: PageBuffer<Sums>
    private var scores: PageBuffer<Float>
    private var gradients: PageBuffer<Double>
    /// The total sum of squares of the targets, for R2.
    private lazy var targetSumOfSquares = targetSquares(ranges)

    private static func sliceCount(parameters: Int) -> Int {
        max(1, min(16, gradientBudget / (8 * max(1, parameters))))
    }

    /// Evaluates on rows with targets, which are -1 and +1 for classification. `features` is the model's number of
    /// features. To compute gradients, it must be at least the number of features in the data.
    package init(data: SparseDataset, objective: LinearObjective, features: Int) throws(InputError) {
        self.data = data
        self.objective = objective
        self.features = features
        slices = Self.sliceCount(parameters: objective.parameterCount(features: features))
        parts = max(1, min(256, data.rowCount / Self.rowsPerSum))
        sums = try PageBuffer(count: parts)
        scores = try PageBuffer(count: data.rowCount)
        gradients = try PageBuffer(count: 0)
        // Counts the memory of the growing array of sort keys that the AUC needs.
        try MemoryCount.add(12, times: data.rowCount)
    }

    /// Returns the metrics of `model` on all rows or on a sample of them, AUC only if requested.
    ///
    /// The workers of `team` share the rows. If there are more cores than workers, spare threads may do so instead.
    package func evaluate(
        _ model: SharedParameters, team: WorkerTeam, withAUC: Bool = true, onSample: Bool = false
    ) -> Evaluation {
        let rows = onSample ? ranges.map(SampledRows.head) : ranges
        // Checking for a model of zeros reads all of it, so skip the check if the model is far larger than the data.
        let isZero = model.count <= 16 * data.nonzeroCount && model.isZero
        pass(isZero ? nil : model, rows, team: team)
        return figures(rows, withAUC: withAUC)
    }

    /// The rows of each part.
    private var ranges: [Range<Int>] {
        (0..<parts).map { data.rowCount * $0 / parts..<data.rowCount * ($0 + 1) / parts }
    }

    /// Allocates the buffers for `gradient` in advance, without touching their pages. Calling this is optional:
    /// `gradient` allocates them on demand.
    package func layOutGradient() throws(InputError) {
        try gradients.resize(to: slices * objective.parameterCount(features: features))
    }

    /// Writes the gradient of the objective, penalty included, to `gradient`, which must have as many elements as the
    /// model has parameters. All workers of `team` take part.
    package func gradient(
        of model: SharedParameters, team: WorkerTeam, into gradient: inout [Double]
    ) throws(InputError) {
        precondition(data.featureCount <= features, "\(data.featureCount) features, the model has \(features)")
        precondition(gradient.count == model.count, "\(gradient.count) coordinates for \(model.count)")
        guard model.count > 0 else { return }
        try layOutGradient()
        gradientPass(model, team: team)
        let rowWeight = 1 / Double(max(1, data.rowCount))
        let slices = slices
        let features = features
        let l2 = objective.l2
        let partial = unsafe SendablePointer(gradients.pointer)
        unsafe gradient.withUnsafeMutableBufferPointer { gradient in
            let gradient = unsafe SendablePointer(gradient.baseAddress!)
            team.forEachBlock(of: model.count, length: Blocks.usualLength / 4 / slices) { coordinates in
                // Each coordinate is summed in the order of the slices.
                for j in coordinates {
                    var sum = 0.0
                    for slice in 0..<slices { unsafe sum += partial.pointer[slice * model.count + j] }
                    unsafe gradient.pointer[j] = sum * rowWeight + (j < features ? l2 * Double(model[j]) : 0)
                }
            }
        }
    }

    /// Returns the penalty of a model, (l2 / 2) norm(w)^2.
    package func penalty(_ model: SharedParameters) -> Double {
        guard objective.l2 > 0 else { return 0 }
        let weights = unsafe model.floats
        let sum = Blocks.sum(of: features) { block in
            block.reduce(0.0) { unsafe $0 + Double(weights[$1]) * Double(weights[$1]) }
        }
        return objective.l2 / 2 * sum
    }

    /// The prediction for each row from the last evaluation.
    package var predictions: [Float] {
        unsafe Blocks.copy(of: UnsafeBufferPointer(start: scores.pointer, count: data.rowCount))
    }

    /// The sums over one part of the rows.
    private struct Sums: BitwiseCopyable {
        var loss: Double
        var right: Int
    }

    /// Fills `scores` and `sums` for the rows of each part. `model` is nil if all its parameters are zero, because then
    /// all scores are zero too.
    private func pass(_ model: SharedParameters?, _ ranges: [Range<Int>], team: WorkerTeam) {
        let rows = unsafe data.rows
        let features = features
        let hasIntercept = objective.intercept
        let loss = objective.loss
        let scores = unsafe SendablePointer(scores.pointer)
        let sums = unsafe SendablePointer(sums.pointer)
        let length = max(1, data.blockRows / 4 / max(1, ranges[0].count))
        team.forEachBlock(of: ranges.count, length: length) { parts in
            for part in parts {
                let range = ranges[part]
                if let model {
                    unsafe linearScores(
                        rows, range, weights: model.pointer, features: features,
                        intercept: hasIntercept ? model[features] : 0, into: scores.pointer)
                } else {
                    unsafe (scores.pointer + range.lowerBound).update(repeating: 0, count: range.count)
                }
                let partScores = unsafe UnsafePointer(scores.pointer + range.lowerBound)
                let labels = unsafe rows.labels + range.lowerBound
                let sum =
                    switch loss {
                    case .logistic: unsafe LogisticLoss.sum(partScores, targets: labels, count: range.count)
                    case .hinge: unsafe HingeLoss.sum(partScores, targets: labels, count: range.count)
                    case .squared: unsafe SquaredLoss.sum(partScores, targets: labels, count: range.count)
                    }
                var right = 0
                for i in 0..<range.count { unsafe right += (partScores[i] > 0) == (labels[i] > 0) ? 1 : 0 }
                unsafe sums.pointer[part] = Sums(loss: sum, right: right)
            }
        }
    }

    /// Fills `gradients` with the sums of each slice.
    private func gradientPass(_ model: SharedParameters, team: WorkerTeam) {
        let rows = unsafe data.rows
        let rowCount = data.rowCount
        let slices = slices
        let features = features
        let hasIntercept = objective.intercept
        let loss = objective.loss
        let gradients = unsafe SendablePointer(gradients.pointer)
        team.forEachBlock(of: slices, length: rowCount > data.blockRows ? 1 : slices) { taskSlices in
            for slice in taskSlices {
                let range = rowCount * slice / slices..<rowCount * (slice + 1) / slices
                let gradient = unsafe gradients.pointer + slice * model.count
                switch loss {
                case .logistic: add(LogisticLoss.self)
                case .hinge: add(HingeLoss.self)
                case .squared: add(SquaredLoss.self)
                }
                func add<L: Loss>(_: L.Type) {
                    unsafe addGradients(
                        L.self, rows: rows, range: range, model: model, features: features, hasIntercept: hasIntercept,
                        to: gradient)
                }
            }
        }
    }

    /// Computes the metrics from the scores of the last pass.
    private func figures(_ ranges: [Range<Int>], withAUC: Bool) -> Evaluation {
        let count = ranges.reduce(0) { $0 + $1.count }
        let isSample = count < data.rowCount
        var total = Sums(loss: 0, right: 0)
        for part in 0..<parts {
            let sums = unsafe sums.pointer[part]
            total.loss += sums.loss
            total.right += sums.right
        }
        var result = Evaluation(loss: total.loss / Double(max(1, count)))
        if isSample { result.sampledRows = count }
        if objective.loss.isClassification {
            result.accuracy = Double(total.right) / Double(max(1, count))
            if withAUC {
                let scores = unsafe scores.pointer
                let labels = unsafe data.rows.labels
                result.auc = areaUnderROC(parts: ranges) { unsafe RankKey(score: scores[$0], label: labels[$0]) }
            }
        } else {
            let squares = isSample ? targetSquares(ranges) : targetSumOfSquares
            if squares > 0 { result.r2 = 1 - 2 * total.loss / squares }
        }
        return result
    }

    /// The sum of squared differences between the targets of these rows and their mean.
    private func targetSquares(_ ranges: [Range<Int>]) -> Double {
        let targets = unsafe data.rows.labels
        let count = max(1, ranges.reduce(0) { $0 + $1.count })
        @inline(__always) func sum(_ term: (Double) -> Double) -> Double {
            Blocks.sum(of: ranges.count, length: max(1, Blocks.usualLength * ranges.count / count)) { parts in
                ranges[parts].reduce(0.0) { sum, rows in rows.reduce(sum) { unsafe $0 + term(Double(targets[$1])) } }
            }
        }
        let mean = sum { $0 } / Double(count)
        return sum { ($0 - mean) * ($0 - mean) }
    }
}

/// A pointer that threads may share. The caller must make sure that each rank accesses only its own slices.
@unsafe package struct SendablePointer<Pointee>: @unchecked Sendable {
    // Sendable: slices of different ranks are disjoint, and the coordinator reads only when the team has finished.
    package let pointer: UnsafeMutablePointer<Pointee>
    package init(_ pointer: UnsafeMutablePointer<Pointee>) { unsafe self.pointer = pointer }
}

/// Writes the score of row r of `range` to `scores[r]`. Features that the weights lack count as 0.
package func linearScores(
    _ rows: CSRRows, _ range: Range<Int>, weights: ParameterPointer, features: Int, intercept: Float,
    into scores: UnsafeMutablePointer<Float>
) {
    let prefetches = CoreCache.isExceeded(byParameters: features)
    for row in range {
        if prefetches, row + weightPrefetchRows < range.upperBound {
            let later = unsafe rows.rowOffsets + row + weightPrefetchRows
            unsafe prefetchWeights(weights, rows.indices + later[0], later[1] - later[0])
        }
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row + 1] - start
        let sum = unsafe sparseDotInDouble(
            weights, dimension: features, rows.indices + start, rows.values + start, count)
        unsafe scores[row] = Float(Double(intercept) + sum)
    }
}

/// Overwrites `gradient` with the sum of the gradients of the rows in `range`.
private func addGradients<L: Loss>(
    _: L.Type, rows: CSRRows, range: Range<Int>, model: SharedParameters, features: Int, hasIntercept: Bool,
    to gradient: UnsafeMutablePointer<Double>
) {
    unsafe gradient.update(repeating: 0, count: model.count)
    let intercept = hasIntercept ? Double(model[features]) : 0
    for row in range {
        let start = unsafe rows.rowOffsets[row]
        let count = unsafe rows.rowOffsets[row + 1] - start
        let indices = unsafe rows.indices + start
        let values = unsafe rows.values + start
        let z = unsafe intercept + sparseDotInDouble(model.pointer, dimension: features, indices, values, count)
        let derivative = unsafe L.derivative(z, Double(rows.labels[row]))
        unsafe sparseAccumulate(gradient, indices, values, count, scale: derivative)
        if hasIntercept { unsafe gradient[features] += derivative }
    }
}

extension LinearEvaluator {
    /// The smallest number of features whose gradients are summed at once.
    private static let windowFeatures = 1 << 21
    /// The number of ranges into which a window's features are divided among the workers.
    private static let rangesPerWindow = 16

    /// Returns the squared norm of the gradient of the objective at `model`, penalty included, in double precision.
    ///
    /// To save memory, the features are processed in at most four ranges, called windows. A window takes 16 MiB, or two
    /// bytes per feature of the model if that is more. Every coordinate is summed in the order of the rows, so the same
    /// model gives the same bits with any number of workers.
    package func gradientNormSquared(of model: SharedParameters, team: WorkerTeam) throws(InputError) -> Double {
        precondition(data.featureCount <= features, "\(data.featureCount) features, the model has \(features)")
        let derivatives = try PageBuffer<Double>(count: data.rowCount)
        switch objective.loss {
        case .logistic: fill(LogisticLoss.self)
        case .hinge: fill(HingeLoss.self)
        case .squared: fill(SquaredLoss.self)
        }
        func fill<L: Loss>(_: L.Type) {
            unsafe fillDerivatives(L.self, at: model, team: team, into: SendablePointer(derivatives.pointer))
        }
        let window = max(1, max(min(features, Self.windowFeatures), (features + 3) / 4))
        let sums = try PageBuffer<Double>(count: window)
        let rowWeight = 1 / Double(max(1, data.rowCount))
        var squares = 0.0
        for start in stride(from: 0, to: features, by: window) {
            let range = start..<min(start + window, features)
            unsafe sumGradients(
                of: range, SendablePointer(derivatives.pointer), team: team, into: SendablePointer(sums.pointer))
            let summed = unsafe sums.pointer
            let weights = unsafe model.floats
            let l2 = objective.l2
            squares += Blocks.sum(of: range.count) { block in
                block.reduce(0.0) { squares, j in
                    let g = unsafe summed[j] * rowWeight + l2 * Double(weights[start + j])
                    return squares + g * g
                }
            }
        }
        if objective.intercept {
            let sum = Blocks.sum(of: data.rowCount) { rows in rows.reduce(0.0) { unsafe $0 + derivatives.pointer[$1] } }
            squares += sum * rowWeight * (sum * rowWeight)
        }
        return squares
    }

    /// Bytes of memory that `gradientNormSquared` needs.
    package static func gradientNormBytes(rowCount: Int, features: Int) -> Int {
        let window = max(min(features, windowFeatures), (features + 3) / 4)
        return PageBuffer<Double>.byteCount(of: rowCount) + PageBuffer<Double>.byteCount(of: window)
    }

    private func fillDerivatives<L: Loss>(
        _: L.Type, at model: SharedParameters, team: WorkerTeam, into derivatives: SendablePointer<Double>
    ) {
        let rows = unsafe data.rows
        let rowCount = data.rowCount
        let features = features
        let hasIntercept = objective.intercept
        team.forEachBlock(of: rowCount, length: max(1, data.blockRows / 4)) { block in
            let intercept = hasIntercept ? Double(model[features]) : 0
            for row in block {
                let start = unsafe rows.rowOffsets[row]
                let count = unsafe rows.rowOffsets[row + 1] - start
                let z =
                    unsafe intercept
                    + sparseDotInDouble(
                        model.pointer, dimension: features, rows.indices + start, rows.values + start, count)
                unsafe derivatives.pointer[row] = L.derivative(z, Double(rows.labels[row]))
            }
        }
    }

    /// For each feature j of a window, sets sums[j - start] to the sum over all rows of (the row's derivative) * (its
    /// value of j).
    private func sumGradients(
        of window: Range<Int>, _ derivatives: SendablePointer<Double>, team: WorkerTeam,
        into sums: SendablePointer<Double>
    ) {
        let rows = unsafe data.rows
        let rowCount = data.rowCount
        let featureRanges = Self.rangesPerWindow
        team.forEachBlock(of: featureRanges, length: rowCount > data.blockRows ? 1 : featureRanges) { taskRanges in
            for featureRange in taskRanges {
                let lower = window.lowerBound + window.count * featureRange / featureRanges
                let upper = window.lowerBound + window.count * (featureRange + 1) / featureRanges
                unsafe (sums.pointer + (lower - window.lowerBound)).update(repeating: 0, count: upper - lower)
                for row in 0..<rowCount {
                    let derivative = unsafe derivatives.pointer[row]
                    if derivative == 0 { continue }
                    let end = unsafe rows.rowOffsets[row + 1]
                    var k = unsafe rows.firstNonzero(from: lower, in: rows.rowOffsets[row]..<end)
                    while k < end, unsafe Int(rows.indices[k]) < upper {
                        unsafe sums.pointer[Int(rows.indices[k]) - window.lowerBound].addProduct(
                            derivative, Double(rows.values[k]))
                        k += 1
                    }
                }
            }
        }
    }
}
