// Sends and receives the messages of one rank. Only the rank's own thread uses this code.
//
// On the native clock, calls go directly to `native`, which is faster than the general `transport`. `enter` logs the
// rank's activity for timelines, and `leaveRun` takes the rank out of the run after an error.
//
// Sending and receiving first try a short path that cannot throw. The general path is a function of its own, because
// otherwise the short path would have to save all registers, too.

public import Platform
internal import SwitchModel

extension Communicator {
    /// Sends `bytes` to `peer` without waiting for the peer to read them. The memory must not change until `complete`
    /// or `completeAll` has returned.
    ///
    /// A message of up to a kilobyte is copied into the mailbox; the peer reads a longer one in the sender's memory.
    /// Waits while `messagesUnderWay` earlier messages to `peer` are unread. If a program throws an error of its own
    /// while peers may read its memory, it must call `withdraw` before it frees that memory.
    @discardableResult @inlinable @inline(__always)
    public func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Posted {
        unsafe trySendCopy(of: bytes, to: peer) ? .copied(to: peer) : try postGenerally(bytes, to: peer)
    }

    @usableFromInline func trySendCopy(of bytes: UnsafeRawBufferPointer, to peer: Int) -> Bool {
        unsafe trySendInline(byteCount: bytes.count, to: peer) { unsafe $0.copyMemory(from: bytes) }
    }

    /// The short path of a short message. Returns false at once if it does not apply, or if no slot is free.
    @inline(__always) private func trySendInline(
        byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) -> Bool {
        guard let (native, mailbox) = unsafe shortPath(to: peer),
            unsafe mailbox.pointee.trySendInline(byteCount: byteCount, endsBefore: native.endsBefore, fill)
        else { return false }
        // The peer may be waiting for this message, so the traffic is counted afterwards.
        count(&traffic.sent, byteCount)
        return true
    }

    /// The mailbox for `peer`, if nothing has to be logged, modelled or refused. The first message to or from a peer
    /// takes the general path, which checks the peer and connects to it.
    @inline(__always) private func shortPath(to peer: Int) -> (NativeMessages, UnsafeMutablePointer<Mailbox>)? {
        guard let native, !isLogged, !signals.isOver, let mailbox = unsafe native.connectedMailbox(for: peer)
        else { return nil }
        return unsafe (native, mailbox)
    }

