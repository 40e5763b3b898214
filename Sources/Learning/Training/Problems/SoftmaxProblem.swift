// Defines the problem of softmax regression on sparse rows, and its steps in shared memory. All workers share one
// instance of the problem. Each worker has its own step.

package import DataRows
internal import Kernels
package import Losses
internal import Measurement
package import Platform
internal import Synchronization

/// Multiclass softmax regression on sparse rows. Its gradients contain all coordinates, most of them zero.
package final class SoftmaxProblem: MinibatchProblem {
    package let objective: SoftmaxObjective
    let train: SparseDataset
    let test: SparseDataset?
    /// Caches `largestCurvature`, whose result is itself optional.
    private let sampledCurvature = Locked<Double??>(nil)
    let penalty: SparsePenalty?

    /// Labels must be class indices: see `SparseDataset.classified`. `test` must have the same classes as `train`.
    package init(
        l2: Double = 0, intercept: Bool = true, train: SparseDataset, test: SparseDataset? = nil
    ) throws(InputError) {
        guard let labels = train.classLabels, test == nil || test?.classLabels == labels else {
            throw InputError(
                at: train.name, found: "labels that are not classes, or test rows with other classes",
                expected: "rows from SparseDataset.classified")
        }
        objective = SoftmaxObjective(classes: labels.count, l2: l2, intercept: intercept)
        self.train = train
        self.test = test
        penalty = l2 > 0 ? try SparsePenalty(train) : nil
    }

    package var parameterCount: Int { objective.parameterCount(features: train.featureCount) }
    package var parameterShapes: [[Int]] {
        [[train.featureCount, objective.classes]] + (objective.intercept ? [[objective.classes]] : [])
    }
    package var rowCount: Int { train.rowCount }
    package var startsAtZero: Bool { true }
    package var dataChecksum: UInt64 { train.checksum }
    package var hasSparseGradients: Bool { objective.l2 == 0 }

    /// 1 / (mean norm(x)^2 / 2 + l2), at most 1/L.
    package var automaticStepSize: Double { 1 / objective.curvature(meanRowNormSquared: meanRowNormSquared) }

    /// As for other losses on sparse rows: 1 / (4 (mean norm(x)^2 + l2)).
    package var automaticRowStepSize: Double { 1 / (4 * (meanRowNormSquared + objective.l2)) }

    /// Never 0, because the step sizes divide by it.
    private var meanRowNormSquared: Double {
        max(train.meanRowNormSquared(intercept: objective.intercept), 1e-30)
    }

    package func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        let l2 = Float(objective.l2)
        let weightCount = train.featureCount * objective.classes
        return try unsafe RowGradients(of: self) { x, gradient in
            unsafe addScaled(into: gradient, x, scale: l2, count: weightCount)
        }
    }

    package func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        func evaluator(_ data: SparseDataset) throws(InputError) -> SoftmaxEvaluator {
            try SoftmaxEvaluator(data: data, objective: objective, features: train.featureCount, team: team)
        }
        let objective = objective
        let features = train.featureCount
        let onTrain = try evaluator(train)
        let onTest: SoftmaxEvaluator? = if let test { try evaluator(test) } else { nil }
        return DatasetEvaluator(
            train: { onTrain.evaluate($0, figures: $1) },
            test: onTest.map { test in { test.evaluate($0, figures: $1) } },
            gradient: { x, sum throws(InputError) in try onTrain.gradient(at: x, into: &sum) },
            layOutGradient: { () throws(InputError) in try onTrain.layOutGradient() },
            penalty: { objective.penalty(at: $0, features: features) })
    }

    package func place(_ ranges: NodeRanges) { train.place(ranges) }

    package var shuffledBytes: Int? { train.byteCount }

    package func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem {
        try SoftmaxProblem(
            l2: objective.l2, intercept: objective.intercept, train: train.shuffled(seed: seed, team: team), test: test)
    }

    package func values(ofColumn column: String?) throws(InputError) -> [Float] { try train.values(ofColumn: column) }

    package var summary: ProblemSummary {
        ProblemSummary(
            objective: "softmax", l2: objective.l2, intercept: objective.intercept, train: train.recordSummary,
            test: test?.recordSummary)
    }

    /// The model with these parameters.
    package func model(_ parameters: [Float]) -> SoftmaxModel {
        SoftmaxModel(
            labels: train.classLabels ?? [], features: train.featureCount, intercept: objective.intercept,
            parameters: parameters)
    }
}

