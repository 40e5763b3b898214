package import Platform

/// One worker's log of time stamps, from which its staleness is computed. The log covers one stretch of training, and
/// is then evaluated and cleared. Each log has its own memory, so recording touches no cache line of another worker.
///
/// The worker passes the current time, in clock ticks, to all methods. It stamps each update only within the
/// sampling windows. Outside them, it checks the clock every ``updatesPerLook`` updates and calls `look`, and the probe
/// learns the usual time between two checks. If a check comes much later than usual, the operating system or a
/// hypervisor had paused the worker. Such a pause is called an absence.
///
/// The log has an entry at least every 100 microseconds, and before and after each absence. So ``UpdateMerge`` can
/// count a worker's updates between any two moments.
@safe package final class UpdateProbe: @unchecked Sendable {
    // Sendable: the worker's thread writes during a stretch, and other threads read between stretches. Starting and
    // ending the team of threads separates these accesses.

    package enum Mode: Sendable {
        /// Outside the sampling windows: the worker only checks the clock from time to time.
        case away
        /// The worker records time stamps for every update.
        case stamping
    }

    /// The time limits of a probe, in ticks.
    package struct Thresholds: Sendable, Equatable {
        /// If a check of the clock comes later than usual by more than this, the worker was paused. Values from 50 to
        /// 200 us give the same results. At 10 us, the delays from other workers' writes already look like absences.
        var absence: UInt64
        /// The time after which the log gets another entry.
        package var logPeriod: UInt64

        package init(absence: UInt64, logPeriod: UInt64) {
            self.absence = absence
            self.logPeriod = logPeriod
        }

        /// The default limits: 50 us plus the time of 8 updates to detect a pause, and 100 us between log entries.
        /// `updateTicks` is the usual duration of an update.
        package init(ticksPerSecond: Double, updateTicks: Double) {
            let overflowLimit = 1e15
            self.init(
                absence: UInt64(50e-6 * ticksPerSecond + min(8 * updateTicks, overflowLimit)),
                logPeriod: UInt64(100e-6 * ticksPerSecond))
        }

        /// Detects no absences, and writes log entries only at the ends of windows. `absence` leaves room for sums.
        package static let none = Thresholds(absence: .max / 2, logPeriod: .max)
    }

    /// The number of log entries that are reserved for moments between updates.
    static let reserve = 8

    let capacity: Int
    private let buffer: PageBuffer<UpdateStamps>
    private let stamps: UnsafeMutablePointer<UpdateStamps>
    /// The number of log entries.
    package private(set) var count = 0
    package private(set) var mode = Mode.away
    /// The number of updates between two checks of the clock, in the mode `away`.
    var updatesPerLook: Int { windows.updatesPerLook }
    private(set) var windows = ProbeWindows(start: 0, period: 1, length: 1, updatesPerLook: 1)
    /// The time at which the next window opens, or the current one closes.
    private var modeEnd: UInt64 = 0
    /// The times at which an update's read must begin for its staleness to count: see `StampingWindow`.
    private var counted: Range<UInt64> = 0..<0
    /// The time of the last check of the clock, and the worker's updates until then.
    private var lastCheck: (time: UInt64, completed: UInt64) = (0, 0)

    let thresholds: Thresholds
    /// Returns the number of context switches of the worker's thread so far.
    private let contextSwitches: @Sendable () -> UInt64
    private var switchesSeen: UInt64 = 0
    /// Returns how many of these switches were voluntary.
    private let sleeps: @Sendable () -> UInt64
    private var sleepsSeen: UInt64 = 0
    /// In `replay`, the context switches of the worker whose updates are replayed; nil otherwise.
    var replayedSwitches: UInt64?
    /// The usual ticks between two checks of the clock.
    private var usualCheckTicks = RunningMedian()
    /// Whether an update since the last check was interrupted between its read and its write; nil if unknown.
    private var wasInterrupted: Bool? = false
    private var lastEntryTime: UInt64 = 0

    /// A log that also detects absences. `contextSwitches` counts the context switches of the worker's thread, and
    /// `sleeps` the voluntary ones. They are called after each absence.
    package init(
        capacity: Int, thresholds: Thresholds,
        contextSwitches: @escaping @Sendable () -> UInt64 = threadContextSwitches,
        sleeps: @escaping @Sendable () -> UInt64 = { 0 }
    ) throws(InputError) {
        self.capacity = capacity + Self.reserve
        self.thresholds = thresholds
        self.contextSwitches = contextSwitches
        self.sleeps = sleeps
        buffer = try PageBuffer(count: self.capacity)
        unsafe stamps = buffer.pointer
    }

    /// The log entry at `index`.
    package subscript(index: Int) -> UpdateStamps {
        precondition(index >= 0 && index < count, "stamps \(index) of \(count)")
        return unsafe stamps[index]
    }

    /// When the stretch began; nil if the log is empty.
    package var start: UInt64? { count == 0 ? nil : self[0].begin }

    /// When the worker began and ended its part of the stretch.
    var work: ClosedRange<UInt64> { count == 0 ? 0...0 : self[0].begin...self[count - 1].begin }

    /// The usual length of an update in ticks; 0 if unknown.
    var usualUpdateTicks: Double { Double(usualCheckTicks.value) / Double(updatesPerLook) }

    // MARK: The worker's thread

    /// Begins a stretch at `now`, and clears the log. `completed` is the number of the worker's updates so far.
    package func begin(_ windows: ProbeWindows, at now: UInt64, completed: UInt64) {
        usualCheckTicks.scale(by: Double(windows.updatesPerLook) / Double(updatesPerLook))
        self.windows = windows
        count = 0
        wasInterrupted = false
        switchesSeen = replayedSwitches ?? contextSwitches()
        sleepsSeen = sleeps()
        appendEntry(now, completed)
        switchMode(at: now, completed)
    }

    /// The number of updates to make before the next call of `look`.
    package func updatesUntilClockCheck(completed: UInt64) -> Int {
        updatesPerLook - Int(completed &- lastCheck.completed)
    }

    /// Checks whether the worker was paused, and whether a window has opened or closed.
    ///
    /// `interrupted` says whether an `InterruptionMark` disappeared between the read and the write of an update since
    /// the last call. It is nil if the system has no such marks.
    package func look(at now: UInt64, completed: UInt64, interrupted: Bool?) {
        // A call without an interruption must not erase what an earlier call since the last check has reported.
        if interrupted != false { wasInterrupted = interrupted }
        let updates = Int(completed &- lastCheck.completed)
        // The worker has run out of rows before the next clock check was due. Counting continues with its next rows.
        if updates < updatesPerLook && now < modeEnd { return }
        let elapsed = now &- lastCheck.time
        if updates == updatesPerLook { usualCheckTicks.add(elapsed) }
        if isLate(elapsed, updates) {
            noteAbsence(until: now, completed)
        } else if now &- lastEntryTime >= thresholds.logPeriod {
            appendEntry(now, completed)
        }
        if now >= modeEnd || (isFull && mode == .stamping) {
            if lastEntryTime < lastCheck.time { appendEntry(lastCheck.time, lastCheck.completed) }
            if lastEntryTime < now { appendEntry(now, completed) }
            switchMode(at: now, completed)
        }
        wasInterrupted = false
        lastCheck = (now, completed)
    }

    /// The window that is open while `mode` is `stamping`.
    package func window() -> StampingWindow {
        unsafe StampingWindow(
            stamps: stamps, limit: capacity - Self.reserve, end: modeEnd, counted: counted, count: count)
    }

    /// If a stamped update takes more ticks than this, the worker was paused. Then call
    /// `noteAbsence(in:until:completed:interrupted:)`.
    package var pauseThresholdTicks: UInt64 { notesAbsences ? thresholds.absence : .max }

    /// Whether absences in stamped updates are recorded. If all updates are stamped, their times already show them.
    package var notesAbsences = true

    /// Records that the worker was paused during the update that `window` stamped last, which ended at `now`.
    /// `interrupted` is as for `look`.
    package func noteAbsence(in window: inout StampingWindow, until now: UInt64, completed: UInt64, interrupted: Bool?)
    {
        window.recordMoment(now, completed: completed, absence: locateAbsence(interrupted))
    }

    /// Ends a series of updates that were stamped in `window`, at `now`.
    package func leave(_ window: StampingWindow, at now: UInt64, completed: UInt64) {
        count = window.count
        appendEntry(now, completed)
        lastCheck = (now, completed)
        if now >= modeEnd || isFull { switchMode(at: now, completed) }
    }

    /// Ends the stretch.
    package func finish(at now: UInt64, completed: UInt64) {
        // The end of the stretch needs an entry, so it replaces the last one of a full log.
        if count == capacity { count -= 1 }
        if completed > lastCheck.completed, isLate(now &- lastCheck.time, Int(completed &- lastCheck.completed)) {
            return noteAbsence(until: now, completed)
        }
        appendEntry(now, completed)
        mode = .away
    }

    // MARK: The log

    /// Whether `ticks` exceeds the usual time of this many updates by so much that the worker must have been paused.
    private func isLate(_ ticks: UInt64, _ updates: Int) -> Bool {
        ticks > usualCheckTicks.value &* UInt64(updates) / UInt64(updatesPerLook) &+ thresholds.absence
    }

    /// Determines where in its loop the worker was paused.
    private func locateAbsence(_ interrupted: Bool?) -> UpdateStamps.Absence {
        let switches = replayedSwitches ?? contextSwitches()
        let slept = sleeps()
        defer {
            switchesSeen = switches
            sleepsSeen = slept
        }
        // A worker sleeps only while it waits for a gradient, which is within an update. `interrupted` can miss this,
        // because new Linux kernels leave the `InterruptionMark` of a sleeping thread intact.
        if slept > sleepsSeen { return .inUpdate }
        guard let interrupted else { return .unknown }
        if interrupted { return .inUpdate }
        return switches > switchesSeen ? .betweenUpdates : .unknown
    }

    private func noteAbsence(until now: UInt64, _ completed: UInt64) {
        if lastEntryTime < lastCheck.time { appendEntry(lastCheck.time, lastCheck.completed) }
        appendEntry(now, completed, locateAbsence(wasInterrupted))
    }

    private var isFull: Bool { count >= capacity - Self.reserve }

    private func appendEntry(_ now: UInt64, _ completed: UInt64, _ absence: UpdateStamps.Absence? = nil) {
        guard count < capacity else { return }
        unsafe stamps[count] = UpdateStamps(begin: now, completed: completed, absence: absence)
        count += 1
        lastEntryTime = now
    }

    /// Changes to the mode that `windows` prescribes for the time `now`. A full log records no further windows.
    private func switchMode(at now: UInt64, _ completed: UInt64) {
        (mode, modeEnd, counted) = isFull ? (.away, .max, 0..<0) : windows.phase(at: now)
        lastCheck = (now, completed)
    }
}

