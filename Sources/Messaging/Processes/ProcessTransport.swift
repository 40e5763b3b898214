// The transport of a rank whose peers may be in other processes. Only the rank's own thread uses it.

internal import DequeModule
internal import Platform
internal import Synchronization

/// Real time, messages to the ranks of other processes, and requests for barriers and remote windows.
final class ProcessTransport: Transport {
    let context: RankContext
    let processState: ProcessState
    let activity: RankActivity
    let native: NativeTransport
    let driver: LinkDriver
    let inbox: Inbox
    /// 0 for the rank's program: see `ProcessRank`.
    let task: Int
    /// The messages that the link still reads in this rank's memory. Any thread changes this, under the driver's lock.
    var zeroCopySends: [(peer: Int, number: UInt64)] = []
    /// How many such messages there have been, and how many are known to be complete.
    var zeroCopyCounts: (begun: UInt64, complete: UInt64) = (0, 0)
    /// The messages that `peek` has shown and that are not released.
    var peekedMessages: [Packet] = []
    /// Carries each short message, unless the link still reads the last one.
    var shortPacket = Packet.reusable()
    /// A released message, until it becomes `Wire.spare`.
    var spare: Packet? = .reusable()
    var nextPostedReceive: PostedReceive?
    /// The index at which `firstToArrive` last began to look.
    var searchStart = 0
    /// The rank that each unanswered request has gone to.
    private var requestOwners: [UInt32: Int] = [:]
    private var requestCount: UInt32 = 0
    private var barrierCount: UInt64 = 0
    /// Updates in flight, with what to do when they are answered; the oldest first.
    var pendingUpdates: Deque<(number: UInt32, onReply: (PacketHeader) -> Void)> = []
    /// Windows that were given back, and whose owners have not confirmed that yet.
    var unconfirmedReturns: Deque<UInt32> = []
    /// Whether this rank has no steps of its own, and pauses while it waits for a message.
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

    /// Fills in the sender of a request, and returns its number.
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
        if request.header.kind != .barrier { requestOwners[number] = Int(request.header.to) }
        send(request)
        return number
    }

    func awaitReply(to number: UInt32) throws(FabricError) -> Packet {
        var reply: Packet?
        let owner = requestOwners.removeValue(forKey: number)
        func awaited() -> String {
            owner.map { "an answer from rank \($0)" }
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
        // Several tasks of a rank can be at different barriers.
        if processState.hasTasks {
            _ = try allGather(0)
            return
        }
        barrierCount += 1
        var header = PacketHeader(.barrier)
        header.barrierNumber = barrierCount
        let missing = try awaitReply(to: sendRequest(Packet(header))).header.missingRank
        if missing >= 0 { throw context.lost(Int(missing)) }
    }

    func beginTogether() throws(FabricError) -> Double {
        try barrier()
        activity.begin()
        return now
    }

    func countUpdate() throws(FabricError) -> UInt64 {
        try awaitReply(to: sendRequest(Packet(PacketHeader(.countUpdate)))).header.version
    }

    /// Whether a rank of any process has begun a pause in which this process has not taken part yet.
    var isPauseDue: Bool { processState.latestPause.load(ordering: .relaxed) > context.gate.openings }

    func followPause() throws(FabricError) { if followsPauses && isPauseDue { try pause() } }

    func pause() throws(FabricError) {
        beforePause()
        // The coordinators compare the windows with what the ranks have recorded.
        try flush()
        activity.endEvents()
        var header = PacketHeader(.pauseBegan)
        header.pauseNumber = UInt64(context.gate.openings) + 1
        if processState.latestPause.max(header.pauseNumber, ordering: .relaxed).oldValue < header.pauseNumber {
            send(Packet(header))
        }
        driver.delegateTransfers()
        try context.pause()
    }

    /// Tells the other processes that this rank's program has ended.
    func end() {
        // This only fails if the run has failed already.
        try? flush()
        var header = PacketHeader(.rankEnded, from: rank)
        header.barrierNumber = barrierCount
        header.endsBefore = endsBefore
        send(Packet(header))
        driver.delegateTransfers()
    }

    /// See `Communicator.libraryAllReduce`.
    func libraryAllReduce(_ floats: UnsafeMutableBufferPointer<Float>) -> Double {
        driver.withLock {
            let start = monotonicNanoseconds()
            unsafe $0.wire.link.sum(floats)
            return Double(monotonicNanoseconds() - start) / 1e9
        }
    }
}

extension Communicator {
    /// Replaces every rank's floats by the sum of all with `MPI_Allreduce`, and returns the seconds that this call took.
    /// Each process must run exactly one rank.
    package func libraryAllReduce(_ floats: UnsafeMutableBufferPointer<Float>) -> Double {
        guard let processes, processes.processState.layout.group.count == count else {
            preconditionFailure("MPI_Allreduce needs one rank in each process")
        }
        return unsafe processes.libraryAllReduce(floats)
    }
}
