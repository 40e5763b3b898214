import Glibc
import Platform
import Synchronization
import Testing

@Suite struct FairLockConcurrencyTests {
    /// Data that the lock protects. If the lock fails, an update is lost or the sanitizer reports a race.
    final class Unprotected: @unchecked Sendable {
        // Why this is Sendable: only the thread that holds the lock uses it. The tests check exactly that.
        var turns: [Int] = []
    }

    /// The limits cover five cases: there are no turns, or threads spin long, briefly or not at all before they sleep, or they pass over an absent
    /// thread at once.
    @Test(
        arguments: [1, 2, 3, 16],
        [(nil, 0), (.long, 64), (.briefly, 1), (.never, 64), (.briefly, 0)] as [(Spinning?, Int)])
    func `a contended fair lock loses no update`(workers: Int, limits: (turns: Spinning?, patience: Int)) throws {
        let team = try WorkerTeam(placement: .unpinned(workers: workers))
        let lock = FairLock(threads: workers, ticketSpinning: limits.turns, patience: limits.patience)
        let shared = Unprotected()
        team.run { rank in
            for _ in 0..<1_000 {
                lock.lock()
                shared.turns.append(rank)
                unsafe lock.held.assumingMemoryBound(to: Int.self).pointee += 1
                lock.unlock()
            }
        }
        #expect(shared.turns.count == 1_000 * workers)
        #expect(unsafe lock.held.assumingMemoryBound(to: Int.self).pointee == 1_000 * workers)
        #expect(lock.waiting == 0)
        for rank in 0..<workers { #expect(shared.turns.count { $0 == rank } == 1_000) }
    }

    @Test func `turns that were drawn for all threads are taken in order, or passed over`() throws {
        let team = try WorkerTeam(placement: .unpinned(workers: 5))
        let lock = FairLock(threads: 5, ticketSpinning: .never, patience: 0)
        let (drawn, again) = (lock.drawTicketsForAll(), lock.drawTicketsForAll())
        let first = try #require(drawn)
        #expect(again == nil, "the lock is no longer free")
        #expect(lock.waiting == 4)
        let shared = Unprotected()
        // One thread uses all tickets, so that no ticket's holder is absent at its turn.
        for ticket in 0..<4 {
            lock.lock(at: first + UInt64(ticket))
            shared.turns.append(ticket)
            lock.unlock()
        }
        // The last turn is never used. It is passed over.
        team.run { _ in
            lock.lock()
            shared.turns.append(9)
            lock.unlock()
        }
        #expect(shared.turns == [0, 1, 2, 3, 9, 9, 9, 9, 9])
        let last = lock.drawTicketsForAll()
        #expect(last != nil)
    }

    @Test func `who has released the lock does not take it again before one that waits for it`() throws {
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        for _ in 0..<20 {
            let lock = FairLock(threads: 2, ticketSpinning: .long, patience: 1 << 40)
            let waited = Atomic<UInt64>(0)
            let isHeld = Atomic(false)
            let shared = Unprotected()
            team.run { rank in
                if rank == 1 {
                    while !isHeld.load(ordering: .acquiring) { sched_yield() }
                    lock.lock()
                    shared.turns.append(1)
                    lock.unlock()
                    return
                }
                lock.lock()
                shared.turns.append(0)
                isHeld.store(true, ordering: .releasing)
                while lock.waiting == 0 { sched_yield() }
                let start = monotonicNanoseconds()
                lock.unlock()
                lock.lock()
                waited.store(monotonicNanoseconds() - start, ordering: .relaxed)
                shared.turns.append(0)
                lock.unlock()
            }
            // A waiting thread that the system has taken off its core is passed over, but only after a long spin.
            let nanoseconds = waited.load(ordering: .relaxed)
            #expect(shared.turns == [0, 1, 0] || nanoseconds >= 2_000_000)
        }
    }

    private static func awaitSleepers(_ count: Int, of lock: borrowing FairLock) {
        while lock.sleepers < count { sched_yield() }
    }

    @Test(arguments: [2, 3, 32])
    func `after one stall of the holder, all waiters sleep, and each still gets every turn`(workers: Int) throws {
        let team = try WorkerTeam(placement: .unpinned(workers: workers))
        let lock = FairLock(threads: workers, ticketSpinning: .briefly, patience: 64)
        let isHeld = Atomic(false)
        let shared = Unprotected()
        team.run { rank in
            if rank == 0 {
                lock.lock()
                isHeld.store(true, ordering: .releasing)
                Self.awaitSleepers(workers - 1, of: lock)
                lock.unlock()
            }
            while !isHeld.load(ordering: .acquiring) { sched_yield() }
            for _ in 0..<50 {
                lock.lock()
                shared.turns.append(rank)
                lock.unlock()
            }
        }
        #expect(shared.turns.sorted() == (0..<50 * workers).map { $0 / 50 })
        #expect(lock.sleepers == 0 && lock.waiting == 0)
    }

    @Test func `a thread that sleeps behind unused turns gets the lock`() throws {
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        for threads in [4, 5, 32] {
            let lock = FairLock(threads: threads, ticketSpinning: .never, patience: 0)
            let drawn = lock.drawTicketsForAll()
            let first = try #require(drawn)
            lock.lock(at: first)
            let shared = Unprotected()
            team.run { rank in
                if rank == 0 { Self.awaitSleepers(1, of: lock) } else { lock.lock(at: first + UInt64(threads - 1)) }
                shared.turns.append(rank)
                lock.unlock()
            }
            #expect(shared.turns == [0, 1])
        }
    }

    @Test func `a late ring does not hide a newer one`() {
        let lock = FairLock(threads: 3, ticketSpinning: .never, patience: 0)
        let ticket = lock.drawTicket()
        lock.lock(at: ticket)
        lock.unlock()
        // The thread that made `ticket` the current one was off its core until now.
        lock.ring(ticket)
        #expect((0...2).map { lock.lastRing(of: ticket + $0) } == [ticket, ticket + 1, ticket + 1])
    }

    @Test func `a thread that sleeps keeps its place in the queue`() throws {
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        let lock = FairLock(threads: 3, ticketSpinning: .never, patience: 0)
        let isHeld = Atomic(false)
        let drawn = Atomic<UInt64>(0)
        team.run { rank in
            if rank == 1 {
                while !isHeld.load(ordering: .acquiring) { sched_yield() }
                lock.lock()
                return lock.unlock()
            }
            let first = lock.drawTicket()
            lock.lock(at: first)
            isHeld.store(true, ordering: .releasing)
            Self.awaitSleepers(1, of: lock)
            lock.unlock()
            drawn.store(first, ordering: .relaxed)
        }
        // The sleeping thread has not drawn a second ticket.
        #expect(lock.drawTicket() == drawn.load(ordering: .relaxed) + 2)
    }

    @Test func `a thread that was passed over gets the lock before those that wait`() throws {
        let team = try WorkerTeam(placement: .unpinned(workers: 2))
        // A request can end just before the holder releases the lock, so one of several tries must show the order.
        let isFirst = (0..<200).contains { _ in
            let lock = FairLock(threads: 3, ticketSpinning: .long, patience: 100_000)
            let away = lock.drawTicket()
            lock.lock()
            let behind = lock.drawTicket()
            let shared = Unprotected()
            team.run { rank in
                if rank == 0 {
                    while !lock.hasLateRequest && lock.waiting == 1 { sched_yield() }
                    lock.unlock()
                }
                lock.lock(at: rank == 0 ? behind : away)
                shared.turns.append(rank)
                lock.unlock()
            }
            return shared.turns == [1, 0]
        }
        #expect(isFirst)
    }

    @Test func `a thread that is away when its ticket is served is skipped, and comes again`() {
        let lock = FairLock(threads: 2, ticketSpinning: .briefly, patience: 1)
        for _ in 0..<100 {
            // This thread simulates one that took a ticket and was then preempted.
            let away = lock.drawTicket()
            lock.lock()
            lock.unlock()
            lock.lock(at: away)
            #expect(lock.waiting == 0)
            lock.unlock()
        }
        // Later tickets are served as if no thread had been preempted.
        let ticket = lock.drawTicket()
        lock.lock(at: ticket)
        lock.unlock()
        #expect(lock.drawTicket() == ticket + 1)
    }

    @Test(arguments: [29, 30, 31, 32, 33])
    func `a thread that was away for billions of turns finds that it was passed over`(bits: UInt64) {
        let lock = FairLock(threads: 2, ticketSpinning: .briefly, patience: 1, ticketsBefore: 1 << 40)
        for _ in 0..<8 {
            lock.lock()
            lock.unlock()
        }
        let next = lock.drawTicket()
        lock.lock(at: next)
        lock.unlock()
        lock.lock(at: next - (1 << bits))
        #expect(lock.waiting == 0)
        lock.unlock()
        #expect(lock.drawTicket() == next + 2)
    }
}
