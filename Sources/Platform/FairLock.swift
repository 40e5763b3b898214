// Implements a fair lock for workers that take it again and again. Any thread may use it.

internal import CPlatformShims
internal import Synchronization

/// A fair mutual exclusion lock: threads get it in the order in which they ask for it. It is not recursive.
///
/// Each thread draws a turn, a ticket number, and spins until that turn has come. An unfair lock would mostly go back to the thread that has
/// just released it, because other cores learn of the release later. The current turn shares a cache line with `held`, the data that the lock
/// protects, so that one transfer between cores brings both.
///
/// A thread that sleeps when its turn comes, or that the system has taken off its core, is passed over and draws a new turn. If the threads
/// outnumber the CPUs, most of them are off their cores. The lock then works without turns, and any running thread may take it.
@safe public struct FairLock: ~Copyable, @unchecked Sendable {
    // Sendable: the pointers never change. Only the holder of the lock accesses `held`, and all other memory behind the
    // pointers is accessed atomically.

    /// The current turn (with `held`), the next turn and the number of sleepers, each on cache lines of its own.
    private let counters: UnsafeMutablePointer<PaddedCounter>
    /// The states of the drawn turns. Place `turn % placeCount` holds `turn << 2 | state`. If threads take turns,
    /// there are at least twice as many places as threads.
    private let places: UnsafeMutablePointer<PaddedCounter>
    private let placeCount: Int
    /// The lock that is used instead of turns if threads do not spin.
    private let barging = FutexLock()
    private let spins: Int
    private let patience: Int

    /// The size of `held` in bytes.
    public static var heldByteCount: Int { 48 }

    /// A lock for `threads` threads that take it again and again, and one more that takes it occasionally.
    public init(threads: Int) {
        // A turn may last some microseconds, so threads spin longer if more of them may be ahead.
        let takesTurns = threads > 1 && threads <= Affinity.processCPUCount
        self.init(threads: threads, spins: takesTurns ? 1_024 + 64 * threads : 0, patience: 256)
    }

    /// - `spins`: how many processor pauses a thread spins before it sleeps. With 0 there are no turns.
    /// - `patience`: after how many processor pauses a waiting thread passes over a thread that does not take its turn.
    /// - `turnsBefore`: how many turns have already passed, for tests.
    init(threads: Int, spins: Int, patience: Int, turnsBefore: UInt64 = 0) {
        self.spins = spins
        self.patience = patience
        // At most two turns of each thread matter at a time: the one it waits for, and an earlier one at which it was passed over.
        placeCount = spins == 0 ? 1 : 1 << (Int.bitWidth - (2 * (threads + 1) - 1).leadingZeroBitCount)
        unsafe counters = Self.counters(3)
        unsafe places = Self.counters(placeCount)
        // Starts at `placeCount`, so that the zeros in the places belong to earlier turns. Relaxed: no other thread can
        // use the lock yet.
        let first = turnsBefore + UInt64(placeCount)
        unsafe serving.pointee.value.store(first, ordering: .relaxed)
        unsafe drawn.pointee.value.store(first, ordering: .relaxed)
    }

