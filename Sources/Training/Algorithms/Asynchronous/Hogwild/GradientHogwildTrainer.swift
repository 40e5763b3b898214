// Runs Hogwild with dense gradients. The coordinator calls the trainer, and each worker's thread runs its own loop.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform
internal import SwitchModel

/// The workers of `GradientHogwild`.
final class GradientHogwildTrainer: RowStepTrainer, @unchecked Sendable {
    // Sendable: each loop is used only by its worker's thread, and the array does not change after `init`.

    private var loops: [GradientLoop] = []
    private let isAtomic: Bool

    init(_ run: InPlaceSetup, isAtomic: Bool) throws(InputError) {
        self.isAtomic = isAtomic
        // By default every update gets time stamps, because reading the clock three times costs little compared to a
        // dense gradient.
        try super.init(nil, run, recording: run.plan.options.staleness == .sampled(every: nil) ? .exact : nil)
        for worker in workers { loops.append(try GradientLoop(worker, run, isAtomic: isAtomic)) }
    }

    /// Makes a twin that drives these workers from one thread.
    func asTwin() throws(InputError) -> any Twin {
        try InPlaceTwin(
            self, beginEpoch: { [loops] in loops[$0.rank].begin(0..<$0.schedule.blockCount) },
            step: { [loops] worker, stepSize in loops[worker.rank].update(stepSize, .best, nil) != nil })
    }

    /// A gradient can take seconds, so the worker checks the clock and the stop request after each update.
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
        func nextUpdate() -> GradientLoop.Update? {
            guard !segment.isOver, let update = loop.update(segment.stepSize, clock, interruption) else { return nil }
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
                guard let update = nextUpdate() else {
                    hasRows = false
                    break
                }
                let end = clock.now()
                window.record(begin: begin, readEnd: update.readEnd, write: update.write, completed: worker.updates - 1)
                if end &- begin > probe.absenceTicks {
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
        let watched = loops.reduce(0) { $0 + $1.watched.writes }
        if watched > 0 {
            result.staleness.lostUpdateSamples = watched
            result.staleness.lostUpdateRate = Double(loops.reduce(0) { $0 + $1.watched.lost }) / Double(watched)
        } else if !isAtomic && !run.plan.capabilities.isHosted {
            try countLostWrites(&result, seconds: seconds, status: status)
        }
        result.figures.insert(RunRecord.Layout(name: "shared", reason: nil).figure, at: 0)
        if workers.count > 1 { result.figures += RunRecord.CacheLines(of: run.problem).figures }
    }
}

/// One worker's copy of the model, its gradient, and its place in the order of the rows.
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
    private let model: SharedParameters
    private let source: any MinibatchGradients
    private let hosted: HostedGradients?
    private let x: PageBuffer<Float>
    private let gradient: PageBuffer<Float>
    private let gradientProbe: GradientProbe?
    /// A copy of the model, taken just before a sampled update is written. Empty unless the run measures the gradient
    /// error.
    private let xAtWrite: PageBuffer<Float>
    /// The blocks of rows that the worker has not started yet.
    private var blocks = 0..<0
    /// The remaining rows of the current block.
    private var rows = 0..<0
    private let isAtomic: Bool
    /// Whether a host program reads the shared model itself, and lists the parts of the gradient that it writes. A step
    /// then costs these parts, and `gradient` is all zeros between steps.
    private let isListed: Bool
    /// The parts of `gradient` that may be nonzero.
    private var ranges: [Range<Int>]
    /// For a host program's model: the writes that were watched, and how many of them overwrote another worker's.
    private(set) var watched: (writes: UInt64, lost: UInt64) = (0, 0)

    init(_ worker: SharedWorker, _ run: InPlaceSetup, isAtomic: Bool) throws(InputError) {
        self.isAtomic = isAtomic
        self.worker = worker
        model = run.model(of: worker.rank)
        gradientProbe = run.plan.options.attached.gradientProbe
        xAtWrite = try PageBuffer(count: gradientProbe == nil ? 0 : run.model.count)
        source = try run.plan.makeGradients(batchSize: worker.batchSize)
        hosted = source.hosted
        isListed = hosted?.canList == true && gradientProbe == nil
        ranges = [0..<run.model.count]
        x = try PageBuffer(count: isListed ? 0 : run.model.count)
        gradient = try PageBuffer(count: run.model.count)
    }

    func begin(_ range: Range<Int>) {
        blocks = range
        rows = 0..<0
    }