/// A log entry: the times of one update, or a moment between two updates.
@usableFromInline @frozen package struct UpdateStamps: BitwiseCopyable, Sendable {
    /// When the read of the update began, which is when the worker's previous update had been applied. For a moment
    /// between updates, the time of that moment.
    @usableFromInline package var begin: UInt64
    /// When the read ended; 0 if the staleness of this update is not counted. A moment between updates stores its
    /// `Absence` here, or 0 for none.
    @usableFromInline package var readEnd: UInt64
    /// When the worker began to apply the update; 0 for a moment between updates.
    @usableFromInline package var write: UInt64
    /// The number of updates that this worker had applied at `begin`.
    @usableFromInline package var completed: UInt64

    @inlinable package init(begin: UInt64, readEnd: UInt64, write: UInt64, completed: UInt64) {
        self.begin = begin
        self.readEnd = readEnd
        self.write = write
        self.completed = completed
    }
}

extension UpdateStamps {
    /// Where in its loop a worker was when it was paused.
    enum Absence: UInt64 {
        /// Between the read and the write of an update.
        case inUpdate = 1
        /// The worker was paused between two updates: the operating system counted a context switch, but the
        /// `InterruptionMark` of the update was intact.
        case betweenUpdates
        /// The place is unknown. Either the operating system does not report interruptions, or it did not notice this
        /// absence. For example, it does not notice when a hypervisor pauses a virtual processor.
        case unknown
    }