extension SoftmaxProblem: InPlaceProblem {
    var outputCount: Int { objective.classes }
    /// A feature has a parameter for each class, of which eight count as one.
    var parametersPerRow: Double {
        Double((objective.classes + 7) / 8 * train.nonzeroCount) / Double(max(1, rowCount))
    }

    var sparseFeatures: (any SparseFeatures)? {
        unsafe LinearFeatures(
            data: train, outputs: objective.classes, hasIntercept: objective.intercept,
            curvature: meanClassCurvature(classes: objective.classes), penaltyCurvature: Float(objective.l2),
            penalty: { [penalty] in penalty },
            step: { [objective] worker, rows, features, model, penalty in
                unsafe .softmax(
                    SoftmaxStep(
                        rows, features: features, objective, on: model, isShared: true, penalty: penalty,
                        dither: worker.dither.pointer
                    ).prefetching(for: worker))
            })
    }

    /// The result is cached, because every check of a run needs it.
    func largestCurvature() throws(InputError) -> Double? {
        try sampledCurvature.once { () throws(InputError) in try capabilities.linearRows?.largestCurvature() }
    }

    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        let spread = penalty.map {
            SpreadPenalty(l2: Float(objective.l2), shares: $0, stepSize: Float(automaticRowStepSize))
        }
        // The second derivative of the softmax loss is at most 1/2 in any direction.
        return try MergePeriod(
            train, outputs: objective.classes, intercept: objective.intercept, curvature: 0.5,
            perOutput: meanClassCurvature(classes: objective.classes), penalty: spread, replicas: replicas, rows: rows)
    }

    func makeSteps(spreadsPenalty: Bool) -> StepMaker {
        { worker, parameters in
            unsafe .softmax(
                SoftmaxStep(
                    self.train, self.objective, on: parameters.pointer, isShared: !worker.isAlone,
                    penalty: spreadsPenalty ? self.penalty?.weights.pointer : nil, dither: worker.dither.pointer
                ).prefetching(for: worker))
        }
    }

    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)? {
        let classes = objective.classes
        let shape = TableShape(
            rows: train, width: classes, denseCount: objective.intercept ? classes : 0, penalty: penalty)
        guard shape.isWorthGathering(for: setup.worker) else { return nil }
        return try unsafe GatheredBatch(shape, setup) { model in
            let step = unsafe SoftmaxStep(
                model.rows, features: model.features, objective, on: model.parameters, isShared: false,
                penalty: model.penaltyWeights, dither: setup.worker.dither.pointer)
            return MinibatchLoops(step, of: setup.worker)
        }
    }
}

/// An upper bound, (1 - 1/K) / K, on the mean of p (1 - p) over K classes. That term is the curvature of the loss along
/// the score of a class.
func meanClassCurvature(classes: Int) -> Float { (1 - 1 / Float(classes)) / Float(classes) }

/// The sparse step of softmax regression. Its outputs are the K scores.
@safe struct SoftmaxStep: SharedRowStep {
    private let rows: CSRRows
    private let model: ParameterPointer
    /// Whether other threads may write the model at the same time.
    private let isShared: Bool
    private let objective: SoftmaxObjective
    private let features: Int
    /// The penalty weight of each feature j: M / n_j, where n_j of the M rows have the feature. Nil if steps do not
    /// apply the penalty.
    private let penalty: UnsafePointer<Float>?
    /// The worker's random state for rounding the penalty.
    private let dither: UnsafeMutablePointer<UInt64>?
    private let classes: Int
    var weightPrefetch = WeightPrefetch()

    /// A step along rows of `data`. Both `data` and the model must stay alive.
    init(
        _ data: SparseDataset, _ objective: SoftmaxObjective, on model: ParameterPointer, isShared: Bool = false,
        penalty: UnsafePointer<Float>? = nil, dither: UnsafeMutablePointer<UInt64>? = nil
    ) {
        unsafe self.init(
            data.rows, features: data.featureCount, objective, on: model, isShared: isShared, penalty: penalty,
            dither: dither)
    }

    /// A step along `rows`, for a model that has its intercepts after the weights of `features` features.
    init(
        _ rows: CSRRows, features: Int, _ objective: SoftmaxObjective, on model: ParameterPointer, isShared: Bool,
        penalty: UnsafePointer<Float>?, dither: UnsafeMutablePointer<UInt64>?
    ) {
        unsafe self.rows = unsafe rows
        unsafe self.model = unsafe model
        self.isShared = isShared
        self.objective = objective
        self.features = features
        classes = objective.classes
        unsafe self.penalty = unsafe penalty
        unsafe self.dither = unsafe dither
    }

