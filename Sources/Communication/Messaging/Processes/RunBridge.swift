// Connects the ranks of one run in this process with those in other processes. Threads use it under the lock of
// `LinkDriver`.

internal import DequeModule
internal import Platform
internal import Synchronization

/// Forwards the traffic of one run between processes: messages, window requests, barriers, and the news that a rank has
/// ended or failed. A window is a vector that other ranks can read and update without help from its owner's program.
final class RunBridge {
    /// Whether other processes send requests to this one, because it owns windows or counts their updates.
    private(set) var servesRequests: Bool
    private let fabric: Fabric
    private let processState: ProcessState
    private let signals: FailureSignals
    let wire: Wire
    private let run: UInt32
    private let windows: WindowOwner
    /// Whether the other processes know that the run is over, or need not know.
    private var hasAnnouncedFailure = false
    /// The run's stop request, until all processes know of it. It becomes nil when this process has told the others to
    /// stop, or when another process has told this one.
    private var stop: (any SharedStop)?
    /// The queued read requests from other machines. They are answered one at a time. Replies that share the network
    /// would end together and put their workers in lockstep. All workers would then pull together and push together,
    /// which halves the speed.
    private var queuedReads: Deque<Packet> = []
    private var isReplyingToRead = false

    /// The arrivals so far at each incomplete barrier, by its number. `endsBefore` is the earliest stop request.
    private var arrivals: [UInt64: (processes: [Int], ranks: Int, endsBefore: UInt64)] = [:]
    /// The requests of this process's ranks that wait at a barrier.
    private var barrierRequests: [PacketHeader] = []
    /// The `rankEnded` packet of the rank that ended after the fewest barriers. No later barrier can complete.
    private var earliestEnding: PacketHeader?
    private var endedRankCount = 0

    init(_ fabric: Fabric, processState: ProcessState, run: UInt32, wire: Wire) {
        self.fabric = fabric
        self.processState = processState
        self.run = run
        self.wire = wire
        servesRequests = fabric.openedWindows.contains { processState.ranks.contains($0.owner) }
        signals = fabric.failure.signals
        stop = processState.stop.withLock { $0 }
        windows = WindowOwner(fabric.openedWindows)
    }

    var hasRanks: Bool { !processState.ranks.isEmpty }

    /// Whether the run has nothing left to forward, and the link no longer reads the fabric's memory.
    var isFinished: Bool { (endedRankCount == fabric.count || hasAnnouncedFailure) && !wire.isSending }

    /// Ends the run because of an error in another process. The rank is -1, because no local rank has failed.
    func fail(with error: any Error) {
        fabric.failure.note(rank: -1, error)
        hasAnnouncedFailure = true
        processState.wakeRanks()
    }

    /// Tells the other processes of a failure, or of a request to stop.
    func announceFailureOrStop() {
        announceFailure()
        if stop?.isRequested == true {
            stop = nil
            sendToAll(PacketHeader(.stop))
        }
    }

    // MARK: From this process

    func send(_ packet: Packet) {
        var header = packet.header
        switch header.kind {
        case .barrier:
            barrierRequests.append(header)
            // When the last local rank has arrived, one packet tells all processes, including this one.
            if barrierRequests.count == processState.ranks.count {
                header.arrivedRanks = Int32(barrierRequests.count)
                header.process = Int32(wire.process)
                header.endsBefore = barrierRequests.map(\.endsBefore).min()!
                sendToAll(header)
                deliver(Packet(header))
            }
            finishBarrierIfDecided()
        case .rankEnded:
            // Announces a failure first, so that peers do not mistake a failed rank for one that has ended normally.
            announceFailure()
            sendToAll(header)
            noteRankEnded(header)
        case .pauseBegan:
            sendToAll(header)
            deliver(packet)
        default: route(packet)
        }
    }

    /// Sends a packet to the process of rank `to`, which may be this one.
    private func route(_ packet: Packet) {
        if processState.ranks.contains(Int(packet.header.to)) { deliver(packet) } else { sendRemote(packet) }
    }

    /// Sends a packet to rank `to` in another process.
    func sendRemote(_ packet: Packet, whenSent: (() -> Void)? = nil) {
        packet.header.run = run
        wire.send(packet, to: processState.layout.process(of: Int(packet.header.to)), whenSent: whenSent)
    }

    private func sendToAll(_ header: PacketHeader, _ text: String = "") {
        var header = header
        header.run = run
        wire.sendToAll(header, text)
    }

