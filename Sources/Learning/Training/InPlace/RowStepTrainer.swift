// Runs the workers that update a model in place: gives them their rows, and collects what they measure. Runs on the
// coordinator's thread.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform
internal import SwitchModel

/// Trains a model in place with a team of workers. It owns the workers, their counters and the measurement of their
/// staleness.
///
/// An epoch consists of segments, between which the run may evaluate. A segment consists of stretches, which fit into
/// the logs of staleness. In a stretch, each worker trains on pieces of its rows, and checks the clock after each.
class RowStepTrainer: SharedTrainer, @unchecked Sendable {
    // Sendable: constants, values with their own synchronisation, and workers, each touched only by its own thread.

    /// The limits of a piece: its rows, and its time if `--compute` pads each gradient to a given duration.
    private static let pieceLimit = (rows: 2_048.0, paddedSeconds: 1e-3)

    let run: InPlaceSetup
    let workers: [SharedWorker]
    let batchSize: Int
    private let rowsPerClockCheck: Int
    /// The algorithm, and the function that creates a worker's step. Both are nil in a subclass that overrides `work`.
    private let algorithm: (any InPlaceAlgorithm)?
    private let makeStep: StepMaker!
    private let updateCounts: WorkerCounters
    let recording: StalenessRecording
    private let delayed: DelayedStep
    /// Measures the staleness of the updates; nil if it is not measured.
    var sampler: StalenessSampler?
    /// The copies that workers update instead of the model; nil if they update the model itself.
    private(set) var copies: (any ModelCopies)?
    /// Gets the updates after each stretch; nil unless this trainer makes the run itself, and that writes a log.
    private(set) var logFile: UpdateLogFile?
    var stepSizeOverride: ResolvedStepSize?
    private(set) var settlingSeconds = 0.0
    private var stalenessOverTime = StalenessOverTime()
    /// Rows visited by each worker; `updateCounts` has their updates.
    private let rowsVisited: WorkerCounters
    /// The barrier at which all workers wait at the start of `work`; nil if they need none.
    let startBarrier: StartBarrier?
    /// Logs what the workers do, and slows them down; nil if the run needs neither.
    private let activities: TeamActivities?

    /// - `recording`: how to record staleness; by default as the run's options say.
    /// - `delayed`: how the step size depends on tau.
    init(
        _ algorithm: (any InPlaceAlgorithm)?, _ run: InPlaceSetup, recording: StalenessRecording? = nil,
        delayed: DelayedStep = .constant
    ) throws(InputError) {
        let problem = run.problem
        var options = run.plan.options
        options.staleness = recording ?? options.staleness
        self.run = run
        self.algorithm = algorithm
        self.recording = options.staleness
        self.delayed = delayed
        batchSize = options.rowsPerUpdate
        // Without padding, the division by 0 gives infinity, and only the limit on the rows applies.
        let rowsInTimeLimit = Self.pieceLimit.paddedSeconds / (run.plan.paddedSeconds ?? 0) * Double(batchSize)
        rowsPerClockCheck = max(1, Int(min(Self.pieceLimit.rows, rowsInTimeLimit)))
        let count = options.algorithm.facts.isSerial ? 1 : run.team.count
        let measuresGradientError = algorithm != nil && options.attached.gradientProbe != nil
        let makeLossStep = measuresGradientError ? try problem.makeSteps(spreadsPenalty: false) : nil
        var workers: [SharedWorker] = []
        for rank in 0..<count {
            let schedule = try RowSchedule(
                options.order, rowCount: problem.rowCount, rank: rank, workers: count, seed: options.seed)
            run.plan.vary(schedule)
            workers.append(
                try SharedWorker(
                    rank: rank, workers: count, seed: options.seed, schedule: schedule, batchSize: batchSize,
                    outputs: problem.outputCount, scratchCount: problem.scratchCount(rows: batchSize),
                    makeLossStep: makeLossStep))
        }
        if !options.attached.isTrial {
            problem.place(
                Self.places(ofRows: problem.rowCount, options.order, run.team.placement.workers.prefix(count)))
        }
        if run.team.placement.oversubscription > 1 { options.attached.countsTauWhileAllTrain = false }
        self.workers = workers
        if !delayed.isConstant {
            let total = DelayCounter.Total()
            for worker in workers { worker.delay = DelayCounter(total, rule: delayed) }
        }
        sampler = try StalenessSampler(of: problem, workers: workers, options)
        rowsVisited = WorkerCounters(workers: count)
        updateCounts = WorkerCounters(workers: count)
        startBarrier = StartBarrier(workers: count, on: run.team.placement)
        activities = TeamActivities(workers, run.plan)
        makeStep = if let algorithm { try run.makeSteps(spreadsPenalty: algorithm.spreadsPenalty) } else { nil }
        if let makeStep { for worker in workers { worker.step = makeStep(worker, run.model(of: worker.rank)) } }
        // A `BatchStep` needs its step size before tau is known.
        guard let algorithm, batchSize > 1, delayed.isConstant else { return }
        for worker in workers {
            worker.batchStep = try run.problem.makeBatchStep(
                BatchSetup(
                    worker: worker, model: run.model(of: worker.rank), spreadsPenalty: algorithm.spreadsPenalty,
                    isAtomic: algorithm.isAtomic))
        }
    }

