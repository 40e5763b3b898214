internal import Platform
internal import SwitchModel

extension Communicator {
    /// Whether all ranks can use each other's memory: on the native clock, in one process.
    package var sharesMemory: Bool { shared != nil }
    /// Whether the fabric has several processes.
    package var spansProcesses: Bool { processes != nil }

    /// Runs `body` once all ranks have called this function, with access to the `memory` that each of them has passed.
    /// Returns once the bodies of all ranks are done.
    ///
    /// Each body may read and write the memory of all ranks. No two of them may write the same part.
    ///
    /// Works only on the native clock. On the others it throws `FabricError.needsNativeClock`, which names `operation`.
    /// Throws `lengthMismatch` if the ranks pass memory of different lengths.
    public func withSharedMemory(
        _ memory: UnsafeMutableRawBufferPointer, operation: StaticString,
        _ body: (_ shared: MemoryRendezvous) -> Void
    ) throws(FabricError) {
        let shared = try unsafe show(memory, operation: operation)
        body(shared)
        shared.finish()
    }

    /// Shares `memory` with all ranks and waits until they have shared theirs. This is the first half of
    /// `withSharedMemory`. The caller must call `finish` on the result.
    package func show(
        _ memory: UnsafeMutableRawBufferPointer, operation: StaticString
    ) throws(FabricError) -> MemoryRendezvous {
        try unsafe show(memory, asBytes: false, operation)
    }

    /// Waits until all ranks have called this function, then calls `body` with a copy of each rank's `memory`. Ranks
    /// wait for each other only once, whereas `withSharedMemory` waits twice.
    ///
    /// Returns false at once, on all ranks, in these cases:
    /// - `memory` is longer than `MemoryRendezvous.mostBytes`, or than half of that with two ranks. Copying would then
    ///   take longer than a second wait.
    /// - The memory of all ranks together is longer than four times `MemoryRendezvous.mostBytes`.
    /// - `memory` is empty, or `synchronisesByTree` is true.
    package func withCopies(
        of memory: UnsafeMutableRawBufferPointer, operation: StaticString,
        _ body: (_ copy: (_ rank: Int) -> UnsafeRawPointer) -> Void
    ) throws(FabricError) -> Bool {
        let bytes = memory.count
        let mostPerRank = count == 2 ? MemoryRendezvous.mostBytes / 2 : MemoryRendezvous.mostBytes
        let isTooLong = bytes > mostPerRank || bytes * count > 4 * MemoryRendezvous.mostBytes
        if bytes == 0 || isTooLong || synchronisesByTree { return false }
        let shared = try unsafe show(memory, asBytes: true, operation)
        unsafe body { unsafe shared.bytes(of: $0) }
        return true
    }

    /// Whether ranks synchronise along the `RankTree`: if there are more than eight, and most have their own core.
    package var synchronisesByTree: Bool { shared?.tree != nil }

    /// Replaces `floats` by their sums over all ranks, added along the `RankTree` during one rendezvous. Requires
    /// `synchronisesByTree`. Returns false at once if `floats` take more than `MemoryRendezvous.mostBytes`.
    package func sumAlongTree(_ floats: UnsafeMutableBufferPointer<Float>) throws(FabricError) -> Bool {
        guard let shared, 4 * floats.count <= MemoryRendezvous.mostBytes else { return false }
        enter(.transfer)
        let outcome = unsafe shared.meetByTree(
            UnsafeMutableRawBufferPointer(floats), summing: true, endsBefore: &endsBefore)
        if outcome == .all { return true }
        throw refusal(of: outcome, shared)
    }

    /// Receives one message from `first` and one from `second`, and calls `body` with both, without copying them. The
    /// two peers may be the same. The clock must not be modelled.
    @inlinable @inline(__always) package func receiveBoth(
        byteCount: Int, from first: Int, and second: Int,
        _ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Void
    ) throws(FabricError) {
        // With false, `finishMessage` does not release a message, so it stays in place until `release`.
        let one = try unsafe awaitMessage(byteCount: byteCount, from: first)
        try finishMessage(from: first, false)
        let other = try unsafe awaitMessage(byteCount: byteCount, from: second)
        try finishMessage(from: second, false)
        unsafe body(one, other)
        try release(from: first)
        if second != first { try release(from: second) }
    }

    /// Publishes the address of `memory`, or with `asBytes` a copy of it, and waits for all other ranks.
    @inline(__always) private func show(
        _ memory: UnsafeMutableRawBufferPointer, asBytes: Bool, _ operation: StaticString
    ) throws(FabricError) -> MemoryRendezvous {
        guard let shared else { throw leaveRun(.needsNativeClock(operation: "\(operation)")) }
        enter(.transfer)
        let outcome = unsafe shared.show(memory, asBytes: asBytes, endsBefore: &endsBefore)
        if outcome == .all { return shared }
        throw refusal(of: outcome, shared)
    }

    /// The error for a rendezvous that failed, because a rank is missing or the lengths differ.
    @inline(never) private func refusal(of outcome: MemoryRendezvous.Outcome, _ shared: MemoryRendezvous) -> FabricError
    {
        if case .misses(let rank) = outcome { return lost(rank) }
        // The lengths differ. Every rank detects this mismatch, so no rank reads or writes another rank's memory.
        let expected = shared.byteCount(of: 0)
        let other = (1..<count).first { shared.byteCount(of: $0) != expected }!
        let found = shared.byteCount(of: other)
        shared.finish()
        return leaveRun(.lengthMismatch(from: other, to: 0, foundBytes: found, expectedBytes: expected))
    }
}
