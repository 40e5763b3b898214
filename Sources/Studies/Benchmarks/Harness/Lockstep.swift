// Lets the workers of a team do each step of a benchmark at the same time. Runs on every worker's thread.

import Platform
import Synchronization

/// Makes all workers begin each step together. All workers get the same duration or the same error, so they make the
/// same decisions and none is left waiting.
final class Lockstep: Sendable {
    var count: Int { barrier.count }

    private let barrier: Barrier
    // The latest start and end times of a step. They need no reset, because the clock only advances. All workers write
    // them, but outside the measured time.
    private let lastArrival = PaddedCounter()
    private let lastEnd = PaddedCounter()
    private let hasFailed = Atomic(false)
    private let failure = Locked<(any Error)?>(nil)

    init(count: Int) { barrier = Barrier(count: count) }

    /// Runs `body` once all workers have arrived. Returns the nanoseconds from then until the last worker has finished.
    @discardableResult func time(rank: Int, _ body: () throws -> Void) throws -> UInt64 {
        // Relaxed ordering suffices here and below: a barrier separates each write from its reads, and another
        // separates those reads from the next write.
        lastArrival.value.max(monotonicNanoseconds(), ordering: .relaxed)
        barrier.wait(rank: rank)
        do { try body() } catch {
            failure.withLock { $0 = $0 ?? error }
            hasFailed.store(true, ordering: .relaxed)
        }
        lastEnd.value.max(monotonicNanoseconds(), ordering: .relaxed)
        let start = lastArrival.value.load(ordering: .relaxed)
        barrier.wait(rank: rank)
        if hasFailed.load(ordering: .relaxed), let error = failure.withLock({ $0 }) { throw error }
        return lastEnd.value.load(ordering: .relaxed) - start
    }
}
