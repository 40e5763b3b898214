// Implements a fair lock for workers that take it again and again.

internal import CPlatformShims
public import Synchronization

/// A fair ticket lock: threads get it in the order in which they ask for it. It is not recursive. An unfair lock would
/// mostly go back to the thread that has just released it, because other cores learn of the release later.
///
/// Each thread draws a ticket, and waits until that ticket is served. While it waits, it polls a word of its own, its
/// bell. The bell rings when the thread is next in line, and again when its ticket is served. So a hand-over takes the
/// same time for any number of threads. With only two threads, both poll `nowServing` instead. That counter shares a
/// cache line with `held`, the protected data, so one transfer between cores brings both.
///
/// If a thread is descheduled and does not take its ticket, the next thread skips it. The skipped thread is called
/// late: when it runs again, it gets the lock before all waiting threads. Threads sleep only if the lock does not move
/// for milliseconds, and they keep their tickets while they sleep.
///
/// If the threads outnumber the CPUs, most of them are descheduled at any time. The lock then uses no tickets, and any
/// running thread may take it.
@usableFromInline @safe package struct FairLock: ~Copyable, @unchecked Sendable {
    // Sendable: the pointers never change. Only the holder of the lock accesses `held`, and all other memory behind the
    // pointers is accessed atomically.

    /// Three padded counters: `nowServing`, `nextTicket` and `sleeperCount`. The padding of the first holds
    /// `lateRequest` at byte 8, and `held` from byte 16 to the end of the cache line.
    private let counters: UnsafeMutablePointer<PaddedCounter>
    /// One slot for each drawn ticket, at index `ticket % slotCount`. Its first cache line holds `ticket << 2 | state`,
    /// and its second holds the ticket's bell. A lock with tickets has at least twice as many slots as threads.
    private let slots: UnsafeMutablePointer<PaddedCounter>
    private let slotCount: Int
    /// The lock that is used instead of tickets.
    @usableFromInline package let unfairLock = FutexLock()
    @usableFromInline let usesTickets: Bool
    private let threads: Int
    private let spinning: Spinning
    /// The number of processor pauses after which a waiting thread skips a ticket that is not taken.
    private let patience: Int

    /// The time limit of a sleep. The limit prevents a hang.
    ///
    /// A hand-over wakes only the threads that hold the next two tickets. `drawTicketsForAll` may have drawn both
    /// tickets for threads that never ask for the lock. Then no thread is awake to skip those tickets, so the other
    /// sleepers must wake up by themselves.
    private static var sleepNanoseconds: Int64 { 10_000_000 }

    /// The size of `held` in bytes.
    package static var heldByteCount: Int { 48 }

    /// A lock for `threads` threads that take it again and again, and one more that takes it occasionally.
    ///
    /// Without `isFair` the lock never has tickets: it is a plain mutex.
    package init(threads: Int, isFair: Bool) {
        let usesTickets = isFair && threads > 1 && Spinning(threads: threads) == .long
        self.init(threads: threads, ticketSpinning: usesTickets ? .long : nil, patience: 256)
    }

    /// Creates a lock with explicit limits.
    ///
    /// - `ticketSpinning`: how long a thread spins while the lock does not move; nil for a lock without tickets.
    /// - `patience`: the number of processor pauses after which a waiting thread skips a ticket that is not taken.
    /// - `ticketsBefore`: how many tickets have already been served, for tests.
    package init(threads: Int, ticketSpinning: Spinning?, patience: Int, ticketsBefore: UInt64 = 0) {
        usesTickets = ticketSpinning != nil
        self.threads = threads
        spinning = ticketSpinning ?? .never
        self.patience = patience
        // Each thread needs at most two slots: one for the ticket that it waits with, and one for an earlier ticket
        // that was skipped. The extra thread is the occasional one.
        slotCount = ticketSpinning == nil ? 1 : Self.powerOfTwo(atLeast: 2 * (threads + 1))
        unsafe counters = Self.allocateCounters(3)
        unsafe slots = Self.allocateCounters(slotCount)
        // Starts at `slotCount`, so that the zeros in the slots belong to earlier tickets. Relaxed: no other thread can
        // use the lock yet.
        let first = ticketsBefore + UInt64(slotCount)
        unsafe nowServing.pointee.value.store(first, ordering: .relaxed)
        unsafe nextTicket.pointee.value.store(first, ordering: .relaxed)
        if usesTickets { ring(first) }
    }

    private static func powerOfTwo(atLeast count: Int) -> Int { 1 << (Int.bitWidth - (count - 1).leadingZeroBitCount) }

    private static func allocateCounters(_ count: Int) -> UnsafeMutablePointer<PaddedCounter> {
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: count * MemoryLayout<PaddedCounter>.stride, alignment: 128)
        let counters = unsafe memory.bindMemory(to: PaddedCounter.self, capacity: count)
        for i in 0..<count { unsafe (counters + i).initialize(to: PaddedCounter()) }
        return unsafe counters
    }

    deinit {
        unsafe counters.deinitialize(count: 3)
        unsafe UnsafeMutableRawPointer(counters).deallocate()
        unsafe slots.deinitialize(count: slotCount)
        unsafe UnsafeMutableRawPointer(slots).deallocate()
    }

    /// The ticket that is being served. The thread that has drawn it holds the lock. If no thread has, the lock is
    /// free.
    private var nowServing: UnsafeMutablePointer<PaddedCounter> { unsafe counters }
    /// The ticket that the next thread will draw.
    private var nextTicket: UnsafeMutablePointer<PaddedCounter> { unsafe counters + 1 }
    /// The request of one late thread for the lock: `noRequest`, `requested` or `granted`.
    private var lateRequest: UnsafeMutablePointer<Atomic<UInt32>> {
        unsafe (UnsafeMutableRawPointer(counters) + 8).assumingMemoryBound(to: Atomic<UInt32>.self)
    }
    /// The number of threads that are asleep while they wait for the lock.
    private var sleeperCount: UnsafeMutablePointer<PaddedCounter> { unsafe counters + 2 }

    /// Memory for the thread that holds the lock, initially zero. It shares a cache line with the current ticket.
    package var held: UnsafeMutableRawPointer { unsafe UnsafeMutableRawPointer(counters) + 16 }

    /// The number of tickets that are waiting to be served.
    package var waiting: UInt64 {
        // Relaxed: only tests read it.
        let next = unsafe nextTicket.pointee.value.load(ordering: .relaxed)
        let holderAndWaiting = next &- (unsafe nowServing.pointee.value.load(ordering: .relaxed))
        return max(1, holderAndWaiting) &- 1
    }

    /// The number of threads that sleep. Relaxed: only tests read it.
    package var sleepers: Int { unsafe Int(sleeperCount.pointee.value.load(ordering: .relaxed)) }

    /// Whether a late thread asks for the lock. Relaxed: only tests read it.
    package var hasLateRequest: Bool { unsafe lateRequest.pointee.load(ordering: .relaxed) == Self.requested }

    /// The ticket for which the bell of `ticket` has last rung. Relaxed: only tests read it.
    package func lastRing(of ticket: UInt64) -> UInt64 { unsafe bell(ticket).pointee.load(ordering: .relaxed) }

    // The states of a ticket. The other 62 bits of a slot, which hold the ticket, never overflow.
    private static var pending: UInt64 { 0 }
    private static var taken: UInt64 { 1 }
    private static var skipped: UInt64 { 2 }

    private static var noRequest: UInt32 { 0 }
    private static var requested: UInt32 { 1 }
    private static var granted: UInt32 { 2 }

    @inline(__always) private func slot(_ ticket: UInt64) -> UnsafeMutablePointer<PaddedCounter> {
        unsafe slots + (Int(truncatingIfNeeded: ticket) & (slotCount &- 1))
    }

    /// The bell of a ticket. It holds the value that `nowServing` had when the bell last rang.
    @inline(__always) private func bell(_ ticket: UInt64) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (UnsafeMutableRawPointer(slot(ticket)) + 64).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The lower 32 bits of a bell, which serve as the futex for its thread. They come first in memory, because all
    /// supported processors are little-endian.
    private func lowHalfOfBell(_ ticket: UInt64) -> UnsafeMutablePointer<Atomic<UInt32>> {
        unsafe UnsafeMutableRawPointer(bell(ticket)).assumingMemoryBound(to: Atomic<UInt32>.self)
    }

    @inline(__always) private var pollsBells: Bool { threads > 2 }

    /// The word that the thread with this ticket polls. It holds the current ticket or an earlier one.
    @inline(__always) private func polledWord(for ticket: UInt64) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe pollsBells
            ? bell(ticket) : UnsafeMutableRawPointer(nowServing).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    // MARK: Taking the lock

    /// Takes the lock. Acquires what the last holder wrote: pairs with the releases in `unlock`.
    @inlinable @inline(__always) package func lock() {
        if usesTickets { lockWithTicket() } else { unfairLock.lock() }
    }

    /// Like `lock`, but uses and clears the ticket from `drawTicketsForAll` in `reserved`. 0 means that there is none.
    @inlinable @inline(__always) package func lock(reserved: UnsafeMutablePointer<Atomic<UInt64>>) {
        if usesTickets { unsafe lockWithTicket(reserved) } else { unfairLock.lock() }
    }

    @usableFromInline func lockWithTicket(_ reserved: UnsafeMutablePointer<Atomic<UInt64>>) {
        // Relaxed: the ticket is only a number, and publishes no other data.
        let ticket = unsafe reserved.pointee.load(ordering: .relaxed)
        if ticket != 0 { unsafe reserved.pointee.store(0, ordering: .relaxed) }
        lock(at: ticket == 0 ? drawTicket() : ticket)
    }

    /// Takes the lock if it is free. It must have no tickets.
    @inlinable package func tryLock() -> Bool {
        precondition(!usesTickets, "a lock with tickets")
        return unfairLock.tryLock()
    }

    @usableFromInline func lockWithTicket() { lock(at: drawTicket()) }

    /// Draws a ticket. Relaxed: the ticket is only a number; `nowServing` orders the data that the lock protects.
    @inline(__always) package func drawTicket() -> UInt64 {
        unsafe nextTicket.pointee.value.wrappingAdd(1, ordering: .relaxed).oldValue
    }

    /// Draws one ticket for each thread, and returns the first ticket. Returns nil unless the lock has tickets and is
    /// free.
    ///
    /// The caller distributes the tickets, and so sets the order of the threads. That order persists as long as the
    /// threads keep asking for the lock. A good order passes the lock mostly between neighbouring cores.
    package func drawTicketsForAll() -> UInt64? {
        // Relaxed: as in `drawTicket`.
        let served = unsafe nowServing.pointee.value.load(ordering: .relaxed)
        guard usesTickets else { return nil }
        let isFree = unsafe nextTicket.pointee.value.compareExchange(
            expected: served, desired: served + UInt64(threads), ordering: .relaxed
        ).exchanged
        return isFree ? served : nil
    }

    /// Takes the lock with a ticket that was drawn for this thread. If that ticket was skipped, takes it as a late
    /// thread. Tickets are never 0.
    @inline(__always) package func lock(at ticket: UInt64) {
        if unsafe polledWord(for: ticket).pointee.load(ordering: .acquiring) != ticket || !mark(ticket, Self.taken) {
            lockContended(ticket)
        }
    }

    /// Changes the state of a ticket. Returns false if the ticket has already been taken or skipped.
    ///
    /// A slot only moves on to later tickets, so if it holds a later one, this ticket has been skipped.
    @inline(__always) private func mark(_ ticket: UInt64, _ state: UInt64) -> Bool {
        let slot = unsafe slot(ticket)
        // Relaxed: the compare-and-swap alone decides whether the ticket is taken or skipped. `nowServing` orders
        // everything else.
        var current = unsafe slot.pointee.value.load(ordering: .relaxed)
        // Smaller values belong to earlier tickets.
        let thisTicketPending = ticket &<< 2 | Self.pending
        while current <= thisTicketPending {
            let marked = unsafe slot.pointee.value.compareExchange(
                expected: current, desired: ticket &<< 2 | state, ordering: .relaxed)
            if marked.exchanged { return true }
            current = marked.original
        }
        return false
    }

    private func lockContended(_ first: UInt64) {
        var ticket = first
        while !waitAndTake(ticket) && !takeAsLate() { ticket = drawTicket() }
    }

    /// Waits until the ticket is served, and takes the lock. Returns false if the ticket was skipped.
    private func waitAndTake(_ ticket: UInt64) -> Bool {
        // Marking the ticket as pending also fetches the slot's cache line in advance.
        if !mark(ticket, Self.pending) { return false }
        let polledWord = unsafe polledWord(for: ticket)
        var backoff = Backoff(spinning)
        var lastPolled = unsafe polledWord.pointee.load(ordering: .acquiring)
        var served = lastPolled
        while served < ticket {
            // If the served ticket is not taken within `patience` pauses, the next thread in line skips it. That thread
            // may be descheduled too, so the threads behind it also check. They wait longer: about until their own
            // ticket would normally have been served.
            let ticketsBetween = Int(min(ticket - served - 1, UInt64(threads - 1)))
            let pausesPerTicket = 64
            let pauses = patience + pausesPerTicket * ticketsBetween
            let maySpin = spin(pauses, &backoff) { unsafe polledWord.pointee.load(ordering: .relaxed) != lastPolled }
            lastPolled = unsafe polledWord.pointee.load(ordering: .acquiring)
            // Only the bells of the served ticket and the next one ring, so the lock may have moved without a ring.
            let latest = unsafe lastPolled > served ? lastPolled : nowServing.pointee.value.load(ordering: .acquiring)
            if latest != served {
                served = latest
                backoff = Backoff(spinning)
            } else if !skip(served) && !maySpin {
                sleep(at: ticket, whileServing: served)
            }
        }
        return served == ticket && mark(ticket, Self.taken)
    }

    /// Spins until `isDone`, for at most `pauses` pauses. Returns false if it is time to sleep.
    @inline(__always) private func spin(_ pauses: Int, _ backoff: inout Backoff, until isDone: () -> Bool) -> Bool {
        for _ in 0...pauses {
            if !backoff.pauseBriefly() { return false }
            if isDone() { break }
        }
        return true
    }

    /// Sleeps until `ticket` is the next or the current one, or for `sleepNanoseconds`. Returns at once if the lock has
    /// moved on from ticket `served`.
    private func sleep(at ticket: UInt64, whileServing served: UInt64) {
        // Acquires the ticket for which the bell has rung: pairs with the release in `ring`.
        let rung = UInt32(truncatingIfNeeded: unsafe bell(ticket).pointee.load(ordering: .acquiring))
        // Pairs with the store and the load in `serve`: either the unlocking thread sees this sleeper, or this thread
        // sees the new ticket.
        unsafe sleeperCount.pointee.value.wrappingAdd(1, ordering: .sequentiallyConsistent)
        if unsafe nowServing.pointee.value.load(ordering: .sequentiallyConsistent) == served {
            unsafe Futex.wait(on: lowHalfOfBell(ticket), while: rung, nanoseconds: Self.sleepNanoseconds)
        }
        // Relaxed: a count that is too high only costs a needless wake.
        unsafe sleeperCount.pointee.value.wrappingSubtract(1, ordering: .relaxed)
    }

    /// Skips the current ticket, unless its thread has taken it. Returns whether it did.
    private func skip(_ ticket: UInt64) -> Bool {
        // Only the thread that changes the state advances `nowServing`.
        guard mark(ticket, Self.skipped) else { return false }
        serve(ticket &+ 1)
        return true
    }

    /// Asks the holder to hand the lock directly to this thread, ahead of all tickets. Returns false if the lock is
    /// free or does not move. The thread must then draw a new ticket.
    private func takeAsLate() -> Bool {
        var backoff = Backoff(spinning)
        while true {
            // Relaxed: these loads only decide how to wait.
            let served = unsafe nowServing.pointee.value.load(ordering: .relaxed)
            if unsafe nextTicket.pointee.value.load(ordering: .relaxed) <= served { return false }
            // Relaxed: the request publishes nothing.
            let hasRequested = unsafe lateRequest.pointee.compareExchange(
                expected: Self.noRequest, desired: Self.requested, ordering: .relaxed
            ).exchanged
            // If another late thread has the request word, this thread waits until the word is free.
            let awaited = hasRequested ? Self.granted : Self.noRequest
            let maySpin = spin(patience, &backoff) { unsafe lateRequest.pointee.load(ordering: .relaxed) == awaited }
            // Ends the request. Acquires what the last holder wrote: pairs with the release in `handToLate`.
            if hasRequested, unsafe lateRequest.pointee.exchange(Self.noRequest, ordering: .acquiring) == Self.granted {
                return true
            }
            if !maySpin { return false }
        }
    }

    // MARK: Releasing the lock

    /// Releases the lock and what the holder wrote: pairs with every acquire in `lock`.
    @inlinable @inline(__always) package func unlock() {
        if usesTickets { unlockWithTicket() } else { unfairLock.unlock() }
    }

    @usableFromInline func unlockWithTicket() {
        // Relaxed: a request that this load misses is served by the next holder.
        if unsafe lateRequest.pointee.load(ordering: .relaxed) == Self.requested && handToLate() { return }
        // Relaxed: while the lock is held, only its holder changes `nowServing`.
        serve(unsafe nowServing.pointee.value.load(ordering: .relaxed) &+ 1)
    }

    /// Hands the lock to the late thread, without advancing `nowServing`. Returns false if that thread has withdrawn
    /// its request.
    private func handToLate() -> Bool {
        unsafe lateRequest.pointee.compareExchange(
            expected: Self.requested, desired: Self.granted, ordering: .releasing
        )
        .exchanged
    }

    /// Makes `ticket` the current one.
    @inline(__always) private func serve(_ ticket: UInt64) {
        // Both branches order the store before the load of `sleeperCount` below. This pairs with `sleep`.
        if pollsBells {
            unsafe nowServing.pointee.value.store(ticket, ordering: .releasing)
            ring(ticket)
            atomicMemoryFence(ordering: .sequentiallyConsistent)
        } else {
            _ = unsafe nowServing.pointee.value.exchange(ticket, ordering: .sequentiallyConsistent)
        }
        if unsafe sleeperCount.pointee.value.load(ordering: .sequentiallyConsistent) != 0 { wake(at: ticket) }
    }

    /// Rings the bells of `ticket` and of the next ticket. Releases the holder's writes: pairs with the acquiring loads
    /// of a bell.
    @inline(__always) package func ring(_ ticket: UInt64) {
        // Normally the first bell has just rung for the previous ticket. The second has last rung for the ticket that
        // had its slot before.
        raiseBell(of: ticket, to: ticket, from: ticket &- 1)
        raiseBell(of: ticket &+ 1, to: ticket, from: ticket &+ 1 &- UInt64(slotCount))
    }

    /// Sets a bell to `ticket`, unless it already holds a later one. That can happen if this thread was descheduled.
    ///
    /// The first compare-and-swap guesses `likelyValue`, because loading the bell first would fetch its cache line
    /// twice.
    @inline(__always) private func raiseBell(of owner: UInt64, to ticket: UInt64, from likelyValue: UInt64) {
        var current = likelyValue
        while current < ticket {
            let rung = unsafe bell(owner).pointee.compareExchange(
                expected: current, desired: ticket, ordering: .releasing)
            if rung.exchanged { return }
            current = rung.original
        }
    }

    /// Wakes the threads of `ticket` and of the next ticket. If the first thread is slow to wake up, the second thread
    /// skips its ticket.
    private func wake(at ticket: UInt64) {
        if !pollsBells { ring(ticket) }
        for ticket in ticket...ticket &+ 1 { unsafe Futex.wake(.max, on: lowHalfOfBell(ticket)) }
    }
}
