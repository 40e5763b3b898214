// Decides how a thread rests between two polls of the link. Each polling thread has its own.

internal import Glibc
internal import Platform

/// First a thread spins, then it yields its core, and then it sleeps.
struct PollBackoff {
    private static let spinningNanoseconds: UInt64 = 10_000
    private static let yieldingNanoseconds: UInt64 = 500_000
    private static let shortestSleep: UInt64 = 50_000
    /// A poll that takes longer has moved a part of a long transfer.
    private static let busyPollNanoseconds: UInt64 = 15_000

    private var isIdle = false
    private var start: UInt64 = 0
    private var lastProgress: UInt64 = 0
    private var lastPause: UInt64 = 0

    mutating func reset() { isIdle = false }

    /// Rests after a poll that has found nothing. Another process cannot ring the bell, so a sleep takes only a small
    /// share of the idle time so far.
    mutating func pause(on bell: Doorbell, after seen: UInt32, isTransferring: Bool, longestSleep: UInt64) {
        let now = monotonicNanoseconds()
        if !isIdle {
            isIdle = true
            start = now
            lastProgress = now
        }
        if now - start < Self.spinningNanoseconds {
            lastPause = now
            return
        }
        if isTransferring && now - lastPause > Self.busyPollNanoseconds { lastProgress = now }
        if now - lastProgress < Self.yieldingNanoseconds {
            sched_yield()
        } else {
            bell.wait(
                after: seen, deadline: now + min(max(Self.shortestSleep, (now - lastProgress) / 32), longestSleep))
        }
        lastPause = monotonicNanoseconds()
    }
}
