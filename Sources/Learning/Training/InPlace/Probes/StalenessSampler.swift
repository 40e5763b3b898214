// Measures the staleness of updates in shared memory: chooses which updates to stamp, and evaluates the workers' logs.
// Runs on the coordinator's thread between stretches of training.

internal import DataRows
internal import Measurement
internal import Platform
internal import Synchronization

/// Measures staleness in Hogwild. It gives each worker a log (`UpdateProbe`), chooses the time windows in which updates
/// get time stamps, and computes the staleness tau from the logs.
///
/// A segment is the training between two evaluations. It is divided into stretches whose entries fit into the logs.
final class StalenessSampler {
    /// The memory limit for all workers' logs together, in bytes.
    static let maxLogBytes = 64 << 20
    /// Two limits for sampling. By default, every update gets time stamps if an update takes longer than
    /// `maxSampledUpdateSeconds`, or if a worker makes fewer than `minSampledUpdates`. Stamping slow updates costs
    /// little, and a sample of few updates would be too small.
    private static let maxSampledUpdateSeconds = 1e-6
    private static let minSampledUpdates = 100_000
    /// The length of a window in which updates are stamped, in seconds.
    private static let windowSeconds = 40e-6
    /// Extra room in a log. A segment can only be divided between blocks of rows, so the longest stretch is slightly
    /// longer than the mean.
    private static let spareEntries = 256

    /// One update in this many is stamped.
    let period: Int
    /// The estimates for the whole run, if only a sample of its updates is stamped.
    private(set) var estimate = StalenessEstimate()
    /// Whether to count only the updates that are made while all workers are training.
    private(set) var countsOnlyTogether: Bool
    let thresholds: UpdateProbe.Thresholds
    /// Computes what sampling would have reported, for comparison with the exact result. Nil unless that was requested
    /// and all updates are stamped.
    let comparison: MethodComparison?
    private let workers: Int
    /// The approximate number of updates by one worker in an epoch.
    private let updatesPerEpoch: Int
    private let rowsPerUpdate: Int
    /// The entries that one worker's log has room for.
    private let capacity: Int
    private let ticksPerSecond: Double
    /// The duration of one update in clock ticks. It is an estimate until some updates have been timed.
    private var updateTicks: Double
    private var stretchesBegun = 0

    /// Returns nil if staleness is not recorded, or if there is only one worker, whose updates are never stale.
    init?(
        of problem: any InPlaceProblem, workers: [SharedWorker], _ options: TrainingOptions,
        maxLogBytes: Int = StalenessSampler.maxLogBytes
    ) throws(InputError) {
        guard options.stampsUpdates && workers.count > 1 else { return nil }
        let batch = workers[0].batchSize
        self.workers = workers.count
        let rows = workers.map { worker in worker.schedule.partition.rowCount }.max() ?? 0
        updatesPerEpoch = (rows + batch - 1) / batch
        rowsPerUpdate = batch
        let maxLogBytes = options.comparesStalenessMethods ? 8 * maxLogBytes : maxLogBytes
        // A rough time for one update: 20 ns for each row, and 3 ns for each parameter of the row.
        let seconds = max(Double(batch) * (2e-8 + 3e-9 * problem.parametersPerRow), options.clock.paddedSeconds ?? 0)
        // Runs that are compared must use the same method. So count the updates of a worker in the largest of them.
        let shareOfLargestRun = min(1, Double(workers.count) / Double(options.attached.maxComparedWorkers))
        let updates = options.steps.map(Double.init) ?? Double(updatesPerEpoch) * Double(options.epochs)
        period = Self.samplingPeriod(options, updates: shareOfLargestRun * updates, seconds: seconds)
        countsOnlyTogether = options.attached.countsTauWhileAllTrain && !options.keepsUpdateLog
        capacity = Self.capacity(
            every: period, updates: updatesPerEpoch, rowsPerUpdate: batch, maxLogBytes: maxLogBytes / workers.count)
        ticksPerSecond = StampClock.best.ticksPerSecond
        updateTicks = seconds * ticksPerSecond
        thresholds = UpdateProbe.Thresholds(ticksPerSecond: ticksPerSecond, updateTicks: updateTicks)
        comparison =
            period == 1 && options.comparesStalenessMethods
            ? try MethodComparison(workers: workers.count, capacity: capacity, thresholds) : nil
        for worker in workers {
            let probe = try UpdateProbe(capacity: capacity, thresholds: thresholds, sleeps: threadSleeps)
            probe.notesAbsences = period > 1 || comparison != nil
            worker.probe = probe
            if options.keepsUpdateLog { worker.logResult.versions = [] }
        }
    }

    /// The period of sampling: one update in this many is stamped.
    ///
    /// - `updates`: the updates of one worker in the whole run.
    /// - `seconds`: the approximate time of an update.
    static func samplingPeriod(_ options: TrainingOptions, updates: Double, seconds: Double) -> Int {
        guard case .sampled(let given) = options.staleness, !options.keepsUpdateLog else { return 1 }
        if let given { return given }
        if seconds > maxSampledUpdateSeconds { return 1 }
        let shareOfMinimum = updates / Double(minSampledUpdates)
        if shareOfMinimum >= 1 { return StalenessRecording.defaultPeriod }
        // If the workers were chosen for speed, each may have few updates, and stamping all would undo most of their
        // gain. A shorter period keeps the size of the sample instead.
        let isForSpeed = options.attached.chosenLayout != nil && !options.needsStaleness
        return isForSpeed ? max(1, Int(shareOfMinimum * Double(StalenessRecording.defaultPeriod))) : 1
    }