    /// Makes the next update. Returns nil if the remaining blocks do not fill a minibatch.
    func update(_ stepSize: EpochStepSize, _ clock: StampClock, _ interruption: InterruptionMark?) -> Update? {
        let count = fillBatch()
        if count == 0 { return nil }
        interruption?.set()
        // While writes are counted, the shared model holds counts. The worker still reads it, but keeps the trained x.
        let copy = unsafe worker.isCountingWrites ? gradient.pointer : x.pointer
        if !isListed { unsafe copyParameters(model.pointer, isShared: !worker.isAlone, into: copy, count: x.count) }
        var readEnd = clock.now()
        let isFinite = computeGradient(rows: count)
        if isListed { readEnd = clock.now() }
        worker.slowdown?.stall(step: worker.updates)
        let wasInterrupted = interruption.map { $0.bits == 0 }
        let write = clock.now()
        // The step size depends on the global update count t. To avoid a shared counter, approximate t by this worker's
        // count times the number of workers.
        let gamma = stepSize.value(worker.updates &* UInt64(worker.workers))
        let isSampled = gradientProbe?.updatesUntilSample(after: worker.updates, rank: worker.rank) == 0
        if isSampled {
            unsafe copyParameters(model.pointer, isShared: !worker.isAlone, into: xAtWrite.pointer, count: x.count)
        }
        if isFinite { descend(gamma * Float(count) / worker.fullBatch) } else { worker.sawNonFinite = true }
        if isSampled {
            let rows = unsafe UnsafeBufferPointer(start: worker.batchRows.pointer, count: count)
            unsafe gradientProbe?.compare(rows, read: x.pointer, write: xAtWrite.pointer)
        }
        worker.updates += 1
        return Update(rows: count, readEnd: readEnd, write: write, wasInterrupted: wasInterrupted)
    }

    /// Fills `worker.batchRows`, and returns their number. A minibatch that is not complete waits for the next segment,
    /// unless the epoch ends.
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

    private func computeGradient(rows count: Int) -> Bool {
        // Batch normalisation fails on a single row, which may be left over at the end of an epoch. So pass that row
        // twice, which gives the same mean gradient.
        let isRepeated = count == 1 && worker.batchSize > 1
        if isRepeated { unsafe worker.batchRows.pointer[1] = worker.batchRows.pointer[0] }
        hosted?.announce(MinibatchName(seed: worker.seed, worker: worker.rank, step: Int(worker.updates)))
        let chosen = unsafe Span(_unsafeStart: worker.batchRows.pointer, count: isRepeated ? 2 : count)
        if isListed {
            let listed = unsafe hosted?.listedGradient(at: model.pointer, chosen: chosen, into: gradient.pointer)
            ranges = listed ?? []
            // The run ends, but a twin goes on.
            if listed == nil { unsafe gradient.pointer.update(repeating: 0, count: gradient.count) }
            return listed != nil
        }
        var target = unsafe MutableSpan(_unsafeStart: gradient.pointer, count: gradient.count)
        return unsafe source.gradient(at: Span(_unsafeStart: x.pointer, count: x.count), chosen: chosen, into: &target)
    }

    /// x -= gamma g.
    private func descend(_ gamma: Float) {
        if worker.isCountingWrites {
            worker.countedWrites += UInt64(
                unsafe addWhereNonzero(gradient.pointer, amount: countedWrite, to: model.pointer, count: model.count))
            return
        }
        var untilChecked = hosted != nil && worker.probe != nil ? randomPosition() : -1
        for range in ranges {
            if isAtomic {
                for j in range where unsafe gradient.pointer[j] != 0 {
                    unsafe addProductAtomically(-gamma, gradient.pointer[j], to: model.pointer + j)
                }
            } else if (0..<range.count).contains(untilChecked) {
                add(-gamma, in: range, watching: range.lowerBound + untilChecked)
            } else {
                add(-gamma, in: range)
            }
            untilChecked -= range.count
            // This also keeps a range that is listed twice from being added twice.
            if isListed { unsafe (gradient.pointer + range.lowerBound).update(repeating: 0, count: range.count) }
        }
    }

    private func add(_ scale: Float, in range: Range<Int>) {
        unsafe addNonzeroSteps(
            gradient.pointer + range.lowerBound, scale: scale, to: model.pointer + range.lowerBound,
            isShared: !worker.isAlone, count: range.count)
    }

    /// A random position among the coordinates of `ranges`.
    private func randomPosition() -> Int {
        var random = RandomStream(
            seed: worker.seed, for: .stalenessSample, rank: UInt32(worker.rank), step: worker.updates)
        return Int(random.next(upperBound: UInt64(max(1, ranges.reduce(0) { $0 + $1.count }))))
    }

    /// Also checks whether the write to one coordinate overwrites another worker's. This finds fewer losses than there
    /// are. It serves only a host program's model, which must not be called outside its run to count them.
    private func add(_ scale: Float, in range: Range<Int>, watching checked: Int) {
        add(scale, in: range.lowerBound..<checked)
        if unsafe gradient.pointer[checked] != 0 {
            watched.writes += 1
            if unsafe addWatching(scale, gradient.pointer[checked], to: model.pointer + checked) != nil {
                watched.lost += 1
            }
        }
        add(scale, in: checked + 1..<range.upperBound)
    }
}
