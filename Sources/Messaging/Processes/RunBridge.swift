// Connects the ranks of one run in this process with those in other processes. Threads use it under the lock of `LinkDriver`.

internal import DequeModule
internal import Platform
internal import Synchronization

/// What the ranks of this process share with the link.
final class RankPost: Sendable {
    let layout: RankLayout
    /// The ranks of this process.
    let ranks: Range<Int>
    /// Whether the program is not known in advance. No sender waits for its receiver then, so no order of sends can
    /// deadlock here that works on the virtual clock.
    let hasTasks: Bool
    private let mail: [Inbox]
    /// The latest pause that any rank of any process has begun, counted from 1. Relaxed: it publishes no other data.
    let latestPause = Atomic<UInt64>(0)
    /// See `Fabric.share`.
    let stop = Locked<(any SharedStop)?>(nil)

    init(_ layout: RankLayout, count: Int, hasTasks: Bool) {
        (self.layout, self.hasTasks) = (layout, hasTasks)
        ranks = layout.ranks(among: count)
        mail = ranks.map { _ in Inbox(credit: hasTasks ? nil : FlowControl(ranks: count)) }
    }

    func mail(of rank: some BinaryInteger) -> Inbox { mail[Int(rank) - ranks.lowerBound] }

    fileprivate func wakeRanks() { for mail in mail { mail.bell.ring() } }

    fileprivate func answer(_ packet: Packet) {
        let mail = mail(of: packet.header.to)
        mail.answers[packet.header.number] = packet
        mail.bell.ring()
    }
}

/// Passes on the messages, window requests, barriers, ends and failures of one run.
final class RunBridge {
    /// Whether this process owns windows, or counts the updates of others.
    private(set) var servesRequests: Bool
    private let fabric: Fabric
    private let post: RankPost
    private let signals: FailureSignals
    let wire: Wire
    private let run: UInt32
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
    private var arrivals: [UInt64: (processes: [Int], ranks: Int, endsBefore: UInt64)] = [:]
    /// The requests of this process's ranks that wait at a barrier.
    private var atBarrier: [PacketHeader] = []
    /// Of the ranks that have ended, the one that has passed the fewest barriers.
    private var firstLeaver: PacketHeader?
    private var leftCount = 0

    init(_ fabric: Fabric, post: RankPost, run: UInt32, wire: Wire) {
        self.fabric = fabric
        self.post = post
        self.run = run
        self.wire = wire
        servesRequests = fabric.openedWindows.contains { post.ranks.contains($0.owner) }
        signals = fabric.failure.signals
        stop = post.stop.withLock { $0 }
        windows = WindowOwner(fabric.openedWindows)
    }

    var hasRanks: Bool { !post.ranks.isEmpty }

    /// Whether nothing more has to be passed on, and the link no longer reads the fabric's memory.
    var isFinished: Bool { (leftCount == fabric.count || hasToldFailure) && !wire.isSending }

    /// Ends the run because of an error outside of it.
    func fail(with error: any Error) {
        fabric.failure.note(rank: -1, error)
        hasToldFailure = true
        post.wakeRanks()
    }

    /// Tells the other processes of a failure, or of a request to stop.
    func tellNews() {
        tellFailure()
        if stop?.isRequested == true {
            stop = nil
            tellAll(PacketHeader(.stop))
        }
    }

    // MARK: From this process

    func send(_ packet: Packet) {
        var header = packet.header
        switch header.kind {
        case .barrier:
            atBarrier.append(header)
            if atBarrier.count == post.ranks.count {
                (header.detail, header.process) = (Int32(atBarrier.count), Int32(wire.process))
                header.endsBefore = atBarrier.map(\.endsBefore).min()!
                tellAll(header)
                deliver(Packet(header))
            }
            endBarrier()
        case .left:
            // Peers must not mistake a failed rank for one that has ended.
            tellFailure()
            tellAll(header)
            note(leaver: header)
        case .pausing:
            tellAll(header)
            deliver(packet)
        default: route(packet)
        }
    }

    /// Sends a packet to the process of rank `to`, which may be this one.
    private func route(_ packet: Packet) {
        if post.ranks.contains(Int(packet.header.to)) { deliver(packet) } else { sendAway(packet) }
    }

    /// Sends a packet to rank `to` in another process.
    func sendAway(_ packet: Packet, whenSent: (() -> Void)? = nil) {
        packet.header.run = run
        wire.send(packet, to: post.layout.process(of: Int(packet.header.to)), whenSent: whenSent)
    }

    private func tellAll(_ header: PacketHeader, _ text: String = "") {
        var header = header
        header.run = run
        wire.tellAll(header, text)
    }

    private func tellFailure() {
        guard !hasToldFailure, signals.isOver else { return }
        hasToldFailure = true
        post.wakeRanks()
        switch fabric.failure.forPeers {
        // The coordinator of each process cancels its own ranks.
        case .cancelled: break
        case .rankFailed(let rank, let reason): tellAll(PacketHeader(.failed, from: rank), reason)
        case let error: tellAll(PacketHeader(.failed, from: post.ranks.lowerBound), error.description)
        }
    }

    // MARK: To this process

    func place(for header: PacketHeader) -> UnsafeMutableRawBufferPointer? {
        unsafe header.kind == .letter ? post.mail(of: header.to).place(for: header) : nil
    }

    func deliver(_ packet: Packet) {
        let header = packet.header
        switch header.kind {
        case .letter: post.mail(of: header.to).deliver(packet)
        case .credit:
            post.mail(of: header.to).credit?.add(header)
            post.mail(of: header.to).bell.ring()
        case .answer: post.answer(packet)
        case .barrier:
            let before = arrivals[header.version] ?? ([], 0, .max)
            arrivals[header.version] = (
                before.processes + [Int(header.process)], before.ranks + Int(header.detail),
                min(before.endsBefore, header.endsBefore)
            )
            endBarrier()
        case .left:
            // Its last letters have arrived, because packets keep their order.
            signals.leave(Int(header.from), endsBefore: header.endsBefore)
            note(leaver: header)
        case .failed: fail(with: FabricError.rankFailed(rank: Int(header.from), reason: packet.text))
        case .stop:
            stop?.request()
            stop = nil
        case .pausing:
            post.latestPause.max(header.version, ordering: .relaxed)
            post.wakeRanks()
        case .count:
            servesRequests = true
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
            sendAway(answer) { [self] in
                isAnsweringRead = false
                answerNextRead()
            }
        }
    }

    // MARK: Barriers

    /// The ranks that have not reached the barrier at which ranks of this process wait, as far as is known here.
    var lateRanks: [Int] {
        let complete = atBarrier.first.flatMap { arrivals[$0.version]?.processes } ?? []
        return (0..<fabric.count).filter { rank in
            !complete.contains(post.layout.process(of: rank)) && !atBarrier.contains { $0.from == rank }
        }
    }

    private func note(leaver header: PacketHeader) {
        leftCount += 1
        post.wakeRanks()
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
