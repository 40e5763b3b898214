// Defines the steps in shared memory of a network on sparse rows. Each worker's thread has its own step.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

extension SparseNetworkProblem: InPlaceProblem {
    var outputCount: Int { unsafe network.densePart.traceCount }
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

/// The step of a network on sparse rows. Its outputs are the row's trace: see `DensePart`.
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
    private let part: DensePart
    /// The parameters of the dense part: those after the table, or a worker's copy of them.
    var dense: ParameterPointer
    private let features: Int
    private let denseShare: Float
    private var isShared = false
    private var penalty: Penalty?
    private var weightPrefetch = WeightPrefetch()
    /// Where the changes of the dense part and of the frequent features go; nil if they go to the model.
    var sums: ChangeSums?
    let outputCount: Int
    let l2: Float

    /// A step without a penalty, for a model that only this thread uses. By default it takes the problem's own rows. The
    /// problem and the model must stay alive.
    init(_ problem: SparseNetworkProblem, rows: CSRRows? = nil, features: Int? = nil, on model: ParameterPointer) {
        unsafe self.rows = unsafe rows ?? problem.train.rows
        unsafe self.model = unsafe model
        self.features = features ?? problem.network.features
        unsafe part = unsafe problem.network.densePart
        unsafe dense = unsafe model + self.features &* part.width
        denseShare = problem.denseShare
        outputCount = unsafe part.traceCount
        l2 = Float(problem.l2)
    }

    /// The step of `worker`, which must outlive it.
    init(_ problem: SparseNetworkProblem, of worker: SharedWorker, on model: SharedParameters, spreadsPenalty: Bool) {
        unsafe self.init(problem, on: model.pointer)
        isShared = !worker.isAlone
        // The worker goes by the length of a trace, so it also prefetches a table that fills a third of the cache.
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

    @inline(__always) private func nonzeros(_ row: Int) -> SparseRow {
        let start = unsafe rows.rowOffsets[row]
        return unsafe SparseRow(
            indices: rows.indices + start, values: rows.values + start, count: rows.rowOffsets[row &+ 1] &- start)
    }

    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        let own = unsafe nonzeros(row)
        unsafe part.begin(outputs, dense, isShared: isShared)
        if unsafe rows.rowOffsets[row &+ 1] < weightPrefetch.end {
            unsafe addClassProducts(
                to: outputs, model, isShared: isShared, own.indices, own.values, own.count, classes: part.width,
                prefetching: own.indices + weightPrefetch.distance)
        } else {
            unsafe addClassProducts(
                to: outputs, model, isShared: isShared, own.indices, own.values, own.count, classes: part.width)
        }
        unsafe part.pass(outputs, label: rows.labels[row], dense, isShared: isShared)
    }

