// Defines the steps in shared memory of a network on sparse rows. Each worker's thread has its own step.
// The parameters are a table, with the first layer's weights for each feature, and then the dense part with all others.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

extension SparseNetworkProblem: InPlaceProblem {
    var outputCount: Int { unsafe network.densePart.traceCount }
    /// Eight adjacent parameters of the table count as one, and so do four of the dense part.
    var parametersPerRow: Double {
        Double((network.width + 7) / 8) * nonzerosPerRow + Double(network.denseCount) / 4
    }
    var sparseFeatures: (any SparseFeatures)? { NetworkFeatures(problem: self) }

    /// Replicas would drift apart in ways that no damping of single coordinates describes.
    var hasReplicas: Bool { false }
    func mergePeriod(replicas: Int, rows: Int) -> MergePeriod { preconditionFailure("a network has no replicas") }

    func makeSteps(spreadsPenalty: Bool) -> StepMaker {
        { worker, parameters in
            .network(NetworkStep(self, of: worker, on: parameters, spreadsPenalty: spreadsPenalty))
        }
    }
}

/// The step of a network on sparse rows. Its outputs are the row's trace: the activations and derivatives of all
/// layers. In a trace, `firstDerivatives` is the offset of the derivatives that the table's gradient needs.
///
/// Backpropagation reads the model, too. So `predict` does all the work up to the write.
@safe struct NetworkStep: SharedRowStep {
    /// What a step needs to apply its share of the penalty.
    @unsafe private struct Penalty {
        let weights: UnsafePointer<Float>
        let dither: UnsafeMutablePointer<UInt64>
        let worker: Unmanaged<SharedWorker>
    }

    private let rows: CSRRows
    private let model: ParameterPointer
    private let layers: DenseLayers
    /// The parameters of the dense part: those after the table, or a worker's copy of them.
    var dense: ParameterPointer
    private let features: Int
    /// The factor on the step size for the dense part.
    private let denseShare: Float
    private var isShared = false
    private var penalty: Penalty?
    private var weightPrefetch = WeightPrefetch()
    /// Where the changes of the dense part and of the frequent features go; nil if they go to the model.
    var sums: ChangeSums?
    let outputCount: Int
    /// Where a trace has the scores, or after `predict` their derivatives.
    private let scoresOffset: Int
    let l2: Float

    /// A step without a penalty, for a model that only this thread uses. By default it takes the problem's own rows. The
    /// problem and the model must stay alive.
    init(_ problem: SparseNetworkProblem, rows: CSRRows? = nil, features: Int? = nil, on model: ParameterPointer) {
        unsafe self.rows = unsafe rows ?? problem.train.rows
        unsafe self.model = unsafe model
        self.features = features ?? problem.network.features
        unsafe layers = unsafe problem.network.densePart
        unsafe dense = unsafe model + self.features &* layers.width
        denseShare = problem.denseShare
        outputCount = unsafe layers.traceCount
        scoresOffset = unsafe layers.scores
        l2 = Float(problem.l2)
    }

    /// The step of `worker`, which must outlive it.
    init(_ problem: SparseNetworkProblem, of worker: SharedWorker, on model: SharedParameters, spreadsPenalty: Bool) {
        unsafe self.init(problem, on: model.pointer)
        isShared = !worker.isAlone
        // The worker estimates the model's size as `features` times the length of a trace, which exceeds the table's
        // width. So it also prefetches a table that fills only a third of the cache.
        weightPrefetch = unsafe worker.weightPrefetch(rows, features: features)
        guard spreadsPenalty, let weights = unsafe problem.penalty?.weights.pointer else { return }
        unsafe penalty = Penalty(weights: weights, dither: worker.dither.pointer, worker: .passUnretained(worker))
    }

    /// The step of `worker` on its gathered parameters.
    init(_ problem: SparseNetworkProblem, of worker: SharedWorker, on model: GatheredModel) {
        unsafe self.init(problem, rows: model.rows, features: model.features, on: model.parameters)
        guard let weights = unsafe model.penaltyWeights else { return }
        unsafe penalty = Penalty(weights: weights, dither: worker.dither.pointer, worker: .passUnretained(worker))
    }

    @inline(__always) private func nonzeros(_ row: Int) -> Nonzeros {
        unsafe rows.nonzeros(of: row, prefetching: rows.rowOffsets[row] &+ weightPrefetch.distance)
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        unsafe layers.pass(nonzeros(row), label: rows.labels + row, model, dense, trace: outputs)
    }

