// The messages of a rank whose peers may be in other processes. Only its own thread uses them.
//
// Ranks of one process use the channels of the native clock. All other messages are letters.

internal import Glibc
internal import Platform

extension ProcessTransport {
    /// How long a rank yields its core before it sleeps. Waking it would take about as long as a message.
    private static let lingerNanoseconds: UInt64 = 200_000

    // MARK: Sending

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        if isLocal(peer) {
            defer { noteLocalSend(bytes.count, to: peer) }
            return try unsafe native.post(bytes, to: peer)
        }
        if bytes.count <= Wire.inlineBytes {
            try send(.collectives, to: peer, byteCount: bytes.count) { unsafe $0.payload.copyMemory(from: bytes) }
            return Communicator.Posted(peer: peer, number: nil)
        }
        let number = posts.begun
        let letter = unsafe Packet(header(.collectives, to: peer), borrowing: .init(mutating: bytes))
        try send(letter.header) { bridge in
            posts.begun += 1
            lent.append((peer, number))
            bridge.sendAway(letter) { [self] in
                lent.removeAll { $0.number == number }
                mail.bell.ring()
            }
        }
        return Communicator.Posted(peer: peer, number: number)
    }

    func send(byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) throws(FabricError) {
        guard isLocal(peer) else {
            return try send(.collectives, to: peer, byteCount: byteCount) { unsafe fill($0.payload) }
        }
        try unsafe native.send(byteCount: byteCount, to: peer, fill)
        noteLocalSend(byteCount, to: peer)
    }

    func send(
        _ purpose: Lane.Purpose, to peer: Int, stamp: Int = 0, byteCount: Int = 0, _ fill: (Packet) -> Void = { _ in }
    ) throws(FabricError) {
        var header = header(purpose, to: peer)
        (header.version, header.byteCount) = (UInt64(stamp), byteCount)
        guard byteCount > Wire.inlineBytes else {
            // The lock orders this with the thread that has finished the envelope's last transfer.
            return try send(header) { bridge in
                let letter = isKnownUniquelyReferenced(&envelope) ? envelope : Packet(header, byteCount: byteCount)
                letter.header = header
                fill(letter)
                bridge.sendAway(letter)
            }
        }
        let letter = Packet(header, byteCount: byteCount)
        fill(letter)
        try send(header) { $0.sendAway(letter) }
    }

    private func header(_ purpose: Lane.Purpose, to peer: Int) -> PacketHeader {
        var header = PacketHeader(.letter, from: rank, to: peer)
        (header.number, header.endsBefore) = (Lane(purpose, task: task).number, endsBefore)
        return header
    }

    /// Waits until the letter may leave, and then calls `start` under the lock.
    @inline(__always) private func send(_ header: PacketHeader, start: (RunBridge) -> Void) throws(FabricError) {
        let peer = Int(header.to)
        var isSent = false
        wait(for: "rank \(peer) to read its messages") { bridge in
            // Senders count on this limit when they reuse their memory.
            guard lent.count(where: { $0.peer == peer }) < Communicator.messagesUnderWay else { return false }
            isSent = mail.credit?.spend(on: header) ?? true
            if isSent { start(bridge) }
            return isSent || context.signals.isLost(peer)
        }
        guard isSent else { throw context.lost(peer) }
        note(.sent, header, peer: peer)
    }

    private func noteLocalSend(_ byteCount: Int, to peer: Int) {
        activity.note(.sent, peer: peer, byteCount: byteCount)
        post.mail(of: peer).bell.ring()
    }

    private func note(_ kind: RankActivity.Event.Kind, _ letter: PacketHeader, peer: Int, since start: Double? = nil) {
        guard task == 0, letter.byteCount > 0 || !post.hasTasks else { return }
        activity.note(kind, peer: peer, byteCount: letter.byteCount, since: start)
    }

    // The other process accepts every letter, whatever its ranks do. So the next waits end after a failure, too.

    func complete(_ posted: Communicator.Posted) throws(FabricError) {
        guard let number = posted.number else { return }
        guard isLocal(posted.peer) else {
            return wait(for: "rank \(posted.peer) to take a message") { _ in !lent.contains { $0.number == number } }
        }
        driver.handOver()
        try native.complete(posted)
    }

    func completeAll() throws(FabricError) {
        completeLetters()
        try native.completeAll()
    }

    func awaitReaders() {
        completeLetters()
        native.awaitReaders()
    }

    private func completeLetters() {
        if posts.complete == posts.begun { return }
        wait(for: Self.names(driver.withLock { _ in lent.map(\.peer) }) + " to take a message") { _ in lent.isEmpty }
        posts.complete = posts.begun
    }

    // MARK: Receiving

    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        if isLocal(peer) { return try unsafe peekInChannel(from: peer) }
        let letter = try receive(.collectives, from: CollectionOfOne(peer))!
        opened.append(letter)
        return unsafe UnsafeRawBufferPointer(letter.payload)
    }

    /// See `Communicator.expect`.
    func expect(_ memory: UnsafeMutableRawBufferPointer, from peer: Int) {
        // In a pause, the coordinator may read this memory.
        guard memory.count > Wire.inlineBytes, !isLocal(peer), !followsPauses else { return }
        nextLanding = unsafe PostedReceive(memory, on: Lane(.collectives, task: task), from: peer)
    }

    private func peekInChannel(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        let start = activity.eventTime
        func hasNews() -> Bool { native.messages.isThere(from: peer) || context.signals.isLost(peer) }
        while followsPauses && !hasNews() {
            wait(for: "a message from rank \(peer)") { _ in hasNews() || isPauseDue }
            try followPause()
        }
        if !hasNews() {
            driver.handOver()
            let end = monotonicNanoseconds() + Self.lingerNanoseconds
            repeat { sched_yield() } while !hasNews() && monotonicNanoseconds() < end
        }
        let bytes = try unsafe native.peek(from: peer)
        activity.note(.received, peer: peer, byteCount: bytes.count, since: start)
        return unsafe bytes
    }

    /// Waits for the next letter from any of `peers`. Returns nil once `now` has passed `deadline`.
    func receive(_ purpose: Lane.Purpose, from peers: some Collection<Int>, until deadline: Double? = nil)
        throws(FabricError) -> Packet?
    {
        let lane = Lane(purpose, task: task)
        let signals = context.signals
        let landing = nextLanding.take()
        let start = task == 0 ? activity.eventTime : 0
        if let landing { driver.withLock { _ in mail.landings.append(landing) } }
        if deadline != nil { driver.catchUp() }
        var (letter, isHopeless): (Packet?, Bool) = (nil, false)
        if post.hasTasks { try followPause() }
        while true {
            wait(for: "a message from " + Self.names(Array(peers))) { bridge in
                if let spare = spare.take() { bridge.wire.spare = spare }
                letter = mail.take(on: lane, from: peers)
                if let letter {
                    if let confirmation = mail.credit?.noteRead(letter.header) { bridge.sendAway(Packet(confirmation)) }
                } else {
                    isHopeless = signals.isOver || deadline.map { now >= $0 } ?? peers.allSatisfy(signals.hasLeft)
                    guard landing?.isTaken != true, isHopeless || followsPauses && isPauseDue else { return false }
                }
                if let landing { mail.landings.removeAll { $0 === landing } }
                return true
            }
            if letter != nil || isHopeless { break }
            try followPause()
        }
        guard let letter else {
            try context.check()
            if deadline != nil { return nil }
            throw lost(peers.first ?? rank)
        }
        endsBefore = min(endsBefore, letter.header.endsBefore)
        note(.received, letter.header, peer: Int(letter.header.from), since: start)
        return letter
    }

    /// If a peer has ended on purpose, as at a time limit, a host's algorithm is cancelled instead of failing.
    private func lost(_ peer: Int) -> FabricError {
        guard post.hasTasks else { return context.lost(peer) }
        endsBefore = min(endsBefore, context.signals.endKnownToLeavers)
        return endsBefore == .max ? context.lost(peer) : .cancelled
    }

    /// The stamp of the next note from `peer`, if one has arrived.
    func takeNote(from peer: Int) -> Int? {
        driver.withLock { _ in mail.take(on: Lane(.notes, task: task), from: CollectionOfOne(peer)) }
            .map { Int($0.header.version) }
    }

    func hasArrived(from peer: Int) throws(FabricError) -> Bool {
        if isLocal(peer) { return try native.hasArrived(from: peer) }
        driver.catchUp()
        let isLost = context.signals.isLost(peer)
        if driver.withLock({ _ in isThere(from: peer) }) { return true }
        if isLost { throw context.lost(peer) }
        return false
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        // Begins one peer later each time, so that none waits forever behind busier ones.
        firstPeer = (firstPeer + 1) % peers.count
        let inTurn = peers[firstPeer...] + peers[..<firstPeer]
        var found: Int?
        driver.catchUp()
        wait(for: "a message from " + Self.names(peers)) { _ in
            let isHopeless = peers.allSatisfy(context.signals.isLost)
            found = inTurn.first(where: isThere)
            return found != nil || isHopeless
        }
        guard let found else { throw context.lost(peers[0]) }
        return found
    }

    /// The caller holds the lock.
    private func isThere(from peer: Int) -> Bool {
        isLocal(peer) ? native.messages.isThere(from: peer) : mail.has(on: Lane(.collectives, task: task), from: peer)
    }

    func finish(from peer: Int, releasing: Bool) {
        if isLocal(peer) { return native.finish(from: peer, releasing: releasing) }
        if releasing { release(from: peer) }
    }

    func release(from peer: Int) {
        if isLocal(peer) { return native.release(from: peer) }
        while let index = opened.lastIndex(where: { $0.header.from == peer }) {
            let letter = opened.remove(at: index)
            if letter.isReusable { spare = letter }
        }
    }

    /// The values of all ranks. Each process must have one rank.
    func share(_ value: Int) throws(FabricError) -> [Int] {
        for peer in 0..<context.count where peer != rank { try send(.agreement, to: peer, stamp: value) }
        return try (0..<context.count).map { peer throws(FabricError) in
            peer == rank ? value : Int(try receive(.agreement, from: CollectionOfOne(peer))!.header.version)
        }
    }
}

extension Communicator {
    /// Says that the next call receives from `peer`, and copies the message into `memory`. A message from another process
    /// may then arrive right there.
    package func expect(_ memory: UnsafeMutableRawBufferPointer, from peer: Int) {
        unsafe processes?.expect(memory, from: peer)
    }
}
