// The window operations of a rank whose windows may be in other processes. Only the rank's own thread uses them.
//
// A window is a vector that other ranks can read and update without help from its owner's program.
// Every process opens all windows. If another process owns a window, the local copy is only a mirror. To read or change
// such a window, a rank locks the mirror, loads the owner's reply into it, and runs its closure there.

internal import DequeModule
internal import Platform

extension ProcessTransport {
    func requestHeader(_ kind: PacketHeader.Kind, _ window: WindowMemory, detail: Int32 = 0) -> PacketHeader {
        var header = PacketHeader(kind, to: window.owner)
        header.window = Int32(window.index)
        header.detail = detail
        return header
    }

    /// Waits until the owners have applied everything that this rank has sent.
    func flush() throws(FabricError) {
        try awaitPosted(atMost: 0)
        while let number = unconfirmedReturns.popFirst() { _ = try awaitReply(to: number) }
    }

    // MARK: Reading

    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: () -> Void
    ) throws(FabricError) {
        if try tryRead(window, .vector, when: condition, read) { return }
        var backoff = Backoff(.never)  // No spinning.
        var isDeadlocked = false
        var watch = driver.stalls
        var lastSeenVersion = UInt64(0)
        /// Tests the condition. It also updates `watch` and `isDeadlocked`.
        func holds(_ state: WindowState) -> Bool {
            if state.version != lastSeenVersion { watch.noteProgress() }
            lastSeenVersion = state.version
            // Asks the window's owner which ranks have ended. This process's own knowledge could be premature: it may
            // learn that a rank has ended before the owner has applied that rank's last update.
            isDeadlocked = state.ended.indices.allSatisfy { $0 == rank || state.ended[$0] }
            return condition?(state) ?? true
        }
        while true {
            // Polls only the state, and asks for the vector once the condition holds.
            if try tryRead(window, [], when: holds, {}), try tryRead(window, .vector, when: holds, read) { return }
            if isDeadlocked { throw .deadlock(waiting: [], for: [], inBarrier: [], atWindow: [rank]) }
            watch.check { "rank \(rank) still waits for an update of the window of rank \(window.owner)" }
            // Joins a pause that other ranks have begun. Paused ranks cannot make the condition true, so waiting on
            // would deadlock.
            if isPauseDue {
                try pause()
                watch.noteProgress()
            } else {
                backoff.pause()
            }
            try context.check()
        }
    }

    /// Returns whether the condition holds; nil always holds. If so, and `parts` includes the vector, calls `read`.
    private func tryRead(
        _ window: WindowMemory, _ parts: WindowParts, when condition: ((WindowState) -> Bool)?, _ read: () -> Void
    ) throws(FabricError) -> Bool {
        if isLocal(window.owner) {
            var holds = false
            try modifyAtomically([window]) {
                holds = condition?(window.state) ?? true
                guard holds, parts.contains(.vector) else { return }
                window.rule?.rule.noteRead(of: window.vector, by: rank)
                read()
            }
            return holds
        }
        let start = activity.eventTime
        let requestedParts = condition == nil ? parts : parts.union(.state)
        let reply = try awaitReply(
            to: sendRequest(Packet(requestHeader(.read, window, detail: requestedParts.rawValue))))
        // In the reply, the state follows the vector, whose floats take 4 bytes each.
        let vectorBytes = parts.contains(.vector) ? 4 * window.vector.count : 0
        guard condition?(WindowState(reply, at: vectorBytes)) ?? true else { return false }
        if parts.contains(.vector) { mirror(reply, in: window, askedAt: start, read) }
        return true
    }

    /// Loads the owner's reply into the local mirror, and calls `read` under the mirror's lock.
    private func mirror(_ reply: Packet, in window: WindowMemory, askedAt start: Double, _ read: () -> Void) {
        activity.note(.pulled, peer: window.owner, byteCount: 4 * window.vector.count, since: start)
        window.withLock {
            reply.load(into: window.vector)
            window.mirror(version: reply.header.version, isClosed: reply.header.isClosed)
            read()
        }
    }

    func beginPull(_ stream: WindowStream, _ read: (_ place: Int) -> Void) throws(FabricError) {
        let start = activity.eventTime
        let detail = WindowParts.vector.rawValue
        // Sends all requests before it waits for the first reply. A local owner needs none.
        let requestNumbers =
            isLocal(stream.owner)
            ? [] : stream.windows.map { sendRequest(Packet(requestHeader(.read, $0, detail: detail))) }
        for (index, window) in stream.windows.enumerated() {
            if requestNumbers.isEmpty {
                _ = try tryRead(window, .vector, when: nil) { read(index) }
            } else {
                mirror(try awaitReply(to: requestNumbers[index]), in: window, askedAt: start) { read(index) }
            }
        }
    }

    func awaitPulled() {}

    // MARK: Updates by the caller's closure

    func push(_ window: WindowMemory, byteCount: Int, _ apply: () -> Bool) throws(FabricError) {
        try modifyAtomically([window]) { _ = apply() }
    }

    func post(_ stream: WindowStream, _ apply: @escaping (_ place: Int, _ seconds: Double) -> Void) throws(FabricError)
    {
        for (index, window) in stream.windows.enumerated() { try modifyAtomically([window]) { apply(index, now) } }
    }

    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError) {
        // Locks the windows in the order of their owners, to avoid a deadlock.
        try modifyAtomically(own.owner < window.owner ? [own, window] : [window, own], apply)
    }

    /// Runs `body` atomically on the windows. If all of them are in this process and not lent, it runs at once.
    /// Otherwise this rank first borrows them from their owners.
    private func modifyAtomically(_ windows: [WindowMemory], _ body: () -> Void) throws(FabricError) {
        if !tryModifyLocally(windows, body) { try borrowAndModify(windows, body) }
    }

    /// Runs `body` under the windows' locks. Returns false without running it if a window is remote or lent.
    private func tryModifyLocally(_ windows: [WindowMemory], _ body: () -> Void) -> Bool {
        guard windows.allSatisfy({ isLocal($0.owner) }) else { return false }
        return withLocks(of: windows[...]) {
            if windows.contains(where: \.isLent) { return false }
            body()
            // Two passes, so that every window learns the earliest stop request of all.
            for window in windows + windows { window.synchronize(endsBefore: &endsBefore) }
            return true
        }
    }

    /// Borrows the windows from their owners, runs `body` on the local copies, and gives the windows back.
    private func borrowAndModify(_ windows: [WindowMemory], _ body: () -> Void) throws(FabricError) {
        let start = activity.eventTime
        let loans = try windows.map { window throws(FabricError) in
            let needsCopy: Int32 = isLocal(window.owner) ? 0 : 1
            return try awaitReply(to: sendRequest(Packet(requestHeader(.borrow, window, detail: needsCopy))))
        }
        let packets = withLocks(of: windows[...]) {
            for (window, loan) in zip(windows, loans) where !isLocal(window.owner) {
                activity.note(.pulled, peer: window.owner, byteCount: window.lentBytes, since: start)
                window.load(from: loan)
                window.mirror(version: loan.header.version, isClosed: loan.header.isClosed)
            }
            body()
            return windows.map(giveBackRequest)
        }
        for packet in packets { unconfirmedReturns.append(sendRequest(packet)) }
        defer { driver.delegateTransfers() }
        // Collects the confirmations for windows that were given back earlier. They have usually arrived by now.
        while unconfirmedReturns.count > packets.count { _ = try awaitReply(to: unconfirmedReturns.removeFirst()) }
    }

    /// The request that gives a window back. It has the new contents, unless the window is in this process.
    private func giveBackRequest(_ window: WindowMemory) -> Packet {
        var header = requestHeader(.giveBack, window)
        if isLocal(window.owner) { return Packet(header) }
        header.isUpdate = true
        header.version = window.version
        let packet = Packet(header, byteCount: window.lentBytes)
        window.store(in: packet)
        return packet
    }

    private func withLocks<Result>(of windows: ArraySlice<WindowMemory>, _ body: () -> Result) -> Result {
        guard let first = windows.first else { return body() }
        return first.withLock { withLocks(of: windows.dropFirst(), body) }
    }

    // MARK: Updates by the window's rule

    /// Implements `Window.send`, which describes the parameters.
    func send(
        _ payload: Vector, from place: Int, to window: WindowMemory, read: UInt64, bound: UInt64,
        onReply: @escaping (PacketHeader) -> Void
    ) {
        var header = requestHeader(.update, window)
        header.version = read
        header.bound = bound
        let packet = Packet(header, byteCount: 4 * window.vector.count)
        let start = activity.eventTime
        packet.store(payload, place..<place + window.vector.count)
        // A local window is updated at once, unless it is lent or earlier updates still await their replies.
        if isLocal(window.owner), pendingUpdates.isEmpty {
            _ = assignNumber(to: packet)
            if let reply = window.withLock({ window.isLent ? nil : window.execute(packet).header }) {
                endsBefore = min(endsBefore, reply.endsBefore)
                return onReply(reply)
            }
        }
        let number = sendRequest(packet)
        let finish: (PacketHeader) -> Void = { [activity] reply in
            activity.note(.pushed, peer: window.owner, byteCount: 4 * window.vector.count, since: start)
            onReply(reply)
        }
        pendingUpdates.append((number, finish))
    }

    func awaitPosted(atMost count: Int) throws(FabricError) {
        while pendingUpdates.count > count {
            let (number, onReply) = pendingUpdates.removeFirst()
            onReply(try awaitReply(to: number).header)
        }
    }
}