    private func announceFailure() {
        guard !hasAnnouncedFailure, signals.isOver else { return }
        hasAnnouncedFailure = true
        processState.wakeRanks()
        switch fabric.failure.forPeers {
        // A cancellation is not announced, because the coordinator of each process cancels its own ranks.
        case .cancelled: break
        case .rankFailed(let rank, let reason): sendToAll(PacketHeader(.failed, from: rank), reason)
        case let error: sendToAll(PacketHeader(.failed, from: processState.ranks.lowerBound), error.description)
        }
    }

    // MARK: To this process

    func destination(for header: PacketHeader) -> UnsafeMutableRawBufferPointer? {
        unsafe header.kind == .message ? processState.inbox(of: header.to).destination(for: header) : nil
    }

    func deliver(_ packet: Packet) {
        let header = packet.header
        switch header.kind {
        case .message: processState.inbox(of: header.to).deliver(packet)
        case .credit:
            processState.inbox(of: header.to).flowControl?.add(header)
            processState.inbox(of: header.to).bell.ring()
        case .reply: processState.deliverReply(packet)
        case .barrier: noteArrival(header)
        case .rankEnded:
            // The rank's last messages have already arrived, because packets keep their order.
            signals.leave(Int(header.from), endsBefore: header.endsBefore)
            noteRankEnded(header)
        case .failed: fail(with: FabricError.rankFailed(rank: Int(header.from), reason: packet.text))
        case .stop:
            stop?.request()
            stop = nil
        case .pauseBegan:
            processState.latestPause.max(header.pauseNumber, ordering: .relaxed)
            processState.wakeRanks()
        case .countUpdate:
            servesRequests = true
            var reply = header.reply
            reply.version = fabric.countUpdate()
            route(Packet(reply))
        case .read where !wire.link.isOnThisMachine(processState.layout.process(of: Int(header.from))):
            queuedReads.append(packet)
            replyToNextRead()
        case .read, .borrow, .giveBack, .update, .submit: windows.serve(packet, reply: route)
        case .control, .goodbye: preconditionFailure("a \(header.kind) in a run")
        }
    }

    private func replyToNextRead() {
        guard !isReplyingToRead, let request = queuedReads.popFirst() else { return }
        isReplyingToRead = true
        windows.serve(request) { [self] reply in
            sendRemote(reply) { [self] in
                isReplyingToRead = false
                replyToNextRead()
            }
        }
    }

    // MARK: Barriers

    /// The ranks that this process is still waiting for at the current barrier.
    var missingRanks: [Int] {
        let arrivedProcesses = barrierRequests.first.flatMap { arrivals[$0.barrierNumber]?.processes } ?? []
        return (0..<fabric.count).filter { rank in
            let process = processState.layout.process(of: rank)
            return !arrivedProcesses.contains(process) && !barrierRequests.contains { $0.from == rank }
        }
    }

    /// Records that all ranks of one process have arrived at a barrier.
    private func noteArrival(_ header: PacketHeader) {
        var arrived = arrivals[header.barrierNumber] ?? (processes: [], ranks: 0, endsBefore: .max)
        arrived.processes.append(Int(header.process))
        arrived.ranks += Int(header.arrivedRanks)
        arrived.endsBefore = min(arrived.endsBefore, header.endsBefore)
        arrivals[header.barrierNumber] = arrived
        finishBarrierIfDecided()
    }

    private func noteRankEnded(_ header: PacketHeader) {
        endedRankCount += 1
        processState.wakeRanks()
        let earliestBarrier = earliestEnding?.barrierNumber ?? .max
        if header.barrierNumber < earliestBarrier { earliestEnding = header }
        finishBarrierIfDecided()
    }

    /// Replies to the ranks that wait at the barrier, once all ranks have arrived or one rank has ended without
    /// arriving.
    private func finishBarrierIfDecided() {
        guard let number = barrierRequests.first?.barrierNumber else { return }
        let isComplete = arrivals[number]?.ranks == fabric.count
        let hasRankEndedEarlier = earliestEnding.map { $0.barrierNumber < number } ?? false
        guard isComplete || hasRankEndedEarlier else { return }
        let endsBefore = arrivals.removeValue(forKey: number)?.endsBefore ?? .max
        for request in barrierRequests {
            var reply = request.reply
            reply.missingRank = isComplete ? -1 : earliestEnding!.from
            reply.endsBefore = endsBefore
            processState.deliverReply(Packet(reply))
        }
        barrierRequests = []
    }
}
