// Lets a rank update a window in shared memory without a call. Only that rank's thread uses an instance.

public import Platform
public import Synchronization

/// The lock and the counts of a window (a vector that all ranks update), for updates of only tens of nanoseconds.
///
/// Unlike a `Window`, it logs nothing, wakes no rank that waits for a condition, and passes on no stop request. The
/// rank must `report` its updates before it uses its communicator again.
@usableFromInline @safe package struct DirectWindow {
    /// Each rank's count of updates has cache lines of its own.
    @inlinable static var countStride: Int { 128 / MemoryLayout<UInt64>.stride }

    @usableFromInline let fairLock: UnsafeMutablePointer<FairLock>
    /// The number of updates so far (`version`), and the number at which the window closes. The lock protects both.
    @usableFromInline let guarded: UnsafeMutablePointer<GuardedCounts>
    @usableFromInline let updateCounts: UnsafeMutablePointer<UInt64>
    /// The ticket of the lock that is reserved for this rank, or 0.
    @usableFromInline let reservedTicket: UnsafeMutablePointer<Atomic<UInt64>>

    package init(_ window: Window) {
        precondition(unsafe window.communicator.nativeWindows != nil, "a window that is not in shared memory")
        unsafe fairLock = window.memory.lock
        unsafe guarded = window.memory.guarded
        unsafe updateCounts = window.memory.updateCount(of: 0)
        unsafe reservedTicket = window.memory.reservedTicket(of: window.communicator.rank)
    }

    @inlinable @inline(__always) package func lock() {
        unsafe fairLock.pointee.lock(reserved: reservedTicket)
    }

    @inlinable @inline(__always) package func tryLock() -> Bool { unsafe fairLock.pointee.tryLock() }
    @inlinable @inline(__always) package func unlock() { unsafe fairLock.pointee.unlock() }

    /// Like `lock` and `unlock`, in a run with one rank. Its lock has no tickets.
    @inlinable @inline(__always) package func lockAlone() { unsafe fairLock.pointee.unfairLock.lock() }
    @inlinable @inline(__always) package func unlockAlone() { unsafe fairLock.pointee.unfairLock.unlock() }

    /// Counts an update of `rank`, and returns t, the number of earlier updates. Nil if the window is closed. The
    /// caller holds the lock.
    @inlinable @inline(__always) package func beginUpdate(of rank: Int) -> UInt64? {
        // Relaxed: only the holder of the lock writes the version.
        let t = unsafe guarded.pointee.version.load(ordering: .relaxed)
        if unsafe _slowPath(t >= guarded.pointee.lastVersion) { return nil }
        unsafe guarded.pointee.version.store(t &+ 1, ordering: .relaxed)
        unsafe updateCounts[rank &* Self.countStride] &+= 1
        return t
    }
}

extension Window {
    /// Tells the communicator about pushes through a `DirectWindow`, and about the latest version that they have seen.
    /// Throws if the run is over.
    package func report(pushes: Int, byteCount: Int, version: UInt64) throws(FabricError) {
        if owner != communicator.rank {
            communicator.traffic.pushed.messages += pushes
            communicator.traffic.pushed.bytes += byteCount
        }
        communicator.note(version: version, of: memory)
        // An empty call only checks whether the run is over.
        try communicator.call { () throws(FabricError) in }
    }

    /// From now on, the window takes no updates. Only for shared memory.
    package func close() { memory.withLock { memory.close() } }
}