    /// The number of entries that a worker's log has room for: all that an epoch needs, or as many as fit into
    /// `maxLogBytes`.
    private static func capacity(every period: Int, updates: Int, rowsPerUpdate: Int, maxLogBytes: Int) -> Int {
        let required = maxEntries(every: period, updates: updates, rowsPerUpdate: rowsPerUpdate) + spareEntries
        return max(1_024, min(maxLogBytes / MemoryLayout<UpdateStamps>.size, required))
    }

    /// The largest number of log entries that `updates` updates of one worker need.
    ///
    /// If all updates are stamped, each needs an entry. Otherwise each update in a window does, with a fourfold
    /// reserve, and each check of the clock needs two. In both cases, there are some entries between updates.
    private static func maxEntries(every period: Int, updates: Int, rowsPerUpdate: Int) -> Int {
        // A worker trains in pieces of about this many rows, or of one update if that has more.
        let rowsPerPiece = 2_048
        let pieces = updates * min(rowsPerUpdate, rowsPerPiece) / rowsPerPiece + 1
        let betweenUpdates = 64 + 4 * pieces
        if period == 1 { return updates + betweenUpdates }
        let inWindows = 4 * updates / period
        let forClockChecks = updates / 32
        return inWindows + forClockChecks + betweenUpdates
    }

    /// The number of stretches into which to divide a segment, so that the log has room for each stretch. An epoch has
    /// `segments` segments.
    func stretchCount(segments: Int) -> Int {
        let updates = (updatesPerEpoch + segments - 1) / segments
        let required = Self.maxEntries(every: period, updates: updates, rowsPerUpdate: rowsPerUpdate)
        let entriesPerStretch = capacity - Self.spareEntries
        return (required + entriesPerStretch - 1) / entriesPerStretch
    }

    /// The stamping windows of the next stretch.
    func nextWindows() -> ProbeWindows {
        stretchesBegun += 1
        return windows(every: period, from: StampClock.best.now())
    }

    private func windows(every period: Int, from now: UInt64) -> ProbeWindows {
        ProbeWindows(
            every: period, now: now, updateTicks: updateTicks, segment: stretchesBegun,
            shortest: UInt64(Self.windowSeconds * ticksPerSecond))
    }

    /// Evaluates the logs after a stretch of training with `updates` updates. Each worker's log is evaluated on its own
    /// thread.
    func mergeLogs(_ workers: [SharedWorker], team: WorkerTeam, updates: UInt64, seconds: Double) {
        let probes = workers.compactMap(\.probe)
        if !countsOnlyTogether {
            countStaleness(workers, team: team, during: nil)
        } else if let together = UpdateMerge.timeTogether(probes) {
            countStaleness(workers, team: team, during: together)
        }
        if let comparison, let start = probes.compactMap(\.start).min() {
            comparison.merge(probes, in: windows(every: StalenessRecording.defaultPeriod, from: start), team: team)
        }
        if updates > 0 && seconds > 0 {
            let runningAtOnce = min(workers.count, Affinity.processCPUCount)
            updateTicks = seconds * Double(runningAtOnce) / Double(updates) * ticksPerSecond
        }
    }

    /// Call this after the last stretch. If no update was stamped while all workers were training, it falls back to
    /// counting all updates of that stretch.
    func finish(_ workers: [SharedWorker], team: WorkerTeam) {
        guard countsOnlyTogether, workers.allSatisfy({ $0.staleness.count == 0 }) else { return }
        countsOnlyTogether = false
        estimate = StalenessEstimate()
        for worker in workers { worker.logResult = UpdateMerge.Result(workers: workers.count) }
        countStaleness(workers, team: team, during: nil)
    }

    private func countStaleness(_ workers: [SharedWorker], team: WorkerTeam, during time: ClosedRange<UInt64>?) {
        let probes = workers.compactMap(\.probe)
        team.run { rank in
            guard rank < workers.count else { return }
            let worker = workers[rank]
            UpdateMerge.merge(
                rank: rank, of: probes, during: time, staleness: worker.staleness, readSpan: worker.readSpan,
                into: &worker.logResult)
        }
        if period > 1 { estimate.add(windowsOf: workers.map(\.logResult)) }
    }

    /// The number of updates so far that overlapped with another worker's, while neither was paused. Sampled and exact
    /// runs count this differently, so compare only values of one run.
    func concurrentUpdates(_ workers: [SharedWorker]) -> Double {
        if period > 1 { return workers.reduce(0) { $0 + $1.logResult.peerUpdatesWhileRunning } }
        return workers.reduce(0) { $0 + Double($1.staleness.total.sum) - Double($1.logResult.interrupted.sum) }
    }

    /// The mean staleness so far, and its parts; nil if nothing was recorded.
    func parts(_ workers: [SharedWorker]) -> StalenessParts? {
        let results = workers.map(\.logResult)
        if period > 1 { return estimate.parts(results, logPeriod: thresholds.logPeriod) }
        let total = workers.reduce((count: UInt64(0), sum: UInt64(0))) {
            let ofWorker = $1.staleness.total
            return ($0.count + ofWorker.count, $0.sum + ofWorker.sum)
        }
        let interrupted = results.reduce((count: UInt64(0), sum: UInt64(0))) {
            ($0.count + $1.interrupted.count, $0.sum + $1.interrupted.sum)
        }
        return StalenessParts(count: total.count, sum: total.sum, interrupted: interrupted)
    }
}