    @usableFromInline @inline(never)
    func postGenerally(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Posted {
        try check(peer)
        enter(.transfer)
        count(&traffic.sent, bytes.count)
        do {
            if let native { return try unsafe native.post(bytes, to: peer) }
            return try unsafe transport.post(bytes, to: peer)
        } catch { throw leaveRun(error) }
    }

    /// Waits until the peer has read a posted message, so that its memory may change. Takes no modelled time.
    public func complete(_ posted: Posted) throws(FabricError) {
        do {
            if let native { return try native.complete(posted) }
            try transport.complete(posted)
        } catch { throw leaveRun(error) }
    }

    /// Waits until the peers have read everything that this rank has posted.
    public func completeAll() throws(FabricError) { if native?.hasLent != false { try completeLent() } }

    @inline(never) private func completeLent() throws(FabricError) {
        do {
            if let native { return try native.completeAll() }
            try transport.completeAll()
        } catch { throw leaveRun(error) }
    }

    /// Sends `bytes` to `peer` and calls `body` with the message of the same length that `peer` sends. Both messages
    /// travel at the same time.
    ///
    /// Returns when both have been read; otherwise like `post` and `receive`.
    public func exchange<Result>(
        _ bytes: UnsafeRawBufferPointer, with peer: Int, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        let posted = try unsafe post(bytes, to: peer)
        let result = try unsafe receive(byteCount: bytes.count, from: peer, body)
        try complete(posted)
        return result
    }

    /// Sends `byteCount` bytes that `fill` writes in place, on the receiver's memory node. Returns once it has done so.
    ///
    /// Waits while `messagesUnderWay` earlier messages to `peer` are unread. The duration of `fill` is not charged to
    /// the modelled clock.
    public func send(
        byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        try unsafe send(byteCount: byteCount, pricedAs: byteCount, to: peer, fill)
    }

    /// Like `send`, for a message that stands for one of `pricedBytes` bytes. A modelled clock charges and counts that
    /// size. The receiver should call `countReceived`.
    @inline(__always) package func send(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        precondition(byteCount >= 0, "\(byteCount) bytes")
        if unsafe trySendInline(byteCount: byteCount, to: peer, fill) { return }
        try unsafe sendGenerally(byteCount: byteCount, pricedAs: pricedBytes, to: peer, fill)
    }

    @inline(never) private func sendGenerally(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        try check(peer)
        enter(.transfer)
        count(&traffic.sent, isModel ? pricedBytes : byteCount)
        do {
            try unsafe transport.send(byteCount: byteCount, pricedAs: pricedBytes, to: peer, fill)
        } catch { throw leaveRun(error) }
    }

    /// On a modelled clock, counts a received message of `byteCount` bytes with the size that it stands for.
    package func countReceived(_ byteCount: Int, as pricedBytes: @autoclosure () -> Int) {
        if isModel { traffic.received.bytes &+= pricedBytes() - byteCount }
    }

    /// Returns `byteCount` bytes of uninitialised scratch memory, from which the rank may also post messages. The
    /// memory is valid until the next call of this function.
    public func scratch(byteCount: Int) throws(InputError) -> UnsafeMutableRawBufferPointer {
        // With -1, the first call allocates even for 0 bytes.
        let capacity = scratchMemory?.count ?? -1
        if capacity < byteCount { scratchMemory = try PageBuffer(count: byteCount, hugePages: true) }
        return unsafe UnsafeMutableRawBufferPointer(start: scratchMemory?.pointer, count: byteCount)
    }

    /// Waits for the next message from `peer` and calls `body` with its bytes, which are valid only within `body`.
    /// Throws if `byteCount` is given and the message has another length.
    ///
    /// The duration of `body` is not charged to the modelled clock; use `compute` to charge work on the message. On the
    /// wall clock, `body` runs while the message is still modelled as in flight, and the call returns when it has
    /// arrived.
    ///
    /// Pass false for `releasing` if you will call `release` soon. A message that you post in between is then not
    /// delayed by the acknowledgement.
    @inlinable @inline(__always) public func receive<Result>(
        byteCount: Int? = nil, from peer: Int, releasing: Bool = true, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        let bytes = try unsafe awaitMessage(byteCount: byteCount, from: peer)
        let result = unsafe body(bytes)
        try finishMessage(from: peer, releasing)
        return result
    }

    /// Like `receive`, but for the message that arrives first from any of `peers`, which must not be empty. `body` gets
    /// the sender's rank.
    ///
    /// On the native clock, if several messages have arrived, the peers take turns so that none waits forever. On the
    /// modelled clocks the earliest message is received; on the virtual clock the lowest rank wins a tie. Throws once
    /// all of `peers` have ended.
    public func receiveAny<Result>(
        byteCount: Int? = nil, from peers: [Int], _ body: (_ peer: Int, UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        precondition(!peers.isEmpty, "no peers to receive from")
        for peer in peers { try check(peer) }
        enter(.transfer)
        let peer = try call { () throws(FabricError) in try transport.firstToArrive(of: peers) }
        return try unsafe receive(byteCount: byteCount, from: peer) { bytes in unsafe body(peer, bytes) }
    }

    /// Like `receive` if a message from `peer` has arrived. Otherwise returns nil at once.
    ///
    /// This takes no modelled time. So a program that polls must spend modelled time between two calls, or the message
    /// never arrives.
    public func tryReceive<Result>(
        byteCount: Int? = nil, from peer: Int, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result? {
        try check(peer)
        guard try call({ () throws(FabricError) in try transport.hasArrived(from: peer) }) else { return nil }
        return try unsafe receive(byteCount: byteCount, from: peer, body)
    }

    /// Tells `peer` that this rank has read all messages received from it. Needed after `receive` without `releasing`.
    @inlinable @inline(__always) public func release(from peer: Int) throws(FabricError) {
        if !tryRelease(from: peer) { try releaseGenerally(from: peer) }
    }

    @usableFromInline func tryRelease(from peer: Int) -> Bool {
        guard let (_, mailbox) = unsafe shortPath(to: peer) else { return false }
        unsafe mailbox.pointee.release()
        return true
    }

    @usableFromInline @inline(never) func releaseGenerally(from peer: Int) throws(FabricError) {
        try check(peer)
        transport.release(from: peer)
    }

    /// Waits for the next message from `peer` and returns its bytes. They stay in place until they are released.
    @inlinable @inline(__always) package func awaitMessage(byteCount: Int?, from peer: Int) throws(FabricError)
        -> UnsafeRawBufferPointer
    {
        let bytes: UnsafeRawBufferPointer
        if let arrived = unsafe peekSoon(from: peer) {
            unsafe bytes = arrived
        } else {
            unsafe bytes = try peekGenerally(from: peer)
        }
        if let byteCount, bytes.count != byteCount { throw mismatch(bytes.count, byteCount, from: peer) }
        return unsafe bytes
    }

    /// The short path of receiving. It spins briefly, and returns nil if no message has come by then.
    @usableFromInline func peekSoon(from peer: Int) -> UnsafeRawBufferPointer? {
        guard let (native, mailbox) = unsafe shortPath(to: peer), unsafe mailbox.pointee.awaitBriefly()
        else { return nil }
        let bytes = unsafe mailbox.pointee.open(endsBefore: &native.endsBefore)
        count(&traffic.received, bytes.count)
        return unsafe bytes
    }

    @usableFromInline @inline(never) func peekGenerally(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        try check(peer)
        enter(.transfer)
        do {
            let bytes = try unsafe transport.peek(from: peer)
            count(&traffic.received, bytes.count)
            return unsafe bytes
        } catch { throw leaveRun(error) }
    }

    /// Moves on to the next message from `peer`. With `releasing`, also tells `peer` that this one has been read.
    @inlinable @inline(__always) package func finishMessage(from peer: Int, _ releasing: Bool) throws(FabricError) {
        if !tryFinish(from: peer, releasing) { try finishGenerally(from: peer, releasing) }
    }

    @usableFromInline func tryFinish(from peer: Int, _ releasing: Bool) -> Bool {
        guard let mailbox = unsafe native?.connectedMailbox(for: peer) else { return false }
        unsafe mailbox.pointee.finish(releasing: releasing)
        return true
    }

    @usableFromInline @inline(never) func finishGenerally(from peer: Int, _ releasing: Bool) throws(FabricError) {
        try call { () throws(FabricError) in try transport.finish(from: peer, releasing: releasing) }
    }

    @usableFromInline @inline(never) func mismatch(_ found: Int, _ expected: Int, from peer: Int) -> FabricError {
        leaveRun(.lengthMismatch(from: peer, to: rank, foundBytes: found, expectedBytes: expected))
    }
}