    /// `predict` has computed the derivatives. Checking one suffices, because a value that is not finite reaches all
    /// derivatives of the scores.
    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe outputs[scoresOffset].isFinite
    }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        // Write the table first, because the next row reads it first.
        unsafe applyToTable(nonzeros(row), derivatives, stepSize: stepSize)
        unsafe layers.addGradient(ofTrace: derivatives, scale: -stepSize * denseShare, to: sums?.ofDensePart ?? dense)
        shrinkDensePart(after: stepSize)
    }

    @inline(__always) private func applyToTable(_ row: Nonzeros, _ trace: UnsafePointer<Float>, stepSize: Float) {
        var remaining = unsafe row
        if let sums = unsafe sums {
            unsafe remaining = sums.addFrequent(of: remaining, trace + layers.firstDerivatives, stepSize: stepSize)
        }
        guard let penalty = unsafe penalty else {
            return unsafe layers.addTableGradient(of: remaining, trace: trace, scale: -stepSize, to: model)
        }
        unsafe addDecayingClassSteps(
            trace + layers.firstDerivatives, scale: -stepSize, to: model, isShared: isShared, remaining.features,
            remaining.values, remaining.count, classes: layers.width, decay: stepSize * l2, weights: penalty.weights,
            dither: penalty.dither)
    }

    /// Applies the dense part's penalty for steps of this total size. With `sums`, the merge does that.
    @inline(__always) private func shrinkDensePart(after stepSize: Float) {
        if unsafe penalty != nil && sums == nil, let share = dueShrinkage(stepSize) { shrinkDensePart(by: share) }
    }

    /// The share by which to shrink the dense part now; nil without a penalty, or while the worker accumulates it.
    private func dueShrinkage(_ stepSize: Float) -> Float? {
        unsafe penalty?.worker._withUnsafeGuaranteedRef { $0.dueShrinkage(adding: Double(stepSize * denseShare * l2)) }
    }

    private func shrinkDensePart(by share: Float) {
        unsafe layers.forEachWeightRange { unsafe Kernels.shrink(dense + $0.lowerBound, by: share, count: $0.count) }
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe applyToTableAtomically(row, derivatives, stepSize: stepSize)
        unsafe layers.forEachGradient(of: layers.batch(UnsafeMutablePointer(mutating: derivatives))) { j, gradient in
            unsafe addProductAtomically(-stepSize * denseShare, gradient, to: dense + j)
        }
        guard let share = dueShrinkage(stepSize) else { return }
        unsafe layers.forEachWeightRange { weights in
            for j in weights { unsafe changeAtomically(dense + j) { $0.addingProduct(-share, $0) } }
        }
    }

    func applyToTableAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let entries = unsafe nonzeros(row)
        let tableDerivatives = unsafe derivatives + layers.firstDerivatives
        for i in unsafe 0..<entries.count {
            let j = unsafe Int(entries.features[i])
            let scale = unsafe -stepSize * entries.values[i]
            for k in unsafe 0..<layers.width {
                let weight = unsafe model + (j &* layers.width &+ k)
                if let penalty = unsafe penalty {
                    unsafe addDecayingAtomically(
                        scale * tableDerivatives[k], decay: stepSize * l2 * penalty.weights[j], to: weight,
                        dither: penalty.dither)
                } else {
                    unsafe addProductAtomically(scale, tableDerivatives[k], to: weight)
                }
            }
        }
    }

    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        unsafe layers.addGradient(ofTrace: ones, scale: countedWrite, to: dense)
        return unsafe addCountedWritesToTable(row, ones: ones) &+ layers.parameterCount
    }

    func addCountedWritesToTable(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        var entries = unsafe nonzeros(row)
        unsafe entries.values = ones
        unsafe layers.addTableGradient(of: entries, trace: ones, scale: countedWrite, to: model)
        return unsafe entries.count &* layers.width
    }

    func mark(_ row: Int, in marks: LineMarks) { preconditionFailure("a network has no replicas") }

    func shrink(by share: Float) {
        unsafe Kernels.shrink(model, by: share, count: features &* layers.width)
        shrinkDensePart(by: share * denseShare)
    }

    func prefetchHeader(of row: Int) { unsafe rows.prefetchHeader(of: row) }

    func prefetch(_ range: Range<Int>) { unsafe rows.prefetch(range) }

    var prefetchesByRow: Bool { weightPrefetch.isByRow }

    /// Like `SoftmaxStep`, it prefetches at most 32 features.
    func prefetchWeights(of row: Int) {
        let entries = unsafe nonzeros(row)
        unsafe Kernels.prefetchWeights(model, entries.features, min(entries.count, 32), classes: layers.width)
    }
}

// MARK: Minibatches

extension NetworkStep {
    /// Lists some rows in `memory`, which must have `scratchCount(rows:)` floats.
    @inline(__always)
    func block(of chosen: some RandomAccessCollection<Int>, in memory: UnsafeMutablePointer<Float>) -> SparseBlock {
        let block = unsafe SparseBlock(layers, rows: chosen.count, in: memory)
        let (rows, blockNonzeros, labels) = unsafe (rows, block.nonzeros, block.labels)
        var i = chosen.count
        // Each row prefetches the weights of the row after the next. So the loop runs backwards, and remembers where
        // the nonzeros of the two later rows begin.
        var later = (next: 0, afterNext: 0)
        for row in chosen.reversed() {
            i &-= 1
            let entries = unsafe rows.nonzeros(of: row, prefetching: later.afterNext)
            unsafe prefetchForReading(entries.features)
            unsafe prefetchForReading(entries.values)
            unsafe blockNonzeros[i] = entries
            unsafe labels[i] = rows.labels[row]
            later = unsafe (rows.rowOffsets[row], later.next)
        }
        return unsafe block
    }

    /// Like `read(_:into:)` for all rows.
    func read(_ block: SparseBlock) -> Bool { unsafe block.pass(model, dense) }

    func applyToDensePart(_ block: SparseBlock, stepSize: Float) {
        unsafe block.addGradient(scale: -stepSize * denseShare, toDensePart: sums?.ofDensePart ?? dense)
        unsafe shrinkDensePart(after: stepSize * Float(block.rows))
    }

    func applyToTable(_ block: SparseBlock, _ range: Range<Int>, stepSize: Float) {
        if unsafe penalty == nil && sums == nil {
            return unsafe block.addGradient(of: range, scale: -stepSize, toTable: model)
        }
        for i in range { unsafe applyToTable(block.nonzeros[i], block.trace(i), stepSize: stepSize) }
    }
}
