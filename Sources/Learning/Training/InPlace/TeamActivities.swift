// Keeps the logs and the slowdowns of workers that update a model in place. The coordinator's thread uses it, and each
// worker uses its own log.

internal import Kernels
internal import Measurement
internal import Platform
internal import SwitchModel
internal import Synchronization

/// An algorithm in shared memory whose workers can have a timeline, be padded, and be stragglers.
protocol LoggedAlgorithm: SharedAlgorithm {}

/// Logs the workers' activities for the timeline. A worker computes while it has rows, and then waits for the slowest
/// worker. Merges are logged as transfers.
@safe final class TeamActivities {
    /// Padded gradients may continue for this long after the time limit. A gradient that is cut short would count as
    /// a faster one.
    private static let graceNanoseconds: UInt64 = 1_000_000_000

    private let workers: [SharedWorker]
    private let paddedSeconds: Double?
    private let logs: [ThreadLog]
    private let slowdowns: [Slowdown]
    private let keepsTimeline: Bool
    /// The value of `--straggler`, if there is one.
    private let straggler: String?
    /// The total time in which the team was not training. The clock of the logs subtracts it.
    private let pausedNanoseconds: UnsafeMutablePointer<Atomic<UInt64>>
    /// When the latest pause began, on the monotonic clock.
    private var pauseStart: UInt64
    /// The seconds of computation in each log that belong to no gradient.
    private var overheadSeconds = 0.0

    /// Gives each worker its log and its slowdown. Nil if the run needs neither.
    init?(_ workers: [SharedWorker], _ plan: RunPlan) {
        let keptEvents = plan.options.keptEvents
        guard plan.logsInPlace else { return nil }
        self.workers = workers
        paddedSeconds = plan.paddedSeconds
        keepsTimeline = keptEvents > 0
        straggler = plan.stragglerText
        unsafe pausedNanoseconds = .allocate(capacity: 1)
        unsafe pausedNanoseconds.initialize(to: Atomic(0))
        let clock = unsafe ThreadLog.Clock(paused: pausedNanoseconds)
        logs = workers.map { _ in ThreadLog(keptEvents: keptEvents, threads: workers.count, clock) }
        for (worker, log) in zip(workers, logs) {
            worker.log = log
            worker.slowdown = plan.slowdown(of: worker.rank, log)
            log.begin()
            log.enter(.waiting)
        }
        slowdowns = workers.compactMap(\.slowdown)
        pauseStart = monotonicNanoseconds()
    }

    deinit { unsafe pausedNanoseconds.deallocate() }

    /// Makes the workers log their merges. Call this after they have been given their copies.
    func logMerges(of workers: [SharedWorker]) {
        for (worker, log) in zip(workers, logs) { worker.copy = worker.copy.map { LoggedCopy($0, log) } }
    }

    /// Lets the clock of the logs run. Call this before the team starts on `segment`.
    func resume(_ segment: Segment) {
        var stallSegment = segment
        if paddedSeconds != nil {
            // The minimum prevents an overflow.
            stallSegment.deadline = segment.deadline.map { $0 + min(Self.graceNanoseconds, .max - $0) }
        }
        for slowdown in slowdowns { slowdown.mustEnd = { [stallSegment] in stallSegment.isOver } }
        resume()
    }

    private func resume() {
        // Relaxed: starting the team publishes it.
        unsafe pausedNanoseconds.pointee.add(monotonicNanoseconds() - pauseStart, ordering: .relaxed)
    }

    /// Stops the clock of the logs. Call this after the team has ended.
    func pause() { pauseStart = monotonicNanoseconds() }

    /// Runs `body`, and logs its duration as the same activity for all workers. Stragglers do not stretch it.
    func together<Result>(_ activity: Activity, _ body: () -> Result) -> Result {
        resume()
        let before = logs[0].computingSeconds
        for log in logs { log.enter(activity) }
        defer {
            for log in logs { log.enter(.waiting) }
            overheadSeconds += logs[0].computingSeconds - before
            for slowdown in slowdowns { slowdown.settle() }
            pause()
        }
        return body()
    }

    func complete(_ result: inout RunnerResult) {
        if keepsTimeline { result.timeline = Timeline(threads: logs) }
        if let straggler {
            result.figures.append(AlgorithmFigure("straggler", straggler, text: "stragglers \(straggler)"))
        }
        let delays = zip(workers, logs).map { worker, log in
            let gradientSeconds = log.computingSeconds - overheadSeconds
            let secondsPerUpdate = worker.updates > 0 ? gradientSeconds / Double(worker.updates) : nil
            return RealDelays.Worker(worker.slowdown, otherwise: secondsPerUpdate)
        }
        result.figures += RealDelays(paddedSeconds: paddedSeconds, workers: delays).figures
    }
}

/// A copy whose merges are logged as transfers.
private final class LoggedCopy: WorkerCopy {
    private let copy: any WorkerCopy
    private let log: ThreadLog

    init(_ copy: any WorkerCopy, _ log: ThreadLog) {
        self.copy = copy
        self.log = log
    }

    var isAlone: Bool { copy.isAlone }
    var lineMarks: LineMarks? { unsafe copy.lineMarks }
    var updatesUntilMerge: Int { copy.updatesUntilMerge }
    var tally: MergeTally { copy.tally }
    var staleness: StalenessRecorder { copy.staleness }
    var delayedBy: [UInt64]? { copy.delayedBy }

    func begin(stepSize: Double) { copy.begin(stepSize: stepSize) }
    func count(_ updates: Int) { copy.count(updates) }
    func finish(updates: UInt64) { copy.finish(updates: updates) }

    func merge(updates: UInt64, stepSize: Double) {
        log.enter(.transfer)
        copy.merge(updates: updates, stepSize: stepSize)
        log.enter(.computing)
    }
}
