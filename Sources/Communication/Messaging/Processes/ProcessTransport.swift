// Only the rank's own thread uses this transport.

internal import DequeModule
internal import Platform
internal import Synchronization

/// The transport of a rank whose peers may be in other processes. It runs in real time. Barriers and operations on
/// remote windows are requests that wait for a reply.
final class ProcessTransport: Transport {
    let context: RankContext
    let processState: ProcessState
    let activity: RankActivity
    /// Carries the messages to ranks in the same process.
    let native: NativeTransport
    let driver: LinkDriver
    let inbox: Inbox
    /// The background task that uses this transport, or 0 for the rank's main program. See `ProcessRank`.
    let task: Int
    /// The pending sends whose payload the link reads directly from this rank's memory. Any thread may change the list,
    /// under the driver's lock.
    var zeroCopySends: [(peer: Int, number: UInt64)] = []
    /// How many zero-copy sends have begun, and how many of them are known to be complete.
    var zeroCopyCounts: (begun: UInt64, complete: UInt64) = (0, 0)
    /// The messages that `peek` has returned and that have not been released yet.
    var peekedMessages: [Packet] = []
    /// A packet that is reused for short messages, whenever the link has finished sending it.
    var shortPacket = Packet.reusable()
    /// The packet of a released message. The next receive hands it to `Wire.spare` for reuse.
    var sparePacket: Packet? = .reusable()
    /// The buffer that `expect` has provided for the next receive.
    var nextPostedReceive: PostedReceive?
    /// The index at which `firstToArrive` began its last search.
    var searchStart = 0
    /// By request number, the rank to which each pending request was sent. Barriers have no entry.
    private var requestReceivers: [UInt32: Int] = [:]
    private var requestCount: UInt32 = 0
    private var barrierCount: UInt64 = 0
    /// The updates in flight, the oldest first, each with the handler for its reply.
    var pendingUpdates: Deque<(number: UInt32, onReply: (PacketHeader) -> Void)> = []
    /// The numbers of the `giveBack` requests that the windows' owners have not confirmed yet.
    var unconfirmedReturns: Deque<UInt32> = []
    /// Whether this rank joins the pauses of other ranks while it waits for a message. This is for ranks without steps
    /// of their own, such as servers.
    var followsPauses = false
    var beforePause = {}

    init(fabric: Fabric, rank: Int, processState: ProcessState, task: Int) {
        context = RankContext(fabric: fabric, rank: rank)
        self.processState = processState
        self.task = task
        driver = processState.layout.group.driver
        inbox = processState.inbox(of: rank)
        activity = fabric.activities[rank - processState.ranks.lowerBound]
        native = NativeTransport(fabric: fabric, rank: rank)
    }

    var rank: Int { context.rank }
    func isLocal(_ rank: Int) -> Bool { processState.ranks.contains(rank) }

    // MARK: Time

    var now: Double { native.now }
    var endsBefore: UInt64 {
        get { native.endsBefore }
        set { native.endsBefore = newValue }
    }

    func endComputation(seconds: Double) {}
    func endComputation(seconds: Double, untilMessageFrom peer: Int) throws(FabricError) -> Bool {
        try !hasArrived(from: peer)
    }
    func awaitSendPort() {}

    // MARK: Waiting

    /// Polls the link until `isDone`, which runs under the driver's lock.
    @inline(__always) func wait(for awaited: @autoclosure () -> String, until isDone: (RunBridge) -> Bool) {
        driver.wait(
            on: inbox.bell, stall: { "rank \(rank) still waits for \(awaited())" }, until: { isDone($0.bridge!) })
    }

    static func describeRanks(_ ranks: [Int]) -> String {
        let ranks = Set(ranks).sorted()
        return (ranks.count == 1 ? "rank " : "ranks ") + ranks.prefix(8).map(String.init).joined(separator: ", ")
            + (ranks.count > 8 ? " and \(ranks.count - 8) more" : "")
    }

    // MARK: Requests

    /// Fills in the request's sender and gives it the next request number. Returns that number.
    func assignNumber(to request: Packet) -> UInt32 {
        requestCount &+= 1
        var header = request.header
        header.from = Int32(rank)
        header.number = requestCount
        header.endsBefore = endsBefore
        request.header = header
        return requestCount
    }

