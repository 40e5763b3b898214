// Decides when one worker merges its changes in the layout `frequent`, and records their delay. Runs on the worker's
// thread. The coordinator reads the state between segments.

internal import Kernels
internal import Measurement
internal import Platform
internal import Synchronization

/// The changes that a worker keeps to itself for some rows. `rowStep` is the step size per row. A segment is the
/// training between two pauses of the run.
protocol PrivateChanges: AnyObject {
    /// Begins a segment.
    func begin()
    /// Merges the changes of `rows` rows.
    func merge(rows: Int, rowStep: Double)
    /// Ends a segment, in which the changes of `rows` rows are not merged yet.
    func finish(rows: Int, rowStep: Double)
    /// The longest period in rows that is stable. Default: any.
    func mostRows(atRowStep rowStep: Double) -> Int
}

extension PrivateChanges {
    func mostRows(atRowStep rowStep: Double) -> Int { .max }
}

/// Merges a worker's `PrivateChanges` periodically.
@safe final class MergeSchedule: WorkerCopy {
    /// What the schedules of all workers have in common. It must outlive them.
    final class Shared: Sendable {
        fileprivate let period: FrequentPeriod
        fileprivate let recordsDelay: Bool
        /// The number of updates that all workers have merged. Relaxed: it publishes no other data.
        fileprivate let merged = PaddedCounter()

        init(_ setup: FrequentSetup) {
            period = setup.period
            recordsDelay = setup.recordsDelay
        }
    }

    private let changes: any PrivateChanges
    /// Nil if the merge delay is not recorded. Unmanaged, or all workers would contend for its reference count.
    private let counter: Unmanaged<Shared>?
    private let period: FrequentPeriod
    private let rank: Int
    private let workers: Int
    private let rowsPerUpdate: Int
    private let clock = StampClock.best
    /// The largest step size per row so far.
    private var largestRowStep = 0.0
    /// The current step size per row.
    private var rowStep = 0.0
    private var updatesUnmerged = 0
    private var rowsMerged = 0
    /// The value of `Shared.merged` after this worker's last merge.
    private var mergedAtLastMerge: UInt64 = 0
    /// The clock's ticks when the last merge ended, or the segment began.
    private var periodStart: UInt64 = 0
    private(set) var updatesUntilMerge = 0
    private(set) var tally = MergeTally()
    let staleness: StalenessRecorder

    var isAlone: Bool { false }
    var lineMarks: LineMarks? { nil }
    var delayedBy: [UInt64]? { nil }

    init(_ changes: any PrivateChanges, of worker: SharedWorker, _ shared: Shared) {
        self.changes = changes
        rank = worker.rank
        workers = worker.workers
        rowsPerUpdate = worker.batchSize
        period = shared.period
        staleness = worker.staleness
        unsafe counter = shared.recordsDelay ? .passUnretained(shared) : nil
    }

    func begin(stepSize: Double) {
        periodStart = clock.now()
        changes.begin()
        mergedAtLastMerge = unsafe counter?._withUnsafeGuaranteedRef { $0.merged.value.load(ordering: .relaxed) } ?? 0
        beginPeriod(stepSize)
        // Stagger the first merges, so that workers do not all merge at once.
        updatesUntilMerge = max(1, updatesUntilMerge * (rank + 1) / workers)
    }

    /// Begins a period, and chooses the number of updates until its merge.
    private func beginPeriod(_ stepSize: Double) {
        largestRowStep = max(largestRowStep, stepSize)
        rowStep = stepSize
        updatesUnmerged = 0
        var rows = min(period.rows(atShareOfFirstStep: stepSize / largestRowStep), period.mostRows(after: rowsMerged))
        if !period.isFixed { rows = min(rows, changes.mostRows(atRowStep: stepSize)) }
        updatesUntilMerge = max(1, rows / rowsPerUpdate)
        tally.rowsBetween = updatesUntilMerge * rowsPerUpdate
    }

    func count(_ updates: Int) {
        updatesUntilMerge &-= updates
        updatesUnmerged &+= updates
    }

    func merge(updates: UInt64, stepSize: Double) {
        let start = clock.now()
        changes.merge(rows: updatesUnmerged * rowsPerUpdate, rowStep: rowStep)
        countMerged()
        let end = clock.now()
        tally.merges += 1
        tally.ticks.merging &+= end &- start
        tally.ticks.training &+= start &- periodStart
        periodStart = end
        beginPeriod(stepSize)
    }

    func finish(updates: UInt64) {
        changes.finish(rows: updatesUnmerged * rowsPerUpdate, rowStep: rowStep)
        countMerged()
        tally.ticks.training &+= clock.now() &- periodStart
    }

    /// Counts the updates of a period. Their delay is the number of updates that other workers have merged meanwhile.
    private func countMerged() {
        rowsMerged += updatesUnmerged * rowsPerUpdate
        guard let counter = unsafe counter, updatesUnmerged > 0 else { return }
        let newUpdates = UInt64(updatesUnmerged)
        let mergedBefore = unsafe counter._withUnsafeGuaranteedRef {
            $0.merged.value.wrappingAdd(newUpdates, ordering: .relaxed).oldValue
        }
        staleness.record(mergedBefore &- mergedAtLastMerge, count: newUpdates)
        mergedAtLastMerge = mergedBefore &+ newUpdates
    }
}
