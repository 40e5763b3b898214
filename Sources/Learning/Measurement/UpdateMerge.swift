/// Computes the staleness of one worker's updates from the time stamps in all workers' logs.
///
/// The staleness tau = t - D(t) of an update is the number of updates that other workers applied between the start of
/// its read and the start of its write. Its overlap also counts the writes of others that were in progress then. The
/// logs are merged after each stretch of training (as much as they can hold), while the workers pause.
///
/// An update is stamped if its times are in the log. A sampled run stamps updates only in short windows of time.
package struct UpdateMerge {
    /// The results of all stretches so far.
    package struct Result: Sendable {
        /// Updates by each rank between the reads and the writes of this worker's stamped updates.
        package var delayedBy: [UInt64]
        /// Sums over the stamped updates. `inFlightTicks` counts from the start of a read to the start of the write,
        /// and `updateTicks` counts whole updates.
        package var inFlightTicks = 0.0
        package var updateTicks = 0.0
        /// `workTicks` is the time that this worker spent training. `togetherTicks` is the part in which another worker
        /// trained, too, averaged over the other workers.
        package var workTicks = 0.0
        package var togetherTicks = 0.0
        /// What the log says about all updates, stamped or not.
        package var logged: LoggedDelays
        /// The number of stamped updates that were interrupted, and the sum of their staleness.
        package internal(set) var interrupted: (count: UInt64, sum: UInt64) = (0, 0)
        /// The usual ticks between the start of a read and the start of the write.
        fileprivate var usualInFlight = RunningMedian()
        /// The overlap of each stamped update.
        package let overlap = StalenessRecorder()
        /// The sum of overlap - tau over these updates: the writes of others that were in progress.
        var writesUnderWay = 0.0
        /// Correlates the tau of each update with that of the next.
        package var successive: SuccessiveDelays
        /// For each stamped update, the number of finished updates at its read and at its write. Nil if not wanted.
        package var versions: [(read: UInt64, write: UInt64)]?
        /// The windows of the last stretch, in order.
        package var windows: [WindowSums] = []

        package init(workers: Int) {
            delayedBy = Array(repeating: 0, count: workers)
            logged = LoggedDelays(workers: workers)
            successive = SuccessiveDelays(workers: workers)
        }

        /// The updates that other workers made while this one trained and was not paused. Only sampled runs count them.
        package var peerUpdatesWhileRunning: Double { logged.peerUpdatesWhileRunning.reduce(0, +) }
    }

    /// Reads the logs of all workers, and adds the results for `rank` to its recorders and to `result`. `staleness`
    /// gets each tau, and `readSpan` the part of it that fell into the read itself.
    package static func merge(
        rank: Int, of probes: [UpdateProbe], staleness: StalenessRecorder, readSpan: StalenessRecorder,
        into result: inout Result
    ) {
        merge(rank: rank, of: probes, during: nil, staleness: staleness, readSpan: readSpan, into: &result)
    }

    /// The time in which all workers trained; nil if one had finished before another began.
    package static func timeTogether(_ probes: [UpdateProbe]) -> ClosedRange<UInt64>? {
        guard let begin = probes.map(\.work.lowerBound).max(), let end = probes.map(\.work.upperBound).min(),
            begin < end
        else { return nil }
        return begin...end
    }

    /// Counts tau for each stamped update of worker `rank`. With `time`, an update's read must begin within it.
    package static func merge(
        rank: Int, of probes: [UpdateProbe], during time: ClosedRange<UInt64>?, staleness: StalenessRecorder,
        readSpan: StalenessRecorder, into result: inout Result
    ) {
        let ownLog = probes[rank]
        var peers = probes.indices.filter { $0 != rank }.map { Peer(rank: $0, cursor: UpdateCountCursor(probes[$0])) }
        result.addWork(ownLog.work, others: peers.map { probes[$0.rank].work })
        result.windows = []
        let isSampledRun = !ownLog.windows.isAlwaysOpen
        if isSampledRun { result.logged.add(rank: rank, of: probes, during: time) }
        // The number of the update that directly follows the last counted one.
        var expectedNext: UInt64?
        for index in 0..<ownLog.count {
            let update = ownLog[index]
            guard update.isCounted, time?.contains(update.begin) ?? true else { continue }
            // There is always a next entry, because the log also records the end of a stamped update.
            let end = ownLog[index + 1].begin
            // When sampling, skip an update in which the worker was paused, because `logged` already counts it. Shorter
            // disturbances stay in the sample: they hit reads more often than writes, so `StalenessEstimate` needs them
            // to estimate the share of the time between a read and its write.
            if isSampledRun && ownLog[index + 1].absence != nil { continue }
            if update.completed != expectedNext { result.successive.interrupt() }
            expectedNext = update.completed &+ 1
            let others = merge(update, until: end, with: &peers, into: &result)
            let tau = others.betweenReadAndWrite
            staleness.record(tau)
            readSpan.record(others.duringRead)
            if isSampledRun {
                let ticks = (inFlight: Double(update.write &- update.begin), whole: Double(end &- update.begin))
                var untilNextRead = tau
                for peer in peers.indices {
                    let before = peers[peer].cursor.count(at: update.write)
                    untilNextRead &+= peers[peer].cursor.count(at: end) &- before
                }
                let window = ownLog.windows.index(of: update.begin)
                result.addToWindow(
                    WindowSums(index: window, ticks: ticks, updates: (Double(tau), Double(untilNextRead))))
            } else {
                result.countIfInterrupted(
                    inFlight: update.write &- update.begin, absence: ownLog.thresholds.absence, tau: tau)
            }
        }
    }

    /// Counts what `peers` did around one update, and adds that to `result`. `end` is when the worker's next read began.
    @inline(__always) static func merge(
        _ update: UpdateStamps, until end: UInt64, with peers: inout [Peer<some UpdateCounting>],
        into result: inout Result
    ) -> PeerActivity {
        let others = PeerActivity(of: &peers, during: update, addingTo: &result.delayedBy)
        let tau = others.betweenReadAndWrite
        if others.notStamping < peers.count {
            // Assume that the workers that are not stamping write as often as those that are.
            let writesInFlight = Double(others.writing * peers.count) / Double(peers.count - others.notStamping)
            result.overlap.record(tau &+ UInt64(writesInFlight.rounded()))
            result.writesUnderWay += writesInFlight
        }
        let readVersion = update.completed &+ others.beforeRead
        result.versions?.append((readVersion, readVersion &+ tau))
        result.successive.record(tau)
        result.inFlightTicks += Double(update.write &- update.begin)
        result.updateTicks += Double(end &- update.begin)
        return others
    }
}