    /// A moment between two updates. `absence` is set if the worker was paused since the previous entry.
    init(begin: UInt64, completed: UInt64, absence: Absence?) {
        self.init(begin: begin, readEnd: absence?.rawValue ?? 0, write: 0, completed: completed)
    }

    /// Whether this is an update whose staleness is counted.
    var isCounted: Bool { write != 0 && readEnd != 0 }

    /// The absence that preceded this entry, decoded from `readEnd`; nil if the entry is an update.
    var absence: Absence? { write == 0 ? Absence(rawValue: readEnd) : nil }
}

/// The open stamping window, as a value for the worker's loop.
@usableFromInline @safe @frozen package struct StampingWindow {
    @usableFromInline let stamps: UnsafeMutablePointer<UpdateStamps>
    /// The window closes when the log has `limit` entries, or at the time `end`.
    @usableFromInline let limit: Int
    @usableFromInline let end: UInt64
    /// Staleness is computed only for updates whose reads begin in this range. The other updates are logged only
    /// because they delay other workers.
    @usableFromInline let counted: Range<UInt64>
    @usableFromInline var count: Int

    /// Whether to stamp an update whose read begins at `begin`.
    @inlinable package func isOpen(at begin: UInt64) -> Bool { begin < end && count < limit }

    /// Stores the times of an update.
    @inlinable package mutating func record(begin: UInt64, readEnd: UInt64, write: UInt64, completed: UInt64) {
        unsafe stamps[count] = UpdateStamps(
            begin: begin, readEnd: counted.contains(begin) ? readEnd : 0, write: write, completed: completed)
        count &+= 1
    }

    /// Stores a moment between updates. There is room for it, because `isOpen` leaves a reserve.
    mutating func recordMoment(_ now: UInt64, completed: UInt64, absence: UpdateStamps.Absence) {
        unsafe stamps[count] = UpdateStamps(begin: now, completed: completed, absence: absence)
        count += 1
    }
}

