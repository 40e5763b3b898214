// Runs hosted algorithms on the virtual clock, with background tasks, deadlines and batched sends. Only the running
// rank uses this code.

internal import DequeModule
internal import SwitchModel

/// The `RankLink` of the virtual clock. Each rank's main program has a `VirtualRank`. So does each of the rank's lanes,
/// which run its background tasks. The scheduler knows a lane of rank r by the number `transport.laneOffset` + r.
package final class VirtualRank: RankLink {
    package let communicator: Communicator
    private let transport: VirtualTransport
    private var scheduler: VirtualScheduler { transport.scheduler }
    /// For each lane, the queue of its unfinished tasks.
    private var queues: [Int: Deque<(number: Int, body: (VirtualRank) throws -> Void)>] = [:]
    private var taskCount = 0
    /// For a lane: the rank's main program, to which the lane's traffic is added.
    private var mainProgram: VirtualRank?
    /// The part of this rank's sent bytes that its lanes have sent.
    private var bytesOfLanes = 0

    /// Returns nil unless the communicator uses the virtual clock.
    package init?(_ communicator: Communicator) {
        guard let transport = communicator.transport as? VirtualTransport else { return nil }
        self.communicator = communicator
        self.transport = transport
    }

    /// Runs `body`, which waits in the scheduler, and throws if the run has failed meanwhile.
    private func checkingFailure<Value>(_ body: () -> Value) throws(FabricError) -> Value {
        let value = body()
        return try communicator.call { value }
    }

    // MARK: Messages

    package var now: Double { communicator.now }
    package func pass(seconds: Double) throws { try communicator.compute(seconds: seconds, isStep: false) {} }

    /// Sends a message in a batch with the others of this instant. Its content waits in `scheduler.contents`.
    package func send(_ content: [UInt8]?, byteCount: Int, to peer: Int, _ passage: Faults.Passage) throws(FabricError)
    {
        try communicator.check(peer)
        if passage == .arrives {
            communicator.count(&communicator.traffic.sent, byteCount)
            if let content {
                scheduler.contents[SIMD2(transport.rank, transport.laneOffset + peer), default: []].append(content)
            }
        } else {
            // The peer will never receive this message, so the sender counts it as both sent and received.
            communicator.countAsMessages(1, byteCount: byteCount)
            communicator.count(passage)
        }
        scheduler.sendTogether(
            byteCount: byteCount, from: transport.rank, to: transport.laneOffset + peer, arrives: passage == .arrives)
    }

    /// Simulates a push to `owner` that gets lost: it takes the usual time, but changes nothing.
    package func losePush(byteCount: Int, to owner: Int) throws(FabricError) {
        communicator.countPushed(byteCount)
        communicator.count(.lost)
        let reservation = scheduler.reserve(byteCount: byteCount, from: transport.rank, to: owner, at: transport.now)
        transport.logQueueing(until: reservation.start)
        try checkingFailure { scheduler.advance(transport.rank, to: reservation.end) }
    }

    package func receive(from peers: [Int], until deadline: Double?) throws(FabricError) -> (
        sender: Int, content: [UInt8]
    )? {
        var peers = peers
        if let deadline {
            guard let first = try firstToArrive(of: peers, until: deadline) else { return nil }
            peers = [first]
        }
        if peers.isEmpty { throw .deadlock(waiting: [], for: [], inBarrier: [], forAnybody: [communicator.rank]) }
        let sender =
            if peers.count == 1 { try unsafe communicator.receive(from: peers[0]) { _ in peers[0] } } else {
                try unsafe communicator.receiveAny(from: peers) { sender, _ in sender }
            }
        return (sender, scheduler.contents[SIMD2(transport.laneOffset + sender, transport.rank)]?.popFirst() ?? [])
    }

    private func firstToArrive(of peers: [Int], until deadline: Double) throws(FabricError) -> Int? {
        for peer in peers { try communicator.check(peer) }
        let laneOffset = transport.laneOffset
        let sender = try checkingFailure {
            scheduler.firstToArrive(transport.rank, of: peers.map { laneOffset + $0 }, until: deadline)
        }
        return sender.map { $0 - laneOffset }
    }

    package func exchange(sizeFactor factor: Double, _ body: () throws -> Void) rethrows -> Int {
        func ownBytes() -> Int { communicator.traffic.sent.bytes + communicator.traffic.pushed.bytes - bytesOfLanes }
        let before = ownBytes()
        scheduler.setSizeFactor(of: transport.rank, to: factor)
        try body()
        defer { mainProgram?.takeTraffic(from: communicator) }
        return ownBytes() - before
    }

    /// The sender of each message that `body` receives.
    package func senders(during body: () throws -> Void) rethrows -> [Int] {
        transport.recordedSenders = []
        try body()
        return transport.recordedSenders.take() ?? []
    }

    package func closeWindows() { communicator.fabric.closeWindows() }

    // MARK: Waiting for other ranks

    /// Waits until another rank resumes this one, or one of its tasks ends.
    package func suspend() throws(FabricError) { try checkingFailure { scheduler.suspend(transport.rank) } }
    package func resume(_ rank: Int) { scheduler.resume(rank, by: transport.rank) }

    // MARK: Tasks

    /// The lanes of each rank, numbered from 1. The scheduler counts the main program as lane 0.
    private var laneCount: Int { scheduler.count / scheduler.owners - 1 }

    /// Starts `body` as a background task. It communicates with the tasks that have the same number on other ranks.
    /// Returns that number, counted from 1, or nil if the fabric has no lanes.
    ///
    /// Tasks are assigned to the lanes round robin. A task waits while its lane is busy.
    package func start(_ body: @escaping (_ number: Int, VirtualRank) throws -> Void) -> Int? {
        guard laneCount > 0 else { return nil }
        taskCount += 1
        let number = taskCount
        let lane = 1 + taskCount % laneCount
        queues[lane, default: []].append((number, { try body(number, $0) }))
        if queues[lane]?.count == 1 {  // The lane was idle.
            scheduler.start(laneRank: lane * scheduler.owners + transport.rank) { self.serve(lane) }
        }
        return number
    }

    /// Runs the tasks of a lane until its queue is empty.
    private func serve(_ lane: Int) {
        guard let laneLink = VirtualRank(Communicator(fabric: communicator.fabric, rank: communicator.rank, lane: lane))
        else { return }
        laneLink.mainProgram = self
        while let task = queues[lane]?.first {
            laneLink.communicator.end(before: communicator.endsBefore)
            do { try task.body(laneLink) } catch { laneLink.communicator.withdraw(because: error) }
            communicator.end(before: laneLink.communicator.endsBefore)
            _ = queues[lane]?.popFirst()
            laneLink.resume(transport.rank)
        }
    }

    /// Moves the traffic counts of a lane to this rank.
    private func takeTraffic(from lane: Communicator) {
        let traffic = lane.traffic
        lane.traffic = Communicator.AllTraffic()
        bytesOfLanes += traffic.sent.bytes
        communicator.traffic.add(traffic)
    }

    package func awaitTask(_ number: Int) throws(FabricError) {
        while queues.values.contains(where: { $0.contains { $0.number == number } }) { try suspend() }
    }

    /// Lets the remaining tasks finish, without adding their time to the program's clock.
    package func finish() throws(FabricError) {
        let end = transport.now
        defer { scheduler.rewind(transport.rank, to: end) }
        while queues.values.contains(where: { !$0.isEmpty }) { try suspend() }
    }
}