/// Looks up the updates of one worker, or of a group of workers. The time must not decrease from call to call.
protocol UpdateCounting {
    /// The number of writes that had ended at `time`.
    mutating func count(at time: UInt64) -> UInt64
    /// The number of writes that had begun before `time`, and not ended. Nil if the log does not tell.
    /// Call `count` with this time first.
    mutating func writesInProgress(at time: UInt64) -> Int?
}

struct Peer<Cursor: UpdateCounting> {
    let rank: Int
    var cursor: Cursor
}

/// What the other workers did around one stamped update.
struct PeerActivity {
    /// The numbers of their updates.
    var beforeRead: UInt64 = 0
    var duringRead: UInt64 = 0
    var betweenReadAndWrite: UInt64 = 0
    /// How many workers were writing when the update's write began, and for how many the logs do not tell.
    var writing = 0
    var notStamping = 0

    /// Also adds each rank's part of `betweenReadAndWrite` to `delayedBy`.
    init(
        of peers: inout [Peer<some UpdateCounting>], during update: UpdateStamps, addingTo delayedBy: inout [UInt64]
    ) {
        for peer in peers.indices {
            let before = peers[peer].cursor.count(at: update.begin)
            duringRead &+= peers[peer].cursor.count(at: update.readEnd) &- before
            let missed = peers[peer].cursor.count(at: update.write) &- before
            betweenReadAndWrite &+= missed
            beforeRead &+= before
            if let writes = peers[peer].cursor.writesInProgress(at: update.write) {
                writing += writes
            } else {
                notStamping += 1
            }
            delayedBy[peers[peer].rank] &+= missed
        }
    }
}