    /// Assigns each worker's rows to that worker's memory node.
    static func places(
        ofRows count: Int, _ order: RowOrder, _ workers: some Collection<Placement.Worker>
    ) -> NodeRanges {
        let blockLength = order.rowsPerBlock(dividing: count, among: workers.count)
        return NodeRanges(
            workers.flatMap { worker -> [(range: Range<Int>, node: Int)] in
                guard let node = worker.memoryNode else { return [] }
                let partition = Partition(
                    rowCount: count, blockLength: blockLength, rank: worker.rank, workers: workers.count)
                return partition.chunks.map { (range: $0, node: node) }
            })
    }

    /// The number of updates by all workers so far. During training it lags, because each worker publishes its count
    /// only when it checks the clock.
    var updates: UInt64 { updateCounts.total() }

    /// The number of rows that all workers have visited so far. During training it lags, like `updates`.
    var rowsDone: UInt64 { rowsVisited.total() }

    /// The largest number of segments per epoch: each segment must have rows for some worker, and at least one update.
    var mostSegments: Int {
        workers.reduce(1) { max($0, min($1.schedule.blockCount, $1.schedule.partition.rowCount / batchSize)) }
    }

    /// Prepares the row order of an epoch on all workers; returns the seconds it took.
    func prepare(epoch: Int, stepSize: EpochStepSize) throws(InputError) -> Double {
        func prepareAll() -> Double {
            run.team.run { rank in
                if rank < self.workers.count { self.workers[rank].schedule.prepare(epoch: epoch) }
            }
        }
        // The order of the first epoch is set-up, so a timeline begins after it.
        return epoch == 0 ? prepareAll() : runTogether(.computing, prepareAll)
    }

    /// Runs `body`, and logs its duration as the same activity for all workers.
    private func runTogether(_ activity: Activity, _ body: () -> Double) -> Double {
        activities?.together(activity, body) ?? body()
    }

    /// Makes the workers update these copies from now on. Returns the seconds that count as training. Must not be
    /// called during a segment.
    func use(_ copies: any ModelCopies) throws(InputError) -> Double {
        self.copies = copies
        // With copies, the delay is computed from the counts of merged updates, so no time stamps are needed.
        sampler = nil
        let rows = run.problem.capabilities.linearRows
        for worker in workers {
            worker.probe = nil
            worker.batchStep = nil
            worker.meter = try CurvatureMeter(rows)
        }
        defer { activities?.logMerges(of: workers) }
        return runTogether(.transfer) { copies.join(workers, team: run.team, usual: makeStep) }
    }

    /// Runs a segment of the prepared epoch; returns its seconds and whether all derivatives were finite.
    ///
    /// If the workers' logs are too small for the whole segment, it runs in several stretches. The logs are evaluated
    /// after each stretch, which does not count as training time.
    func train(
        _ segment: Segment, whileWaiting: () -> Void
    ) throws(InputError) -> (seconds: Double, isFinite: Bool) {
        train(segment, order: run.plan.options.attached.appliedOrder, whileWaiting: whileWaiting)
    }

