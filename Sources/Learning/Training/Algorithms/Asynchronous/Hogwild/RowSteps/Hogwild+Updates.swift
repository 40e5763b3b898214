// Holds the general form of Hogwild's loop, for minibatches, copies of the model, measurements and twins. Runs on
// every worker's thread.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// Makes up to `limit` updates. Returns false when no row is left.
///
/// - `marks`: if given, records which cache lines change.
/// - `interruption`: if given, detects whether the operating system took the worker off its core between a read and a
///   write.
@inline(never) func runUpdates(
    _ worker: SharedWorker, _ step: some RowStep, _ rows: inout RowCursor, _ stepSize: EpochStepSize,
    atMost limit: Int, marks: LineMarks? = nil, interruption: InterruptionMark? = nil
) -> Bool {
    // Local copies, which can stay in registers.
    var cursor = rows
    var updates = worker.updates
    // The AND of all readings of `interruption`. A reading is 0 after an interruption.
    var interruptionBits = UInt64.max
    defer {
        rows = cursor
        worker.updates = updates
        worker.interruptionBits &= interruptionBits
    }
    let workers = UInt64(worker.workers)
    let isSingleRow = step.isSingleRowOnly || worker.stepsRowByRow
    let derivatives = unsafe worker.batchDerivatives.pointer
    // Collects the curvature by which merges are damped; nil if the worker needs no such measurement.
    let curvature = worker.meter?.sums
    var areAllFinite = true
    defer { if !areAllFinite { worker.sawNonFinite = true } }
    for _ in 0..<limit {
        // The step size depends on the global update count t. To avoid a shared counter, approximate t by this worker's
        // count times the number of workers.
        let gamma = stepSize.value(updates &* workers)
        interruption?.set()
        if isSingleRow {
            guard let row = cursor.next(step) else { return false }
            let isRowFinite = unsafe step.read(row, into: derivatives)
            if let interruption { interruptionBits &= interruption.bits }
            unsafe step.apply(row, derivatives, stepSize: gamma)
            if let marks = unsafe marks { unsafe step.mark(row, in: marks) }
            unsafe curvature?.add(derivatives, of: step)
            areAllFinite = areAllFinite && isRowFinite
        } else {
            let count = readBatch(worker, step, &cursor)
            if count == 0 { return false }
            computeBatch(worker, stepSize: gamma)
            if let interruption { interruptionBits &= interruption.bits }
            applyBatch(worker, step, count: count, stepSize: gamma)
            if let marks = unsafe marks {
                for i in 0..<count { unsafe step.mark(worker.batchRows.pointer[i], in: marks) }
            }
            if let curvature { for i in 0..<count { unsafe curvature.add(worker.derivatives(i, step), of: step) } }
        }
        updates &+= 1
    }
    return true
}

/// Trains on the worker's copy of the parameters, and periodically merges the copy into the shared model.
func runOnCopy(
    _ worker: SharedWorker, _ copy: any WorkerCopy, _ step: some RowStep, _ cursor: inout RowCursor,
    _ stepSize: EpochStepSize
) {
    let marks = unsafe copy.lineMarks
    var hasRows = true
    while hasRows {
        let before = worker.updates
        hasRows = unsafe runUpdates(worker, step, &cursor, stepSize, atMost: copy.updatesUntilMerge, marks: marks)
        copy.count(Int(worker.updates &- before))
        if copy.updatesUntilMerge <= 0 {
            copy.merge(updates: worker.updates, stepSize: worker.stepSizePerRow(stepSize))
        }
    }
}

// A twin repeats the run's updates on one thread, without delays.
extension Hogwild: TwinnedInPlace {
    var hasTwin: Bool { delayed.isConstant }

    func makeTwin(for run: InPlaceSetup) throws(InputError) -> any Twin {
        let trainer = try RowStepTrainer(self, run)
        var cursors = trainer.workers.map { $0.cursor(0..<0) }  // empty until an epoch begins
        return try InPlaceTwin(
            trainer, beginEpoch: { cursors[$0.rank] = $0.cursor(0..<$0.schedule.blockCount) },
            step: { worker, stepSize in
                @inline(__always) func update(_ step: some RowStep) -> Bool {
                    runUpdates(worker, step, &cursors[worker.rank], stepSize, atMost: 1)
                }
                switch worker.step! {
                case .linear(let step): return unsafe update(step)
                case .softmax(let step): return update(step)
                case .dense(let step): return update(step)
                case .network(let step): return update(step)
                case .rating(let step): return update(step)
                case .weighted(let step): return update(step)
                case .adagrad(let step): return update(step)
                }
            })
    }
}