    private static func counters(_ count: Int) -> UnsafeMutablePointer<PaddedCounter> {
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: count * MemoryLayout<PaddedCounter>.stride, alignment: 128)
        let counters = unsafe memory.bindMemory(to: PaddedCounter.self, capacity: count)
        for i in 0..<count { unsafe (counters + i).initialize(to: PaddedCounter()) }
        return unsafe counters
    }

    deinit {
        unsafe counters.deinitialize(count: 3)
        unsafe UnsafeMutableRawPointer(counters).deallocate()
        unsafe places.deinitialize(count: placeCount)
        unsafe UnsafeMutableRawPointer(places).deallocate()
    }

    /// An upper bound on the memory that a lock takes, in bytes.
    public static func byteCount(threads: Int) -> Int { 128 * (3 + 4 * (threads + 1)) }

    /// The current turn. The thread that has drawn it holds the lock; if no thread has, the lock is free.
    private var serving: UnsafeMutablePointer<PaddedCounter> { unsafe counters }
    /// The turn that the next thread will draw.
    private var drawn: UnsafeMutablePointer<PaddedCounter> { unsafe counters + 1 }
    /// The number of threads that sleep until their turn.
    private var asleep: UnsafeMutablePointer<PaddedCounter> { unsafe counters + 2 }

    /// Memory for the thread that holds the lock, initially zero. It shares a cache line with the current turn.
    public var held: UnsafeMutableRawPointer { unsafe UnsafeMutableRawPointer(counters) + 16 }

    /// The number of drawn turns that have not come yet.
    var waiting: UInt64 {
        // Relaxed: only tests read it.
        let next = unsafe drawn.pointee.value.load(ordering: .relaxed)
        return max(1, next &- (unsafe serving.pointee.value.load(ordering: .relaxed))) &- 1
    }

    // The states of a turn. The other 62 bits of a place, which hold the turn, never overflow.
    private static let isTaken: UInt64 = 0
    private static let waits: UInt64 = 1
    private static let sleeps: UInt64 = 2
    private static let isPassedOver: UInt64 = 3

    @inline(__always) private func word(_ turn: UInt64, _ state: UInt64) -> UInt64 { turn &<< 2 | state }

    @inline(__always) private func place(_ turn: UInt64) -> UnsafeMutablePointer<PaddedCounter> {
        unsafe places + (Int(truncatingIfNeeded: turn) & (placeCount &- 1))
    }

    /// The lower half of a place, on which its thread sleeps, because a futex has only 32 bits. It comes first in
    /// memory, because all supported processors are little-endian.
    private func lowHalf(_ place: UnsafeMutablePointer<PaddedCounter>) -> UnsafeMutablePointer<Atomic<UInt32>> {
        unsafe UnsafeMutableRawPointer(place).assumingMemoryBound(to: Atomic<UInt32>.self)
    }

    /// Takes the lock. Acquires what the last holder wrote: pairs with the release in `unlock`.
    @inline(__always) public func lock() {
        if spins > 0 { lock(at: draw()) } else { barging.lock() }
    }

    /// Draws a turn. Relaxed: the turn is only a number; `serving` orders the data that the lock protects.
    @inline(__always) func draw() -> UInt64 {
        unsafe drawn.pointee.value.wrappingAdd(1, ordering: .relaxed).oldValue
    }

    /// Takes the lock at a turn that this thread has drawn, or at a later one if it was passed over.
    @inline(__always) func lock(at turn: UInt64) {
        if unsafe serving.pointee.value.load(ordering: .acquiring) != turn || !mark(turn, Self.isTaken) {
            lockContended(turn)
        }
    }

    /// Releases the lock and what the holder wrote: pairs with every acquire in `lock`.
    @inline(__always) public func unlock() {
        if spins == 0 { return barging.unlock() }
        // Relaxed: while the lock is held, only its holder changes `serving`. The exchange and the load below pair with
        // `sleepAndTake`: either this thread sees that the next one is going to sleep, or the next one sees that its
        // turn has come.
        let turn = unsafe serving.pointee.value.load(ordering: .relaxed) &+ 1
        _ = unsafe serving.pointee.value.exchange(turn, ordering: .sequentiallyConsistent)
        if unsafe asleep.pointee.value.load(ordering: .sequentiallyConsistent) != 0 { passOverSleepers(from: turn) }
    }

    /// Changes the state of the calling thread's turn. Returns false if the turn has been passed over.
    ///
    /// A place only moves on to later turns, so if it holds a later one, this turn has been passed over.
    @inline(__always) private func mark(_ turn: UInt64, _ state: UInt64) -> Bool {
        let place = unsafe place(turn)
        // Relaxed: the exchange below checks it.
        var found = unsafe place.pointee.value.load(ordering: .relaxed)
        while true {
            if found >= word(turn, Self.isPassedOver) { return false }
            // All changes of places are sequentially consistent, so that all threads agree on the fate of a turn.
            let marked = unsafe place.pointee.value.compareExchange(
                expected: found, desired: word(turn, state), ordering: .sequentiallyConsistent)
            if marked.exchanged { return true }
            found = marked.original
        }
    }

    private func lockContended(_ first: UInt64) {
        var turn = first
        while !waitAndTake(turn) { turn = draw() }
    }

    /// Waits for the turn and takes it. Returns false if the turn was passed over.
    private func waitAndTake(_ turn: UInt64) -> Bool {
        // Also fetches the place's cache line before the turn comes.
        if !mark(turn, Self.waits) { return false }
        var spun = 0
        var (seen, seenSince) = (UInt64.max, 0)
        while spun < spins {
            let now = unsafe serving.pointee.value.load(ordering: .acquiring)
            if now == turn { return mark(turn, Self.isTaken) }
            // This turn was passed over. The lock may be free now, and no thread would hand it to this one.
            if now > turn { return false }
            if now != seen {
                (seen, seenSince) = (now, spun)
            } else if spun &- seenSince >= patience {
                passOverAbsent(now)
                seenSince = spun
            }
            relaxed_pause()
            spun &+= 1
        }
        return sleepAndTake(turn)
    }

    /// Takes the turn if it has come in the meantime. Otherwise sleeps until the turn is passed over, and returns false.
    private func sleepAndTake(_ turn: UInt64) -> Bool {
        let place = unsafe place(turn)
        // Increments the count before the place says that this thread sleeps, because the thread that passes over the place decrements it. In
        // the other order, the count could be 0 while another thread sleeps, and no thread would wake that one. Pairs with the exchange and the
        // load in `unlock`.
        unsafe asleep.pointee.value.wrappingAdd(1, ordering: .sequentiallyConsistent)
        let waits = unsafe place.pointee.value.compareExchange(
            expected: word(turn, Self.waits), desired: word(turn, Self.sleeps), ordering: .sequentiallyConsistent)
        if !waits.exchanged {
            unsafe asleep.pointee.value.wrappingSubtract(1, ordering: .relaxed)
            return false
        }
        if unsafe serving.pointee.value.load(ordering: .sequentiallyConsistent) == turn {
            let taken = unsafe place.pointee.value.compareExchange(
                expected: word(turn, Self.sleeps), desired: word(turn, Self.isTaken),
                ordering: .sequentiallyConsistent)
            if taken.exchanged {
                unsafe asleep.pointee.value.wrappingSubtract(1, ordering: .relaxed)
                return true
            }
        }
        // Relaxed: the thread draws a new turn next, and taking that turn provides the acquire.
        while unsafe place.pointee.value.load(ordering: .relaxed) == word(turn, Self.sleeps) {
            unsafe Futex.wait(on: lowHalf(place), while: UInt32(truncatingIfNeeded: word(turn, Self.sleeps)))
        }
        return false
    }

    /// Passes over sleeping threads, beginning with turn `first`, which has just come, and wakes them. The first thread that is awake gets the
    /// lock.
    private func passOverSleepers(from first: UInt64) {
        var turn = first
        while true {
            let place = unsafe place(turn)
            let sleeps = unsafe place.pointee.value.compareExchange(
                expected: word(turn, Self.sleeps), desired: word(turn, Self.isPassedOver),
                ordering: .sequentiallyConsistent)
            if !sleeps.exchanged { return }
            unsafe asleep.pointee.value.wrappingSubtract(1, ordering: .relaxed)
            // Wakes all threads at this place. A thread that lost its core for 2^30 turns on its way to sleep may have found the same low half
            // and sleep here, too.
            unsafe Futex.wake(.max, on: lowHalf(place))
            turn &+= 1
            // No other thread changes `serving` now: this turn is neither taken nor waited for.
            _ = unsafe serving.pointee.value.exchange(turn, ordering: .sequentiallyConsistent)
        }
    }

    /// Passes over the current turn if its thread has still not taken it. The system has probably taken that thread off
    /// its core.
    private func passOverAbsent(_ turn: UInt64) {
        let place = unsafe place(turn)
        // Relaxed: the exchange below checks it.
        let found = unsafe place.pointee.value.load(ordering: .relaxed)
        // A settled turn is taken, slept through or passed over, or its place already holds a later turn.
        let isSettled = found != word(turn, Self.waits) && found >= word(turn, Self.isTaken)
        if isSettled { return }
        // The thread that holds this turn is waiting, or has not written to its place yet.
        // Only the thread whose exchange succeeds advances `serving`.
        let absent = unsafe place.pointee.value.compareExchange(
            expected: found, desired: word(turn, Self.isPassedOver), ordering: .sequentiallyConsistent)
        if !absent.exchanged { return }
        _ = unsafe serving.pointee.value.exchange(turn &+ 1, ordering: .sequentiallyConsistent)
        if unsafe asleep.pointee.value.load(ordering: .sequentiallyConsistent) != 0 {
            passOverSleepers(from: turn &+ 1)
        }
    }
}
