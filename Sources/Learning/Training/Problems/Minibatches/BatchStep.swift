// Defines the stages of an update on a minibatch in shared memory. Each worker's thread runs this code.

internal import Kernels
internal import Platform
internal import Synchronization

/// One worker's SGD step on a whole minibatch. It passes the rows through dense layers together, and writes parameters
/// that many rows have in common only once. Row by row, their cache lines would move between the cores for each row.
///
/// Up to rounding, the step is that of the worker's `RowStep` on each row, with its share of the penalty. If the run
/// measures the gradient error, it leaves the rows' derivatives in `SharedWorker.batchDerivatives`.
protocol BatchStep: AnyObject {
    /// Reads the parameters of these rows, whose numbers must stay valid until `write`.
    func read(_ rows: UnsafeBufferPointer<Int>)
    /// Computes the changes, for the step size of one row. Returns false if a derivative is not finite.
    func compute(rowStepSize: Float) -> Bool
    /// Adds the changes to the model.
    func write()
}

/// What a problem needs to make a worker's `BatchStep`.
struct BatchSetup {
    /// The worker must outlive the step.
    let worker: SharedWorker
    let model: SharedParameters
    /// Whether the step on each row includes a share of the L2 penalty.
    let spreadsPenalty: Bool
    /// Whether each parameter is changed by one atomic operation, so that no write is lost.
    let isAtomic: Bool

    var writer: ChangeWriter { ChangeWriter(worker: worker, isAtomic: isAtomic) }
}

/// Adds a worker's changes to the model, in the way that the run asks for.
@safe struct ChangeWriter {
    unowned(unsafe) let worker: SharedWorker
    let isAtomic: Bool

    /// Turns the parameters `moved` into changes, by subtracting those `atRead`. While the worker measures how many
    /// writes are lost, each change is the constant `countedWrite` instead.
    func makeChanges(_ moved: UnsafeMutablePointer<Float>, since atRead: UnsafePointer<Float>, count: Int) {
        guard unsafe worker.isCountingWrites else {
            return unsafe addScaled(into: moved, atRead, scale: -1, count: count)
        }
        unsafe moved.update(repeating: countedWrite, count: count)
        unsafe worker.countedWrites &+= UInt64(count)
    }

    @inline(__always) func add(_ changes: UnsafeMutablePointer<Float>, to parameters: ParameterPointer, count: Int) {
        if _slowPath(isAtomic) {
            for j in 0..<count { unsafe addProductAtomically(1, changes[j], to: parameters + j) }
            return
        }
        var j = 0
        while j &+ 8 <= count {
            let sums = unsafe loadEight(shared: parameters + j) + loadEight(shared: atomics(changes + j))
            unsafe storeEight(sums, shared: parameters + j)
            j &+= 8
        }
        while j < count {
            unsafe addProduct(1, changes[j], to: parameters + j)
            j &+= 1
        }
    }
}

/// Reads the model for the next B rows. The last minibatch of an epoch may have fewer. Returns the number of rows, or 0
/// if the minibatch is not complete yet.
@inline(__always) func readBatch(_ worker: SharedWorker, _ step: some RowStep, _ cursor: inout RowCursor) -> Int {
    let rows = unsafe worker.batchRows.pointer
    let size = worker.batchSize
    // A `BatchStep` reads all rows together, once the minibatch is complete.
    let readsEachRow = worker.batchStep == nil
    var count = worker.pendingRows
    if count == 0 { worker.delay?.beginRead() }
    // A minibatch reads its rows in a burst, too fast for the hardware prefetcher to start.
    while count < size, let row = cursor.next(step, ahead: 32) {
        if readsEachRow, unsafe !step.read(row, into: worker.derivatives(count, step)) { worker.sawNonFinite = true }
        unsafe rows[count] = row
        count &+= 1
        if readsEachRow { continue }
        for row in cursor.takeAdjacent(atMost: size &- count, step) {
            unsafe rows[count] = row
            count &+= 1
        }
    }
    let isComplete = count == size || worker.isAtEpochEnd
    worker.pendingRows = isComplete ? 0 : count
    guard isComplete && count > 0 else { return 0 }
    unsafe worker.batchStep?.read(UnsafeBufferPointer(start: rows, count: count))
    return count
}

/// Computes the changes of the worker's `BatchStep`, if it has one, and stalls if the worker is slowed down on purpose.
/// Call it between `readBatch` and `applyBatch`.
@inline(__always) func computeBatch(_ worker: SharedWorker, stepSize: Float) {
    if worker.batchStep?.compute(rowStepSize: stepSize / worker.fullBatch) == false { worker.sawNonFinite = true }
    if !worker.stallsInStep { worker.slowdown?.stall(step: worker.updates) }
}

/// Applies x -= (stepSize / B) * the sum of the batch's gradients.
@inline(__always) func applyBatch(_ worker: SharedWorker, _ step: some RowStep, count: Int, stepSize: Float) {
    if let batchStep = worker.batchStep { return batchStep.write() }
    let rows = unsafe worker.batchRows.pointer
    let stalenessFactor = worker.delay?.beginWrite() ?? 1
    let rowStepSize = stepSize * stalenessFactor / worker.fullBatch
    for i in 0..<count { unsafe step.apply(rows[i], worker.derivatives(i, step), stepSize: rowStepSize) }
    worker.delay?.endWrite()
}
