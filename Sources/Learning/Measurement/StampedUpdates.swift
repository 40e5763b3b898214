// Computes staleness from the time stamps of all updates of all workers.

/// Three readings of one clock around an update, in ticks. None is below the one before it.
package struct UpdateTimes: BitwiseCopyable, Sendable, Equatable {
    package var beforeRead: UInt64
    package var beforeWrite: UInt64
    package var afterWrite: UInt64

    package init(beforeRead: UInt64, beforeWrite: UInt64, afterWrite: UInt64) {
        self.beforeRead = beforeRead
        self.beforeWrite = beforeWrite
        self.afterWrite = afterWrite
    }
}

/// The staleness of updates that all have time stamps, as `UpdateMerge` counts it.
///
/// A write that ends at the very tick at which a read or another write begins counts as earlier. An update costs
/// O(log N) time, and O(tau) more while `delayedBy` is counted, which is for at most 256 workers.
package struct StampedUpdates {
    /// The model's versions for one update. `write - read` is its tau.
    package typealias Versions = (read: UInt64, write: UInt64)

    /// The number of updates so far.
    package private(set) var count: UInt64 = 0
    private var delays: [[StalenessSummary.Delay]]
    private var delayedBy: [[UInt64]]?
    private var successive: [SuccessiveDelays]
    /// The sums over all workers. To the merge, the other workers together are a single peer.
    private var merged = UpdateMerge.Result(workers: 1)

    package init(workers: Int) {
        delays = Array(repeating: [], count: workers)
        successive = Array(repeating: SuccessiveDelays(workers: workers), count: workers)
        if workers <= UpdateOrder.mostWorkers {
            delayedBy = Array(repeating: Array(repeating: 0, count: workers), count: workers)
        }
    }

    /// Adds a stretch of training. `stamps` lists the updates of each rank in order: a read does not begin before the
    /// rank's previous write has ended. All writes of earlier stretches count as ended before these reads.
    ///
    /// `each` gets the versions of every update, rank by rank. They count from the start of the first stretch.
    package mutating func add(_ stamps: [[UpdateTimes]], each: (_ rank: Int, Versions) -> Void = { _, _ in }) {
        precondition(stamps.count == delays.count, "stamps of \(stamps.count) workers for \(delays.count)")
        let writes = PooledWrites(stamps, keepsRanks: delayedBy != nil)
        var tally = DelayTally()
        for (rank, updates) in stamps.enumerated() where !updates.isEmpty {
            var peers = [Peer(rank: 0, cursor: OtherWorkers(all: writes, own: updates))]
            var delayedByRank = delayedBy?[rank] ?? []
            merged.successive = successive[rank]
            for (index, times) in updates.enumerated() {
                let update = UpdateStamps(
                    begin: times.beforeRead, readEnd: times.beforeRead, write: times.beforeWrite,
                    completed: count + UInt64(index))
                let end = index + 1 < updates.count ? updates[index + 1].beforeRead : times.afterWrite
                _ = peers[0].cursor.count(at: times.beforeRead)
                let firstMissed = peers[0].cursor.endedWrites
                let others = UpdateMerge.merge(update, until: end, with: &peers, into: &merged)
                tally.add(others.betweenReadAndWrite)
                let read = update.completed + others.beforeRead
                each(rank, (read, read + others.betweenReadAndWrite))
                guard let ranks = writes.ranks else { continue }
                for write in firstMissed..<peers[0].cursor.endedWrites { delayedByRank[Int(ranks[write])] &+= 1 }
            }
            successive[rank] = merged.successive
            for delay in delays[rank] { tally.add(delay.tau, count: delay.count) }
            delays[rank] = tally.drain()
            delayedBy?[rank] = delayedByRank
            // A write that takes no time lies in its own interval.
            delayedBy?[rank][rank] = 0
        }
        count += UInt64(writes.ends.count)
    }

    /// tau, the overlap and the age of all updates so far. `ids` are the workers' numbers, if these are not their ranks.
    package func summary(secondsPerTick: Double, ids: [Int]? = nil) -> StalenessSummary {
        var summary = StalenessSummary(workers: ids ?? Array(delays.indices)) { delays[$0] }
        guard count > 0 else { return summary }
        summary.delayedBy = delayedBy
        summary.overlap = StalenessSummary.Distribution(merged.overlap)
        summary.successiveCorrelation = SuccessiveDelays.correlation(of: successive)
        summary.meanSecondsUnderWay = merged.inFlightTicks / Double(count) * secondsPerTick
        if merged.updateTicks > 0 { summary.shareReadToWrite = merged.inFlightTicks / merged.updateTicks }
        return summary
    }
}

