// Defines the problem of fitting linear models to sparse rows, and its steps in shared memory. All workers share one
// instance of the problem. Each worker has its own step.

package import DataRows
internal import Kernels
public import Losses
internal import Measurement
package import Platform
internal import Synchronization

/// A linear model on sparse rows. Its gradients contain all coordinates, most of them zero.
package final class LinearProblem: MinibatchProblem {
    package let objective: LinearObjective
    let train: SparseDataset
    let test: SparseDataset?
    let steepestRow = SteepestRow()
    private let cachedPenalty = Locked<SparsePenalty?>(nil)
    /// Caches `largestCurvature`, whose result is itself optional.
    private let sampledCurvature = Locked<Double??>(nil)

    /// The labels must suit the objective: -1 and +1 for classification.
    package init(objective: LinearObjective, train: SparseDataset, test: SparseDataset? = nil) {
        self.objective = objective
        self.train = train
        self.test = test
    }

    package var parameterCount: Int { objective.parameterCount(features: train.featureCount) }
    package var rowCount: Int { train.rowCount }
    package var startsAtZero: Bool { true }
    package var dataChecksum: UInt64 { train.checksum }
    package var hasSparseGradients: Bool { objective.l2 == 0 }
    package var hasHessian: Bool { objective.loss != .hinge }

    /// 1 / (c mean norm(x)^2 + l2), where c bounds the second derivative of the loss: 1/4 for the logistic loss, and 1
    /// for the others. This is at most 1/L, since L of the mean loss is at most c times the mean squared norm of a row.
    package var automaticStepSize: Double { 1 / objective.curvature(meanRowNormSquared: meanRowNormSquared) }

    /// 1 / (4 (mean norm(x)^2 + l2)): a quarter of the step size that would fit an average row exactly.
    package var automaticRowStepSize: Double { 1 / (4 * (meanRowNormSquared + objective.l2)) }

    /// Never 0, because the step sizes divide by it.
    private var meanRowNormSquared: Double {
        max(train.meanRowNormSquared(intercept: objective.intercept), 1e-30)
    }

    /// Estimates the largest change of a parameter in the first step, at step size 1. The estimate is the largest
    /// derivative of the loss at a prediction of 0, times the largest feature value. Both come from a sample of about
    /// 1,024 rows.
    var largestFirstStep: Float {
        let rows = unsafe train.rows
        let stride = max(1, rowCount / 1_024)
        var derivative: Float = 0
        var value: Float = objective.intercept ? 1 : 0
        for row in Swift.stride(from: 0, to: rowCount, by: stride) {
            derivative = unsafe max(derivative, abs(objective.loss.derivative(0, rows.labels[row])))
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                value = unsafe max(value, abs(rows.values[k]))
            }
        }
        return derivative * value
    }

    /// How the L2 penalty is divided among single-row steps. Computed on first use; nil without a penalty.
    func rowPenalty() throws(InputError) -> SparsePenalty? {
        guard objective.l2 > 0 else { return nil }
        if let penalty = cachedPenalty.withLock({ $0 }) { return penalty }
        let penalty = try SparsePenalty(train)
        cachedPenalty.withLock { $0 = penalty }
        return penalty
    }

    package func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try LinearGradients(self, batchSize: batchSize)
    }

    package func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        func makeLinearEvaluator(_ data: SparseDataset) throws(InputError) -> LinearEvaluator {
            try LinearEvaluator(data: data, objective: objective, features: train.featureCount)
        }
        func evaluate(_ evaluator: LinearEvaluator) -> DatasetEvaluator.Evaluate {
            { x, figures in
                SharedParameters.reading(x) {
                    evaluator.evaluate(
                        $0, team: team, withAUC: figures.contains(.auc), onSample: figures.contains(.sample))
                }
            }
        }
        let onTrain = try makeLinearEvaluator(train)
        return DatasetEvaluator(
            train: evaluate(onTrain), test: try test.map(makeLinearEvaluator).map(evaluate),
            gradient: { x, sum throws(InputError) in
                try SharedParameters.reading(x) { x throws(InputError) in
                    try onTrain.gradient(of: x, team: team, into: &sum)
                }
            },
            layOutGradient: { () throws(InputError) in try onTrain.layOutGradient() },
            penalty: { SharedParameters.reading($0, onTrain.penalty) },
            norm: (
                layOut: { () throws(InputError) in
                    try MemoryCount.add(
                        LinearEvaluator.gradientNormBytes(rowCount: onTrain.data.rowCount, features: onTrain.features))
                },
                compute: { x throws(InputError) in
                    try SharedParameters.reading(x) { x throws(InputError) in
                        try onTrain.gradientNormSquared(of: x, team: team)
                    }
                }
            ))
    }

    package func place(_ ranges: NodeRanges) { train.place(ranges) }

    package var shuffledBytes: Int? { train.byteCount }

    package func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem {
        LinearProblem(objective: objective, train: try train.shuffled(seed: seed, team: team), test: test)
    }

    package func values(ofColumn column: String?) throws(InputError) -> [Float] { try train.values(ofColumn: column) }

    package var summary: ProblemSummary {
        ProblemSummary(
            objective: objective.loss.rawValue, l2: objective.l2, intercept: objective.intercept,
            train: train.recordSummary, test: test?.recordSummary)
    }
}

