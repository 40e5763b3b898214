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

    /// The first part of `withSharedMemory`, without a body. The caller must call `finish` on the result.
    package func show(
        _ memory: UnsafeMutableRawBufferPointer, operation: StaticString
    ) throws(FabricError) -> MemoryRendezvous {
        try unsafe show(memory, asBytes: false, operation)
    }

    /// Calls `body` with copies of the memory that all ranks have passed, once all of them have called this function.
    /// Ranks wait for each other only once, and not twice as in `withSharedMemory`.
    ///
    /// Returns false at once, on all ranks, if copying would take longer than waiting a second time. This is so if
    /// `memory` is longer than `MemoryRendezvous.mostBytes` (with two ranks, half of that), or if the memory of all ranks
    /// together is longer than four times `MemoryRendezvous.mostBytes`. Also returns false if `memory` is empty, and with
    /// `meetsByTree`. Otherwise like `withSharedMemory`.
    package func withCopies(
        of memory: UnsafeMutableRawBufferPointer, operation: StaticString,
        _ body: (_ copy: (_ rank: Int) -> UnsafeRawPointer) -> Void
    ) throws(FabricError) -> Bool {
        let bytes = memory.count
        let most = MemoryRendezvous.mostBytes
        if bytes == 0 || bytes > (count == 2 ? most / 2 : most) || bytes * count > 4 * most || meetsByTree {
            return false
        }
        let shared = try unsafe show(memory, asBytes: true, operation)
        unsafe body { unsafe shared.bytes(of: $0) }
        return true
    }

    /// Whether ranks meet along the `RankTree`. They do if there are more than eight, and most have a core of their own.
    package var meetsByTree: Bool { shared?.tree != nil }

    /// Replaces `floats` by their sums over all ranks while the ranks meet, in the order of the `RankTree`. Requires
    /// `meetsByTree`. Returns false at once if `floats` are longer than `MemoryRendezvous.mostBytes`.
    package func sumAlongTree(_ floats: UnsafeMutableBufferPointer<Float>) throws(FabricError) -> Bool {
        guard let shared, 4 * floats.count <= MemoryRendezvous.mostBytes else { return false }
        enter(.transfer)
        let meeting = unsafe shared.meetByTree(
            UnsafeMutableRawBufferPointer(floats), summing: true, endsBefore: &endsBefore)
        if meeting == .all { return true }
        throw refusal(of: meeting, shared)
    }

    /// Waits for the next message from each of two peers, or for the next two from one, and calls `body` with both in place.
    ///
    /// Returns false on a modelled clock, without receiving anything: reading two messages at once saves nothing there.
    public func receiveBoth(
        byteCount: Int, from first: Int, and second: Int,
        _ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Void
    ) throws(FabricError) -> Bool {
        if isModel { return false }
        // A message stays in place until it is released, even after `finishMessage`.
        let one = try unsafe awaitMessage(byteCount: byteCount, from: first)
        try finishMessage(from: first, false)
        let other = try unsafe awaitMessage(byteCount: byteCount, from: second)
        try finishMessage(from: second, false)
        unsafe body(one, other)
        try release(from: first)
        if second != first { try release(from: second) }
        return true
    }

    @inline(__always) private func show(
        _ memory: UnsafeMutableRawBufferPointer, asBytes: Bool, _ operation: StaticString
    ) throws(FabricError) -> MemoryRendezvous {
        guard let shared else { throw leaveRun(.needsNativeClock(operation: "\(operation)")) }
        enter(.transfer)
        let meeting = unsafe shared.show(memory, asBytes: asBytes, endsBefore: &endsBefore)
        if meeting == .all { return shared }
        throw refusal(of: meeting, shared)
    }

    @inline(never) private func refusal(of meeting: MemoryRendezvous.Meeting, _ shared: MemoryRendezvous) -> FabricError
    {
        if case .misses(let rank) = meeting { return lost(rank) }
        // All ranks find the mismatch, so none reads or writes another's memory.
        let expected = shared.byteCount(of: 0)
        let other = (1..<count).first { shared.byteCount(of: $0) != expected }!
        let found = shared.byteCount(of: other)
        shared.finish()
        return leaveRun(.lengthMismatch(from: other, to: 0, foundBytes: found, expectedBytes: expected))
    }
}
