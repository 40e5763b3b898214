// Decides when a worker merges its replica, from the time that merging takes. Runs on the worker's thread. The
// coordinator reads the state between segments.

internal import Kernels
internal import Measurement
internal import Platform

/// Merges the replica of one worker into its parent copy from time to time.
///
/// A merge is damped by the curvature of the loss and by the step sizes since the last one: see `MergeShares`.
final class ReplicaWorker: WorkerCopy {
    /// The share of a worker's time that merging may take, unless the replicas would drift too far apart. Refilling
    /// the caches afterwards costs about as much again.
    private static let mergeTimeShare = 0.0125
    /// If merging takes more than this share of the time, replicas are merged less often.
    private static let maxMergeTimeShare = 0.05
    /// The share of a worker's time allowed for the separate merges of the common coordinates.
    private static let commonMergeTimeShare = 0.04

    /// The largest share of the time for which a parent copy may be busy with merges.
    private static let maxBusyShare = 0.5
    /// The number of rows after which a worker tries to merge again if the parent copy was busy.
    private static let rowsUntilRetry = 32
    /// Each new sample lets a shortest duration grow by this factor, so that old samples lose their effect.
    private static var ageing: Double { 1.05 }
    /// A cap on row counts, which keeps their conversion to Int from overflowing.
    private static var rowCountCap: Double { 1e9 }

    let replicas: Replicas
    let copy: ReplicaCopy
    private let rank: Int
    private let rowsPerUpdate: Int
    /// The requested number of rows between two merges; nil to choose it from the time of a merge and the drift of the
    /// replicas.
    private let fixedRows: Int?
    /// After this many updates without a merge, the worker merges even if it has to wait for the parent copy.
    private let maxUpdatesUnmerged: Int
    private let period: MergePeriod
    /// The chunk with which a merge begins, different for each replica.
    private let firstChunk: Int
    /// A lower limit for the merge period, as a multiple of the duration of one merge. It leaves all workers of a
    /// parent copy enough time to merge. 0 if merges must not be postponed.
    private let leastPeriodInMerges: Double
    private let clock = StampClock.best
    /// Updates until the next merge of the whole replica or of the common coordinates.
    private(set) var updatesUntilMerge: Int
    /// Updates until the next merge of the whole replica.
    private var updatesUntilWhole = 0
    /// The period of merges of the whole replica, in updates; 0 before the first segment.
    private var updatesBetween = 0 { didSet { tally.rowsBetween = updatesBetween * rowsPerUpdate } }
    /// Updates since the last merge of the whole replica.
    private var updatesUnmerged = 0
    private let meter: CurvatureMeter?
    /// The mean curvature over the updates since the last merge of the whole replica.
    private var unmergedCurvature = MeasuredCurvature()
    /// The common coordinates, which nearly all rows have, grouped by chunk. They are merged more often.
    private let common: [(chunk: Int, places: [Int])]
    /// When the current measurement of `rowTicks` began, and the updates since then.
    private var timingStart: UInt64 = 0
    private var updatesTimed = 0
    /// The shortest recent durations of a row, of a merge, and of a merge of the common coordinates, in ticks. The
    /// minimum is used because longer samples include time in which other threads had this core.
    private var rowTicks = Double.infinity
    private var mergeTicks = Double.infinity
    private var commonTicks = Double.infinity
    /// The current step size per row.
    private var rowStep = 0.0
    private(set) var tally = MergeTally()

    var isAlone: Bool { copy.plan.members.count == 1 }
    var lineMarks: LineMarks? { unsafe copy.lineMarks }
    var staleness: StalenessRecorder { copy.staleness[memberIndex] }
    var delayedBy: [UInt64]? { copy.delayedBy[memberIndex] }
    /// This worker's position among those that update the same replica.
    private let memberIndex: Int

    init(_ replicas: Replicas, rank: Int, rowsPerUpdate: Int, rows: Int?, meter: CurvatureMeter? = nil) {
        self.meter = meter
        self.replicas = replicas
        self.rank = rank
        self.rowsPerUpdate = rowsPerUpdate
        copy = replicas.copy(of: rank)
        fixedRows = rows
        maxUpdatesUnmerged = max(1, (rows ?? replicas.latestRows) / rowsPerUpdate)
        period = replicas.period
        // A requested period applies to all coordinates.
        common =
            rows != nil
            ? []
            : Dictionary(grouping: period.common) { $0 / ReplicaCopy.chunkFloats }
                .sorted { $0.key < $1.key }.map { (chunk: $0.key, places: $0.value) }
        memberIndex = copy.plan.members.firstIndex(of: rank)!
        let leaves = replicas.plan.copies.indices.filter { !replicas.plan.copies[$0].members.isEmpty }
        firstChunk = leaves.firstIndex(of: replicas.plan.copyOfRank[rank])! * replicas.chunks / leaves.count
        let workersOfParent = Double(replicas.plan.copies[copy.plan.parent].children * copy.plan.members.count)
        leastPeriodInMerges =
            period.isStableAtAnyPeriod ? workersOfParent / (Self.maxBusyShare * Double(replicas.mostMergers)) : 0
        // `begin` sets the first merge, at a different time for each rank.
        updatesUntilMerge = 0
    }

