/// Counts, for one worker, the updates that the others made between the entries of its log.
///
/// The staleness tau = t - D(t) of an update is the number of updates by others that were applied between the start of
/// its read and the start of its write. The worker itself makes no other update in that time.
@_documentation(visibility: internal)
public struct UpdateMerge {
    /// The results of all stretches so far.
    public struct Result: Sendable {
        /// Updates by each rank between the reads and the writes of this worker's stamped updates.
        public var delayedBy: [UInt64]
        /// Ticks from the start of a read to the start of the write, and ticks of whole updates, summed over the
        /// stamped updates.
        public var inFlightTicks = 0.0
        public var updateTicks = 0.0
        /// Ticks that this worker spent training, and their overlap with another worker's training, averaged over the
        /// other workers.
        public var workTicks = 0.0
        public var togetherTicks = 0.0
        /// What the log says about all updates, stamped or not.
        var logged: LoggedDelays
        /// The number of stamped updates that were interrupted, and the sum of their staleness.
        public internal(set) var interrupted: (count: UInt64, sum: UInt64) = (0, 0)
        /// The usual ticks between the start of a read and the start of the write.
        fileprivate var usualInFlight = RunningMedian()
        /// The windows of the last stretch, in order.
        var windows: [WindowSums] = []

        public init(workers: Int) {
            delayedBy = Array(repeating: 0, count: workers)
            logged = LoggedDelays(workers: workers)
        }
    }

    /// Reads the logs of all workers, and adds the results for `rank` to its recorders and to `result`.
    public static func merge(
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

    /// With `time`, only updates whose reads begin in this time count.
    package static func merge(
        rank: Int, of probes: [UpdateProbe], during time: ClosedRange<UInt64>?, staleness: StalenessRecorder,
        readSpan: StalenessRecorder, into result: inout Result
    ) {
        let own = probes[rank]
        var peers = probes.indices.filter { $0 != rank }.map { (rank: $0, place: AppliedUpdates(probes[$0])) }
        result.add(own.work, others: peers.map { probes[$0.rank].work })
        result.windows = []
        let isSample = !own.windows.isAlwaysOpen
        if isSample { result.logged.add(rank: rank, of: probes, during: time) }
        for index in 0..<own.count {
            let update = own[index]
            guard update.write != 0, time?.contains(update.begin) ?? true else { continue }
            // There is always a next entry, because the log also records the end of a stamped update.
            let end = own[index + 1].begin
            // If only a sample of the updates is stamped, `logged` counts the absences. Shorter disturbances must stay
            // in the shares f and fe of `StalenessEstimate`, because they hit reads more often than writes.
            if isSample && own[index + 1].absence != nil { continue }
            var (tau, span) = (UInt64(0), UInt64(0))
            for peer in peers.indices {
                let before = peers[peer].place.count(at: update.begin)
                span &+= peers[peer].place.count(at: update.readEnd) &- before
                let passed = peers[peer].place.count(at: update.write) &- before
                tau &+= passed
                result.delayedBy[peers[peer].rank] &+= passed
            }
            staleness.record(tau)
            readSpan.record(span)
            let ticks = (inFlight: Double(update.write &- update.begin), whole: Double(end &- update.begin))
            result.inFlightTicks += ticks.inFlight
            result.updateTicks += ticks.whole
            if isSample {
                var whole = tau
                for peer in peers.indices {
                    let before = peers[peer].place.count(at: update.write)
                    whole &+= peers[peer].place.count(at: end) &- before
                }
                let index = own.windows.index(of: update.begin)
                result.note(WindowSums(index: index, ticks: ticks, updates: (Double(tau), Double(whole))))
            } else {
                result.note(inFlight: update.write &- update.begin, absence: own.thresholds.absence, tau: tau)
            }
        }
    }
}

extension UpdateMerge.Result {
    /// Adds a stretch of training. `own` and `others` are the intervals in which this worker and its peers trained.
    fileprivate mutating func add(_ own: ClosedRange<UInt64>, others: [ClosedRange<UInt64>]) {
        workTicks += Double(own.upperBound - own.lowerBound)
        for other in others {
            let both = own.clamped(to: other)
            togetherTicks += Double(both.upperBound - both.lowerBound) / Double(others.count)
        }
    }

    /// An update counts as interrupted if it took more than twice the usual time and also exceeded the usual time by
    /// more than `absence`.
    fileprivate mutating func note(inFlight ticks: UInt64, absence: UInt64, tau: UInt64) {
        usualInFlight.add(ticks)
        guard ticks > usualInFlight.value &+ max(usualInFlight.value, absence) else { return }
        interrupted.count += 1
        interrupted.sum &+= tau
    }

    fileprivate mutating func note(_ update: WindowSums) {
        if windows.last?.index == update.index {
            windows[windows.count - 1].add(update)
        } else {
            windows.append(update)
        }
    }
}

/// Sums over the stamped updates of a window.
struct WindowSums: Sendable {
    let index: UInt64
    /// Ticks from the start of a read to the write, and to the start of the next read.
    var ticks: (inFlight: Double, whole: Double)
    /// Updates by other workers during the two intervals of `ticks`.
    var updates: (inFlight: Double, whole: Double)

    init(_ index: UInt64) { self.init(index: index, ticks: (0, 0), updates: (0, 0)) }

    init(index: UInt64, ticks: (Double, Double), updates: (Double, Double)) {
        self.index = index
        self.ticks = ticks
        self.updates = updates
    }

