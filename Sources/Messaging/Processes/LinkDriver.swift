// Decides which thread of a process polls the link. All threads use it.

internal import Platform
internal import Synchronization

/// The lock around a `Dispatcher`. A thread sends its own packets, and polls the link while it waits.
///
/// If several threads wait, one of them drives: it polls, and rings the bells of the others. When it leaves, the next one
/// takes over. The service thread polls only while no thread drives.
final class LinkDriver: @unchecked Sendable {
    // Sendable: the lock protects the dispatcher and all variables.

    /// The longest sleeps of a polling thread, and those of a service thread that nothing needs, in nanoseconds. Even
    /// then it must notice failures, and accept long messages for ranks that compute.
    private static let sleepLimits: (inRun: UInt64, unneeded: UInt64, betweenRuns: UInt64) = (
        500_000, 5_000_000, 20_000_000
    )

    private let lock = FutexLock()
    private let dispatcher: Dispatcher
    let stalls: StallWatch
    /// The bell of each waiting thread. The first thread drives.
    private var waiters: [(waitID: Int, bell: Doorbell)] = []
    private let serviceBell = Doorbell()
    /// The number of waits so far, and whether transfers are in flight. Both change under the lock. Relaxed: without
    /// the lock, they only tell whether it is worth taking.
    private let waitCount = Atomic(0)
    private let isTransferring = Atomic(false)

    init(_ dispatcher: Dispatcher, stalls: StallWatch) { (self.dispatcher, self.stalls) = (dispatcher, stalls) }

    @inline(__always) func withLock<Value>(_ body: (Dispatcher) -> Value) -> Value {
        lock.lock()
        defer {
            isTransferring.store(dispatcher.wire.isTransferring, ordering: .relaxed)
            lock.unlock()
        }
        return body(dispatcher)
    }

    /// Takes in what has arrived, without waiting. The limit keeps fast senders from holding the caller here.
    func drainLink() {
        withLock { for _ in 0..<256 where !$0.poll() { break } }
        delegateTransfers()
    }

    /// Lets the service thread finish the transfers in flight, because the caller will not poll soon.
    func delegateTransfers() { if isTransferring.load(ordering: .relaxed) { wakeService() } }

    func wakeService() { serviceBell.ring() }

    // MARK: Waiting

    /// Waits until `isDone`, which runs under the lock. `bell` should ring when its reply may have changed.
    ///
    /// `stall` is for a `StallWatch`. For the coordinator, every packet is progress, because it waits for whole epochs.
    @inline(__always) func wait(on bell: Doorbell, stall: () -> String?, until isDone: (Dispatcher) -> Bool) {
        var backoff = PollBackoff()
        var waitID = 0
        var sleepLimit = Self.sleepLimits.inRun
        var hasRung = true
        var (watch, rounds) = (StallWatch?.none, 0)
        while true {
            let seen = bell.rings
            var (isPoller, hasWorked) = (false, false)
            let hasEnded = withLock { dispatcher in
                if !isDone(dispatcher) {
                    if waitID == 0 { (waitID, sleepLimit) = (addWaiter(bell), currentSleepLimit) }
                    isPoller = waiters[0].waitID == waitID
                    hasWorked = isPoller && dispatcher.poll(attempts: 8)
                    guard hasWorked && isDone(dispatcher) else { return false }
                }
                if waitID != 0 { removeWaiter(waitID) }
                return true
            }
            if hasEnded { return }
            if hasWorked {
                backoff.reset()
                if bell === dispatcher.coordinatorBell { watch = nil }
            } else if isPoller {
                backoff.pause(
                    on: bell, after: seen, isTransferring: isTransferring.load(ordering: .relaxed),
                    longestSleep: sleepLimit)
            } else {
                // The sleep is short, because deadlines ring no bell.
                hasRung = bell.wait(
                    after: seen, spinNanoseconds: hasRung ? 200_000 : 0, deadline: monotonicNanoseconds() + 1_000_000)
            }
            rounds += 1
            if rounds.isMultiple(of: 16) {
                if watch == nil { watch = stalls }
                watch?.check(stall)
            }
        }
    }

    private var currentSleepLimit: UInt64 {
        dispatcher.bridge == nil ? Self.sleepLimits.betweenRuns : Self.sleepLimits.inRun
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
        if index == 0 { waiters.first?.bell.ring() }
        if waiters.isEmpty && dispatcher.servesRequests { wakeService() }
    }

    // MARK: The service thread

    /// Polls whenever the link needs it and no other thread does. Closes the link once all processes have said goodbye.
    func serve() {
        var backoff = PollBackoff()
        var isNeeded = true
        var sleepLimit = Self.sleepLimits.betweenRuns
        var seen = serviceBell.rings
        while true {
            let knownWaitCount = waitCount.load(ordering: .relaxed)
            if !isNeeded {
                let end = monotonicNanoseconds() + max(sleepLimit, Self.sleepLimits.unneeded)
                if !serviceBell.wait(after: seen, deadline: end), knownWaitCount != waitCount.load(ordering: .relaxed) {
                    continue
                }
                backoff.reset()
            }
            seen = serviceBell.rings
            var hasWorked = false
            let hasEnded = withLock { dispatcher in
                hasWorked = waiters.isEmpty && dispatcher.poll()
                isNeeded = waiters.isEmpty && (hasWorked || dispatcher.wire.isTransferring || dispatcher.servesRequests)
                sleepLimit = currentSleepLimit
                if dispatcher.hasEnded { dispatcher.wire.close() }
                return dispatcher.hasEnded
            }
            if hasEnded { return }
            if hasWorked {
                backoff.reset()
            } else if isNeeded {
                backoff.pause(
                    on: serviceBell, after: seen, isTransferring: isTransferring.load(ordering: .relaxed),
                    longestSleep: sleepLimit)
            }
        }
    }
}