    /// This step with the prefetching that suits the size of the model and the row order of `worker`.
    fileprivate func prefetching(for worker: SharedWorker) -> SoftmaxStep {
        var step = self
        step.weightPrefetch = unsafe worker.weightPrefetch(rows, features: features)
        return step
    }

    var outputCount: Int { classes }
    var l2: Float { Float(objective.l2) }

    private func nonzeros(_ row: Int) -> (start: Int, count: Int) {
        let start = unsafe rows.rowOffsets[row]
        return unsafe (start, rows.rowOffsets[row &+ 1] &- start)
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        let (start, count) = nonzeros(row)
        for k in 0..<classes {
            unsafe outputs[k] =
                objective.intercept ? model[features &* classes &+ k].load(ordering: .relaxed) : 0
        }
        let indices = unsafe rows.indices + start
        let values = unsafe rows.values + start
        let canLookAhead = start &+ count < weightPrefetch.end
        if canLookAhead {
            unsafe addClassProducts(
                to: outputs, model, isShared: isShared, indices, values, count, classes: classes,
                prefetching: indices + weightPrefetch.distance)
        } else {
            unsafe addClassProducts(to: outputs, model, isShared: isShared, indices, values, count, classes: classes)
        }
    }

    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe softmaxDerivatives(outputs, label: Int(rows.labels[row]), classes: classes)
    }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let (start, count) = nonzeros(row)
        unsafe add(
            derivatives, scale: -stepSize, decay: stepSize * l2, rows.indices + start, rows.values + start, count)
    }

    /// Adds `scale` times the gradient that follows from `derivatives`, for a row with `count` nonzeros.
    @inline(__always) private func add(
        _ derivatives: UnsafePointer<Float>, scale: Float, decay: Float, _ indices: UnsafePointer<UInt32>,
        _ values: UnsafePointer<Float>, _ count: Int
    ) {
        if let penalty = unsafe penalty, let dither = unsafe dither {
            unsafe addDecayingClassSteps(
                derivatives, scale: scale, to: model, isShared: isShared, indices, values, count, classes: classes,
                decay: decay, weights: penalty, dither: dither)
        } else {
            unsafe addClassSteps(
                derivatives, scale: scale, to: model, isShared: isShared, indices, values, count, classes: classes)
        }
        guard objective.intercept else { return }
        for k in 0..<classes { unsafe addProduct(scale, derivatives[k], to: intercepts + k) }
    }

    private var intercepts: ParameterPointer { unsafe model + features &* classes }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let (start, count) = nonzeros(row)
        for i in start..<start &+ count {
            let j = unsafe Int(rows.indices[i])
            let scale = unsafe -stepSize * rows.values[i]
            for k in 0..<classes {
                let weight = unsafe model + (j &* classes &+ k)
                if let penalty = unsafe penalty, let dither = unsafe dither {
                    unsafe addDecayingAtomically(
                        scale * derivatives[k], decay: stepSize * l2 * penalty[j], to: weight, dither: dither)
                } else {
                    unsafe addProductAtomically(scale, derivatives[k], to: weight)
                }
            }
        }
        guard objective.intercept else { return }
        for k in 0..<classes { unsafe addProductAtomically(-stepSize, derivatives[k], to: intercepts + k) }
    }

    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        let (start, count) = nonzeros(row)
        unsafe add(ones, scale: countedWrite, decay: 0, rows.indices + start, ones, count)
        return (count &+ (objective.intercept ? 1 : 0)) &* classes
    }

    func mark(_ row: Int, in marks: LineMarks) {
        let (start, count) = nonzeros(row)
        unsafe markClassLines(marks, rows.indices + start, count, classes: classes)
        if objective.intercept {
            // The intercepts lie where one more feature would have its weights.
            var intercept = UInt32(truncatingIfNeeded: features)
            unsafe markClassLines(marks, &intercept, 1, classes: classes)
        }
    }

    func shrink(by share: Float) { unsafe Kernels.shrink(model, by: share, count: features &* classes) }

    func prefetchHeader(of row: Int) { unsafe rows.prefetchHeader(of: row) }

    func prefetch(_ range: Range<Int>) { unsafe rows.prefetch(range) }

    var prefetchesByRow: Bool { weightPrefetch.isByRow }

    /// Prefetches the weights for at most the first 32 features of a row. With more prefetches at once, the core would
    /// stall as long as it does without prefetching.
    func prefetchWeights(of row: Int) {
        let (start, length) = nonzeros(row)
        let count = min(length, 32)
        unsafe Kernels.prefetchWeights(model, rows.indices + start, count, classes: classes)
        if let penalty = unsafe penalty { unsafe Kernels.prefetchWeights(penalty, rows.indices + start, count) }
    }
}
