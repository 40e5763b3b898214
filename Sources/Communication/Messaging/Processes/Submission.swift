// Lets a rank send arbitrary bytes to a window, whose owner applies them with a handler. The sender's thread and the
// owner's polling thread use this code.

/// A message from `Window.submit`, together with the state of the window that it has reached.
@safe package struct Submission {
    /// Applies a submission to the window. It runs under the window's lock.
    package typealias Handler = (Submission) -> Outcome

    package struct Outcome {
        /// Whether the handler has changed the window, so that its version advances.
        package var isUpdate = true
        /// If several messages are combined into one update, this message's index among them.
        package var part = 0
        /// The progress of the run, which `Window.submit` returns to the sender.
        package var progress: UInt64 = 0
        package var closesWindow = false

        package init() {}
    }

    package let bytes: UnsafeRawBufferPointer
    package let sender: Int
    /// The `kind` and `stamp` that the sender passed to `Window.submit`. The handler decides what they mean.
    package let kind, stamp: Int
    /// The window's vector, and the extra floats that only updates use.
    package let x, serverState: Vector
    /// `t` is the number of the window's updates so far. `tau` is the staleness: the number of updates since the
    /// sender's read.
    package let t, tau: UInt64
}

extension WindowMemory {
    /// Runs the handler on a `submit` request, and writes its outcome into `reply`. The caller must hold the lock.
    func handle(_ request: Packet, reply: inout PacketHeader) {
        guard let handler else { preconditionFailure("a message for a window without a handler") }
        let requestHeader = request.header
        let outcome = handler(
            unsafe Submission(
                bytes: UnsafeRawBufferPointer(request.payload), sender: Int(requestHeader.from),
                kind: Int(requestHeader.detail), stamp: Int(requestHeader.submissionStamp),
                x: vector, serverState: serverState, t: version, tau: version - requestHeader.version))
        reply.isUpdate = outcome.isUpdate
        reply.part = Int32(outcome.part)
        reply.progress = outcome.progress
        if outcome.isUpdate { advanceVersion(updatedBy: Int(requestHeader.from)) }
        if outcome.closesWindow { close() }
    }
}

extension Fabric {
    /// Lets ranks use `Window.submit` with a window of this process. Call this before the run.
    package func setHandler(of name: WindowName, on owner: Int, _ handler: @escaping Submission.Handler) {
        windowMemory(name, on: owner).handler = handler
    }
}

extension Window {
    /// Sends `bytes` to the window's owner and waits until it has applied them. They count as `byteCount` bytes of
    /// traffic. `read` is the version of the window that the sender last read. Only for fabrics that span processes.
    /// Returns the number `t` of earlier updates, and two fields of the handler's `Submission.Outcome`.
    package func submit(_ bytes: UnsafeRawBufferPointer, byteCount: Int, read: UInt64, kind: Int = 0, stamp: Int = 0)
        throws(FabricError) -> (t: UInt64, part: Int, progress: UInt64)
    {
        guard let transport = communicator.processes else { preconditionFailure("the fabric has only one process") }
        var header = transport.requestHeader(.submit, memory, detail: Int32(kind))
        header.version = read
        header.submissionStamp = UInt64(stamp)
        let packet = Packet(header, byteCount: bytes.count)
        let start = transport.activity.eventTime
        unsafe packet.payload.copyMemory(from: bytes)
        communicator.countPushed(byteCount)
        let reply = try transport.awaitReply(to: transport.sendRequest(packet)).header
        transport.activity.note(.pushed, peer: owner, byteCount: byteCount, since: start)
        communicator.note(version: reply.versionAfterRequest, of: memory)
        if reply.isClosed { throw .windowClosed }
        return (reply.version, Int(reply.part), reply.progress)
    }
}
