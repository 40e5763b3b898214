// Implements a lock for very short critical sections.

public import Synchronization

/// A mutual exclusion lock that spins, then yields, then sleeps. Without contention, taking and releasing it cost one
/// atomic instruction each.
///
/// It is not fair and not recursive.
@usableFromInline package struct FutexLock: ~Copyable, Sendable {
    // The word is 0 if the lock is free, 1 if it is taken, and 2 if it is taken and other threads may sleep.
    @usableFromInline let futex = Futex(0)

    package init() {}

    /// Runs `body` while holding the lock.
    @inlinable
    package func withLock<Result: ~Copyable, Failure: Error>(
        _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        lock()
        defer { unlock() }
        return try body()
    }

    /// Takes the lock. Acquires what the last holder wrote: pairs with the release in `unlock`.
    @inlinable
    package func lock() {
        let taken = unsafe futex.word.pointee.compareExchange(expected: 0, desired: 1, ordering: .acquiring).exchanged
        if _slowPath(!taken) { lockContended() }
    }

    /// Takes the lock if it is free, like `lock`.
    @inlinable func tryLock() -> Bool {
        // Relaxed: the load only saves a cache-line transfer if the lock is taken.
        unsafe futex.word.pointee.load(ordering: .relaxed) == 0
            && futex.word.pointee.compareExchange(expected: 0, desired: 1, ordering: .acquiring).exchanged
    }

    /// Releases the lock and what the holder wrote: pairs with every acquire in `lock`.
    @inlinable
    package func unlock() {
        let before = unsafe futex.word.pointee.exchange(0, ordering: .releasing)
        if _slowPath(before == 2) { wakeOne() }
    }

    @usableFromInline
    func lockContended() {
        var backoff = Backoff()
        while backoff.pauseBriefly() {
            // Relaxed: this load only tells whether the exchange is worth trying. The exchange acquires, but it costs a
            // cache-line transfer.
            guard unsafe futex.word.pointee.load(ordering: .relaxed) == 0 else { continue }
            let taken = unsafe futex.word.pointee.compareExchange(expected: 0, desired: 1, ordering: .acquiring)
            if taken.exchanged { return }
        }
        // A thread that has slept sets the word to 2, because other threads may still sleep. A needless wake is
        // harmless.
        while unsafe futex.word.pointee.exchange(2, ordering: .acquiring) != 0 {
            futex.wait(while: 2)
        }
    }

    @usableFromInline
    func wakeOne() {
        unsafe Futex.wake(1, on: futex.word)
    }
}
