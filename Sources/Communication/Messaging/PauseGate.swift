internal import Platform
internal import SwitchModel
internal import Synchronization

/// Pauses the ranks of a run and lets them continue. The gate closes when the ranks have paused. The coordinator, the
/// thread that controls the run, then does its work and opens the gate.
@safe package final class PauseGate: @unchecked Sendable {
    // Sendable: the pointer never changes, its memory is only accessed atomically, and everything else is atomic or
    // protected by a lock.

    private struct State {
        /// The numbers of ranks that have paused, and whose programs have ended.
        var pausedRanks = 0
        var endedRanks = 0
        /// The number of ranks that are waiting for another rank. A pause can begin without them.
        var waitingRanks = 0
        /// When a rank last paused, ended or began to wait. All three times are nanoseconds of the monotonic clock.
        var lastArrivalAt: UInt64 = 0
        /// When the gate closed; 0 while it is open.
        var closedAt: UInt64 = 0
        /// When the gate last opened. It is used to measure how long the ranks take to wake up.
        var openedAt: UInt64 = 0
    }

    private let count: Int
    /// Whether a single pausing rank pauses the whole run. This is so on the virtual clock, where all ranks share a
    /// thread.
    private let oneStopsAll: Bool
    /// Whether the ranks wait for each other after a pause. Waking 128 threads takes longer than a short epoch. Without
    /// this wait the first ranks would train alone, and the reported time would include the waking.
    private let resumesTogether: Bool
    /// 1 plus the number of paused ranks that have not woken up yet. The last rank to wake up adds the waking time to
    /// the pause, and only then sets this to 0, which lets all ranks continue.
    private let resumeCountdown = PaddedCounter()
    private let state = Locked(State())
    /// The number of times that the gate has opened. Paused ranks sleep on it.
    ///
    /// The count changes only under the lock of `state`, together with `State.pausedRanks`. Otherwise a rank could see
    /// just one of the two changes, and return from its next pause at once while it still counts as paused.
    private let generation = Futex(0)
    /// Nanoseconds that pauses have taken so far.
    private let pausedTime: UnsafeMutablePointer<Atomic<UInt64>>
    /// The team whose coordinator is told that all ranks have paused.
    private let teamToNotify = Locked<WorkerTeam?>(nil)

    package init(count: Int, oneStopsAll: Bool, resumesTogether: Bool = false) {
        self.resumesTogether = resumesTogether
        self.count = count
        self.oneStopsAll = oneStopsAll
        unsafe pausedTime = .allocate(capacity: 1)
        unsafe pausedTime.initialize(to: Atomic(0))
    }

    deinit { unsafe pausedTime.deallocate() }

    /// The monotonic clock minus the time that pauses have taken.
    package var time: RunTime { unsafe RunTime(pausedTime) }

    /// Returns a clock for the ranks' activity logs. Like `time`, it excludes pauses.
    func makeLogClock() -> ThreadLog.Clock { unsafe ThreadLog.Clock(paused: pausedTime) }

    // MARK: The ranks' side

    /// Waits until the coordinator opens the gate, or the run is over.
    package func pause(unless isOver: () -> Bool) {
        var knownGeneration: UInt32 = 0
        updateState { state in
            // Relaxed: `generation` changes only under this lock.
            knownGeneration = unsafe generation.word.pointee.load(ordering: .relaxed)
            state.pausedRanks += 1
        }
        // Acquires what the coordinator did meanwhile: pairs with the release in `open`. A failure opens the gate as
        // well.
        while unsafe !isOver() && generation.word.pointee.load(ordering: .acquiring) == knownGeneration {
            generation.wait(while: knownGeneration)
        }
        if resumesTogether && !isOver() { resume(unless: isOver) }
    }

    /// Waits until all ranks have woken up. The last rank to wake adds the waking time to the length of the pause.
    private func resume(unless isOver: () -> Bool) {
        // Relaxed: only the store below publishes anything.
        let isLastToWake = resumeCountdown.value.wrappingSubtract(1, ordering: .relaxed).newValue == 1
        if !isLastToWake { return awaitResumed(unless: isOver) }
        state.withLock { _ = unsafe pausedTime.pointee.add(monotonicNanoseconds() - $0.openedAt, ordering: .relaxed) }
        // Releases the length of the pause: pairs with the acquire in `awaitResumed`.
        resumeCountdown.value.store(0, ordering: .releasing)
    }

    /// Waits until the last rank has woken up. All ranks poll the same word, which is acceptable because it happens
    /// only once per pause.
    private func awaitResumed(unless isOver: () -> Bool) {
        var backoff = Backoff(.long)
        while resumeCountdown.value.load(ordering: .acquiring) != 0 && !isOver() { backoff.pause() }
    }

    /// Records that the program of a rank has ended, so that pauses no longer wait for this rank.
    func leave() { updateState { $0.endedRanks += 1 } }

    /// Records that a rank begins to wait for another rank. The waiting rank does nothing else until `endWait`, so a
    /// pause can begin without it.
    func beginWait() { updateState { $0.waitingRanks += 1 } }

    /// Ends a wait that `beginWait` began. If the other ranks have paused meanwhile, this blocks until they resume.
    func endWait(unless isOver: () -> Bool) {
        while true {
            var knownGeneration: UInt32 = 0
            let mayContinue = state.withLock { state in
                if isClosed(state) && !isOver() {
                    // Relaxed: `generation` changes only under this lock.
                    knownGeneration = unsafe generation.word.pointee.load(ordering: .relaxed)
                    return false
                }
                state.waitingRanks -= 1
                return true
            }
            if mayContinue { return awaitResumed(unless: isOver) }
            generation.wait(while: knownGeneration)
        }
    }

    private func isClosed(_ state: State) -> Bool {
        state.pausedRanks > 0 && (oneStopsAll || state.pausedRanks + state.endedRanks + state.waitingRanks == count)
    }

    /// Applies `change` under the lock, and notifies the coordinator if the gate is then closed.
    private func updateState(_ change: (inout State) -> Void) {
        // The wait for the lock is part of the pause. With many ranks it takes longer than several steps.
        let now = monotonicNanoseconds()
        let hasClosed = state.withLock { state in
            change(&state)
            state.lastArrivalAt = max(state.lastArrivalAt, now)
            guard isClosed(state) else { return false }
            state.closedAt = state.lastArrivalAt
            return true
        }
        // The lock has made the other ranks' writes visible to this rank. `callBack` then publishes those writes to the
        // coordinator.
        if hasClosed { teamToNotify.withLock { $0 }?.callBack() }
    }

    // MARK: The coordinator's side

    /// Sets the team whose coordinator is told that all ranks have paused.
    func setTeamToNotify(_ team: WorkerTeam?) { teamToNotify.withLock { $0 = team } }

    /// Whether all ranks have paused.
    package var isClosed: Bool { state.withLock { isClosed($0) } }

    /// How many times the gate has opened.
    package var openings: UInt32 { unsafe generation.word.pointee.load(ordering: .acquiring) }

    /// Lets the ranks continue.
    package func open() {
        state.withLock { state in
            let wasClosed = state.pausedRanks > 0 && state.closedAt > 0
            // Relaxed: ranks read both atomics only after they have acquired `generation` or the lock.
            if wasClosed {
                state.openedAt = monotonicNanoseconds()
                unsafe pausedTime.pointee.add(state.openedAt - state.closedAt, ordering: .relaxed)
                if resumesTogether { resumeCountdown.value.store(UInt64(state.pausedRanks) + 1, ordering: .relaxed) }
            }
            state.pausedRanks = 0
            state.closedAt = 0
            // Releases what the coordinator did: pairs with the acquire in `pause`.
            unsafe generation.word.pointee.add(1, ordering: .releasing)
        }
        generation.wakeAll()
    }
}

/// Real time without the pauses. It reads the gate's memory without counting a reference to the gate.
@safe package struct RunTime: @unchecked Sendable {
    // Sendable: for the same reasons as the gate.
    fileprivate let pausedTime: UnsafePointer<Atomic<UInt64>>

    fileprivate init(_ total: UnsafeMutablePointer<Atomic<UInt64>>) { unsafe self.pausedTime = UnsafePointer(total) }

    /// Nanoseconds from an arbitrary zero.
    package var nanoseconds: UInt64 { unsafe monotonicNanoseconds() - pausedTime.pointee.load(ordering: .relaxed) }
}
