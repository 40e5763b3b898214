// Merges one worker's copy of the frequent features. Runs on the worker's thread. The coordinator reads the state
// between segments.

internal import Kernels
internal import Measurement
internal import Platform
internal import Synchronization

/// Merges one worker's copy into the common copy, without a lock. The time of a merge does not grow with N, until
/// workers have to queue for the common copy.
///
/// It holds raw pointers into `FrequentCopies`, which must stay alive. With a strong reference, all workers would
/// contend for one reference count.
@safe final class FrequentWorker: WorkerCopy {
    /// One table of the worker's copy.
    private struct Table {
        /// Where the table begins in the wide model.
        let own: Int
        /// Where the table begins in the common copy.
        let start: Int
        let count: Int
        /// Creates the merge of this table. `factor` scales the curvature along the mean row.
        let merge: (_ factor: Float) -> RacingMerge
    }

    private let tables: [Table]
    private let wide: UnsafeMutablePointer<Float>
    private let common: ParameterPointer
    private let base: UnsafeMutablePointer<Float>
    private let remainder: UnsafeMutablePointer<Float>
    private let curvatures: UnsafePointer<UInt16>
    /// The owner of the count of merged updates; nil if the merge delay is not recorded.
    private let counter: Unmanaged<FrequentCopies>?
    private let period: FrequentPeriod
    private let discount: DampingDiscount
    private let penalty: Float
    private let turns: MergeTurns?
    private let meter: CurvatureMeter?
    private let rank: Int
    private let workers: Int
    private let rowsPerUpdate: Int
    private let clock = StampClock.best
    /// The largest step size per row so far.
    private var firstStep = 0.0
    /// The current step size per row.
    private var rowStep = 0.0
    private var updatesUnmerged = 0
    private var rowsMerged = 0
    /// The count of merged updates when this worker last read the common copy.
    private var seen: UInt64 = 0
    /// When the last merge ended, or the segment began.
    private var begin: UInt64 = 0
    private(set) var updatesUntilMerge = 0
    private(set) var tally = MergeTally()
    let staleness: StalenessRecorder

    var isAlone: Bool { false }
    var lineMarks: LineMarks? { nil }
    var delayedBy: [UInt64]? { nil }

    init(_ copies: FrequentCopies, _ worker: SharedWorker) {
        rank = worker.rank
        workers = worker.workers
        rowsPerUpdate = worker.batchSize
        period = copies.period
        staleness = worker.staleness
        meter = worker.meter
        let own = copies.copyTables
        let first = copies.firstFeature(of: worker.rank)
        let wide = unsafe copies.wide.floats
        let base = unsafe copies.bases.pointer + worker.rank * copies.common.count
        let scratch = unsafe copies.scratch.pointer + worker.rank * (copies.scratch.count / copies.workers)
        let direction = unsafe copies.direction.pointer
        let frequent = copies.frequent
        discount = frequent.discount
        penalty = frequent.source.penaltyCurvature
        tables = own.widths.enumerated().map { table, width in
            let inWide = copies.wideTables.start(of: first, in: table)
            let start = own.start(of: 0, in: table)
            let count = (frequent.features.count * width + lineFloats - 1) / lineFloats * lineFloats
            let curvature = frequent.curvature(in: table)
            let weight = frequent.meanRow.weight
            return Table(own: inWide, start: start, count: count) { factor in
                unsafe RacingMerge(
                    from: wide + inWide, since: base + start, count: count, width: width, direction: direction + start,
                    curvature: curvature(factor * weight), scratch: scratch)
            }
        }
        unsafe self.wide = wide
        unsafe self.base = base
        unsafe common = copies.common.pointer
        turns = unsafe copies.turns.count == 0 ? nil : MergeTurns(copies.turns.pointer)
        unsafe remainder = copies.remainders.pointer + worker.rank * copies.common.count
        unsafe curvatures = UnsafePointer(copies.curvatures.pointer)
        unsafe counter = copies.recordsDelay ? .passUnretained(copies) : nil
    }

    func begin(stepSize: Double) {
        begin = clock.now()
        for table in tables {
            unsafe copyShared(common + table.start, to: wide + table.own, and: base + table.start, count: table.count)
        }
        seen = unsafe counter?._withUnsafeGuaranteedRef { $0.merged.value.load(ordering: .relaxed) } ?? 0
        plan(stepSize)
        // Stagger the first merges, so that workers do not all merge at once.
        updatesUntilMerge = max(1, updatesUntilMerge * (rank + 1) / workers)
    }

    private func plan(_ stepSize: Double) {
        firstStep = max(firstStep, stepSize)
        rowStep = stepSize
        updatesUnmerged = 0
        let rows = min(period.rows(atShareOfFirstStep: stepSize / firstStep), period.mostRows(after: rowsMerged))
        updatesUntilMerge = max(1, rows / rowsPerUpdate)
        tally.rowsBetween = updatesUntilMerge * rowsPerUpdate
    }

    func count(_ updates: Int) {
        updatesUntilMerge &-= updates
        updatesUnmerged &+= updates
    }

    func merge(updates: UInt64, stepSize: Double) {
        let start = clock.now()
        unsafe mergeChanges(into: common, turns)
        let end = clock.now()
        tally.merges += 1
        tally.ticks.merging &+= end &- start
        tally.ticks.training &+= start &- begin
        begin = end
        plan(stepSize)
    }

    /// Ends a segment without merging. All workers finish at about the same time, so their merges would overwrite each
    /// other. `settle` adds their last changes instead.
    func finish(updates: UInt64) {
        for table in tables { unsafe (remainder + table.start).update(repeating: 0, count: table.count) }
        unsafe mergeChanges(into: atomics(remainder), nil)
        tally.ticks.training &+= clock.now() &- begin
    }

    private func mergeChanges(into total: ParameterPointer, _ turns: MergeTurns?) {
        let rows = updatesUnmerged * rowsPerUpdate
        rowsMerged += rows
        let divisor = discount.divisor(atStep: rowStep)
        var measured = meter?.take(rows: rows) ?? MeasuredCurvature(penalty: penalty)
        measured.ratio /= divisor
        let shares = unsafe MergeShares(
            curvatures: curvatures, replicas: workers, steps: Float(rowStep * Double(rows)), measured: measured)
        for table in tables {
            // The curvature along the mean row is exact, so that direction always needs its full damping.
            unsafe table.merge(divisor).merge(into: total + table.start, shares: shares.from(table.start), turns: turns)
        }
        guard let counter = unsafe counter, updatesUnmerged > 0 else { return }
        let own = UInt64(updatesUnmerged)
        let before = unsafe counter._withUnsafeGuaranteedRef {
            $0.merged.value.wrappingAdd(own, ordering: .relaxed).oldValue
        }
        staleness.record(before &- seen, count: own)
        seen = before &+ own
    }
}
