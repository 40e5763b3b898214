// hogwild: asynchronous SGD without a lock (section 4.1, second variant; Niu et al. 2011). Every worker runs it, on the shared model or on a copy.
// Coordinates are relaxed atomics: updates may be lost, but values never tear.

internal import Datasets
internal import Kernels
internal import Measurement
public import Platform

/// Asynchronous SGD on relaxed atomic coordinates, without locks.
@_documentation(visibility: internal)
public struct Hogwild: InPlaceAlgorithm, StepDescribing {
    public static let facts = AlgorithmFacts(
        name: "hogwild", summary: "workers update a shared model without a lock",
        section: "4.1; Niu et al. 2011", theorem: .asynchrony,
        settings: [
            SettingFacts(
                "layout", default: "auto",
                "`shared`: one model; `frequent`: each worker merges its own copy of the frequent features; `per-core`, `per-cache`, `per-node`: replicas of the whole model; `auto`: the fastest by an estimate"
            ),
            SettingFacts(
                "merge", default: nil,
                "rows between two merges; by default `adaptive`: as often as the loss needs it"
            ),
        ], options: [.batchSize, .stalenessEvery, .stalenessOut], isRacing: true, automaticStep: .forRows, batchSize: 1,
        order: .shuffleOnce,
        stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x -= gamma g(x_read), coordinate by coordinate")

    let layout: HogwildLayout
    /// Rows between two merges of a copy; nil if the layout chooses them.
    let mergeRows: Int?

    public init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        layout = try settings.choice("layout")
        let isGiven = !settings.word("merge", "adaptive")
        let rows = isGiven ? try settings.integer("merge", default: 0, in: 1...1_000_000_000) : 0
        mergeRows = rows > 0 ? rows : nil
        if rows > 0 && (layout == .shared || layout == .auto) {
            throw InputError(
                at: settings.place, found: "merge=\(rows) with layout=\(layout.rawValue)",
                expected: "a layout with copies: frequent, per-core, per-cache or per-node")
        }
        try run.requireSharedMemory(for: Self.facts)
    }

    var triesWorkerCounts: Bool { true }
    var choosesLayout: Bool { layout == .auto }

    /// A worker spends about 0.6 of its time between a read and the write. Even if it were all of its time, the
    /// writes that others overwrite would keep the step stable.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: 0.6 * Double(workers - 1)) }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer { try HogwildTrainer(self, run) }

    /// Trains on `blocks`, and observes updates when the worker's probe says so.
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, with step: some RowStep) {
        if worker.workers == 1 && worker.batchSize == 1 {
            return StochasticGradientDescent.run(worker, blocks: blocks, stepSize: stepSize, with: step)
        }
        var cursor = worker.cursor(blocks)
        if !step.isPlain, let copy = worker.copy { return run(worker, copy, step, &cursor, stepSize) }
        guard let probe = worker.probe else {
            _ = update(worker, step, &cursor, stepSize, atMost: .max, marks: nil, interruption: nil)
            return
        }
        let clock = StampClock.best
        let interruption = InterruptionMark()
        var hasRows = true
        while hasRows {
            let untilLook = probe.updatesUntilLook(completed: worker.updates)
            switch probe.mode {
            case .watching where !step.isPlain:
                hasRows = updateWatching(worker, step, &cursor, stepSize, atMost: untilLook, interruption)
            case .away, .watching:
                hasRows = update(
                    worker, step, &cursor, stepSize, atMost: untilLook, marks: nil, interruption: interruption)
            case .stamping:
                hasRows = updateStamping(worker, step, &cursor, stepSize, probe, clock, interruption)
                continue
            }
            probe.look(
                at: clock.aboutNow(), completed: worker.updates,
                interrupted: interruption == nil ? nil : worker.interruptionBits == 0)
            worker.interruptionBits = .max
        }
    }

    /// Trains on a copy, and merges it from time to time.
    private func run(
        _ worker: SharedWorker, _ copy: any WorkerCopy, _ step: some RowStep, _ cursor: inout RowCursor,
        _ stepSize: EpochStepSize
    ) {
        let marks = unsafe copy.lineMarks
        var hasRows = true
        while hasRows {
            let before = worker.updates
            hasRows = unsafe update(
                worker, step, &cursor, stepSize, atMost: copy.updatesUntilMerge, marks: marks, interruption: nil)
            copy.count(Int(worker.updates &- before))
            if copy.updatesUntilMerge <= 0 {
                copy.merge(updates: worker.updates, stepSize: worker.rowStep(stepSize))
            }
        }
    }
}

