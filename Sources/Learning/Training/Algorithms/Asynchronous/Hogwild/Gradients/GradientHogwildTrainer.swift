// Runs Hogwild with whole gradients. The coordinator calls the trainer, and each worker's thread runs its own loop.

internal import DataRows
internal import Measurement
internal import Platform
internal import SwitchModel

/// The workers of `GradientHogwild`.
final class GradientHogwildTrainer: RowStepTrainer, @unchecked Sendable {
    // Sendable: each loop is used only by its worker's thread, and the array does not change after `init`.

    private var loops: [GradientLoop] = []
    private let isAtomic: Bool

    init(_ run: InPlaceSetup, isAtomic: Bool, delayed: DelayedStep = .constant) throws(InputError) {
        self.isAtomic = isAtomic
        // By default every update gets time stamps, because three clock readings cost little next to a dense gradient.
        let hasDefaultSampling = run.plan.options.staleness == .sampled(every: nil)
        let stampsAll = hasDefaultSampling && run.sparsity?.sparseRows == nil
        try super.init(nil, run, recording: stampsAll ? .exact : nil, delayed: delayed)
        for worker in workers { loops.append(try GradientLoop(worker, run, isAtomic: isAtomic)) }
    }

    /// Makes a twin: a run without staleness, which drives these workers from one thread.
    func asTwin() throws(InputError) -> any Twin {
        try InPlaceTwin(
            self, beginEpoch: { [loops] in loops[$0.rank].begin(0..<$0.schedule.blockCount) },
            step: { [loops] worker, stepSize in loops[worker.rank].update(stepSize) != nil })
    }

    /// Trains on the worker's blocks of rows in `range`, and stamps the updates that fall into `windows`. A gradient
    /// can take seconds, so the worker checks the clock and the stop request after each update.
    override func work(
        _ worker: SharedWorker, _ segment: Segment, _ range: Range<Int>, _ windows: ProbeWindows?,
        reportRows: (_ rows: Int) -> Void
    ) {
        let loop = loops[worker.rank]
        let clock = StampClock.best
        let interruption = InterruptionMark()
        loop.begin(range)
        startBarrier?.begin(rank: worker.rank)
        worker.log?.enter(.computing)
        defer { startBarrier?.end(rank: worker.rank) }
        func nextUpdate(stampedBy clock: StampClock? = nil) -> GradientLoop.Update? {
            if segment.isOver { return nil }
            if let steps = segment.steps, worker.updates >= steps { return nil }
            guard let update = loop.update(segment.stepSize, clock: clock, mark: interruption) else { return nil }
            reportRows(update.rows)
            if worker.sawNonFinite { segment.halt.request() }
            return update
        }
        guard let probe = worker.probe, let windows else {
            while nextUpdate() != nil {}
            return
        }
        probe.begin(windows, at: clock.now(), completed: worker.updates)
        defer { probe.finish(at: clock.now(), completed: worker.updates) }
        var hasRows = true
        while hasRows {
            guard probe.mode == .stamping else {
                guard let update = nextUpdate() else { return }
                probe.look(at: clock.now(), completed: worker.updates, interrupted: update.wasInterrupted)
                continue
            }
            var window = probe.window()
            var begin = clock.now()
            while window.isOpen(at: begin) {
                guard let update = nextUpdate(stampedBy: clock) else {
                    hasRows = false
                    break
                }
                let end = clock.now()
                window.record(begin: begin, readEnd: update.readEnd, write: update.write, completed: worker.updates - 1)
                if end &- begin > probe.pauseThresholdTicks {
                    probe.noteAbsence(
                        in: &window, until: end, completed: worker.updates, interrupted: update.wasInterrupted)
                }
                begin = end
            }
            probe.leave(window, at: begin, completed: worker.updates)
        }
    }

    override func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        try super.complete(&result, seconds: seconds, status: status)
        let watched = loops.reduce(0) { $0 + $1.gradient.watched.writes }
        // Workers on a host program's model check some writes while they train. Other models count them afterwards.
        if watched > 0 {
            result.staleness.lostUpdateSamples = watched
            result.staleness.lostUpdateRate =
                Double(loops.reduce(0) { $0 + $1.gradient.watched.lost }) / Double(watched)
        } else if !isAtomic && !run.plan.capabilities.isHosted {
            try countLostWrites(&result, seconds: seconds, status: status)
        }
        if run.plan.options.algorithm.facts.isSerial { return }
        result.figures.insert(RunRecord.Layout(name: "shared", reason: nil).figure(), at: 0)
        if workers.count > 1 { result.figures += RunRecord.CacheLines(of: run.problem).figures }
    }
}