extension Window {
    /// The owner's reply to `send`. It says whether the owner applied the vector, and gives the number of that update.
    package struct Receipt {
        /// The number of updates that the window had before.
        package let t: UInt64
        package let isUpdate: Bool
        /// If several vectors are combined into one update, this vector's index among them.
        package let part: Int
    }

    /// Sends an update to the window's owner, which applies it by its `WindowRule`. The update is the floats of
    /// `payload` from index `place` on. The owner drops the update if the window has had `bound` or more updates since
    /// version `read`. Only for fabrics that span processes.
    ///
    /// Returns at once. `onReply` runs on this rank's thread, at the latest in `Communicator.awaitPosted`. It gets nil
    /// if the window is closed.
    package func send(
        _ payload: Vector, from place: Int = 0, read: UInt64, below bound: UInt64 = .max,
        onReply: @escaping (Receipt?) -> Void
    ) {
        guard let transport = communicator.processes else { preconditionFailure("the fabric has only one process") }
        communicator.countPushed(4 * count)
        transport.send(payload, from: place, to: memory, read: read, bound: bound) {
            [unowned communicator, memory] reply in
            communicator.note(version: reply.versionAfterRequest, of: memory)
            onReply(
                reply.isClosed ? nil : Receipt(t: reply.version, isUpdate: reply.isUpdate, part: Int(reply.part)))
        }
    }
}
