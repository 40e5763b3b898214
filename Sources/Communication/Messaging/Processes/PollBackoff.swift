// Each polling thread has a backoff of its own.

internal import Glibc
internal import Platform

/// Decides how a thread waits between two polls of the link. The thread first spins, then yields its core, and then
/// sleeps.
struct PollBackoff {
    private static let spinningNanoseconds: UInt64 = 10_000
    private static let yieldingNanoseconds: UInt64 = 500_000
    private static let shortestSleepNanoseconds: UInt64 = 50_000
    /// If a poll takes longer than this, it has probably moved part of a long transfer, and counts as progress.
    private static let busyPollNanoseconds: UInt64 = 15_000

    private var isIdle = false
    private var idleSince: UInt64 = 0
    private var lastProgress: UInt64 = 0
    private var lastPauseEnd: UInt64 = 0

    mutating func reset() { isIdle = false }

    /// Waits after a poll that has found nothing. Other processes cannot wake this thread, so a sleep lasts only about
    /// 1/32 of the idle time so far.
    mutating func pause(on bell: Doorbell, after seen: UInt32, isTransferring: Bool, longestSleep: UInt64) {
        let now = monotonicNanoseconds()
        if !isIdle {
            isIdle = true
            idleSince = now
            lastProgress = now
        }
        if now - idleSince < Self.spinningNanoseconds {
            lastPauseEnd = now
            return
        }
        // The time since the last pause is the duration of the poll in between.
        if isTransferring && now - lastPauseEnd > Self.busyPollNanoseconds { lastProgress = now }
        if now - lastProgress < Self.yieldingNanoseconds {
            sched_yield()
        } else {
            let sleepNanoseconds = max(Self.shortestSleepNanoseconds, (now - lastProgress) / 32)
            bell.wait(after: seen, deadline: now + min(sleepNanoseconds, longestSleep))
        }
        lastPauseEnd = monotonicNanoseconds()
    }
}