    mutating func add(_ other: WindowSums) {
        ticks = (ticks.inFlight + other.ticks.inFlight, ticks.whole + other.ticks.whole)
        updates = (updates.inFlight + other.updates.inFlight, updates.whole + other.updates.whole)
    }
}

/// The updates that other workers made while one worker trained, and the part of them that fell into its absences.
///
/// An absence is a time in which the worker was paused: see `UpdateProbe`. All updates count, whether they were stamped
/// or not.
struct LoggedDelays: Sendable {
    /// The number of this worker's own updates.
    var updates: UInt64 = 0
    /// Updates by each rank between the first and the last entry of this worker's log.
    var passed: [UInt64]
    /// The parts of `passed` that fell into this worker's absences: those between the read and the write of an update,
    /// those elsewhere in its loop, and those at an unknown place.
    var missedInUpdate: [UInt64]
    var missedElsewhere: [UInt64]
    var missedAnywhere: [UInt64]
    /// The number of this worker's absences, and their total length in ticks.
    var absences = 0
    var absentTicks = 0.0
    /// The sum of the squared numbers of missed updates, over the absences at a known place and over those at an
    /// unknown place.
    var squaresPlaced = 0.0
    var squaresAnywhere = 0.0
    /// The number of updates missed in each absence, for absences between a read and a write, and for those at an
    /// unknown place. For the former, this number is the staleness of the interrupted update.
    let inUpdate = StalenessRecorder()
    let anywhere = StalenessRecorder()

    init(workers: Int) {
        passed = Array(repeating: 0, count: workers)
        missedInUpdate = passed
        missedElsewhere = passed
        missedAnywhere = passed
    }

    /// Adds a stretch of training. `probes` are the logs of all workers. With `time`, only that part of the stretch counts.
    mutating func add(rank: Int, of probes: [UpdateProbe], during time: ClosedRange<UInt64>? = nil) {
        let own = probes[rank]
        guard own.count > 1 else { return }
        let last = own.count - 1
        if let time {
            var place = AppliedUpdates(own)
            let before = place.count(at: time.lowerBound)
            updates &+= place.count(at: time.upperBound) &- before
        } else {
            updates &+= own[last].completed &- own[0].completed
        }
        let time = time ?? own.work
        // Times at which to count the others' updates: the start and the end of each absence.
        var absences: [(from: UInt64, to: UInt64, place: UpdateStamps.Absence)] = []
        for index in 1...last {
            guard let place = own[index].absence else { continue }
            let (before, after) = (own[index - 1], own[index])
            // The worker also made updates between the two entries. Half of their time is taken to be before the
            // absence, half after it.
            let work = Double(after.completed &- before.completed) * own.usualUpdateTicks
            let margin = UInt64(min(work, Double(after.begin &- before.begin)) / 2)
            let (from, to) = (max(time.lowerBound, before.begin &+ margin), min(time.upperBound, after.begin &- margin))
            if from <= to { absences.append((from, to, place)) }
        }
        var missed = [UInt64](repeating: 0, count: absences.count)
        for peer in probes.indices where peer != rank {
            var place = AppliedUpdates(probes[peer])
            let atBegin = place.count(at: time.lowerBound)
            for (index, absence) in absences.enumerated() {
                let before = place.count(at: absence.from)
                let count = place.count(at: absence.to) &- before
                missed[index] &+= count
                switch absence.place {
                case .inUpdate: missedInUpdate[peer] &+= count
                case .betweenUpdates: missedElsewhere[peer] &+= count
                case .unknown: missedAnywhere[peer] &+= count
                }
            }
            passed[peer] &+= place.count(at: time.upperBound) &- atBegin
        }
        self.absences += absences.count
        for (absence, count) in zip(absences, missed) {
            absentTicks += Double(absence.to &- absence.from)
            let square = Double(count) * Double(count)
            if absence.place == .unknown { squaresAnywhere += square } else { squaresPlaced += square }
            if absence.place == .inUpdate { inUpdate.record(count) }
            if absence.place == .unknown { anywhere.record(count) }
        }
    }

    /// Updates by each rank while this worker was not paused.
    var passedAtWork: [Double] {
        passed.indices.map { Double(passed[$0] &- missedInUpdate[$0] &- missedElsewhere[$0] &- missedAnywhere[$0]) }
    }
}

/// Looks up how many updates one worker had applied at a given time. This time must not decrease from call to call.
///
/// The updates between two log entries are assumed to be evenly spread. If the worker was paused between them, the
/// pause is assumed to be in the middle.
struct AppliedUpdates {
    private let log: UpdateProbe
    private let updateTicks: Double
    private var index = 0

    init(_ log: UpdateProbe) {
        self.log = log
        updateTicks = log.usualUpdateTicks
    }

    mutating func count(at time: UInt64) -> UInt64 {
        guard log.count > 0 else { return 0 }
        while index + 1 < log.count && log[index + 1].begin <= time { index += 1 }
        let here = log[index]
        guard index + 1 < log.count, time > here.begin else { return here.completed }
        let next = log[index + 1]
        let between = next.completed &- here.completed
        if between <= 1 { return here.completed }
        let length = Double(next.begin &- here.begin)
        var (since, work) = (Double(time &- here.begin), length)
        if next.absence != nil {
            work = min(length, Double(between) * updateTicks)
            since = min(since, work / 2) + max(0, since - (length - work / 2))
        }
        return here.completed &+ min(between, UInt64(since / max(1, work) * Double(between)))
    }
}
