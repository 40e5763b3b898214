// Sends and receives the messages of a rank whose peers may be in other processes. Runs on the rank's own thread.
//
// Ranks in the same process use mailboxes, as on the native clock. Messages to other processes travel as packets.
// `task` is 0 for the rank's main program. Only hosted algorithms, such as those in Python, have other tasks.

internal import Glibc
internal import Platform

extension ProcessTransport {
    /// How long a waiting rank keeps yielding its core before it sleeps. Waking a sleeping rank would take about as
    /// long as delivering a message.
    private static let lingerNanoseconds: UInt64 = 200_000

    // MARK: Sending

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        if isLocal(peer) {
            defer { noteLocalSend(bytes.count, to: peer) }
            return try unsafe native.post(bytes, to: peer)
        }
        if bytes.count <= Wire.inlineBytes {
            try send(.collectives, to: peer, byteCount: bytes.count) { unsafe $0.payload.copyMemory(from: bytes) }
            return .copied(to: peer)
        }
        // A long message is not copied: the link reads it in the caller's memory.
        let number = zeroCopyCounts.begun
        let message = unsafe Packet(header(.collectives, to: peer), borrowing: .init(mutating: bytes))
        try awaitAndSend(message.header) { bridge in
            zeroCopyCounts.begun += 1
            zeroCopySends.append((peer, number))
            bridge.sendRemote(message) { [self] in
                zeroCopySends.removeAll { $0.number == number }
                inbox.bell.ring()
            }
        }
        return Communicator.Posted(peer: peer, number: number)
    }

    func send(byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void)
        throws(FabricError)
    {
        guard isLocal(peer) else {
            return try send(.collectives, to: peer, byteCount: byteCount) { unsafe fill($0.payload) }
        }
        try unsafe native.send(byteCount: byteCount, pricedAs: pricedBytes, to: peer, fill)
        noteLocalSend(byteCount, to: peer)
    }

    /// Sends a packet to a rank in another process. `fill` writes its payload, and `stamp` travels in its header.
    func send(
        _ purpose: Lane.Purpose, to peer: Int, stamp: Int = 0, byteCount: Int = 0, _ fill: (Packet) -> Void = { _ in }
    ) throws(FabricError) {
        var header = header(purpose, to: peer)
        header.stamp = UInt64(stamp)
        header.byteCount = byteCount
        guard byteCount > Wire.inlineBytes else {
            // Reuses `shortPacket` if the link no longer holds it. The check runs under the lock, because another
            // thread may be the one that completed the packet's last transfer.
            return try awaitAndSend(header) { bridge in
                let message =
                    isKnownUniquelyReferenced(&shortPacket) ? shortPacket : Packet(header, byteCount: byteCount)
                message.header = header
                fill(message)
                bridge.sendRemote(message)
            }
        }
        let message = Packet(header, byteCount: byteCount)
        fill(message)
        try awaitAndSend(header) { $0.sendRemote(message) }
    }

    private func header(_ purpose: Lane.Purpose, to peer: Int) -> PacketHeader {
        var header = PacketHeader(.message, from: rank, to: peer)
        header.lane = Lane(purpose, task: task).number
        header.endsBefore = endsBefore
        return header
    }

    /// Waits until the message may leave, and then calls `body` under the lock.
    @inline(__always) private func awaitAndSend(_ header: PacketHeader, body: (RunBridge) -> Void) throws(FabricError) {
        let peer = Int(header.to)
        var isSent = false
        wait(for: "rank \(peer) to read its messages") { bridge in
            // Limits the unread messages to a peer, as a mailbox does. The collectives rely on this limit when they
            // reuse memory.
            guard zeroCopySends.count(where: { $0.peer == peer }) < Communicator.messagesUnderWay else { return false }
            // Without flow control, every message may leave at once.
            isSent = inbox.flowControl?.spend(on: header) ?? true
            if isSent { body(bridge) }
            return isSent || context.signals.isLost(peer)
        }
        guard isSent else { throw context.lost(peer) }
        note(.sent, header, peer: peer)
    }

    private func noteLocalSend(_ byteCount: Int, to peer: Int) {
        activity.note(.sent, peer: peer, byteCount: byteCount)
        processState.inbox(of: peer).bell.ring()
    }

    /// Records a message of the rank's main program for the timeline. Empty messages of hosted algorithms are left out.
    private func note(_ kind: RankActivity.Event.Kind, _ message: PacketHeader, peer: Int, since start: Double? = nil) {
        guard task == 0, message.byteCount > 0 || !processState.hasTasks else { return }
        activity.note(kind, peer: peer, byteCount: message.byteCount, since: start)
    }

    // The receiving process accepts every message, even if its ranks do not read it. So the waits below always end,
    // even after a failure.

    /// Waits until the memory of a posted message may change again. A message without a number was copied.
    func complete(_ posted: Communicator.Posted) throws(FabricError) {
        guard let number = posted.number else { return }
        guard isLocal(posted.peer) else {
            return wait(for: "rank \(posted.peer) to take a message") { _ in
                !zeroCopySends.contains { $0.number == number }
            }
        }
        driver.delegateTransfers()
        try native.complete(posted)
    }

    func completeAll() throws(FabricError) {
        completeZeroCopySends()
        try native.completeAll()
    }

    func awaitReaders() {
        completeZeroCopySends()
        native.awaitReaders()
    }

    private func completeZeroCopySends() {
        if zeroCopyCounts.complete == zeroCopyCounts.begun { return }
        wait(for: Self.describeRanks(driver.withLock { _ in zeroCopySends.map(\.peer) }) + " to take a message") { _ in
            zeroCopySends.isEmpty
        }
        zeroCopyCounts.complete = zeroCopyCounts.begun
    }

    // MARK: Receiving

    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        if isLocal(peer) { return try unsafe peekInMailbox(from: peer) }
        let message = try receive(.collectives, from: CollectionOfOne(peer))!
        peekedMessages.append(message)
        return unsafe UnsafeRawBufferPointer(message.payload)
    }

    /// Lets the next message from `peer` be written directly into `memory`, if it is long and from another process.
    func expect(_ memory: UnsafeMutableRawBufferPointer, from peer: Int) {
        // A rank that pauses while it waits must not post a buffer, because the coordinator may read that memory in the
        // pause.
        guard memory.count > Wire.inlineBytes, !isLocal(peer), !followsPauses else { return }
        nextPostedReceive = unsafe PostedReceive(memory, on: Lane(.collectives, task: task), from: peer)
    }

    private func peekInMailbox(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        let start = activity.eventTime
        func isReady() -> Bool { native.messages.hasQueuedMessage(from: peer) || context.signals.isLost(peer) }
        while followsPauses && !isReady() {
            wait(for: "a message from rank \(peer)") { _ in isReady() || isPauseDue }
            try followPause()
        }
        if !isReady() {
            driver.delegateTransfers()
            let end = monotonicNanoseconds() + Self.lingerNanoseconds
            repeat { sched_yield() } while !isReady() && monotonicNanoseconds() < end
        }
        let bytes = try unsafe native.peek(from: peer)
        activity.note(.received, peer: peer, byteCount: bytes.count, since: start)
        return unsafe bytes
    }

    /// Waits for the next message from any of `peers`. Returns nil once `now` has passed `deadline`.
    func receive(_ purpose: Lane.Purpose, from peers: some Collection<Int>, until deadline: Double? = nil)
        throws(FabricError) -> Packet?
    {
        let lane = Lane(purpose, task: task)
        let postedReceive = nextPostedReceive.take()
        let start = task == 0 ? activity.eventTime : 0
        if let postedReceive { driver.withLock { _ in inbox.postedReceives.append(postedReceive) } }
        if deadline != nil { driver.drainLink() }
        var message: Packet?
        var givesUp = false
        if processState.hasTasks { try followPause() }
        // Each wait ends with a message, by giving up, or for a pause. Only after a pause does the loop repeat.
        while true {
            wait(for: "a message from " + Self.describeRanks(Array(peers))) { bridge in
                if let sparePacket = sparePacket.take() { bridge.wire.spare = sparePacket }
                message = inbox.take(on: lane, from: peers)
                if let message {
                    if let confirmation = inbox.flowControl?.noteRead(message.header) {
                        bridge.sendRemote(Packet(confirmation))
                    }
                } else {
                    givesUp = shouldGiveUp(on: peers, deadline: deadline)
                    // The link is writing into the posted buffer, so the wait must continue.
                    if postedReceive?.isMatched == true { return false }
                    let stopsWaiting = givesUp || (followsPauses && isPauseDue)
                    guard stopsWaiting else { return false }
                }
                if let postedReceive { inbox.postedReceives.removeAll { $0 === postedReceive } }
                return true
            }
            if message != nil || givesUp { break }
            try followPause()
        }
        guard let message else {
            try context.check()
            if deadline != nil { return nil }
            throw lost(peers.first ?? rank)
        }
        endsBefore = min(endsBefore, message.header.endsBefore)
        note(.received, message.header, peer: Int(message.header.from), since: start)
        return message
    }

    /// Whether a wait for a message from `peers` should end without one.
    private func shouldGiveUp(on peers: some Collection<Int>, deadline: Double?) -> Bool {
        if context.signals.isOver { return true }
        if let deadline { return now >= deadline }
        return peers.allSatisfy(context.signals.hasLeft)
    }

    /// The error for a peer that will not answer. If the peer has stopped on purpose, for example at a time limit, a
    /// hosted algorithm gets `cancelled` instead of a failure.
    private func lost(_ peer: Int) -> FabricError {
        guard processState.hasTasks else { return context.lost(peer) }
        endsBefore = min(endsBefore, context.signals.endKnownToLeavers)
        let isStopRequested = endsBefore != .max
        return isStopRequested ? .cancelled : context.lost(peer)
    }

    /// Returns the next note from `peer`, if one has arrived. See `ProcessRank.send(note:to:)`.
    func takeNote(from peer: Int) -> Int? {
        driver.withLock { _ in inbox.take(on: Lane(.notes, task: task), from: CollectionOfOne(peer)) }
            .map { Int($0.header.stamp) }
    }

    func hasArrived(from peer: Int) throws(FabricError) -> Bool {
        if isLocal(peer) { return try native.hasArrived(from: peer) }
        driver.drainLink()
        // Read before the queue, so that a message that the peer sent just before it left is not missed.
        let isLost = context.signals.isLost(peer)
        if driver.withLock({ _ in hasQueuedMessage(from: peer) }) { return true }
        if isLost { throw context.lost(peer) }
        return false
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        // Rotates the start of the search, so that busy peers cannot starve the others.
        searchStart = (searchStart + 1) % peers.count
        let searchOrder = peers[searchStart...] + peers[..<searchStart]
        var sender: Int?
        driver.drainLink()
        wait(for: "a message from " + Self.describeRanks(peers)) { _ in
            let givesUp = peers.allSatisfy(context.signals.isLost)
            sender = searchOrder.first(where: hasQueuedMessage)
            return sender != nil || givesUp
        }
        guard let sender else { throw context.lost(peers[0]) }
        return sender
    }

    /// Whether a message from `peer` is waiting to be read. The caller must hold the driver's lock.
    private func hasQueuedMessage(from peer: Int) -> Bool {
        isLocal(peer)
            ? native.messages.hasQueuedMessage(from: peer) : inbox.has(on: Lane(.collectives, task: task), from: peer)
    }

    func finish(from peer: Int, releasing: Bool) {
        if isLocal(peer) { return native.finish(from: peer, releasing: releasing) }
        if releasing { release(from: peer) }
    }

    func release(from peer: Int) {
        if isLocal(peer) { return native.release(from: peer) }
        while let index = peekedMessages.lastIndex(where: { $0.header.from == peer }) {
            let message = peekedMessages.remove(at: index)
            if message.isReusable { sparePacket = message }
        }
    }

    /// Returns the `value` of every rank. Each process must have exactly one rank.
    func allGather(_ value: Int) throws(FabricError) -> [Int] {
        for peer in 0..<context.count where peer != rank { try send(.agreement, to: peer, stamp: value) }
        return try (0..<context.count).map { peer throws(FabricError) in
            peer == rank ? value : Int(try receive(.agreement, from: CollectionOfOne(peer))!.header.stamp)
        }
    }
}

extension Communicator {
    /// Announces that this rank will next receive a message from `peer` and copy it into `memory`. A message from
    /// another process can then be written directly into `memory`.
    package func expect(_ memory: UnsafeMutableRawBufferPointer, from peer: Int) {
        unsafe processes?.expect(memory, from: peer)
    }
}