/// The writes of all workers, in the order of time.
private struct PooledWrites {
    /// The first tick at which each write is in progress or has ended.
    let starts: [UInt64]
    let ends: [UInt64]
    /// The rank that made each write of `ends`.
    private(set) var ranks: [UInt8]?

    init(_ stamps: [[UpdateTimes]], keepsRanks: Bool) {
        func sorted(_ time: (UpdateTimes) -> UInt64) -> [UInt64] {
            var times: [UInt64] = []
            times.reserveCapacity(stamps.reduce(0) { $0 + $1.count })
            for updates in stamps { times += updates.map(time) }
            // Each worker's times are in order already, so the sort only merges N runs.
            times.sort()
            return times
        }
        starts = sorted { $0.beforeWrite < $0.afterWrite ? $0.beforeWrite + 1 : $0.afterWrite }
        ends = sorted(\.afterWrite)
        guard keepsRanks else { return }
        var ranks = [UInt8](repeating: 0, count: ends.count)
        // Writes that end at the same tick fill their places from the last one down. This counts the filled ones.
        var filled = [UInt32](repeating: 0, count: ends.count)
        for (rank, updates) in stamps.enumerated() {
            var ended = 0
            for update in updates {
                ended = ends.count(upTo: update.afterWrite, atLeast: ended)
                ranks[ended - 1 - Int(filled[ended - 1])] = UInt8(rank)
                filled[ended - 1] += 1
            }
        }
        self.ranks = ranks
    }
}

/// Looks up the writes of all workers but one.
private struct OtherWorkers: UpdateCounting {
    let all: PooledWrites
    let own: [UpdateTimes]
    /// The writes that had ended at the time of the last call, with the worker's own.
    private(set) var endedWrites = 0
    private var startedWrites = 0
    private var endedOwnWrites = 0

    init(all: PooledWrites, own: [UpdateTimes]) {
        self.all = all
        self.own = own
    }

    mutating func count(at time: UInt64) -> UInt64 {
        endedWrites = all.ends.count(upTo: time, atLeast: endedWrites)
        while endedOwnWrites < own.count, own[endedOwnWrites].afterWrite <= time { endedOwnWrites += 1 }
        return UInt64(endedWrites - endedOwnWrites)
    }

    /// The merge asks only at the start of one of the worker's own writes, so none of these is in progress.
    mutating func writesInProgress(at time: UInt64) -> Int? {
        startedWrites = all.starts.count(upTo: time, atLeast: Swift.max(startedWrites, endedWrites))
        return startedWrites - endedWrites
    }
}

extension [UInt64] {
    /// The number of elements of this sorted array that do not exceed `limit`. The time is logarithmic in the distance
    /// of the result from `known`, which must not be above it.
    fileprivate func count(upTo limit: UInt64, atLeast known: Int) -> Int {
        var low = known
        var step = 1
        while low + step <= count, self[low + step - 1] <= limit {
            low += step
            step *= 2
        }
        while step > 1 {
            step /= 2
            if low + step <= count, self[low + step - 1] <= limit { low += step }
        }
        return low
    }
}