extension UpdateProbe {
    /// Writes the log that this probe would have written if it had sampled the updates in `stamped`.
    ///
    /// `stamped` is the log of a stretch in which the worker stamped all updates. The new log has stamps only for
    /// updates in `windows`, and otherwise what the worker records between windows: checks of the clock and its
    /// absences. This allows comparing the sampled method with the exact one on the same updates.
    package func replay(_ stamped: UpdateProbe, in windows: ProbeWindows) {
        guard stamped.count > 1 else { return }
        let last = stamped.count - 1
        replayedSwitches = 0
        begin(windows, at: stamped[0].begin, completed: stamped[0].completed)
        var index = 0
        /// Returns the next stamped update, and the absence that the log records right after it. Skips other entries.
        func nextUpdate() -> (update: UpdateStamps, absence: UpdateStamps.Absence?)? {
            while index < last {
                let update = stamped[index]
                index += 1
                if update.write == 0 { continue }
                return (update, stamped[index].absence)
            }
            return nil
        }
        /// Counts the context switch that caused `absence`, if one did. Returns whether it interrupted the update.
        func replayInterruption(_ absence: UpdateStamps.Absence?) -> Bool? {
            if absence != nil && absence != .unknown { replayedSwitches! += 1 }
            return absence == .inUpdate
        }
        var hasUpdates = true
        while hasUpdates {
            if mode == .stamping {
                var window = window()
                while window.isOpen(at: stamped[index].begin) {
                    guard let (update, absence) = nextUpdate() else {
                        hasUpdates = false
                        break
                    }
                    window.record(
                        begin: update.begin, readEnd: update.readEnd, write: update.write, completed: update.completed)
                    if let absence {
                        noteAbsence(
                            in: &window, until: stamped[index].begin, completed: stamped[index].completed,
                            interrupted: replayInterruption(absence))
                    }
                }
                leave(window, at: stamped[index].begin, completed: stamped[index].completed)
                continue
            }
            var wasInterrupted = false
            for _ in 0..<updatesUntilClockCheck(completed: stamped[index].completed) {
                guard let (_, absence) = nextUpdate() else {
                    hasUpdates = false
                    break
                }
                if replayInterruption(absence) == true { wasInterrupted = true }
            }
            look(at: stamped[index].begin, completed: stamped[index].completed, interrupted: wasInterrupted)
        }
        finish(at: stamped[last].begin, completed: stamped[last].completed)
    }
}

/// An approximate median, in which the newest values count most.
struct RunningMedian: Sendable {
    /// 0 before the first value.
    private(set) var value: UInt64 = 0

    /// Moves the estimate by a 64th towards `next`. If `next` is less than half of the estimate, the earlier values are
    /// treated as outliers, and `next` becomes the estimate.
    mutating func add(_ next: UInt64) {
        if value == 0 || next < value / 2 {
            value = max(1, next)
        } else if next > value {
            value += max(1, value / 64)
        } else if next < value {
            value -= max(1, value / 64)
        }
    }

    /// Call this when all further values will be `factor` times as large.
    mutating func scale(by factor: Double) { value = UInt64(Double(value) * factor) }
}