extension LinearProblem: InPlaceProblem {
    var outputCount: Int { 1 }
    var parametersPerRow: Double { Double(train.nonzeroCount) / Double(max(1, rowCount)) }
    /// The bound c of `automaticStepSize`.
    private var lossCurvature: Float { objective.loss == .logistic ? 0.25 : 1 }

    var sparseFeatures: (any SparseFeatures)? {
        unsafe LinearFeatures(
            data: train, outputs: 1, hasIntercept: objective.intercept, curvature: lossCurvature,
            penaltyCurvature: Float(objective.l2), penalty: { () throws(InputError) in try self.rowPenalty() },
            step: { [objective] worker, rows, features, model, penalty in
                unsafe .linear(
                    LinearStep(
                        objective: objective, features: features, rows: rows, model: model, penaltyWeights: penalty,
                        dither: worker.dither.pointer
                    ).prefetching(for: worker))
            })
    }

    /// The result is cached, because every check of a run needs it.
    func largestCurvature() throws(InputError) -> Double? {
        try sampledCurvature.once { () throws(InputError) in try capabilities.linearRows?.largestCurvature() }
    }

    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        let penalty = try rowPenalty().map {
            SpreadPenalty(l2: Float(objective.l2), shares: $0, stepSize: Float(automaticRowStepSize))
        }
        return try MergePeriod(
            train, intercept: objective.intercept, curvature: lossCurvature,
            penalty: penalty, replicas: replicas, rows: rows)
    }

    func makeSteps(spreadsPenalty: Bool) throws(InputError) -> StepMaker {
        let penalty = spreadsPenalty ? try rowPenalty() : nil
        return { worker, parameters in
            unsafe .linear(self.step(on: parameters, penalty, dither: worker.dither.pointer).prefetching(for: worker))
        }
    }

    /// For each row, its derivative and the target that `LinearBatch` stores.
    func scratchCount(rows: Int) -> Int { 2 * rows }

    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)? {
        let shape = TableShape(
            rows: train, width: 1, denseCount: objective.intercept ? 1 : 0, penalty: try rowPenalty())
        if setup.worker.isAlone && objective.l2 == 0 { return LinearBatch(self, setup) }
        guard shape.isWorthGathering(for: setup.worker) else { return nil }
        return try unsafe GatheredBatch(shape, setup) { model in
            let step = unsafe LinearStep(
                objective: objective, features: model.features, rows: model.rows, model: model.parameters,
                penaltyWeights: model.penaltyWeights, dither: setup.worker.dither.pointer)
            return unsafe MinibatchLoops(step, of: setup.worker)
        }
    }

    /// Creates a step on `parameters`. It is valid while the parameters, the problem and the penalty exist. `dither` is
    /// the worker's random state for rounding the penalty.
    func step(
        on parameters: SharedParameters, _ penalty: SparsePenalty?, dither: UnsafeMutablePointer<UInt64>
    ) -> LinearStep {
        unsafe LinearStep(
            objective: objective, features: train.featureCount, rows: train.rows, model: parameters.pointer,
            penaltyWeights: penalty?.weights.pointer, dither: dither)
    }
}

