// Holds the state of one worker on a shared model. The worker's thread writes it during a run, and the coordinator
// reads it between runs.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform
internal import SwitchModel

/// One worker: its row order, its buffers and its measurements.
@safe final class SharedWorker: @unchecked Sendable {
    // Sendable: only the thread of rank `rank` uses it during a run, and only the coordinator between runs. Starting
    // and ending the team of threads separates these accesses.

    let rank: Int
    let workers: Int
    let seed: UInt64
    let schedule: RowSchedule
    let batchSize: Int
    /// Floats that a step stores per row: `RowStep.outputCount`.
    let outputs: Int
    /// The divisor that turns a sum of gradients into a mean. It is the batch size B, but at most M/N, the number of
    /// rows per worker. A short last batch uses the same divisor, so all rows have the same weight.
    let fullBatch: Float
    /// The share by which the penalty still has to shrink the weights.
    var pendingShrinkage = 0.0
    /// Updates made so far by this worker.
    var updates: UInt64 = 0
    /// The staleness of this worker's updates.
    let staleness = StalenessRecorder()
    /// For each update with time stamps, how many updates other workers made while this worker read the model.
    let readSpan = StalenessRecorder()
    /// Further results from this worker's log of time stamps, such as which other workers delayed its updates.
    var logResult: UpdateMerge.Result
    /// This worker's log of time stamps; nil if staleness is not measured.
    var probe: UpdateProbe?
    /// The bitwise AND of all readings of the `InterruptionMark` since the last clock check. It is 0 if the worker was
    /// interrupted.
    var interruptionBits = UInt64.max
    /// Nil unless the step size depends on tau.
    var delay: DelayCounter?
    /// This worker's copy of the parameters, which it merges periodically; nil if it updates the model directly.
    var copy: (any WorkerCopy)?
    /// Measures the curvature by which merges of `copy` are damped; nil if they need none.
    var meter: CurvatureMeter?
    /// The log for the timeline, and the slowdown of a straggler or of padded gradients. Each is nil if the run does
    /// not need it.
    var log: ThreadLog?
    var slowdown: Slowdown?
    /// This worker's SGD step on the model or on its copy. `RowStepTrainer` sets it.
    var step: ProblemStep!
    /// The step on a whole minibatch; nil if the worker applies `step` to each of its rows.
    var batchStep: (any BatchStep)?
    /// While the worker measures lost writes: the vector of 1s that `SharedRowStep.addCountedWrites` needs. Else nil.
    private(set) var ones: UnsafePointer<Float>?
    /// The number of writes to single coordinates that the worker has counted.
    var countedWrites: UInt64 = 0
    /// Whether a derivative was NaN or infinite.
    var sawNonFinite = false
    /// The rows of the current minibatch, and the floats that a step stores for each. Scratch space may follow these.
    let batchRows: PageBuffer<Int>
    let batchDerivatives: PageBuffer<Float>
    /// The derivatives at the model just before the write, if the run measures the gradient error. Otherwise empty.
    let derivativesAtWrite: PageBuffer<Float>
    /// Makes steps that leave out the penalty; nil unless the run measures the gradient error.
    let makeLossStep: StepMaker?
    /// The number of rows in a minibatch that is not complete yet. The minibatch continues with the worker's next
    /// blocks of rows.
    var pendingRows = 0
    /// Whether the current blocks are the last of the epoch, whose last minibatch may be smaller.
    var isAtEpochEnd = false
    /// The rows to train on next, counted from the start of their block; nil if the worker trains on whole blocks.
    var partOfBlock: Range<Int>?
    /// The random state for rounding the penalty, one word.
    let dither: PageBuffer<UInt64>

