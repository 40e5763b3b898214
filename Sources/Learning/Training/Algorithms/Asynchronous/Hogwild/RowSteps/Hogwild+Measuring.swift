// Holds the loops in which hogwild measures tau and the gradient error. Runs on every worker's thread.

internal import Kernels
internal import Measurement
internal import Platform

// MARK: Staleness

/// Trains while measuring staleness. The probe's mode selects one of two loops: plain updates, or updates with time
/// stamps.
func runMeasuringStaleness(
    _ worker: SharedWorker, _ step: some RowStep, _ cursor: inout RowCursor, _ stepSize: EpochStepSize,
    _ probe: UpdateProbe
) {
    let clock = StampClock.best
    let interruption = InterruptionMark()
    var hasRows = true
    while hasRows {
        if probe.mode == .stamping {
            hasRows = updateWithTimestamps(worker, step, &cursor, stepSize, probe, clock, interruption)
            continue
        }
        let untilClockCheck = probe.updatesUntilClockCheck(completed: worker.updates)
        hasRows = runUpdates(worker, step, &cursor, stepSize, atMost: untilClockCheck, interruption: interruption)
        // `look` is the clock check. The bits start as all ones, and become 0 if the system interrupts an update.
        probe.look(
            at: clock.aboutNow(), completed: worker.updates,
            interrupted: interruption == nil ? nil : worker.interruptionBits == 0)
        worker.interruptionBits = .max
    }
}

/// Makes updates and records when each read and wrote the model, until the sampling window closes. `UpdateMerge` later
/// computes tau from these times. Returns false when no row is left.
@inline(never) private func updateWithTimestamps(
    _ worker: SharedWorker, _ step: some RowStep, _ rows: inout RowCursor, _ stepSize: EpochStepSize,
    _ probe: UpdateProbe, _ clock: StampClock, _ interruption: InterruptionMark?
) -> Bool {
    var cursor = rows
    var updates = worker.updates
    var window = probe.window()
    let workers = UInt64(worker.workers)
    let isSingleRow = worker.stepsRowByRow
    let outputs = unsafe worker.batchDerivatives.pointer
    var hasRows = true
    var areAllFinite = true
    // An update that takes more clock ticks than this means that the worker was paused.
    let pauseThresholdTicks = probe.pauseThresholdTicks
    // Always set or read the interruption mark before reading the clock. The mark and the time stamps then attribute an
    // interruption to the same interval, because an interrupt that arrives during a clock read is only handled after
    // that read.
    interruption?.set()
    var begin = clock.now()
    while window.isOpen(at: begin) {
        let gamma = stepSize.value(updates &* workers)
        let readEnd: UInt64
        let writeBegin: UInt64
        var interruptionBits: UInt64?
        if step.isSingleRowOnly || isSingleRow {
            guard let row = cursor.next(step) else {
                hasRows = false
                break
            }
            unsafe step.predict(row, into: outputs)
            readEnd = unsafe clock.now(after: outputs[0])
            let isRowFinite = unsafe step.differentiate(row, outputs)
            interruptionBits = interruption?.bits
            writeBegin = unsafe clock.now(after: outputs[0])
            unsafe step.apply(row, outputs, stepSize: gamma)
            areAllFinite = areAllFinite && isRowFinite
        } else {
            let count = readBatch(worker, step, &cursor)
            if count == 0 {
                hasRows = false
                break
            }
            // Without a `BatchStep`, computing the last row's derivative counts as part of the read.
            readEnd = clock.now()
            computeBatch(worker, stepSize: gamma)
            interruptionBits = interruption?.bits
            writeBegin = clock.now()
            applyBatch(worker, step, count: count, stepSize: gamma)
        }
        interruption?.set()
        let end = clock.now()
        window.record(begin: begin, readEnd: readEnd, write: writeBegin, completed: updates)
        updates &+= 1
        if end &- begin > pauseThresholdTicks {
            let interrupted = interruptionBits.map { $0 == 0 }
            probe.noteAbsence(in: &window, until: end, completed: updates, interrupted: interrupted)
        }
        begin = end
    }
    rows = cursor
    worker.updates = updates
    if !areAllFinite { worker.sawNonFinite = true }
    probe.leave(window, at: begin, completed: updates)
    return hasRows
}

// MARK: The gradient error

/// Trains while measuring the gradient error. For a sample of the updates, it reads the model a second time just before
/// the write, and compares the gradients of the two reads.
@inline(never) func runComparingGradients(
    _ worker: SharedWorker, _ step: some RowStep, _ cursor: inout RowCursor, _ stepSize: EpochStepSize,
    _ probe: GradientProbe
) {
    let rows = unsafe worker.batchRows.pointer
    let derivativesAtWrite = unsafe worker.derivativesAtWrite.pointer
    var untilSample: Int { probe.updatesUntilSample(after: worker.updates, rank: worker.rank) }
    while runUpdates(worker, step, &cursor, stepSize, atMost: untilSample) {
        // The next update is a sampled one.
        let count = readBatch(worker, step, &cursor)
        if count == 0 { return }
        let gamma = stepSize.value(worker.updates &* UInt64(worker.workers))
        computeBatch(worker, stepSize: gamma)
        for i in 0..<count { _ = unsafe step.read(rows[i], into: derivativesAtWrite + i * step.outputCount) }
        applyBatch(worker, step, count: count, stepSize: gamma)
        worker.updates &+= 1
        compareDerivatives(of: worker, count: count, probe)
    }
}

/// Passes two gradients of the minibatch to the probe: one at the model that was read, and one at the model just before
/// the write. Each gradient is built from stored derivatives, by a step of size -1 on a zero vector.
private func compareDerivatives(of worker: SharedWorker, count: Int, _ probe: GradientProbe) {
    let rows = unsafe UnsafeBufferPointer(start: worker.batchRows.pointer, count: count)
    func add(_ derivatives: UnsafePointer<Float>, to gradient: SharedParameters) {
        let step = worker.makeLossStep!(worker, gradient).rowStep
        for i in 0..<count { unsafe step.apply(rows[i], derivatives + i * worker.outputs, stepSize: -1 / Float(count)) }
    }
    unsafe probe.compare(rows) { atRead, atWrite in
        unsafe add(worker.batchDerivatives.pointer, to: atRead)
        unsafe add(worker.derivativesAtWrite.pointer, to: atWrite)
    }
}
