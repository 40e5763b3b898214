internal import Platform
public import Synchronization

/// The data that a window's lock protects, besides its vectors.
@usableFromInline struct GuardedCounts: ~Copyable {
    /// Updates so far. Relaxed: only the holder of the lock writes it, and readers without the lock need no other data.
    @usableFromInline let version = Atomic<UInt64>(0)
    /// The earliest step before which a user of this window must stop (`Communicator.endsBefore`).
    var endsBefore = UInt64.max
    /// The window takes no more updates after this many.
    @usableFromInline var lastVersion = UInt64.max
    /// Whether updates must also maintain `WindowMemory.state`.
    var isTracked = false
}

/// The storage of a window, in memory that all ranks share: its vector, its lock and its update counts.
@safe final class WindowMemory: @unchecked Sendable {
    // Sendable: on the native and the wall clock, all access is under the lock. On the virtual clock, only one rank
    // runs at a time.

    let owner: Int
    let vector: Vector
    let serverState: Vector
    let signals: FailureSignals
    /// By default a fair lock, so that a rank that has just pushed cannot push again before a rank that is already
    /// waiting. It is behind a pointer, because each call would otherwise copy it to the stack.
    let lock: UnsafeMutablePointer<FairLock>
    /// One slot of `slotWords` words for each rank, on a cache line of its own. Word 0 is the number of updates that
    /// the rank has made, and only that rank writes it. Word 1 is its reserved ticket for the lock.
    private let rankSlots: PageBuffer<UInt64>
    private static var slotWords: Int { DirectWindow.countStride }

    /// The data that the lock protects. It lies in the lock's cache line (`held`), so one transfer brings both.
    let guarded: UnsafeMutablePointer<GuardedCounts>

    /// Whether `Communicator.newestVersion` counts this window's updates.
    let isCounted: Bool

    /// The window's position in the order of opening. Requests from other processes identify the window by this index.
    var index = 0
    /// Across processes: whether a rank has borrowed the window. See `WindowOwner`.
    var isLent = false
    /// Across processes: how updates are applied, and a buffer for their vectors.
    var rule: (rule: any WindowRule, payload: Vector)?
    /// Across processes: the handler that applies the messages of `Window.submit`.
    var handler: Submission.Handler?

    /// The number of ranks that wait for a condition.
    let waiters = PaddedCounter()
    /// Incremented by each update while ranks are waiting. Those ranks poll this counter instead of taking the lock.
    let changes = PaddedCounter()
    /// The time of the last update on the wall clock.
    var changedSeconds = 0.0
    /// On the wall clock, the posted pushes that are in flight, in the order in which they arrive.
    private var pendingPushes: [PostedPush] = []
    /// On the virtual clock: the waiting ranks with their conditions.
    var waiting: [(rank: Int, condition: (WindowState) -> Bool)] = []
    /// On the virtual clock: whether the window is in the scheduler's list of windows that have waiting ranks.
    var isAwaited = false
    /// The `WindowState` that conditions receive, guarded by the lock. It has cache lines of its own, because updates
    /// write it.
    ///
    /// The state is created on first use, to save memory. It has an entry for each rank, so a window on every rank
    /// would take N^2 entries.
    private let tracked: UnsafeMutablePointer<TrackedState?>

    init(
        owner: Int, vector: Vector, serverState: Vector, ranks: Int, isCounted: Bool, lastVersion: UInt64,
        lock: consuming FairLock, signals: FailureSignals
    ) throws(InputError) {
        // The memory check does not count these pages. If every rank owns a window, only a few ranks update each one,
        // so most pages stay untouched.
        rankSlots = try PageBuffer(count: ranks * Self.slotWords, touching: 0)
        self.owner = owner
        self.isCounted = isCounted
        self.vector = vector
        self.serverState = serverState
        self.signals = signals
        precondition(
            MemoryLayout<GuardedCounts>.size <= FairLock.heldByteCount, "\(MemoryLayout<GuardedCounts>.size) bytes held"
        )
        unsafe guarded = lock.held.assumingMemoryBound(to: GuardedCounts.self)
        unsafe guarded.initialize(to: GuardedCounts(lastVersion: lastVersion))
        unsafe self.lock = .allocate(capacity: 1)
        unsafe self.lock.initialize(to: lock)
        unsafe tracked = UnsafeMutableRawPointer.allocate(byteCount: 128, alignment: 128)
            .bindMemory(to: TrackedState?.self, capacity: 1)
        unsafe tracked.initialize(to: nil)
    }

    deinit {
        unsafe tracked.deinitialize(count: 1).deallocate()
        unsafe lock.deinitialize(count: 1).deallocate()
    }

    /// Runs `body` under the window's lock.
    @inline(__always) func withLock<Result>(_ body: () -> Result) -> Result {
        unsafe lock.pointee.lock()
        defer { unsafe lock.pointee.unlock() }
        return body()
    }