/// The only output of a linear model is its prediction.
extension LinearStep: @unsafe RowStep, @unsafe SharedRowStep {
    @inline(__always) var outputCount: Int { 1 }

    @inline(__always) func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        unsafe outputs.pointee = prediction(row)
    }

    @inline(__always) func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        let derivative = unsafe loss.derivative(outputs.pointee, target(row))
        unsafe outputs.pointee = derivative
        return derivative.isFinite
    }

    @inline(__always) func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe apply(row, derivative: derivatives.pointee, stepSize: stepSize)
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let scale = unsafe -stepSize * derivatives.pointee
        for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row &+ 1] {
            let j = unsafe Int(rows.indices[k])
            let value = unsafe rows.values[k]
            if let weights = unsafe penaltyWeights, let dither = unsafe dither {
                unsafe addDecayingAtomically(
                    scale * value, decay: stepSize * l2 * weights[j], to: model + j, dither: dither)
            } else {
                unsafe addProductAtomically(scale, value, to: model + j)
            }
        }
        // The index is negative if the model has no intercept.
        if unsafe interceptIndex >= 0 { unsafe addProductAtomically(scale, 1, to: model + interceptIndex) }
    }

    @inline(__always) func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        let start = unsafe rows.rowOffsets[row]
        let indices = unsafe rows.indices + start
        let count = unsafe rows.rowOffsets[row &+ 1] &- start
        if let weights = unsafe penaltyWeights, let dither = unsafe dither {
            unsafe sparseAddDecaying(
                model, indices, ones, count, scale: countedWrite, decay: 0, weights: weights, dither: dither)
        } else {
            unsafe sparseAdd(model, indices, ones, count, scale: countedWrite)
        }
        if unsafe interceptIndex >= 0 { unsafe addProduct(countedWrite, 1, to: model + interceptIndex) }
        return unsafe coordinateCount(row)
    }

    func shrink(by share: Float) { unsafe Kernels.shrink(model, by: share, count: features) }

    @inline(__always) func prefetchHeader(of row: Int) { unsafe rows.prefetchHeader(of: row) }

    @inline(__always) func prefetch(_ range: Range<Int>) { unsafe rows.prefetch(range) }

    @inline(__always) var prefetchesByRow: Bool { unsafe weightPrefetch.isByRow }

    @inline(__always) func prefetchWeights(of row: Int) {
        let start = unsafe rows.rowOffsets[row]
        unsafe prefetchWeights(nonzeros: start, count: rows.rowOffsets[row &+ 1] &- start)
    }

    /// This step with the prefetching that suits the size of the model and the row order of `worker`.
    fileprivate func prefetching(for worker: SharedWorker) -> LinearStep {
        var step = unsafe self
        unsafe step.weightPrefetch = worker.weightPrefetch(rows, features: features)
        return unsafe step
    }
}

extension CSRRows {
    @inline(__always) func prefetchHeader(of row: Int) {
        unsafe prefetchForReading(rowOffsets + row)
        unsafe prefetchForReading(labels + row)
    }

    @inline(__always) func prefetch(_ range: Range<Int>) {
        let begin = unsafe rowOffsets[range.lowerBound]
        let count = unsafe rowOffsets[range.upperBound] &- begin
        unsafe prefetchRow(indices + begin, values + begin, count)
        unsafe prefetchForReading(labels + range.lowerBound)
    }
}

