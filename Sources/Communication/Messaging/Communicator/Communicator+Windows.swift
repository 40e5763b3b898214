// Reads and updates windows for one rank. Only the rank's own thread uses this code.
//
// A window is a vector that other ranks can read (pull) and update (push) without help from its owner's program. Its
// version, t, is the number of updates so far.

extension Communicator {
    /// The window that `Fabric.openWindow` opened as `name` on rank `owner`.
    public func window(_ name: WindowName, on owner: Int) -> Window {
        Window(memory: fabric.windowMemory(name, on: owner), communicator: self)
    }

    /// Counts an update of a model that is spread over several windows. Returns the number of updates that all ranks
    /// had counted before.
    ///
    /// This takes no modelled time, because the algorithm does not use the count. The count only decides when the run
    /// ends. Across processes the call takes a round trip.
    @discardableResult
    public func countUpdate() -> UInt64 {
        // Ignores an error here, because after a failure the rank's next call throws anyway.
        let t = processes.map { (try? $0.countUpdate()) ?? newestVersion } ?? fabric.countUpdate()
        newestVersion = max(newestVersion, t + 1)
        return t
    }

    /// The number of updates that the ranks of this process have counted so far.
    package var countedUpdates: UInt64 { fabric.updates }

    func noteRead() {
        if isModel { lastReadSeconds = transport.now }
    }

    /// Waits until the condition holds, then calls `read` with the window's vector. Returns the window's version at
    /// that time. With `beforePorts`, `read` runs before the wait for the ports of a modelled clock.
    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: (Vector) -> Void
    ) throws(FabricError) -> UInt64 {
        if window.owner != rank { count(&traffic.pulled, byteCount) }
        var version: UInt64 = 0
        // A plain read in shared memory takes the short path. Conditions and errors need the general one.
        if condition == nil, let nativeWindows = unsafe nativeWindows, !signals.isOver {
            version = unsafe nativeWindows._withUnsafeGuaranteedRef { $0.pull(window, read) }
        } else {
            try call { () throws(FabricError) in
                try transport.pull(window, byteCount: byteCount, beforePorts: beforePorts, when: condition) {
                    noteRead()
                    version = window.version
                    read(window.vector)
                }
            }
            if condition != nil { noteLeavers() }
        }
        note(version: version, of: window)
        return version
    }

    /// Lowers `endsBefore`, the step at which this rank stops, to that of the ranks that have ended. Call this after
    /// waiting for a window's condition. The condition may have become true only because those ranks stopped, and then
    /// this rank must stop too.
    func noteLeavers() { end(before: signals.endKnownToLeavers) }

    /// Calls `apply` with the window's vector and version. It may change the vector, and returns whether it made an
    /// update. Returns that version and that answer. Throws `windowClosed` if the window takes no more updates.
    @inline(__always) func push(
        _ window: WindowMemory, byteCount: Int, _ apply: (Vector, UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) {
        if window.owner != rank { count(&traffic.pushed, byteCount) }
        guard let nativeWindows = unsafe nativeWindows, !signals.isOver else {
            return try pushThroughTransport(window, byteCount: byteCount, apply)
        }
        var isClosed = false
        let result = unsafe nativeWindows._withUnsafeGuaranteedRef {
            $0.push(window) { x, t in
                isClosed = window.isClosed
                return !isClosed && apply(x, t)
            }
        }
        return try finishPush(result, to: window, isClosed: isClosed)
    }

    // This is not inlined, to keep the native clock's path short.
    @inline(never) private func pushThroughTransport(
        _ window: WindowMemory, byteCount: Int, _ apply: (Vector, UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) {
        var t = UInt64(0)
        var isUpdate = false
        var isClosed = false
        try call { () throws(FabricError) in
            try transport.push(window, byteCount: byteCount) {
                t = window.version
                isClosed = window.isClosed
                isUpdate = !isClosed && apply(window.vector, t)
                if isUpdate { window.advanceVersion(updatedBy: rank) }
                return isUpdate
            }
        }
        return try finishPush((t, isUpdate), to: window, isClosed: isClosed)
    }

    @inline(__always) private func finishPush(
        _ result: (t: UInt64, isUpdate: Bool), to window: WindowMemory, isClosed: Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) {
        note(version: result.isUpdate ? result.t + 1 : result.t, of: window)
        if isClosed { throw .windowClosed }
        return result
    }

    func countPulled(_ bytes: Int) { count(&traffic.pulled, bytes) }
    func countPushed(_ bytes: Int) { count(&traffic.pushed, bytes) }
    /// Raises `newestVersion` to a version that was seen, if the window's updates are counted.
    @inline(__always) func note(version: UInt64, of window: WindowMemory) {
        if window.isCounted { newestVersion = max(newestVersion, version) }
    }

    /// Exchanges `byteCount` bytes with the owner of `window`, then calls `apply`. `own` is this rank's window.
    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError) {
        count(&traffic.pushed, byteCount)
        count(&traffic.pulled, byteCount)
        try call { () throws(FabricError) in
            try transport.exchange(window, with: own, byteCount: byteCount, apply)
        }
    }
}