/// One worker's gradient, and its place in the order of the rows.
private final class GradientLoop {
    /// The facts about one update that the measurement of staleness needs. Times are in ticks of `StampClock`.
    struct Update {
        let rows: Int
        let readEnd: UInt64
        let write: UInt64
        /// Whether the operating system took the worker off its core between the read and the write; nil if unknown.
        let wasInterrupted: Bool?
    }

    private let worker: SharedWorker
    let gradient: any WorkerGradient
    private let gradientProbe: GradientProbe?
    /// The blocks of rows that the worker has not started yet.
    private var blocks = 0..<0
    /// The remaining rows of the current block.
    private var rows = 0..<0

    init(_ worker: SharedWorker, _ run: InPlaceSetup, isAtomic: Bool) throws(InputError) {
        self.worker = worker
        gradientProbe = run.plan.options.attached.gradientProbe
        // Take the first kind of gradient that supports the run. The last one supports all runs.
        let stepDependsOnTau = worker.delay != nil
        if let problem = run.sparsity?.sparseRows {
            gradient = try SparseWorkerGradient(problem, worker, run, isAtomic: isAtomic)
        } else if !stepDependsOnTau, let batch = try BatchWorkerGradient(worker, run, isAtomic: isAtomic) {
            gradient = batch
        } else {
            gradient = try DenseWorkerGradient(worker, run, isAtomic: isAtomic)
        }
    }

    func begin(_ range: Range<Int>) {
        blocks = range
        rows = 0..<0
    }

    /// Makes the next update. Returns nil if the remaining blocks do not fill a minibatch.
    /// Without a clock, its times are 0. Callers pass one only to stamp, because reading it waits for all cache misses.
    func update(
        _ stepSize: EpochStepSize, clock: StampClock? = nil, mark interruption: InterruptionMark? = nil
    ) -> Update? {
        let count = fillBatch()
        if count == 0 { return nil }
        // The step size depends on the global update count t. To avoid a shared counter, approximate t by this worker's
        // count times the number of workers.
        let gamma = stepSize.value(worker.updates &* UInt64(worker.workers))
        interruption?.set()
        worker.delay?.beginRead()
        gradient.read(rows: count, upcoming: rows.first)
        var readEnd = clock?.now() ?? 0
        // A short last minibatch takes a shorter step, so that all rows have the same weight.
        let isFinite = gradient.compute(rows: count, stepSize: gamma * Float(count) / worker.fullBatch)
        if gradient.readsWhileComputing { readEnd = clock?.now() ?? 0 }
        worker.slowdown?.stall(step: worker.updates)
        let wasInterrupted = interruption.map { $0.bits == 0 }
        let write = clock?.now() ?? 0
        // For some updates, `gradientProbe` compares the gradients at the read and at the write.
        let isSampled = gradientProbe?.updatesUntilSample(after: worker.updates, rank: worker.rank) == 0
        if isSampled { gradient.readAgain() }
        if let delay = worker.delay { gradient.scaleStep(by: delay.beginWrite()) }
        if isFinite { gradient.write() } else { worker.sawNonFinite = true }
        worker.delay?.endWrite()
        if isSampled {
            let rows = unsafe UnsafeBufferPointer(start: worker.batchRows.pointer, count: count)
            unsafe gradientProbe?.compare(rows, read: gradient.copies.read, write: gradient.copies.again)
        }
        worker.updates += 1
        return Update(rows: count, readEnd: readEnd, write: write, wasInterrupted: wasInterrupted)
    }

    /// Fills `worker.batchRows`, and returns their number. Returns 0 for an incomplete minibatch, whose rows wait for
    /// the next blocks, unless the epoch ends.
    private func fillBatch() -> Int {
        let schedule = worker.schedule
        while worker.pendingRows < worker.batchSize {
            if let row = rows.popFirst() {
                unsafe worker.batchRows.pointer[worker.pendingRows] = row
                worker.pendingRows += 1
            } else if let block = blocks.popFirst() {
                let first = unsafe Int(schedule.starts[block])
                rows = first..<min(first + schedule.blockLength, schedule.rowCount)
            } else if blocks.upperBound == schedule.blockCount {
                break
            } else {
                return 0
            }
        }
        defer { worker.pendingRows = 0 }
        return worker.pendingRows
    }
}
