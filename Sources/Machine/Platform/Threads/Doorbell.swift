// Lets threads wait for an event, with a time limit.

internal import Synchronization

/// An event count on which threads can sleep. A thread reads `rings`, checks its condition, and then waits for the
/// count to change.
package final class Doorbell: Sendable {
    private let futex = Futex(0)
    private let sleepers = Atomic(0)

    package init() {}

    /// The number of calls of `ring` so far. The load acquires everything that was written before those calls.
    package var rings: UInt32 { unsafe futex.word.pointee.load(ordering: .acquiring) }

    /// Wakes all threads that wait. It makes a system call only if one of them sleeps.
    package func ring() {
        // Sequentially consistent, as in `wait`: either this thread sees the sleeper, or the kernel sees the new count.
        unsafe futex.word.pointee.wrappingAdd(1, ordering: .sequentiallyConsistent)
        if sleepers.load(ordering: .sequentiallyConsistent) > 0 { futex.wakeAll() }
    }

    /// Waits until `rings` differs from `seen`. Returns false if the monotonic clock reaches `deadline` first.
    ///
    /// For the first `spinNanoseconds` it spins and yields. Then it sleeps.
    @discardableResult
    package func wait(after seen: UInt32, spinNanoseconds: UInt64 = 0, deadline: UInt64 = .max) -> Bool {
        let start = monotonicNanoseconds()
        var now = start
        while rings == seen {
            if now >= deadline { return false }
            if now - start < spinNanoseconds {
                var backoff = Backoff()
                while rings == seen && backoff.pauseBriefly() {}
            } else {
                sleepers.add(1, ordering: .sequentiallyConsistent)
                unsafe Futex.wait(
                    on: futex.word, while: seen, nanoseconds: deadline == .max ? nil : Int64(deadline - now))
                sleepers.subtract(1, ordering: .sequentiallyConsistent)
            }
            now = monotonicNanoseconds()
        }
        return true
    }
}
