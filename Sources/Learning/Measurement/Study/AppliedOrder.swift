// Collects the order in which the workers of a run applied their updates. A twin run follows that order on one thread,
// with fresh gradients. The coordinator's thread appends to it while the workers pause.

internal import HeapModule

/// The worker that made each update of a run. A worker's k-th update uses its k-th minibatch that was not
/// dropped, so this also determines the order of the rows. An update takes 2 bytes.
package final class AppliedOrder: @unchecked Sendable {
    // Sendable: only the coordinator writes, and other threads read only after the run has ended.

    package private(set) var ranks: [UInt16] = []
    /// The tau of each update, if the step sizes depend on it. Otherwise empty.
    package private(set) var staleness: [UInt32] = []
    /// For each worker, the numbers of its minibatches whose gradients the server has dropped, in increasing order.
    package var droppedMinibatches: [[UInt64]] = []
    /// Whether the workers' logs and the memory had room for all updates.
    package private(set) var isComplete = true
    /// The order gives up at this many updates, because more would not fit into memory.
    package let mostUpdates: Int

    package init(mostUpdates: Int = .max) { self.mostUpdates = mostUpdates }

    /// Whether `added` more updates fit. Once some do not, the order is incomplete and takes no more.
    private func admits(updates added: Int) -> Bool {
        if added > mostUpdates - ranks.count { isComplete = false }
        return isComplete
    }

    /// Appends updates until there are `count`. The workers make them in turn, so each has a tau of `workers` - 1.
    package func extend(to count: Int, workers: Int) {
        let added = max(0, count - ranks.count)
        guard admits(updates: added) else { return }
        ranks += (0..<added).lazy.map { UInt16($0 % workers) }
        if !staleness.isEmpty { staleness += repeatElement(UInt32(workers - 1), count: added) }
    }

    /// The same number of updates, all made by one worker. With `keepsStepSizes`, a step that the run has shortened for
    /// its tau stays short.
    package func byOneWorker(keepsStepSizes: Bool) -> AppliedOrder {
        let order = AppliedOrder()
        order.extend(to: ranks.count, workers: 1)
        if keepsStepSizes { order.staleness = staleness }
        return order
    }

    /// Appends the updates that a server has numbered, up to version `end`. `traces` has one element for each worker.
    package func append(_ traces: [UpdateTrace], end: UInt64, withStaleness: Bool) {
        let first = ranks.count
        let count = Int(end - (traces.first?.start ?? end))
        guard admits(updates: count) else { return }
        ranks += repeatElement(0, count: count)
        if withStaleness { staleness += repeatElement(0, count: count) }
        var tracedUpdates = 0
        for (rank, trace) in traces.enumerated() {
            let entryCount = trace.part(from: 0, before: count).count
            tracedUpdates += entryCount
            for index in 0..<entryCount {
                let update = trace[index]
                ranks[first + Int(update.t)] = UInt16(rank)
                if withStaleness { staleness[first + Int(update.t)] = update.tau }
            }
        }
        if tracedUpdates != count { isComplete = false }
    }

    /// Appends the updates of a stretch of Hogwild, in the order of their write times. `logs` is indexed by rank.
    package func append(_ logs: [UpdateProbe]) {
        var times = logs.map(WriteTimes.init)
        let firstWrites = times.indices.compactMap { rank in times[rank].next().map { Write(time: $0, rank: rank) } }
        var nextWrites = Heap(firstWrites)
        while let earliest = nextWrites.min, admits(updates: 1) {
            ranks.append(UInt16(earliest.rank))
            if let time = times[earliest.rank].next() {
                nextWrites.replaceMin(with: Write(time: time, rank: earliest.rank))
            } else {
                nextWrites.removeMin()
            }
        }
    }

    private struct Write: Comparable {
        let time: UInt64
        let rank: Int

        static func < (a: Write, b: Write) -> Bool { (a.time, a.rank) < (b.time, b.rank) }
    }
}

/// The times at which one worker wrote its updates. An update without a time stamp is placed as in
/// `UpdateCountCursor`: the updates between two log entries are evenly spread, and a pause lies in their middle.
private struct WriteTimes {
    private let log: UpdateProbe
    private var index = -1
    /// The updates between the log entries `index` and `index + 1`, and how many of them `next` has returned.
    private var updates: UInt64 = 0
    private var done: UInt64 = 0
    /// The time of the first of these updates, the ticks between two of them, and the ticks of a pause among them.
    private var firstTime: UInt64 = 0
    private var spacing = 0.0
    private var pause = 0.0

    init(_ log: UpdateProbe) { self.log = log }

    mutating func next() -> UInt64? {
        while done == updates {
            guard index + 2 < log.count else { return nil }
            advance()
        }
        defer { done += 1 }
        let isAfterPause = 2 * done >= updates
        return firstTime &+ UInt64(Double(done) * spacing + (isAfterPause ? pause : 0))
    }

    private mutating func advance() {
        index += 1
        let entry = log[index]
        let following = log[index + 1]
        updates = following.completed &- entry.completed
        done = 0
        let length = Double(following.begin - min(following.begin, entry.begin))
        let wasPaused = following.absence != nil
        let workTicks = wasPaused ? min(length, Double(updates) * log.usualUpdateTicks) : length
        spacing = workTicks / Double(max(1, updates))
        pause = length - workTicks
        let hasWriteTime = entry.write != 0
        firstTime = hasWriteTime ? entry.write : entry.begin &+ UInt64(spacing / 2)
    }
}