    /// Like `train(_:whileWaiting:)`. The updates are appended to `order`, if the workers log their times.
    func train(_ segment: Segment, order: AppliedOrder?, whileWaiting: () -> Void) -> (seconds: Double, isFinite: Bool)
    {
        let team = run.team
        let stretches = sampler?.stretchCount(segments: segment.count) ?? 1
        var seconds = 0.0
        let start = monotonicNanoseconds()
        for stretch in 0..<stretches {
            let segment = segment.counting(seconds, since: start)
            if stretch > 0 && segment.isOver { break }
            let windows = sampler?.nextWindows()
            let updatesBefore = updates
            activities?.resume(segment)
            var stretchSeconds = team.run(
                { rank in
                    guard rank < self.workers.count else { return }
                    let worker = self.workers[rank]
                    let segmentStart = worker.schedule.blockCount * segment.index / segment.count
                    let segmentEnd = worker.schedule.blockCount * (segment.index + 1) / segment.count
                    let segmentBlocks = segmentEnd - segmentStart
                    let stretchStart = segmentStart + segmentBlocks * stretch / stretches
                    let stretchEnd = segmentStart + segmentBlocks * (stretch + 1) / stretches
                    self.work(worker, segment, stretchStart..<stretchEnd, windows) { rows in
                        self.rowsVisited.add(UInt64(rows), rank: rank)
                        self.updateCounts.publish(worker.updates, rank: rank)
                    }
                    worker.log?.enter(.waiting)
                },
                whileWaiting: whileWaiting, every: 0.1)
            stretchSeconds = startBarrier?.seconds ?? stretchSeconds
            activities?.pause()
            if let copies { settlingSeconds = runTogether(.transfer) { copies.settle(team: team) } }
            stretchSeconds += settlingSeconds
            seconds += stretchSeconds
            sampler?.mergeLogs(workers, team: team, updates: updates - updatesBefore, seconds: stretchSeconds)
            order?.append(workers.compactMap(\.probe))
            writeUpdateLog(after: updatesBefore)
        }
        if let parts = sampler?.parts(workers) {
            let sumOfTau = UInt64((parts.total.meanUpdates * Double(updates)).rounded())
            stalenessOverTime.note(updates: updates, count: updates, sum: sumOfTau)
        }
        return (seconds, !workers.contains { $0.sawNonFinite })
    }

    /// Trains a worker on the blocks `range` of its order, in pieces. After each piece it passes the number of rows to
    /// `reportRows`, and checks the clock and the stop request. `windows` says when updates get time stamps.
    func work(
        _ worker: SharedWorker, _ segment: Segment, _ range: Range<Int>, _ windows: ProbeWindows?,
        reportRows: (_ rows: Int) -> Void
    ) {
        let schedule = worker.schedule
        let clock = StampClock.best
        startBarrier?.begin(rank: worker.rank)
        worker.log?.enter(.computing)
        if let windows { worker.probe?.begin(windows, at: clock.now(), completed: worker.updates) }
        worker.copy?.begin(stepSize: worker.stepSizePerRow(segment.stepSize))
        defer {
            worker.probe?.finish(at: clock.now(), completed: worker.updates)
            worker.copy?.finish(updates: worker.updates)
            startBarrier?.end(rank: worker.rank)
        }
        var pieces = RowPieces(of: range, schedule)
        while let piece = pieces.next(atMost: rowsOfPiece(for: worker, in: segment)) {
            worker.partOfBlock = piece.partOfBlock
            worker.isAtEpochEnd = pieces.isAtEpochEnd
            let pendingBefore = worker.pendingRows
            train(worker, blocks: piece.blocks, stepSize: segment.stepSize)
            // The rows of an incomplete minibatch count with the piece that completes it.
            reportRows(piece.rows + pendingBefore - worker.pendingRows)
            if worker.sawNonFinite { segment.halt.request() }
            if segment.isOver { return }
        }
    }