    init(
        rank: Int, workers: Int, seed: UInt64, schedule: RowSchedule, batchSize: Int, outputs: Int,
        scratchCount: Int? = nil, makeLossStep: StepMaker? = nil
    ) throws(InputError) {
        self.rank = rank
        self.workers = workers
        self.seed = seed
        self.schedule = schedule
        self.batchSize = batchSize
        self.outputs = outputs
        fullBatch = Float(min(Double(batchSize), max(1, Double(schedule.rowCount) / Double(workers))))
        dither = try PageBuffer(count: 1)
        var stream = RandomStream(seed: seed, for: .rounding, rank: UInt32(rank))
        unsafe dither.pointer.pointee = stream.next()
        logResult = UpdateMerge.Result(workers: workers)
        batchRows = try PageBuffer(count: batchSize)
        batchDerivatives = try PageBuffer(count: scratchCount ?? batchSize * outputs)
        derivativesAtWrite = try PageBuffer(count: makeLossStep == nil ? 0 : batchSize * outputs)
        self.makeLossStep = makeLossStep
    }

    /// Whether no other thread touches the parameters that this worker updates.
    var isAlone: Bool { workers == 1 || copy?.isAlone == true }

    /// Whether a step is applied later than right after its row is read. That is so with minibatches, and when the run
    /// measures the gradient error.
    var defersSteps: Bool { !stepsRowByRow || makeLossStep != nil }

    /// Whether a step needs none of the work around a minibatch, which includes counting its delay.
    var stepsRowByRow: Bool { batchSize == 1 && delay == nil }

    /// Whether the step on a row must stall for `slowdown`. With minibatches, `computeBatch` stalls instead.
    var stallsInStep: Bool { slowdown != nil && batchSize == 1 }

    /// Chooses how this worker's steps prefetch weights, for a model with `outputs` floats for each of `features`.
    func weightPrefetch(_ rows: CSRRows, features: Int) -> WeightPrefetch {
        guard CoreCache.isExceeded(byParameters: features * outputs) else { return WeightPrefetch() }
        let visitsAdjacentRows = schedule.blockLength > 1 || schedule.order == .sequential
        guard visitsAdjacentRows else { return .byRow }
        let nonzeros = unsafe rows.rowOffsets[rows.rowCount]
        if outputs > 1 { return .inStorageOrder(nonzeros: nonzeros, distance: 16) }
        // Prefetching in storage order has two requirements, because a linear step issues half of its prefetches while
        // it applies a row. Each row must be applied before the next is read, and the prefetch distance must exceed the
        // length of most rows.
        guard batchSize == 1 else { return .byRow }
        let twiceMeanRowLength = unsafe 2 * nonzeros / max(1, rows.rowCount)
        return .inStorageOrder(nonzeros: nonzeros, distance: max(64, twiceMeanRowLength))
    }

    /// The share by which an L2 penalty shrinks dense weights now; nil for none. `decay` is the step size times the
    /// penalty. A tiny shrinkage would be lost to rounding, so it is accumulated until a float can represent it to within
    /// 1 percent.
    @inline(__always) func dueShrinkage(adding decay: Double) -> Float? {
        guard decay > 0 else { return nil }
        pendingShrinkage += decay
        // A float's relative rounding error, 2^-24, is less than 1 percent of 2^-17.
        guard pendingShrinkage >= 0x1p-17 else { return nil }
        defer { pendingShrinkage = 0 }
        // The implicit step divides the weights by 1 + d, and so removes the share d / (1 + d).
        return Float(pendingShrinkage / (1 + pendingShrinkage))
    }

    var isCountingWrites: Bool { unsafe ones != nil }

    /// Makes all further updates count their writes instead of training. `ones` must outlive these updates.
    func beginCountingWrites(ones: UnsafePointer<Float>) {
        unsafe self.ones = unsafe ones
        countedWrites = 0
        pendingRows = 0
        sawNonFinite = false
    }

    /// A cursor over the rows of some blocks.
    @inline(__always) func cursor(_ blocks: Range<Int>) -> RowCursor {
        var cursor = unsafe RowCursor(
            starts: schedule.starts, blocks: blocks, blockLength: schedule.blockLength, rowEnd: schedule.rowCount)
        if let partOfBlock { cursor.keep(partOfBlock) }
        return cursor
    }

    /// The floats that the step stores for row `place` of a minibatch.
    @inline(__always) func derivatives(_ place: Int, _ step: some RowStep) -> UnsafeMutablePointer<Float> {
        unsafe batchDerivatives.pointer + place &* step.outputCount
    }
}