    func begin(stepSize: Double) {
        timingStart = clock.now()
        updatesTimed = 0
        // All copies are equal when a segment begins.
        updatesUnmerged = 0
        let isFirst = updatesBetween == 0
        updatesBetween = mergePeriodUpdates(stepSize)
        let ranks = replicas.plan.copyOfRank.count
        let updatesLeft = isFirst ? max(1, updatesBetween * (rank + 1) / ranks) : updatesUntilWhole
        scheduleMerges(wholeAfter: max(1, min(updatesLeft, updatesBetween)), stepSize)
    }

    /// Schedules the next merge of the whole replica after `updates` updates, and merges of the common coordinates
    /// before it.
    private func scheduleMerges(wholeAfter updates: Int, _ stepSize: Double) {
        rowStep = stepSize
        updatesUntilWhole = updates
        updatesUntilMerge = updates
        if !common.isEmpty {
            var rows = period.commonRows(stepSize: stepSize)
            if commonTicks.isFinite && rowTicks.isFinite {
                let rowsForCheapMerges = commonTicks / (Self.commonMergeTimeShare * rowTicks)
                rows = max(rows, Int(min(Self.rowCountCap, rowsForCheapMerges)))
            }
            updatesUntilMerge = min(updates, max(1, rows / rowsPerUpdate))
        }
    }

    /// The sum of the step sizes of all rows in `updates` updates.
    private func stepSizeSum(_ updates: Int) -> Float { Float(rowStep * Double(updates * rowsPerUpdate)) }

    @inline(__always) func count(_ updates: Int) {
        updatesUntilMerge &-= updates
        updatesUntilWhole &-= updates
        updatesTimed &+= updates
        updatesUnmerged &+= updates
    }

    /// Returns the curvature since the last call, and includes it in `unmergedCurvature`.
    private func measureCurvature() -> MeasuredCurvature {
        guard let latest = meter?.take(rows: updatesTimed * rowsPerUpdate) else { return unmergedCurvature }
        let share = Float(updatesTimed) / Float(max(1, updatesUnmerged))
        unmergedCurvature = MeasuredCurvature(
            ratio: share * latest.ratio + (1 - share) * unmergedCurvature.ratio, penalty: latest.penalty)
        return latest
    }

    /// Merges the common coordinates, and the whole replica if that is due.
    @inline(never) func merge(updates: UInt64, stepSize: Double) {
        let start = clock.now()
        let latest = measureCurvature()
        // Merge the common coordinates first, even if a full merge follows. They need their own damping, because they
        // were last merged at a different time.
        if !common.isEmpty {
            replicas.merge(rank: rank, coordinates: common, steps: stepSizeSum(updatesTimed), measured: latest)
        }
        let afterCommon = clock.now()
        if !common.isEmpty { commonTicks = min(Self.ageing * commonTicks, Double(afterCommon &- start)) }
        if updatesTimed > 0 {
            rowTicks = min(Self.ageing * rowTicks, Double(start &- timingStart) / Double(updatesTimed * rowsPerUpdate))
        }
        let isDue = updatesUntilWhole <= 0
        let hasMergedWhole =
            isDue
            && replicas.merge(
                rank: rank, updates: updates, from: firstChunk, steps: stepSizeSum(updatesUnmerged),
                measured: unmergedCurvature, isUrgent: updatesUnmerged >= maxUpdatesUnmerged)
        let end = clock.now()
        tally.ticks.merging &+= end &- start
        tally.ticks.training &+= start &- timingStart
        timingStart = end
        updatesTimed = 0
        guard hasMergedWhole else {
            let retry = max(1, min(Self.rowsUntilRetry / rowsPerUpdate, maxUpdatesUnmerged - updatesUnmerged))
            return scheduleMerges(wholeAfter: isDue ? retry : updatesUntilWhole, stepSize)
        }
        tally.merges += 1
        updatesUnmerged = 0
        mergeTicks = min(Self.ageing * mergeTicks, Double(end &- afterCommon))
        updatesBetween = mergePeriodUpdates(stepSize)
        scheduleMerges(wholeAfter: updatesBetween, stepSize)
    }

    func finish(updates: UInt64) {
        replicas.publish(updates, rank: rank)
        _ = measureCurvature()
        if memberIndex == 0 {
            copy.stepsUnmerged = stepSizeSum(updatesUnmerged)
            copy.lastCurvature = unmergedCurvature
        }
        tally.ticks.training &+= clock.now() &- timingStart
    }

    /// The number of updates between two merges of the whole replica.
    private func mergePeriodUpdates(_ stepSize: Double) -> Int {
        if let fixedRows { return max(1, fixedRows / rowsPerUpdate) }
        // The rows that take as long as one merge; nil before the first merge.
        let rowsOfMerge = mergeTicks.isFinite && rowTicks > 0 ? mergeTicks / rowTicks : nil
        let mostRows = period.rows(
            stepSize: stepSize, costlyRows: rowsOfMerge.map { $0 / Self.maxMergeTimeShare } ?? 0)
        let rowsForCheapMerges = rowsOfMerge.map { $0 / Self.mergeTimeShare } ?? .infinity
        let rows =
            rowsForCheapMerges < Double(mostRows)
            ? min(mostRows, max(MergePeriod.fewestRows, Int(rowsForCheapMerges))) : mostRows
        let rowsUntilNextTurn = Int(min(Self.rowCountCap, (rowsOfMerge ?? 0) * leastPeriodInMerges))
        return min(maxUpdatesUnmerged, max(1, max(rows, rowsUntilNextTurn) / rowsPerUpdate))
    }
}