    /// The most rows of a worker's next piece. Only padding and a length in steps can divide a block.
    private func rowsOfPiece(for worker: SharedWorker, in segment: Segment) -> Int {
        let usual = worker.slowdown == nil ? max(rowsPerClockCheck, worker.schedule.blockLength) : rowsPerClockCheck
        guard let steps = segment.steps else { return usual }
        let rowsToLastStep = Int(steps - worker.updates).multiplied(by: batchSize) - worker.pendingRows
        return min(usual, rowsToLastStep)
    }

    /// Trains a worker on some blocks of its order, on the worker's thread.
    func train(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize) {
        algorithm!.run(worker, blocks: blocks, stepSize: stepSize, on: worker.step)
    }

    func logUpdates(to file: UpdateLogFile) { logFile = file }

    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        result.workers = workers.count
        result.placement.cpus = Array(result.placement.cpus.prefix(workers.count))
        // A minibatch cannot have more rows than its worker has.
        result.batchSize = min(batchSize, workers.reduce(1) { max($0, $1.schedule.partition.rowCount) })
        activities?.complete(&result)
        sampler?.finish(workers, team: run.team)
        result.staleness = stalenessSummary
        if run.plan.options.keepsUpdateLog && logFile == nil { result.updateLog = updateLog }
        // The passes that follow are not a part of the run.
        result.updateLogFile = logFile.take()
        let endedNormally = status != .diverged && status != .interrupted
        if copies == nil, endedNormally, seconds > 0 {
            result.staleness.measurementCost = try recordingCost(
                rowsPerSecond: Double(rowsDone) / seconds, seconds: seconds)
        }
    }
}

extension StalenessSummary {
    /// The summary of a serial algorithm, in which no gradient is stale.
    static func serial(updates: UInt64) -> StalenessSummary {
        let recorder = StalenessRecorder()
        recorder.record(0, count: updates)
        return StalenessSummary(method: .serial, every: 1, recorders: [recorder])
    }
}

extension RowStepTrainer {
    /// The staleness over all updates so far.
    private var stalenessSummary: StalenessSummary {
        if workers.count == 1 { return .serial(updates: updates) }
        let recorders = workers.map { $0.copy?.staleness ?? $0.staleness }
        if recording == .off { return StalenessSummary(method: .off, every: 0, recorders: recorders) }
        guard let sampler else {
            // There are no time stamps: the workers have copies, or their algorithm does not stamp its updates.
            var summary = StalenessSummary(
                copies == nil ? .staleness : .mergeDelay, method: .exact, every: 1, recorders: recorders)
            if copies != nil {
                let delayedBy = workers.compactMap { $0.copy?.delayedBy }
                summary.delayedBy = delayedBy.isEmpty ? nil : delayedBy
                // Omit the number of gradients in flight. It cannot be derived from the merge delay, which counts
                // updates that are complete but not merged yet.
                summary.concurrencyMean = nil
            }
            return summary
        }

        let readSpans = workers.map(\.readSpan)
        var summary: StalenessSummary
        if sampler.period == 1 {
            summary = StalenessSummary(.staleness, method: .exact, every: 1, recorders: recorders, readSpans: readSpans)
            summary.delayedBy = workers.map(\.logResult.delayedBy)
            summary.parts = sampler.parts(workers)
            summary.estimatedParts = sampler.comparison?.means
        } else {
            summary = StalenessSummary(
                sampledEvery: sampler.period, sampler.estimate, workers.map(\.logResult), stamped: recorders,
                readSpans: readSpans, logPeriod: sampler.thresholds.logPeriod)
        }
        summary.addOverlap(workers.map(\.logResult), sampler.period > 1 ? sampler.estimate : nil)
        summary.overTime = stalenessOverTime.summary
        if sampler.countsOnlyTogether { summary.whileAllWork = true }
        summary.clock = StampClock.best.source.rawValue
        let updateTicks = workers.reduce(0) { $0 + $1.logResult.updateTicks }
        if updateTicks > 0 {
            summary.shareReadToWrite = workers.reduce(0) { $0 + $1.logResult.inFlightTicks } / updateTicks
        }
        let workTicks = workers.reduce(0) { $0 + $1.logResult.workTicks }
        if workTicks > 0 { summary.shareTogether = workers.reduce(0) { $0 + $1.logResult.togetherTicks } / workTicks }
        return summary
    }
}

