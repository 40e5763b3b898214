// Connects the ranks of one run in this process with those in other processes. The service thread runs it.

internal import DequeModule
internal import Platform
internal import Synchronization

/// What the ranks of this process share with the service thread.
final class RankPost: Sendable {
    let layout: RankLayout
    /// The ranks of this process.
    let ranks: Range<Int>
    private let requests: [PacketMailbox]
    private let answers: [Answers]
    private let sleepers: RankSleepers
    /// The latest pause that any rank of any process has begun, counted from 1. Relaxed: it publishes no other data.
    let latestPause = Atomic<UInt64>(0)
    /// Nil unless the fabric has lanes.
    let mail: RankMail?
    /// See `Fabric.share`.
    let stop = Locked<(any SharedStop)?>(nil)

    /// The answers that one rank has not taken yet, by the numbers of its requests.
    private final class Answers: Sendable { let packets = Locked<[UInt32: Packet]>([:]) }

    init(_ layout: RankLayout, count: Int, sleepers: RankSleepers, mail: RankMail?) throws(InputError) {
        self.mail = mail
        self.layout = layout
        self.sleepers = sleepers
        ranks = layout.ranks(among: count)
        requests = try ranks.map { _ throws(InputError) in try PacketMailbox() }
        answers = ranks.map { _ in Answers() }
    }

    /// Hands a packet to the service thread. Only the thread of `rank` may call this.
    func send(_ packet: Packet, from rank: Int) {
        requests[rank - ranks.lowerBound].send(packet)
        layout.group.service.wake()
    }

    func takeAnswer(_ number: UInt32, for rank: Int) -> Packet? {
        answers[rank - ranks.lowerBound].packets.withLock { $0.removeValue(forKey: number) }
    }

    /// Calls `body` for each packet that the ranks have sent. Returns whether there was any.
    fileprivate func receive(_ body: (Packet) -> Void) -> Bool {
        var hasAny = false
        for mailbox in requests {
            while let packet = mailbox.receive() {
                body(packet)
                hasAny = true
            }
        }
        return hasAny
    }

    fileprivate func answer(_ packet: Packet) {
        let (rank, number) = (Int(packet.header.to), packet.header.number)
        answers[rank - ranks.lowerBound].packets.withLock { $0[number] = packet }
        sleepers.wake(rank, from: .anything)
    }
}

/// Passes on the messages, window requests, barriers, ends and failures of one run.
final class RunBridge: @unchecked Sendable {
    // Sendable: the coordinator creates it, and from then on only the service thread uses it.

    private let fabric: Fabric
    private let post: RankPost
    private let signals: FailureSignals
    private var wire: Wire!
    private var run: UInt32 = 0
    private var relay: MessageRelay!
    private let windows: WindowOwner
    /// Whether the other processes know that the run is over, or need not know.
    private var hasToldFailure = false
    /// Nil once all processes know of the request.
    private var stop: (any SharedStop)?
    /// Reads of other machines, which are answered one at a time, and whether an answer is in flight. If two answers
    /// shared the network, their workers would fall into step: all would pull, then all would push, at half the speed.
    private var reads: Deque<Packet> = []
    private var isAnsweringRead = false

    /// Arrivals at the barriers that are not complete, by the barrier's number.
    private var arrivals: [UInt64: (ranks: Int, endsBefore: UInt64)] = [:]
    /// The requests of this process's ranks that wait at a barrier.
    private var atBarrier: [PacketHeader] = []
    /// Of the ranks that have ended, the one that has passed the fewest barriers.
    private var firstLeaver: PacketHeader?
    /// Ranks of other processes that have ended, but whose messages are still in flight.
    private var leaving: [PacketHeader] = []
    private var leftCount = 0

    init(_ fabric: Fabric, post: RankPost) {
        self.fabric = fabric
        self.post = post
        signals = fabric.failure.signals
        stop = post.stop.withLock { $0 }
        windows = WindowOwner(fabric.openedWindows)
    }

    func begin(run: UInt32, wire: Wire) {
        (self.run, self.wire) = (run, wire)
        relay = MessageRelay(fabric, post.layout, wire: wire, run: run)
    }

    /// Whether nothing more has to be passed on, and the link no longer reads the fabric's memory.
    var isFinished: Bool { (leftCount == fabric.count || hasToldFailure) && relay.isIdle }

    /// Ends the run because of an error outside of it.
    func fail(with error: any Error) {
        fabric.failure.note(rank: -1, error)
        hasToldFailure = true
        relay.dropAll()
    }

    /// Returns whether there was work.
    func poll() -> Bool {
        var hasWorked = post.receive(handle)
        if sendLetters() { hasWorked = true }
        if relay.poll() { hasWorked = true }
        tellFailure()
        if stop?.isRequested == true {
            stop = nil
            tellAll(PacketHeader(.stop))
        }
        if !leaving.isEmpty { leaving.removeAll(where: leave) }
        return hasWorked
    }

    // MARK: From this process