    private func send(_ packet: Packet) { driver.withLock { $0.bridge!.send(packet) } }

    /// Sends a request to the process of rank `to`, and returns its number.
    func sendRequest(_ request: Packet) -> UInt32 {
        let number = assignNumber(to: request)
        if request.header.kind != .barrier { requestReceivers[number] = Int(request.header.to) }
        send(request)
        return number
    }

    func awaitReply(to number: UInt32) throws(FabricError) -> Packet {
        var reply: Packet?
        let receiver = requestReceivers.removeValue(forKey: number)
        func awaited() -> String {
            receiver.map { "an answer from rank \($0)" }
                ?? Self.describeRanks(driver.withLock { $0.bridge!.missingRanks }) + " at a barrier"
        }
        wait(for: awaited()) { _ in
            reply = inbox.replies.removeValue(forKey: number)
            return reply != nil || context.signals.isOver
        }
        guard let reply else { throw context.failure.forPeers }
        endsBefore = min(endsBefore, reply.header.endsBefore)
        return reply
    }

    // MARK: All ranks

    func barrier() throws(FabricError) {
        // Uses messages on the task's own lane, because the tasks of one rank can be at different barriers.
        if processState.hasTasks {
            _ = try allGather(0)
            return
        }
        barrierCount += 1
        var header = PacketHeader(.barrier)
        header.barrierNumber = barrierCount
        let missingRank = try awaitReply(to: sendRequest(Packet(header))).header.missingRank
        if missingRank >= 0 { throw context.lost(Int(missingRank)) }  // -1 if all ranks have arrived.
    }

    func beginTogether() throws(FabricError) -> Double {
        try barrier()
        activity.begin()
        return now
    }

    /// Counts an update in process 0, and returns the number of updates before it.
    func countUpdate() throws(FabricError) -> UInt64 {
        try awaitReply(to: sendRequest(Packet(PacketHeader(.countUpdate)))).header.version
    }

    /// Whether a rank of any process has begun a pause in which this process has not taken part yet. The gate opens
    /// once after each pause, so `openings` is the number of pauses that this process has completed.
    var isPauseDue: Bool { processState.latestPause.load(ordering: .relaxed) > context.gate.openings }

    func followPause() throws(FabricError) { if followsPauses && isPauseDue { try pause() } }

    func pause() throws(FabricError) {
        beforePause()
        // Completes all pending updates first, because in the pause the coordinators compare each window with the
        // updates that the ranks have recorded.
        try flush()
        activity.endEvents()
        var header = PacketHeader(.pauseBegan)
        header.pauseNumber = UInt64(context.gate.openings) + 1
        let previousPause = processState.latestPause.max(header.pauseNumber, ordering: .relaxed).oldValue
        // Announces the pause only if this process did not know of it yet.
        if previousPause < header.pauseNumber { send(Packet(header)) }
        driver.delegateTransfers()
        try context.pause()
    }

    /// Tells the other processes that this rank's program has ended.
    func end() {
        // Ignores the error, because `flush` only fails if the run has already failed.
        try? flush()
        var header = PacketHeader(.rankEnded, from: rank)
        header.barrierNumber = barrierCount
        header.endsBefore = endsBefore
        send(Packet(header))
        driver.delegateTransfers()
    }

    /// Sums with `MPI_Allreduce`, and returns the seconds that the call took.
    func libraryAllReduce(_ floats: UnsafeMutableBufferPointer<Float>) -> Double {
        driver.withLock {
            let start = monotonicNanoseconds()
            unsafe $0.wire.link.sum(floats)
            return Double(monotonicNanoseconds() - start) / 1e9
        }
    }
}

extension Communicator {
    /// Replaces every rank's floats by the sum of all with `MPI_Allreduce`, and returns the seconds that this call
    /// took. Each process must run exactly one rank.
    package func libraryAllReduce(_ floats: UnsafeMutableBufferPointer<Float>) -> Double {
        guard let processes, processes.processState.layout.group.count == count else {
            preconditionFailure("MPI_Allreduce needs one rank in each process")
        }
        return unsafe processes.libraryAllReduce(floats)
    }
}
