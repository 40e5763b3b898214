// Lets one rank agree with the others on the step at which the run ends. Runs on that rank's thread.

internal import Messaging
internal import Platform
internal import Synchronization

/// One rank's handle on the run, with which it decides when to stop. All ranks stop at the same step: a rank that has
/// to stop tells the others through the messages that it sends anyway. See `MessageAlgorithm.stopLatency`.
///
/// The handle avoids reference counting, which would take longer than a step on a sparse row. The runner keeps the
/// objects alive.
@safe struct RunHandle {
    private let unmanagedSchedule: Unmanaged<RankSchedule>
    private let unmanagedCommunicator: Unmanaged<Communicator>
    private let stop: Unmanaged<StopRequest>
    /// When the rank's program began.
    private(set) var beginSeconds: Double
    /// When the time limit ends the run, on this rank's clock.
    private(set) var deadline: Double?
    /// Whether only the server can end the run, and this rank can only ask it to.
    private let asksServer: Bool
    let countsUpdates: Bool
    let countsOwnSteps: Bool

    init(_ schedule: RankSchedule, _ communicator: Communicator, isServer: Bool, at seconds: Double) {
        unsafe unmanagedSchedule = .passUnretained(schedule)
        unsafe unmanagedCommunicator = .passUnretained(communicator)
        unsafe stop = .passUnretained(schedule.stop)
        beginSeconds = seconds
        deadline = schedule.secondsLimit.map { seconds + $0 }
        asksServer = schedule.serverEnds && !isServer
        countsUpdates = schedule.countsUpdates
        countsOwnSteps = schedule.countsOwnSteps
        if let deadline { schedule.note(deadline: deadline) }
    }

    /// Counts the training time from `seconds`, instead of from the start of the rank's program.
    mutating func restart(at seconds: Double) {
        deadline = deadline.map { $0 + (seconds - beginSeconds) }
        beginSeconds = seconds
    }

    var schedule: RankSchedule { unsafe unmanagedSchedule.takeUnretainedValue() }
    var communicator: Communicator { unsafe unmanagedCommunicator.takeUnretainedValue() }

    /// Use this where all ranks arrive together, or they would contend for the schedule's reference count.
    @inline(__always) func withSchedule<Result>(_ body: (RankSchedule) throws -> Result) rethrows -> Result {
        try unsafe unmanagedSchedule._withUnsafeGuaranteedRef(body)
    }

    var newestVersion: UInt64 { unsafe unmanagedCommunicator._withUnsafeGuaranteedRef { $0.newestVersion } }
    var hasEndedWallWaits: Bool { unsafe unmanagedCommunicator._withUnsafeGuaranteedRef { $0.hasEndedWallWaits } }
    func note(staleness tau: UInt64) { communicator.note(staleness: tau) }

    /// Shows the number of steps made so far. Relaxed: for display.
    func show(done: UInt64) { withSchedule { $0.done.value.store(done, ordering: .relaxed) } }

    /// Records the training time of this rank so far. `seconds`, if given, overrides the time on its clock.
    func noteTime(_ seconds: Double? = nil) {
        let reached = (seconds ?? communicator.now) - beginSeconds
        let modelled = communicator.modelledSeconds - beginSeconds
        withSchedule { $0.note(reached: reached, modelled: modelled) }
    }

    // MARK: The end

    /// A special step number, which no run reaches. A worker sends it to ask the server to end the run.
    private static let stopRequest = UInt64.max - 1

    /// The step before which the run ends, as far as this rank knows.
    var endsBefore: UInt64 { unsafe unmanagedCommunicator._withUnsafeGuaranteedRef { $0.endsBefore } }

    /// Whether this rank has a reason to end the run: the time limit, or a stop request of the user or of a worker.
    /// `end` is the latest `endsBefore`, or `.max` to ignore the workers' requests.
    func mustEnd(_ end: UInt64) -> Bool {
        if let deadline, isPast(deadline) { return true }
        return unsafe stop._withUnsafeGuaranteedRef { $0.isRequested } || end == Self.stopRequest
    }

    private func isPast(_ deadline: Double) -> Bool {
        let now = communicator.now
        return now >= deadline && withSchedule { $0.timeLimit.isReached(overdueBy: now - deadline) }
    }

    /// Whether the user or a worker has asked this server to end the run.
    var isAskedToEnd: Bool { schedule.stop.isRequested || endsBefore == Self.stopRequest }

    /// The `StepHorizon` for a rank at `step`. Unlimited if messages spread a stop request quickly enough.
    @inline(never) func horizon(at step: UInt64) -> UInt64 {
        // Ranks in other processes would not see the horizon.
        guard StepHorizon.isNeeded(by: schedule.stopLatency), !schedule.serverEnds,
            !communicator.spansProcesses
        else { return .max }
        return schedule.horizon.extend(beyond: step, isStopping: mustEnd(.max))
    }

    /// Ends the run at the earliest step on which all ranks can agree. This rank has made `steps` steps. It does not
    /// apply to a replay, which ends when no recorded update is left.
    func endSoon(after steps: UInt64) {
        if schedule.isReplay { return }
        let latency = schedule.isLedByServer ? 0 : schedule.stopLatency
        // If the latency is nil, the ranks never wait for each other. Step 0 then stops this one at once.
        let earliestEnd = asksServer ? Self.stopRequest : (latency.map { steps + $0 } ?? 0)
        communicator.end(before: earliestEnd)
    }
}