/// Makes up to `most` updates; returns false when no row is left. `marks`, if given, are set for the cache lines that change. `interruption`, if
/// given, detects whether the operating system took the worker off its core between a read and a write.
@inline(never) private func update(
    _ worker: SharedWorker, _ step: some RowStep, _ rows: inout RowCursor, _ stepSize: EpochStepSize,
    atMost most: Int, marks: LineMarks?, interruption: InterruptionMark?
) -> Bool {
    // Local copies, which can stay in registers.
    var cursor = rows
    var updates = worker.updates
    var interruptionBits = UInt64.max
    defer {
        rows = cursor
        worker.updates = updates
        worker.interruptionBits &= interruptionBits
    }
    let workers = UInt64(worker.workers)
    let isSingleRow = step.isPlain || worker.batchSize == 1
    let derivatives = unsafe worker.batchDerivatives.pointer
    let curvature = worker.meter?.sums
    var isFinite = true
    defer { if !isFinite { worker.sawNonFinite = true } }
    for _ in 0..<most {
        // t would need a shared counter. The worker's own count times the number of workers approximates it.
        let gamma = stepSize.value(updates &* workers)
        interruption?.set()
        if isSingleRow {
            guard let row = cursor.next(step) else { return false }
            let isUsable = unsafe step.read(row, into: derivatives)
            if let interruption { interruptionBits &= interruption.bits }
            unsafe step.apply(row, derivatives, stepSize: gamma)
            if let marks = unsafe marks { unsafe step.mark(row, in: marks) }
            unsafe curvature?.add(derivatives, of: step)
            isFinite = isFinite && isUsable
        } else {
            let count = takeBatch(worker, step, &cursor)
            if count == 0 { return false }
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

/// As `update`, but also checks each update for other workers' updates that it overwrites.
@inline(never) private func updateWatching(
    _ worker: SharedWorker, _ step: some RowStep, _ rows: inout RowCursor, _ stepSize: EpochStepSize,
    atMost most: Int, _ interruption: InterruptionMark?
) -> Bool {
    for _ in 0..<most {
        interruption?.set()
        let count = takeBatch(worker, step, &rows)
        if count == 0 { return false }
        if let interruption { worker.interruptionBits &= interruption.bits }
        let gamma = stepSize.value(worker.updates &* UInt64(worker.workers))
        applyWatching(worker, step, count: count, stepSize: gamma)
        worker.updates &+= 1
    }
    return true
}

/// Makes updates and records their times while the stamping window is open; returns false when no row is left.
@inline(never) private func updateStamping(
    _ worker: SharedWorker, _ step: some RowStep, _ rows: inout RowCursor, _ stepSize: EpochStepSize,
    _ probe: UpdateProbe, _ clock: StampClock, _ interruption: InterruptionMark?
) -> Bool {
    var cursor = rows
    var updates = worker.updates
    var window = probe.window()
    let workers = UInt64(worker.workers)
    let isSingleRow = worker.batchSize == 1
    let outputs = unsafe worker.batchDerivatives.pointer
    var hasRows = true
    var isFinite = true
    let absenceTicks = probe.absenceTicks
    // Marks are set and read before the clock is read, so that the marks and the times agree. An interrupt that arrives
    // while the processor waits for the clock is only taken after the clock has been read.
    interruption?.set()
    var begin = clock.now()
    while window.isOpen(at: begin) {
        let gamma = stepSize.value(updates &* workers)
        let (readEnd, write): (UInt64, UInt64)
        var interruptionBits: UInt64?
        if step.isPlain || isSingleRow && worker.updatesUntilWatched != 1 {
            guard let row = cursor.next(step) else {
                hasRows = false
                break
            }
            unsafe step.predict(row, into: outputs)
            readEnd = unsafe clock.now(after: outputs[0])
            let isUsable = unsafe step.differentiate(row, outputs)
            interruptionBits = interruption?.bits
            write = unsafe clock.now(after: outputs[0])
            unsafe step.apply(row, outputs, stepSize: gamma)
            isFinite = isFinite && isUsable
        } else {
            let count = takeBatch(worker, step, &cursor)
            if count == 0 {
                hasRows = false
                break
            }
            // With minibatches, computing the last row's derivative counts as part of the read.
            interruptionBits = interruption?.bits
            readEnd = clock.now()
            write = readEnd
            if worker.updatesUntilWatched == 1 {
                applyWatching(worker, step, count: count, stepSize: gamma)
            } else {
                applyBatch(worker, step, count: count, stepSize: gamma)
            }
        }
        worker.countDownToWatched()
        interruption?.set()
        let end = clock.now()
        window.record(begin: begin, readEnd: readEnd, write: write, completed: updates)
        updates &+= 1
        if end &- begin > absenceTicks {
            let interrupted = interruptionBits.map { $0 == 0 }
            probe.noteAbsence(in: &window, until: end, completed: updates, interrupted: interrupted)
        }
        begin = end
    }
    rows = cursor
    worker.updates = updates
    if !isFinite { worker.sawNonFinite = true }
    probe.leave(window, at: begin, completed: updates)
    return hasRows
}

/// As `applyBatch`, but also checks one random coordinate of one random row for other workers' updates that it overwrites.
private func applyWatching(_ worker: SharedWorker, _ step: some RowStep, count: Int, stepSize: Float) {
    var random = RandomStream(
        seed: worker.seed, for: .stalenessSample, rank: UInt32(worker.rank), step: worker.sampledCoordinates)
    let watched = Int(random.next(upperBound: UInt64(count)))
    let share = stepSize / worker.fullBatch
    for i in 0..<count {
        let row = unsafe worker.batchRows.pointer[i]
        let derivatives = unsafe worker.derivatives(i, step)
        let coordinates = i == watched ? step.watchableCount(row) : 0
        if coordinates > 0 {
            let coordinate = Int(random.next(upperBound: UInt64(coordinates)))
            let overwritten = unsafe step.applyWatching(row, derivatives, stepSize: share, coordinate: coordinate)
            worker.sampledCoordinates &+= 1
            if let overwritten {
                worker.lostCoordinates &+= 1
                worker.overwritten += Double(overwritten)
            }
        } else {
            unsafe step.apply(row, derivatives, stepSize: share)
        }
    }
}
