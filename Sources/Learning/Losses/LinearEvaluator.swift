package import DataRows
package import Kernels
package import Platform

/// Computes the loss, accuracy, AUC or R2, and the full gradient of a linear model on one data set.
///
/// The rows are divided into parts for the loss, and separately into slices for the gradient. Neither depends on the
/// number of workers, and partial sums are added in order. So a model gives the same bits with any number of workers.
package final class LinearEvaluator {
    /// The largest size of all partial gradients together, in bytes.
    private static let gradientBudgetBytes = 16 << 20
    /// The smallest number of rows whose losses are summed together.
    private static let rowsPerSum = 1_024

    package let data: SparseDataset
    let objective: LinearObjective
    /// The model's number of features. If a row has further features, they count as 0.
    package let features: Int
    /// The number of slices of the rows. Each has its own partial gradient.
    private let sliceCount: Int
    /// The number of parts of the rows. Each has its own element of `sums`.
    private let partCount: Int
    private var sums: PageBuffer<Sums>
    private var scores: PageBuffer<Float>
    /// The partial gradients, slice after slice. Empty until `layOutGradient`.
    private var gradients: PageBuffer<Double>
    /// The total sum of squares of the targets, for R2.
    private lazy var targetSumOfSquares = targetSquares(rowsOfParts)

    private static func slicesInBudget(parameters: Int) -> Int {
        let bytesPerSlice = MemoryLayout<Double>.stride * max(1, parameters)
        return max(1, min(16, gradientBudgetBytes / bytesPerSlice))
    }

    /// Evaluates on rows with targets, which are -1 and +1 for classification. `features` is the model's number of
    /// features. To compute gradients, it must be at least the number of features in the data.
    package init(data: SparseDataset, objective: LinearObjective, features: Int) throws(InputError) {
        self.data = data
        self.objective = objective
        self.features = features
        sliceCount = Self.slicesInBudget(parameters: objective.parameterCount(features: features))
        partCount = max(1, min(256, data.rowCount / Self.rowsPerSum))
        sums = try PageBuffer(count: partCount)
        scores = try PageBuffer(count: data.rowCount)
        gradients = try PageBuffer(count: 0)
        // The AUC sorts a key of 8 bytes for each row. Count half as much again, because their array grows.
        try MemoryCount.add(12, times: data.rowCount)
    }

    /// Returns the metrics of `model` on all rows or on a sample of them, AUC only if requested.
    ///
    /// The workers of `team` share the rows. If there are more cores than workers, spare threads may do so instead.
    package func evaluate(
        _ model: SharedParameters, team: WorkerTeam, withAUC: Bool = true, onSample: Bool = false
    ) -> Evaluation {
        let rows = onSample ? rowsOfParts.map(SampledRows.head) : rowsOfParts
        // Checking for a model of zeros reads all of it, so skip the check if the model is far larger than the data.
        let isZero = model.count <= 16 * data.nonzeroCount && model.isZero
        scorePass(isZero ? nil : model, rows, team: team)
        return metrics(rows, withAUC: withAUC)
    }

    private var rowsOfParts: [Range<Int>] {
        (0..<partCount).map { data.rowCount * $0 / partCount..<data.rowCount * ($0 + 1) / partCount }
    }

    /// Allocates the buffers for `gradient` in advance, without touching their pages. Calling this is optional:
    /// `gradient` allocates them on demand.
    package func layOutGradient() throws(InputError) {
        try gradients.resize(to: sliceCount * objective.parameterCount(features: features))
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
        let sliceCount = sliceCount
        let features = features
        let l2 = objective.l2
        let partial = unsafe SendablePointer(gradients.pointer)
        unsafe gradient.withUnsafeMutableBufferPointer { gradient in
            let gradient = unsafe SendablePointer(gradient.baseAddress!)
            team.forEachBlock(of: model.count, length: Blocks.usualLength / 4 / sliceCount) { coordinates in
                // Each coordinate is summed in the order of the slices.
                for j in coordinates {
                    var sum = 0.0
                    for slice in 0..<sliceCount { unsafe sum += partial.pointer[slice * model.count + j] }
                    let isPenalised = j < features
                    unsafe gradient.pointer[j] = sum * rowWeight + (isPenalised ? l2 * Double(model[j]) : 0)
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
        /// The number of rows whose score has the sign of their label.
        var correct: Int
    }

    /// Fills `scores` and `sums` for the rows of each part. `model` is nil if all its parameters are zero, because then
    /// all scores are zero too.
    private func scorePass(_ model: SharedParameters?, _ ranges: [Range<Int>], team: WorkerTeam) {
        let rows = unsafe data.rows
        let features = features
        let hasIntercept = objective.intercept
        let loss = objective.loss
        let scores = unsafe SendablePointer(scores.pointer)
        let sums = unsafe SendablePointer(sums.pointer)
        let partsPerTask = max(1, data.blockRows / 4 / max(1, ranges[0].count))
        team.forEachBlock(of: ranges.count, length: partsPerTask) { parts in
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
                var correct = 0
                for i in 0..<range.count { unsafe correct += (partScores[i] > 0) == (labels[i] > 0) ? 1 : 0 }
                unsafe sums.pointer[part] = Sums(loss: sum, correct: correct)
            }
        }
    }

    /// Fills `gradients` with the sums of each slice.
    private func gradientPass(_ model: SharedParameters, team: WorkerTeam) {
        let rows = unsafe data.rows
        let rowCount = data.rowCount
        let sliceCount = sliceCount
        let features = features
        let hasIntercept = objective.intercept
        let loss = objective.loss
        let gradients = unsafe SendablePointer(gradients.pointer)
        // `blockRows` is the number of rows that are worth a task, so smaller data runs as one task.
        let slicesPerTask = rowCount > data.blockRows ? 1 : sliceCount
        team.forEachBlock(of: sliceCount, length: slicesPerTask) { taskSlices in
            for slice in taskSlices {
                let range = rowCount * slice / sliceCount..<rowCount * (slice + 1) / sliceCount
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

    /// Computes the metrics from the scores of the last `scorePass`.
    private func metrics(_ ranges: [Range<Int>], withAUC: Bool) -> Evaluation {
        let count = ranges.reduce(0) { $0 + $1.count }
        let isSample = count < data.rowCount
        var total = Sums(loss: 0, correct: 0)
        for part in 0..<partCount {
            let sums = unsafe sums.pointer[part]
            total.loss += sums.loss
            total.correct += sums.correct
        }
        var result = Evaluation(loss: total.loss / Double(max(1, count)))
        if isSample { result.sampledRows = count }
        if objective.loss.isClassification {
            result.accuracy = Double(total.correct) / Double(max(1, count))
            if withAUC {
                let scores = unsafe scores.pointer
                let labels = unsafe data.rows.labels
                result.auc = areaUnderROC(parts: ranges) { unsafe RankKey(score: scores[$0], label: labels[$0]) }
            }
        } else {
            let squares = isSample ? targetSquares(ranges) : targetSumOfSquares
            // R2 = 1 - (sum of squared errors) / squares. The loss of a row is half its squared error.
            if squares > 0 { result.r2 = 1 - 2 * total.loss / squares }
        }
        return result
    }

    /// The sum of squared differences between the targets of these rows and their mean.
    private func targetSquares(_ ranges: [Range<Int>]) -> Double {
        let targets = unsafe data.rows.labels
        let count = max(1, ranges.reduce(0) { $0 + $1.count })
        let partsPerTask = max(1, Blocks.usualLength * ranges.count / count)
        @inline(__always) func sum(_ term: (Double) -> Double) -> Double {
            Blocks.sum(of: ranges.count, length: partsPerTask) { parts in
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
            let laterOffsets = unsafe rows.rowOffsets + row + weightPrefetchRows
            unsafe prefetchWeights(weights, rows.indices + laterOffsets[0], laterOffsets[1] - laterOffsets[0])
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

    /// The number of features in a window: all of a small model, and at least a quarter of a large one.
    private static func windowLength(features: Int) -> Int { max(min(features, windowFeatures), (features + 3) / 4) }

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
        let windowLength = max(1, Self.windowLength(features: features))
        let sums = try PageBuffer<Double>(count: windowLength)
        let rowWeight = 1 / Double(max(1, data.rowCount))
        var squares = 0.0
        for start in stride(from: 0, to: features, by: windowLength) {
            let window = start..<min(start + windowLength, features)
            unsafe sumGradients(
                of: window, SendablePointer(derivatives.pointer), team: team, into: SendablePointer(sums.pointer))
            let summed = unsafe sums.pointer
            let weights = unsafe model.floats
            let l2 = objective.l2
            squares += Blocks.sum(of: window.count) { block in
                block.reduce(0.0) { squares, j in
                    let g = unsafe summed[j] * rowWeight + l2 * Double(weights[start + j])
                    return squares + g * g
                }
            }
        }
        if objective.intercept {
            let sum = Blocks.sum(of: data.rowCount) { rows in rows.reduce(0.0) { unsafe $0 + derivatives.pointer[$1] } }
            let interceptGradient = sum * rowWeight
            squares += interceptGradient * interceptGradient
        }
        return squares
    }

    /// Bytes of memory that `gradientNormSquared` needs.
    package static func gradientNormBytes(rowCount: Int, features: Int) -> Int {
        let window = windowLength(features: features)
        return PageBuffer<Double>.byteCount(of: rowCount) + PageBuffer<Double>.byteCount(of: window)
    }

    /// Writes the derivative of each row's loss with respect to its score.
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

    /// For each feature j of a window, sets sums[j - window.lowerBound] to the sum over all rows of (the row's
    /// derivative) * (its value of j).
    private func sumGradients(
        of window: Range<Int>, _ derivatives: SendablePointer<Double>, team: WorkerTeam,
        into sums: SendablePointer<Double>
    ) {
        let rows = unsafe data.rows
        let rowCount = data.rowCount
        let rangeCount = Self.rangesPerWindow
        let rangesPerTask = rowCount > data.blockRows ? 1 : rangeCount
        team.forEachBlock(of: rangeCount, length: rangesPerTask) { taskRanges in
            for featureRange in taskRanges {
                let lower = window.lowerBound + window.count * featureRange / rangeCount
                let upper = window.lowerBound + window.count * (featureRange + 1) / rangeCount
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
