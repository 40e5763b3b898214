// Records the updates of one rank. The rank's thread writes while the run advances, and the coordinator reads in pauses
// and afterwards.

internal import Measurement
internal import Messaging
internal import Platform

/// Records the updates of one rank: their staleness and its causes, their order, and the update log.
///
/// A window holds the model, or a part of it, at a server. Its version is the number of its updates so far.
final class UpdateRecorder: @unchecked Sendable {
    // Sendable: the recorder belongs to one `RankWorker`. The rank's thread and the coordinator use it, but never at
    // the same time.

    /// One observer for each window of the model, or a single one without windows.
    let observers: [WindowObserver]
    /// The first observer's recorder and trace, cached because most updates need them.
    private let staleness: StalenessRecorder
    private let trace: UpdateTrace?
    /// For a model in several windows: the difference between the newest and the oldest window version in each read.
    private(set) lazy var readSpan = StalenessRecorder()
    /// How old the models of neighbours were, by the neighbours' ranks.
    private(set) var lags: [Int: NeighbourLag] = [:]
    /// Under the native clock: how long a sample of the updates waited for the lock.
    private(set) var lockWaits = LockWaits()
    /// Measures how the staleness of successive updates is correlated.
    private(set) var successive: SuccessiveDelays
    /// Updates that became stale while this rank had no core.
    private(set) var interrupted: InterruptedUpdates
    /// The number of dropped gradients. Excludes gradients that were still waiting for an update when the run ended.
    private(set) var dropped: UInt64 = 0
    /// The numbers of their minibatches; nil unless a `Twin` has to skip them.
    private(set) var droppedMinibatches: [UInt64]?
    /// For updates that take several gradients: the latest update to which this rank has contributed, and the number of
    /// its gradients in it.
    private var collected: (t: UInt64, count: UInt64) = (0, 0)
    /// Updates that have read an earlier version belong to a start-up: see `RankRecording.startUp`.
    var firstCountedVersion: UInt64

    /// The times of the updates since the last pause, in nanoseconds: see `RankRecording.stampCapacity`.
    var stamps: [UpdateTimes] = []

    private let rank: Int
    private let stampCapacity: Int
    let readsCounter: Bool
    private let recordsStaleness: Bool
    private let detectsInterruptions: Bool
    /// Whether the times of updates are recorded.
    let recordsTimes: Bool
    private let keepsLog: Bool
    private let hasLogFile: Bool
    private let keepsEvents: Bool
    /// Whether steps are discarded if their modelled delay was cut short.
    private let discardsSteps: Bool
    /// Updates until the next wait for the lock is sampled; `.max` if none is.
    private var updatesUntilWaitSample: Int
    /// How long the current update waited for the lock; 0 if this wait is not sampled.
    private var waitedTicks: UInt64 = 0
    /// The version of the window when the last sampled wait began.
    private var versionAtRequest: UInt64 = 0
    private var run: RunHandle!

    /// `windows` is the number of windows of the model.
    init(rank: Int, isServer: Bool, windows: Int, _ recording: RankRecording) throws(InputError) {
        self.rank = rank
        stampCapacity = recording.stampCapacity
        readsCounter = recording.readsCounter
        successive = recording.workers > 1 ? SuccessiveDelays(workers: recording.workers) : SuccessiveDelays()
        interrupted = InterruptedUpdates(workers: recording.workers) { [countsSleep = recording.countsSleep] in
            countsSleep ? threadContextSwitches() : threadInterruptions()
        }
        discardsSteps = recording.discardsSteps && !isServer
        recordsStaleness = recording.isOn
        firstCountedVersion = recording.startUp.first
        detectsInterruptions = recording.detectsInterruptions
        keepsLog = recording.keepsLog
        hasLogFile = recording.logPath != nil
        droppedMinibatches = recording.listsDropped ? [] : nil
        // Stagger the workers' first samples, so that even a short run has some.
        let updatesBetweenRanks = 37
        let firstWaitSample = 1 + (LockWaits.period / 2 + updatesBetweenRanks * rank) % LockWaits.period
        updatesUntilWaitSample = recording.samplesLockWaits ? firstWaitSample : .max
        keepsEvents = recording.keptEvents > 0 && recording.stampCapacity == 0
        recordsTimes = recording.hasModelledTimes || keepsLog || hasLogFile
        let traceCapacity = isServer ? 0 : recording.traceCapacity
        var observers: [WindowObserver] = []
        for _ in 0..<max(1, windows) {
            observers.append(
                try WindowObserver(capacity: traceCapacity, staleness: recording.unused ?? StalenessRecorder()))
        }
        // This is the memory of `readSpan`.
        if windows > 1 { try MemoryCount.add(StalenessRecorder.memoryBytes) }
        self.observers = observers
        staleness = observers[0].staleness
        trace = observers[0].trace
    }