    @discardableResult private func sendLetters() -> Bool {
        let letters = post.mail?.takeOutgoing() ?? []
        letters.forEach(route)
        return !letters.isEmpty
    }

    private func handle(_ packet: Packet) {
        // Letters must not arrive after the pause or the end of their sender.
        sendLetters()
        if let action = packet.action { return action() }
        var header = packet.header
        switch header.kind {
        case .message: relay.forward(from: Int(header.from), to: Int(header.to))
        case .barrier:
            atBarrier.append(header)
            if atBarrier.count == post.ranks.count {
                header.detail = Int32(atBarrier.count)
                header.endsBefore = atBarrier.map(\.endsBefore).min()!
                tellAll(header)
                deliver(Packet(header))
            }
            endBarrier()
        case .left:
            // Peers must not mistake a failed rank for one that has ended.
            tellFailure()
            relay.flush(from: Int(header.from))
            tellAll(header)
            leftCount += 1
            note(leaver: header)
        case .pausing:
            tellAll(header)
            deliver(packet)
        default: route(packet)
        }
    }

    /// Sends a packet to the process of rank `to`, which may be this one.
    private func route(_ packet: Packet) {
        let process = post.layout.process(of: Int(packet.header.to))
        if process == wire.link.process { return deliver(packet) }
        packet.header.run = run
        wire.send(packet, to: process)
    }

    private func tellAll(_ header: PacketHeader, _ text: String = "") {
        var header = header
        header.run = run
        for process in 0..<wire.link.count where process != wire.link.process {
            wire.send(Packet(header, bytes: Array(text.utf8)), to: process)
        }
    }

    private func tellFailure() {
        guard !hasToldFailure, signals.isOver else { return }
        hasToldFailure = true
        relay.dropAll()
        switch fabric.failure.forPeers {
        // The coordinator of each process cancels its own ranks.
        case .cancelled: break
        case .rankFailed(let rank, let reason): tellAll(PacketHeader(.failed, from: rank), reason)
        case let error: tellAll(PacketHeader(.failed, from: post.ranks.lowerBound), error.description)
        }
    }

    // MARK: To this process

    func deliver(_ packet: Packet) {
        let header = packet.header
        switch header.kind {
        case .message: relay.deliver(packet)
        case .credit: relay.credit(from: Int(header.to), to: Int(header.from))
        case .answer: post.answer(packet)
        case .barrier:
            let before = arrivals[header.version] ?? (0, .max)
            arrivals[header.version] = (before.ranks + Int(header.detail), min(before.endsBefore, header.endsBefore))
            endBarrier()
        case .left:
            leaving.append(header)
            note(leaver: header)
        case .failed: fail(with: FabricError.rankFailed(rank: Int(header.from), reason: packet.text))
        case .stop:
            stop?.request()
            stop = nil
        case .pausing:
            post.latestPause.max(header.version, ordering: .relaxed)
            fabric.sleepers.wakeAll()
            post.mail?.bell.ring()
        case .letter: post.mail?.deliver(packet)
        case .count:
            var answer = header.answer
            answer.version = fabric.countUpdate()
            route(Packet(answer))
        case .read where !wire.link.isOnThisMachine(post.layout.process(of: Int(header.from))):
            reads.append(packet)
            answerNextRead()
        case .read, .borrow, .giveBack, .update, .submit: windows.serve(packet, answer: route)
        case .control, .goodbye: preconditionFailure("a \(header.kind) in a run")
        }
    }

    private func answerNextRead() {
        guard !isAnsweringRead, let request = reads.popFirst() else { return }
        isAnsweringRead = true
        windows.serve(request) { [self] answer in
            answer.header.run = run
            wire.send(answer, to: post.layout.process(of: Int(answer.header.to))) { [self] in
                isAnsweringRead = false
                answerNextRead()
            }
        }
    }

    /// Lets local ranks see that a rank of another process has ended, unless they would then miss its last messages or
    /// free memory that the link still reads. Returns whether it has done so.
    private func leave(_ header: PacketHeader) -> Bool {
        guard relay.isIdle(with: Int(header.from)) else { return false }
        signals.leave(Int(header.from), endsBefore: header.endsBefore)
        post.mail?.bell.ring()
        leftCount += 1
        return true
    }

    // MARK: Barriers

    private func note(leaver header: PacketHeader) {
        if header.version < firstLeaver?.version ?? .max { firstLeaver = header }
        endBarrier()
    }

    /// Answers the waiting ranks if all ranks have arrived (`detail` is -1), or if rank `detail` never will.
    private func endBarrier() {
        guard let number = atBarrier.first?.version else { return }
        let isComplete = arrivals[number]?.ranks == fabric.count
        guard isComplete || firstLeaver?.version ?? .max < number else { return }
        let endsBefore = arrivals.removeValue(forKey: number)?.endsBefore ?? .max
        for request in atBarrier {
            var answer = request.answer
            (answer.detail, answer.endsBefore) = (isComplete ? -1 : firstLeaver!.from, endsBefore)
            post.answer(Packet(answer))
        }
        atBarrier = []
    }
}