/// Computes one worker's gradients of a `LinearProblem` as dense vectors.
private final class LinearGradients: MinibatchGradients {
    /// Minibatches with more rows than this are summed in double precision.
    static let mostRowsInFloat = 1_024

    private let problem: LinearProblem
    /// Copied from the data, so that gradients do not touch the data's reference count, for which all workers would
    /// contend.
    private let features: Int
    /// One double-precision sum per parameter for large minibatches; otherwise empty.
    private let totals: PageBuffer<Double>

    init(_ problem: LinearProblem, batchSize: Int) throws(InputError) {
        self.problem = problem
        features = problem.train.featureCount
        totals = try PageBuffer(count: batchSize > Self.mostRowsInFloat ? problem.parameterCount : 0, hugePages: true)
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        let objective = problem.objective
        return unsafe parameters.withUnsafeBufferPointer { parameters in
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                var isFinite = true
                let sumsInDouble = totals.count > 0
                if sumsInDouble {
                    unsafe totals.pointer.update(repeating: 0, count: totals.count)
                    let step = unsafe problem.step(on: parameterPointer(parameters.baseAddress!))
                    for i in chosen.indices {
                        let row = chosen[i]
                        let derivative = unsafe objective.loss.derivative(step.prediction(row), step.target(row))
                        isFinite = isFinite && derivative.isFinite
                        unsafe step.accumulate(row, derivative: Double(derivative), into: totals.pointer)
                    }
                    let share = 1 / Double(chosen.count)
                    for j in 0..<totals.count { unsafe gradient[j] = Float(share * totals.pointer[j]) }
                } else {
                    unsafe gradient.update(repeating: 0)
                    isFinite = unsafe chosen.withUnsafeBufferPointer {
                        unsafe problem.addGradient(of: $0, at: parameters.baseAddress!, to: gradient.baseAddress!, nil)
                    }
                }
                if objective.l2 > 0 {
                    unsafe addScaled(
                        into: gradient.baseAddress!, parameters.baseAddress!, scale: Float(objective.l2),
                        count: features)
                }
                withExtendedLifetime(self) {}
                return isFinite
            }
        }
    }
}

extension SparseDataset {
    /// Throws unless all labels are -1 or +1. If `classes` is set, `binary` has already mapped the labels to these.
    func requireSigns() throws(InputError) {
        guard classes == nil, let row = (0..<rowCount).first(where: { unsafe abs(rows.labels[$0]) != 1 }) else {
            return
        }
        throw InputError(
            at: "\(name), row \(row)", found: unsafe "the label \(rows.labels[row])",
            expected: "-1 or +1 for a classifier; SparseDataset.binary maps other labels")
    }

    /// The values of a column in all rows. `column` is the number of a feature in the file, counted from 1. Nil stands
    /// for the labels.
    ///
    /// `column` can also be a range of features, such as `12-27`. A row's value is then the number of its first feature
    /// in that range, or 0 if it has none.
    package func values(ofColumn column: String?) throws(InputError) -> [Float] {
        let rows = unsafe self.rows
        guard let column else { return (0..<rowCount).map { unsafe rows.labels[$0] } }
        // A part that is no number becomes 0, which the guard refuses.
        let ends = column.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? 0 }
        let (low, high) = (ends[0], ends[ends.count - 1])
        guard ends.count <= 2, 1 <= low, low <= high, high <= featureCount else {
            throw InputError(
                at: .partition, found: "column \"\(column)\"",
                expected: "a feature from 1 to \(featureCount), or several such as 2-5")
        }
        let isSingleFeature = ends.count == 1
        let first = UInt32(low)
        let last = UInt32(high)
        return (0..<rowCount).map { row in
            let nonzeros = unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1]
            // A row's indices ascend, and are counted from 0.
            guard let k = nonzeros.first(where: { unsafe rows.indices[$0] + 1 >= first }),
                case let feature = unsafe rows.indices[k] + 1, feature <= last
            else { return 0 }
            return unsafe isSingleFeature ? rows.values[k] : Float(feature)
        }
    }
}