    /// Call this on the rank's thread before its first step.
    func begin(_ run: RunHandle) {
        self.run = run
        if detectsInterruptions { interrupted.begin() }
        // An array that grows would stall its worker. Unused room takes no memory.
        if stampCapacity < .max { stamps.reserveCapacity(stampCapacity) }
    }

    /// Declares that the rank reads the model right after each of its updates, and first at version `read`.
    func readsFollowUpdates(from read: UInt64) { trace?.firstRead = read }

    // MARK: Staleness

    /// Whether to record staleness now. False in steps that will be discarded.
    private var isRecording: Bool { recordsStaleness && !(discardsSteps && run.hasEndedWallWaits) }

    @inline(__always) func record(staleness tau: UInt64) { if isRecording { staleness.record(tau) } }

    func record(staleness steps: UInt64, of neighbour: Int) {
        if !isRecording { return }
        staleness.record(steps)
        lags[neighbour, default: NeighbourLag()].record(steps)
    }

    /// Records the `readSpan` of one read, which saw the windows at these `versions`.
    func record(read versions: [UInt64]) {
        if !recordsStaleness { return }
        var oldest = UInt64.max
        var newest: UInt64 = 0
        for version in versions {
            oldest = min(oldest, version)
            newest = max(newest, version)
        }
        readSpan.record(newest - oldest)
    }

    /// Counts one of the several gradients that make up update `t`.
    func recordPart(of t: UInt64) { collected = (t, collected.t == t ? collected.count + 1 : 1) }

    /// The number of gradients that this rank has contributed to an unfinished update, if the model is at `version`.
    func collected(at version: UInt64) -> UInt64 { collected.t == version ? collected.count : 0 }

    func recordDropped(minibatch: UInt64) {
        dropped += 1
        droppedMinibatches?.append(minibatch)
        waitedTicks = 0
    }

    // MARK: Updates

    /// Records update `t`, whose gradient was computed at version `read` of the model. Its staleness is tau = t -
    /// `read`. This is for a model in a single window.
    @inline(__always) func recordUpdate(read: UInt64, t: UInt64) {
        let tau = t - read
        let isCounted = read >= firstCountedVersion
        if isRecording && isCounted {
            staleness.record(tau)
            successive.record(tau)
        }
        if detectsInterruptions && isCounted { interrupted.record(tau) }
        trace?.append(t: t, tau: tau)
        if _slowPath(waitedTicks != 0) { recordWait(t: t, tau: tau) }
    }

    /// Notes the seconds of an update's read and write, if there is room.
    func stamp(read: Double, write: Double) {
        guard stamps.count < stampCapacity else { return }
        let end = UInt64(write * 1e9)
        stamps.append(UpdateTimes(beforeRead: UInt64(read * 1e9), beforeWrite: end, afterWrite: end))
    }