extension RowStepTrainer {
    // The duration of one timed pass. In shorter passes, reading the clock and waking up threads would dominate.
    private static var secondsPerPass: Double { 0.02 }
    private static var minPairs: Int { 9 }
    private static var maxSeconds: Double { 4 }
    /// The standard error at which the cost is known well enough.
    private static var targetError: Double { 0.005 }

    /// Measures the cost of recording staleness after a run: compares training with and without recording, in pairs of
    /// passes that overwrite the model. This does not count as training time.
    ///
    /// Measures until the cost is known well enough. Returns nil if the run was too short for that, if a signal
    /// interrupts it, or if nothing is recorded.
    ///
    /// - `rowsPerSecond`: the speed of the run, whose training took `seconds`.
    func recordingCost(rowsPerSecond: Double, seconds: Double) throws(InputError) -> MeasurementCost? {
        let options = run.plan.options
        let stop = run.stop
        let rowCount = run.problem.rowCount
        let hasSeveralWorkers = !options.algorithm.facts.isSerial && run.team.count > 1
        guard let algorithm, hasSeveralWorkers, recording != .off, rowCount > 0 else { return nil }
        let budgetSeconds: Double
        switch options.recordingCost {
        case .never: return nil
        case .whereCheap: budgetSeconds = seconds / 20
        case .always: budgetSeconds = Self.maxSeconds
        }
        // One more pair warms up.
        guard budgetSeconds >= 2 * Double(Self.minPairs + 1) * Self.secondsPerPass else { return nil }
        let rowsPerPass = max(1, rowsPerSecond * Self.secondsPerPass)
        // A pass is either a part of an epoch or several whole epochs.
        let passesPerEpoch = max(1, Int(Double(rowCount) / rowsPerPass))
        let epochsPerPass = max(1, Int((rowsPerPass / Double(rowCount)).rounded(.up)))
        let stepSize = run.stepSize.during(epoch: 0)
        let recorded = try RowStepTrainer(algorithm, run, delayed: delayed)
        let unrecorded = try RowStepTrainer(algorithm, run, recording: .off, delayed: delayed)
        for trainer in [recorded, unrecorded] { _ = try trainer.prepare(epoch: 0, stepSize: stepSize) }
        func pass(_ trainer: RowStepTrainer) -> Double {
            var seconds = 0.0
            for _ in 0..<epochsPerPass {
                let segment = Segment(index: 0, count: passesPerEpoch, stepSize: stepSize, deadline: nil, stop: stop)
                seconds += trainer.train(segment, order: nil) {}.seconds
            }
            return seconds
        }
        let end = monotonicNanoseconds() + UInt64(budgetSeconds * 1e9)
        _ = (pass(unrecorded), pass(recorded))
        var secondsWith = [Double]()
        var secondsWithout = [Double]()
        while !stop.isRequested && monotonicNanoseconds() < end {
            // Alternate the order within a pair, so that neither trainer always goes first.
            let recordsFirst = secondsWith.count % 2 == 0
            let first = pass(recordsFirst ? recorded : unrecorded)
            let second = pass(recordsFirst ? unrecorded : recorded)
            // A pass that a signal cut short is not comparable.
            guard !stop.isRequested && first > 0 && second > 0 else { break }
            secondsWith.append(recordsFirst ? first : second)
            secondsWithout.append(recordsFirst ? second : first)
            if secondsWith.count >= Self.minPairs {
                let cost = MeasurementCost(secondsWith: secondsWith, secondsWithout: secondsWithout)
                if cost.standardError <= Self.targetError { return cost }
            }
        }
        guard !stop.isRequested, secondsWith.count >= Self.minPairs else { return nil }
        let cost = MeasurementCost(secondsWith: secondsWith, secondsWithout: secondsWithout)
        return cost.isTelling || options.recordingCost == .always ? cost : nil
    }
}
