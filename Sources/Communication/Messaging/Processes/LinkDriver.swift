// Decides which thread of a process polls the link. All threads use this code.

internal import Platform
internal import Synchronization

/// Lets all threads of a process share the link, under one lock. Each thread sends its own packets, and polls while it
/// waits.
///
/// If several threads wait, only the first one polls. It wakes the others when their packets arrive. When its own wait
/// ends, the next thread takes over. A background thread, the service thread, polls only while no other thread does.
final class LinkDriver: @unchecked Sendable {
    // Sendable: the lock protects the dispatcher and all variables.

    /// The longest sleeps between two polls, in nanoseconds.
    private enum SleepLimit {
        static let inRun: UInt64 = 500_000
        /// For the service thread while it has no work. It must still wake up to notice failures, and to accept long
        /// messages for ranks that are computing.
        static let withoutWork: UInt64 = 5_000_000
        static let betweenRuns: UInt64 = 20_000_000
    }

    private let lock = FutexLock()
    private let dispatcher: Dispatcher
    let stalls: StallWatch
    /// The waiting threads. The first one polls the link.
    private var waiters: [(waitID: Int, bell: Doorbell)] = []
    private let serviceBell = Doorbell()
    /// The number of waits so far, and whether transfers are in flight. Both change only under the lock. Relaxed: a
    /// read without the lock is only a hint.
    private let waitCount = Atomic(0)
    private let isTransferring = Atomic(false)

    init(_ dispatcher: Dispatcher, stalls: StallWatch) {
        self.dispatcher = dispatcher
        self.stalls = stalls
    }

    @inline(__always) func withLock<Value>(_ body: (Dispatcher) -> Value) -> Value {
        lock.lock()
        defer {
            isTransferring.store(dispatcher.wire.isTransferring, ordering: .relaxed)
            lock.unlock()
        }
        return body(dispatcher)
    }

    /// Delivers the packets that have arrived, without waiting. It stops after 256 polls, so that fast senders cannot
    /// keep the caller here indefinitely.
    func drainLink() {
        withLock { dispatcher in
            for _ in 0..<256 { if !dispatcher.poll() { break } }
        }
        delegateTransfers()
    }

    /// Lets the service thread finish the transfers in flight, because the caller will not poll soon.
    func delegateTransfers() { if isTransferring.load(ordering: .relaxed) { wakeService() } }

    func wakeService() { serviceBell.ring() }

    // MARK: Waiting

    /// Waits until `isDone` returns true. `isDone` runs under the lock, and `bell` should ring whenever its result may
    /// have changed.
    ///
    /// `stall` returns the text with which a `StallWatch` warns of a long wait. The coordinator's waits last for whole
    /// epochs, so any packet restarts the coordinator's stall timer.
    @inline(__always) func wait(on bell: Doorbell, stall: () -> String?, until isDone: (Dispatcher) -> Bool) {
        var backoff = PollBackoff()
        // 0 until this thread has joined `waiters`.
        var waitID = 0
        var sleepLimit = SleepLimit.inRun
        var lastSleepEndedByBell = true
        // A fresh copy of `stalls` times this wait. Setting it to nil restarts the timer.
        var stallWatch: StallWatch?
        var rounds = 0
        while true {
            let knownRings = bell.rings
            var isPoller = false
            var didWork = false
            let isWaitOver = withLock { dispatcher in
                if !isDone(dispatcher) {
                    if waitID == 0 {
                        waitID = addWaiter(bell)
                        sleepLimit = currentSleepLimit
                    }
                    isPoller = waiters[0].waitID == waitID
                    didWork = isPoller && dispatcher.poll(attempts: 8)
                    guard didWork && isDone(dispatcher) else { return false }
                }
                if waitID != 0 { removeWaiter(waitID) }
                return true
            }
            if isWaitOver { return }
            if didWork {
                backoff.reset()
                if bell === dispatcher.coordinatorBell { stallWatch = nil }
            } else if isPoller {
                backoff.pause(
                    on: bell, after: knownRings, isTransferring: isTransferring.load(ordering: .relaxed),
                    longestSleep: sleepLimit)
            } else {
                // Another thread polls. This one spins first, unless its last sleep has timed out. It waits for at most
                // a millisecond, because the bell does not ring when a caller's deadline passes.
                let spinNanoseconds: UInt64 = lastSleepEndedByBell ? 200_000 : 0
                lastSleepEndedByBell = bell.wait(
                    after: knownRings, spinNanoseconds: spinNanoseconds, deadline: monotonicNanoseconds() + 1_000_000)
            }
            rounds += 1
            if rounds.isMultiple(of: 16) {
                if stallWatch == nil { stallWatch = stalls }
                stallWatch?.check(stall)
            }
        }
    }

    private var currentSleepLimit: UInt64 {
        dispatcher.bridge == nil ? SleepLimit.betweenRuns : SleepLimit.inRun
    }

    private func addWaiter(_ bell: Doorbell) -> Int {
        let waitID = waitCount.load(ordering: .relaxed) + 1
        waitCount.store(waitID, ordering: .relaxed)
        waiters.append((waitID, bell))
        return waitID
    }

    private func removeWaiter(_ waitID: Int) {
        let index = waiters.firstIndex { $0.waitID == waitID }!
        waiters.remove(at: index)
        if index == 0 { waiters.first?.bell.ring() }  // The next waiter takes over the polling.
        if waiters.isEmpty && dispatcher.servesRequests { wakeService() }
    }

    // MARK: The service thread

    /// Polls whenever the link needs it and no other thread does. Closes the link once all processes have said goodbye.
    func serve() {
        var backoff = PollBackoff()
        var mustPoll = true
        var sleepLimit = SleepLimit.betweenRuns
        var knownRings = serviceBell.rings
        while true {
            let knownWaitCount = waitCount.load(ordering: .relaxed)
            if !mustPoll {
                let deadline = monotonicNanoseconds() + max(sleepLimit, SleepLimit.withoutWork)
                let hasTimedOut = !serviceBell.wait(after: knownRings, deadline: deadline)
                // If other threads have begun to wait during this sleep, they poll the link themselves.
                if hasTimedOut && knownWaitCount != waitCount.load(ordering: .relaxed) { continue }
                backoff.reset()
            }
            knownRings = serviceBell.rings
            var didWork = false
            let hasEnded = withLock { dispatcher in
                didWork = waiters.isEmpty && dispatcher.poll()
                mustPoll = waiters.isEmpty && (didWork || dispatcher.wire.isTransferring || dispatcher.servesRequests)
                sleepLimit = currentSleepLimit
                if dispatcher.hasEnded { dispatcher.wire.close() }
                return dispatcher.hasEnded
            }
            if hasEnded { return }
            if didWork {
                backoff.reset()
            } else if mustPoll {
                backoff.pause(
                    on: serviceBell, after: knownRings, isTransferring: isTransferring.load(ordering: .relaxed),
                    longestSleep: sleepLimit)
            }
        }
    }
}