    /// Records update `t` of window `chunk`, for a model in several windows.
    func recordUpdate(chunk: Int, read: UInt64, t: UInt64) {
        let tau = t - read
        let isLast = chunk == observers.count - 1
        if read >= firstCountedVersion {
            if recordsStaleness { observers[chunk].staleness.record(tau) }
            if recordsStaleness && isLast { successive.record(tau) }
            if detectsInterruptions { interrupted.record(tau, isLastPart: isLast) }
        }
        observers[chunk].trace?.append(t: t, tau: tau)
        if waitedTicks != 0 { recordWait(t: t, tau: tau) }
    }

    /// Records the times of an update if `recordsTimes`, and adds it to the log if there is one.
    func recordTimes(
        chunk: Int = 0, minibatch: UInt64, read: UInt64, t: UInt64, part: Int = 0, stepSize: @autoclosure () -> Float,
        readSeconds: Double, seconds: Double
    ) {
        if read >= firstCountedVersion { observers[chunk].note(secondsInFlight: seconds - readSeconds) }
        if keepsEvents && chunk == observers.count - 1 { run.note(staleness: t - read) }
        if hasLogFile { observers[chunk].unwritten.append((read, t)) }
        if !keepsLog { return }
        observers[chunk].log.append(
            UpdateLogEntry(
                worker: rank, chunk: chunk, minibatch: minibatch, readVersion: read, writeVersion: t, part: part,
                stepSize: stepSize(), readSeconds: readSeconds - run.beginSeconds,
                writeSeconds: seconds - run.beginSeconds))
    }

    // MARK: Waits for locks

    /// Returns a time stamp for `endWait` if this wait is sampled, otherwise 0.
    @inline(__always) func beginWait(for window: () -> Window) -> UInt64 {
        updatesUntilWaitSample &-= 1
        return _slowPath(updatesUntilWaitSample == 0) ? beginSampledWait(for: window()) : 0
    }

    @inline(never) private func beginSampledWait(for window: Window) -> UInt64 {
        versionAtRequest = window.recentVersion
        updatesUntilWaitSample = LockWaits.period
        return StampClock.best.now()
    }

    @inline(__always) func endWait(_ stamp: UInt64) {
        if stamp != 0 { waitedTicks = max(1, StampClock.best.now() &- stamp) }
    }

    private func recordWait(t: UInt64, tau: UInt64) {
        lockWaits.record(ticks: waitedTicks, tau: tau)
        lockWaits.record(missed: t - versionAtRequest, of: tau)
        waitedTicks = 0
    }

    // MARK: Other processes

    /// Adds everything recorded so far to a message for another process. The traces and the unwritten updates are cleared, because the receiver
    /// appends them to the earlier ones.
    func addCounts(to message: inout ControlMessage, withLog: Bool) {
        message.add((dropped, collected, interrupted.counts))
        message.add(successive)
        message.add(all: lags.map { ($0.key, $0.value) })
        message.add(all: readSpan.contents)
        for observer in observers {
            message.add(all: observer.staleness.contents)
            message.add(all: observer.trace?.drain() ?? [])
            message.add(all: withLog ? observer.log : [])
            message.add(all: observer.unwritten)
            observer.unwritten = []
        }
    }

    /// Reads the results that this rank's recorder in another process has sent with `addCounts`.
    func takeCounts(from message: inout ControlMessage) {
        (dropped, collected, interrupted.counts) = message.take((UInt64, (UInt64, UInt64), (UInt64, UInt64, Bool)).self)
        successive = message.take()
        lags = Dictionary(uniqueKeysWithValues: message.takeAll((Int, NeighbourLag).self))
        readSpan.contents = message.takeAll()
        for observer in observers {
            observer.staleness.contents = message.takeAll()
            let entries = message.takeAll(UInt64.self)
            observer.trace?.append(drained: entries)
            observer.log = message.takeAll()
            observer.unwritten += message.takeAll()
        }
    }
}

/// By how many iterations a neighbour's models were behind the worker's own.
struct NeighbourLag {
    private(set) var count: UInt64 = 0
    private(set) var sum: UInt64 = 0
    private(set) var most: UInt64 = 0

    mutating func record(_ steps: UInt64) {
        count += 1
        sum += steps
        most = max(most, steps)
    }
}
