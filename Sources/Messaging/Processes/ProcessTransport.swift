// The transport of a rank whose peers may be in other processes. Only the rank's own thread uses it.

internal import DequeModule
internal import Platform
internal import Synchronization

/// Real time, letters to the ranks of other processes, and requests for barriers and remote windows.
final class ProcessTransport: Transport {
    let context: RankContext
    let post: RankPost
    let activity: RankActivity
    let native: NativeTransport
    let driver: LinkDriver
    let mail: Inbox
    /// 0 for the rank's program: see `ProcessRank`.
    let task: Int
    /// The letters that the link still reads in this rank's memory. Any thread changes this, under the driver's lock.
    var lent: [(peer: Int, number: UInt64)] = []
    /// How many such letters there have been, and how many are known to be complete.
    var posts: (begun: UInt64, complete: UInt64) = (0, 0)
    /// The letters that `peek` has shown and that are not released.
    var opened: [Packet] = []
    /// Carries each short letter, unless the link still reads the last one.
    var envelope = Packet.reusable()
    /// A released letter, until it becomes `Wire.spare`.
    var spare: Packet? = .reusable()
    var nextLanding: PostedReceive?
    /// The index at which `firstToArrive` last began to look.
    var firstPeer = 0
    /// The rank that each unanswered request has gone to.
    private var asked: [UInt32: Int] = [:]
    private var requests: UInt32 = 0
    private var barriers: UInt64 = 0
    /// Updates in flight, with what to do when they are answered; the oldest first.
    var updates: Deque<(number: UInt32, whenAnswered: (PacketHeader) -> Void)> = []
    /// Windows that were given back, and whose owners have not confirmed that yet.
    var returns: Deque<UInt32> = []
    /// Whether this rank has no steps of its own, and pauses while it waits for a message.
    var followsPauses = false
    var beforePause = {}

    init(fabric: Fabric, rank: Int, post: RankPost, task: Int) {
        context = RankContext(fabric: fabric, rank: rank)
        self.post = post
        self.task = task
        driver = post.layout.group.driver
        mail = post.mail(of: rank)
        activity = fabric.activities[rank - post.ranks.lowerBound]
        native = NativeTransport(fabric: fabric, rank: rank)
    }

    var rank: Int { context.rank }
    func isLocal(_ rank: Int) -> Bool { post.ranks.contains(rank) }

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
            on: mail.bell, stall: { "rank \(rank) still waits for \(awaited())" }, until: { isDone($0.bridge!) })
    }

    static func names(_ ranks: [Int]) -> String {
        let ranks = Set(ranks).sorted()
        return (ranks.count == 1 ? "rank " : "ranks ") + ranks.prefix(8).map(String.init).joined(separator: ", ")
            + (ranks.count > 8 ? " and \(ranks.count - 8) more" : "")
    }

    // MARK: Requests

    /// Fills in the sender of a request, and returns its number.
    func sign(_ request: Packet) -> UInt32 {
        requests &+= 1
        var header = request.header
        header.from = Int32(rank)
        header.number = requests
        header.endsBefore = endsBefore
        request.header = header
        return requests
    }

    private func send(_ packet: Packet) { driver.withLock { $0.bridge!.send(packet) } }

    /// Sends a request to the process of rank `to`, and returns its number.
    func ask(_ request: Packet) -> UInt32 {
        let number = sign(request)
        if request.header.kind != .barrier { asked[number] = Int(request.header.to) }
        send(request)
        return number
    }

    func answer(to number: UInt32) throws(FabricError) -> Packet {
        var answer: Packet?
        let owner = asked.removeValue(forKey: number)
        func awaited() -> String {
            owner.map { "an answer from rank \($0)" }
                ?? Self.names(driver.withLock { $0.bridge!.lateRanks }) + " at a barrier"
        }
        wait(for: awaited()) { _ in
            answer = mail.answers.removeValue(forKey: number)
            return answer != nil || context.signals.isOver
        }
        guard let answer else { throw context.failure.forPeers }
        endsBefore = min(endsBefore, answer.header.endsBefore)
        return answer
    }

    // MARK: All ranks

    func barrier() throws(FabricError) {
        // Several tasks of a rank can be at different barriers.
        if post.hasTasks {
            _ = try share(0)
            return
        }
        barriers += 1
        var header = PacketHeader(.barrier)
        header.version = barriers
        let missing = try answer(to: ask(Packet(header))).header.detail
        if missing >= 0 { throw context.lost(Int(missing)) }
    }

    func beginTogether() throws(FabricError) -> Double {
        try barrier()
        activity.begin()
        return now
    }

    func countUpdate() throws(FabricError) -> UInt64 {
        try answer(to: ask(Packet(PacketHeader(.count)))).header.version
    }

    /// Whether a rank of any process has begun a pause in which this process has not taken part yet.
    var isPauseDue: Bool { post.latestPause.load(ordering: .relaxed) > context.gate.openings }

    func followPause() throws(FabricError) { if followsPauses && isPauseDue { try pause() } }

    func pause() throws(FabricError) {
        beforePause()
        // The coordinators compare the windows with what the ranks have recorded.
        try settle()
        activity.endEvents()
        var header = PacketHeader(.pausing)
        header.version = UInt64(context.gate.openings) + 1
        if post.latestPause.max(header.version, ordering: .relaxed).oldValue < header.version {
            send(Packet(header))
        }
        driver.handOver()
        try context.pause()
    }

    /// Tells the other processes that this rank's program has ended.
    func end() {
        // This only fails if the run has failed already.
        try? settle()
        var header = PacketHeader(.left, from: rank)
        (header.version, header.endsBefore) = (barriers, endsBefore)
        send(Packet(header))
        driver.handOver()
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
        guard let processes, processes.post.layout.group.count == count else {
            preconditionFailure("MPI_Allreduce needs one rank in each process")
        }
        return unsafe processes.libraryAllReduce(floats)
    }
}