    /// Like `withLock`, but uses the ticket that `lineUp` has reserved for `rank`, if there is one. Only the thread of
    /// `rank` may call this.
    @inline(__always) func withLock<Result>(for rank: Int, _ body: () -> Result) -> Result {
        unsafe lock.pointee.lock(reserved: reservedTicket(of: rank))
        defer { unsafe lock.pointee.unlock() }
        return body()
    }

    /// Reserves a ticket for each rank, so that the ranks get the lock in rank order. Neighbouring ranks share a cache,
    /// so the lock then mostly moves within one cache. `ranks` must be the lock's number of threads. Call this while no
    /// rank runs.
    func lineUp(ranks: Int) {
        guard let firstTicket = unsafe lock.pointee.drawTicketsForAll() else { return }
        // Relaxed: the ranks synchronise with this thread when they start or resume.
        for rank in 0..<ranks {
            unsafe reservedTicket(of: rank).pointee.store(firstTicket + UInt64(rank), ordering: .relaxed)
        }
    }

    /// The number of updates that a rank has made.
    func updateCount(of rank: Int) -> UnsafeMutablePointer<UInt64> { unsafe rankSlots.pointer + rank &* Self.slotWords }

    /// The ticket that `lineUp` has reserved for a rank; 0 if there is none.
    @inline(__always) func reservedTicket(of rank: Int) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe UnsafeMutableRawPointer(rankSlots.pointer + rank &* Self.slotWords + 1)
            .assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// Lowers both the rank's `endsBefore` and the window's to the smaller of the two.
    @inline(__always) func synchronize(endsBefore: inout UInt64) {
        let stored = unsafe guarded.pointee.endsBefore
        if stored == endsBefore { return }
        if stored < endsBefore { endsBefore = stored } else { unsafe guarded.pointee.endsBefore = endsBefore }
    }

    /// Queues a push until its time of arrival. See `applyPostedPushes`.
    func post(_ push: PostedPush) {
        let position = pendingPushes.firstIndex { push < $0 } ?? pendingPushes.count
        pendingPushes.insert(push, at: position)
    }

    /// Applies the posted pushes that have arrived by `seconds`.
    func applyPostedPushes(until seconds: Double) {
        while let first = pendingPushes.first, first.seconds <= seconds {
            pendingPushes.removeFirst()
            first.apply(first.place, first.seconds)
            changedSeconds = max(changedSeconds, first.seconds)
        }
    }

    var version: UInt64 { unsafe guarded.pointee.version.load(ordering: .relaxed) }

    var isClosed: Bool { unsafe version >= guarded.pointee.lastVersion }

    func close() { unsafe guarded.pointee.lastVersion = min(guarded.pointee.lastVersion, version) }

    /// Copies the version and the closed flag of the remote window that this one mirrors.
    func mirror(version: UInt64, isClosed: Bool) {
        unsafe guarded.pointee.version.store(version, ordering: .relaxed)
        unsafe guarded.pointee.lastVersion = isClosed ? version : .max
    }

    @inline(__always) func advanceVersion(updatedBy rank: Int) {
        unsafe guarded.pointee.version.store(version &+ 1, ordering: .relaxed)
        unsafe updateCount(of: rank).pointee &+= 1
        if unsafe guarded.pointee.isTracked { track(updateBy: rank) }
    }

    @inline(never) private func track(updateBy rank: Int) { unsafe tracked.pointee?.countUpdate(by: rank) }

    /// The state on which waiting ranks test their conditions. After the first access, every update maintains it.
    var state: WindowState {
        if unsafe !guarded.pointee.isTracked {
            unsafe guarded.pointee.isTracked = true
            unsafe tracked.pointee = TrackedState(updates: updateCounts)
        }
        return unsafe state(of: &tracked.pointee!)
    }

    /// The number of ranks that have ended according to the latest `state`.
    var knownLeavers: Int { unsafe tracked.pointee?.leavers ?? 0 }

    /// Like `state`, but computed afresh in O(N) time. Unlike `state`, it does not make later updates slower.
    var snapshot: WindowState {
        var temporary = TrackedState(updates: updateCounts)
        return state(of: &temporary)
    }

    private var updateCounts: [UInt64] {
        let rankCount = rankSlots.count / Self.slotWords
        return (0..<rankCount).map { rank in unsafe rankSlots.pointer[rank &* Self.slotWords] }
    }

    /// Brings `tracked` up to date with the version and with the ranks that have ended, and returns its state.
    private func state(of tracked: inout TrackedState) -> WindowState {
        if tracked.leavers < signals.leaverCount { tracked.noteLeavers(signals.hasLeft) }
        tracked.setVersion(version)
        return tracked.state
    }
}
