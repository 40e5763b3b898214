// Keeps a suspension of the process, as by Ctrl-Z, from using up a run's time limit. The coordinator's thread notes
// suspensions, and all workers ask.

internal import Glibc
internal import Platform
internal import Synchronization

/// Decides whether a run that has passed its deadline is really out of time. The clocks run on during a suspension, but
/// no reported time includes it.
final class TimeLimit: Sendable {
    /// A worker that is overdue by more than this may just have been continued.
    private static let suspiciousSeconds = 0.01
    /// The time that such a worker allows the handler of SIGCONT, which may run on another thread.
    private static let handlerMicroseconds: UInt32 = 1_000

    private let suspended = Atomic(0.0)
    /// The number of continuations that `suspended` covers; nil while the coordinator does not watch for them.
    private let continuations = Locked<Int?>(nil)
    /// Relaxed: it publishes nothing else.
    private let wasReached = Atomic(false)

    /// The seconds by which the deadline is postponed. Relaxed: the lock of `continuations` orders the latest value.
    var suspendedSeconds: Double { suspended.load(ordering: .relaxed) }

    /// Postpones the deadline by the run's suspensions so far, unless the workers have begun to stop.
    func note(suspendedSeconds seconds: Double, continuations count: Int) {
        if wasReached.load(ordering: .relaxed) { return }
        continuations.withLock {
            suspended.store(seconds, ordering: .relaxed)
            $0 = count
        }
    }

    /// Whether a worker must stop whose clock is `seconds` past the deadline.
    @inline(never) func isReached(overdueBy seconds: Double) -> Bool {
        if seconds < suspendedSeconds { return false }
        if wasReached.load(ordering: .relaxed) { return true }
        if let noted = continuations.withLock({ $0 }) {
            let mayHaveContinued = seconds - suspendedSeconds > Self.suspiciousSeconds
            if mayHaveContinued && noted == Suspensions.continuationCount { usleep(Self.handlerMicroseconds) }
            // After a continuation, the worker trains on until the coordinator has measured the suspension.
            if noted != Suspensions.continuationCount || seconds < suspendedSeconds { return false }
        }
        wasReached.store(true, ordering: .relaxed)
        return true
    }
}