    /// A value that is not finite reaches all derivatives of the scores, and the last output is one of them.
    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe outputs[outputCount &- 1].isFinite
    }

    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe applyToDensePart(derivatives, stepSize: stepSize)
        unsafe applyToTable(row, derivatives, stepSize: stepSize)
    }

    @inline(__always) func applyToDensePart(_ derivatives: UnsafePointer<Float>, stepSize: Float) {
        if let sums = unsafe sums {
            // The merge applies the penalty.
            unsafe part.addSteps(derivatives, scale: -stepSize * denseShare, to: sums.ofDensePart, isShared: false)
        } else {
            unsafe part.addSteps(derivatives, scale: -stepSize * denseShare, to: dense, isShared: isShared)
            if let share = dueShrinkage(stepSize) { shrinkDensePart(by: share) }
        }
    }

    @inline(__always) func applyToTable(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        var own = unsafe nonzeros(row)
        if let sums = unsafe sums {
            unsafe own = sums.addFrequent(of: own, derivatives + part.tableDerivatives, stepSize: stepSize)
        }
        guard let penalty = unsafe penalty else { return unsafe add(derivatives, scale: -stepSize, toTable: own) }
        unsafe addDecayingClassSteps(
            derivatives + part.tableDerivatives, scale: -stepSize, to: model, isShared: isShared, own.indices,
            own.values, own.count, classes: part.width, decay: stepSize * l2, weights: penalty.weights,
            dither: penalty.dither)
    }

    @inline(__always) private func add(_ trace: UnsafePointer<Float>, scale: Float, toTable row: SparseRow) {
        unsafe addClassSteps(
            trace + part.tableDerivatives, scale: scale, to: model, isShared: isShared, row.indices, row.values,
            row.count, classes: part.width)
    }

    private func dueShrinkage(_ stepSize: Float) -> Float? {
        unsafe penalty?.worker._withUnsafeGuaranteedRef { $0.dueShrinkage(adding: Double(stepSize * denseShare * l2)) }
    }

    private func shrinkDensePart(by share: Float) {
        unsafe part.forEachWeightRange { unsafe Kernels.shrink(dense + $0.lowerBound, by: share, count: $0.count) }
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        unsafe applyToTableAtomically(row, derivatives, stepSize: stepSize)
        unsafe part.forEachGradient(of: derivatives) {
            unsafe addProductAtomically(-stepSize * denseShare, $1, to: dense + $0)
        }
        guard let share = dueShrinkage(stepSize) else { return }
        unsafe part.forEachWeightRange {
            for j in $0 { unsafe changeAtomically(dense + j) { $0.addingProduct(-share, $0) } }
        }
    }

    func applyToTableAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let own = unsafe nonzeros(row)
        let ofTable = unsafe derivatives + part.tableDerivatives
        for i in unsafe 0..<own.count {
            let j = unsafe Int(own.indices[i])
            let scale = unsafe -stepSize * own.values[i]
            for k in unsafe 0..<part.width {
                let weight = unsafe model + (j &* part.width &+ k)
                if let penalty = unsafe penalty {
                    unsafe addDecayingAtomically(
                        scale * ofTable[k], decay: stepSize * l2 * penalty.weights[j], to: weight,
                        dither: penalty.dither)
                } else {
                    unsafe addProductAtomically(scale, ofTable[k], to: weight)
                }
            }
        }
    }

    func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        unsafe part.addSteps(ones, scale: countedWrite, to: dense, isShared: isShared)
        return unsafe addCountedWritesToTable(row, ones: ones) &+ part.parameterCount
    }

    func addCountedWritesToTable(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        let own = unsafe nonzeros(row)
        unsafe add(ones, scale: countedWrite, toTable: SparseRow(indices: own.indices, values: ones, count: own.count))
        return unsafe own.count &* part.width
    }

    func mark(_ row: Int, in marks: LineMarks) { preconditionFailure("a network has no replicas") }

    func shrink(by share: Float) {
        unsafe Kernels.shrink(model, by: share, count: features &* part.width)
        shrinkDensePart(by: share * denseShare)
    }

    func prefetchRowOffset(of row: Int) { unsafe prefetchForReading(rows.rowOffsets + row) }

    func prefetch(_ range: Range<Int>) { unsafe rows.prefetch(range) }

    var prefetchesByRow: Bool { weightPrefetch.isByRow }

    /// Like `SoftmaxStep`, it prefetches at most 32 features.
    func prefetchWeights(of row: Int) {
        let own = unsafe nonzeros(row)
        unsafe Kernels.prefetchWeights(model, own.indices, min(own.count, 32), classes: part.width)
    }
}

extension NetworkStep: TableStep {
    var denseParameters: Range<Int> { unsafe features * part.width..<features * part.width + part.parameterCount }

    func gradient(of row: Int, _ derivatives: UnsafePointer<Float>, dense: UnsafeMutablePointer<Float>) -> OuterProduct
    {
        unsafe dense.update(repeating: 0, count: part.parameterCount)
        unsafe part.addSteps(derivatives, scale: denseShare, to: atomics(dense), isShared: false)
        let factors = unsafe derivatives + part.tableDerivatives
        return unsafe OuterProduct(row, of: rows, times: factors, width: part.width, weightPrefetch)
    }
}

/// The nonzeros of a row, or some of them.
@unsafe struct SparseRow {
    let indices: UnsafePointer<UInt32>
    let values: UnsafePointer<Float>
    let count: Int
}
