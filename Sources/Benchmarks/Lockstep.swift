// Lets the workers of a team do each step of a benchmark at the same time. Every worker calls it.

import Platform
import Synchronization

/// Steps that all workers begin together. All get the same duration or the same error, so they make the same decisions
/// and none is left waiting.
final class Lockstep: Sendable {
    var count: Int { barrier.count }

    private let barrier: Barrier
    // Times only grow, so these are never reset. All workers write them, but outside the measured time.
    private let lastArrival = PaddedCounter()
    private let lastEnd = PaddedCounter()
    private let hasFailed = Atomic(false)
    private let failure = Locked<(any Error)?>(nil)

    init(count: Int) { barrier = Barrier(count: count) }

    /// Runs `body` when all workers have arrived. Returns the nanoseconds from then until the last has finished.
    @discardableResult func time(rank: Int, _ body: () throws -> Void) throws -> UInt64 {
        // Relaxed, here and below: a barrier lies between each write and the reads of it, and between these reads and
        // the next write.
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