extension UpdateMerge.Result {
    /// Adds a stretch of training. `own` and `others` are the intervals in which this worker and its peers trained.
    fileprivate mutating func addWork(_ own: ClosedRange<UInt64>, others: [ClosedRange<UInt64>]) {
        workTicks += Double(own.upperBound - own.lowerBound)
        for other in others {
            let overlap = own.clamped(to: other)
            togetherTicks += Double(overlap.upperBound - overlap.lowerBound) / Double(others.count)
        }
    }

    /// An update counts as interrupted if it took more than twice the usual time and also exceeded the usual time by
    /// more than `absence`, the ticks from which a delay counts as a pause.
    fileprivate mutating func countIfInterrupted(inFlight ticks: UInt64, absence: UInt64, tau: UInt64) {
        usualInFlight.add(ticks)
        guard ticks > usualInFlight.value &+ max(usualInFlight.value, absence) else { return }
        interrupted.count += 1
        interrupted.sum &+= tau
    }

    fileprivate mutating func addToWindow(_ update: WindowSums) {
        if windows.last?.index == update.index {
            windows[windows.count - 1].add(update)
        } else {
            windows.append(update)
        }
    }
}

/// Sums over the stamped updates of a window.
package struct WindowSums: Sendable {
    let index: UInt64
    /// Ticks from the start of a read to the write, and to the start of the next read.
    var ticks: (inFlight: Double, whole: Double)
    /// Updates by other workers during the two intervals of `ticks`.
    var updates: (inFlight: Double, whole: Double)

    init(_ index: UInt64) { self.init(index: index, ticks: (0, 0), updates: (0, 0)) }

    package init(index: UInt64, ticks: (Double, Double), updates: (Double, Double)) {
        self.index = index
        self.ticks = ticks
        self.updates = updates
    }

    mutating func add(_ other: WindowSums) {
        ticks = (ticks.inFlight + other.ticks.inFlight, ticks.whole + other.ticks.whole)
        updates = (updates.inFlight + other.updates.inFlight, updates.whole + other.updates.whole)
    }
}

/// Looks up how many updates one worker had applied at a given time. This time must not decrease from call to call.
///
/// The updates between two log entries are assumed to be evenly spread. If the worker was paused between them, the
/// pause is assumed to be in the middle.
package struct UpdateCountCursor: UpdateCounting {
    private let log: UpdateProbe
    private let updateTicks: Double
    private var index = 0

    package init(_ log: UpdateProbe) {
        self.log = log
        updateTicks = log.usualUpdateTicks
    }

    func writesInProgress(at time: UInt64) -> Int? { isWriting(at: time).map { $0 ? 1 : 0 } }

    /// Nil if the worker was not stamping its updates.
    private func isWriting(at time: UInt64) -> Bool? {
        guard index + 1 < log.count else { return false }
        let (entry, next) = (log[index], log[index + 1])
        let isStamped = entry.write != 0
        if isStamped { return entry.write < time }
        if time < entry.begin || next.completed == entry.completed { return false }
        // A read begins when the last write has ended, so a pause between two updates lies within a write.
        return next.absence.map { $0 == .betweenUpdates }
    }

    package mutating func count(at time: UInt64) -> UInt64 {
        guard log.count > 0 else { return 0 }
        while index + 1 < log.count && log[index + 1].begin <= time { index += 1 }
        let entry = log[index]
        guard index + 1 < log.count, time > entry.begin else { return entry.completed }
        let next = log[index + 1]
        let between = next.completed &- entry.completed
        if between <= 1 { return entry.completed }
        let length = Double(next.begin &- entry.begin)
        var workSoFar = Double(time &- entry.begin)
        var workTicks = length
        if next.absence != nil {
            // The worker did half of its work before the pause, and half after it.
            workTicks = min(length, Double(between) * updateTicks)
            let pauseEnd = length - workTicks / 2
            workSoFar = min(workSoFar, workTicks / 2) + max(0, workSoFar - pauseEnd)
        }
        return entry.completed &+ min(between, UInt64(workSoFar / max(1, workTicks) * Double(between)))
    }
}
