// The transport of a rank whose peers may be in other processes. Only the rank's own thread uses it.

internal import DequeModule
internal import Glibc
internal import Platform
internal import Synchronization

/// Real time, and messages through the channels of the native clock. The service thread empties and fills the channels
/// of ranks in other processes. Barriers and remote windows are requests to that thread.
class ProcessTransport: Transport {
    /// How long a rank yields its core before it sleeps. Waking it would take about as long as a message.
    private static let lingerNanoseconds: UInt64 = 200_000

    let context: RankContext
    let post: RankPost
    let activity: RankActivity
    private let native: NativeTransport
    private var requests: UInt32 = 0
    private var barriers: UInt64 = 0
    /// Updates in flight, with what to do when they are answered; the oldest first.
    var updates: Deque<(number: UInt32, whenAnswered: (PacketHeader) -> Void)> = []
    /// Windows that were given back, and whose owners have not confirmed that yet.
    var returns: Deque<UInt32> = []
    /// Whether this rank has no steps of its own, and pauses while it waits for a message.
    var followsPauses = false
    var beforePause = {}

    init(fabric: Fabric, rank: Int, post: RankPost) {
        context = RankContext(fabric: fabric, rank: rank)
        self.post = post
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

    // MARK: Messages

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        let posted = try unsafe native.post(bytes, to: peer)
        announce(byteCount: bytes.count, to: peer)
        return posted
    }

    func send(byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) throws(FabricError) {
        try unsafe native.send(byteCount: byteCount, to: peer, fill)
        announce(byteCount: byteCount, to: peer)
    }

    private func announce(byteCount: Int, to peer: Int) {
        activity.note(.sent, peer: peer, byteCount: byteCount)
        if !isLocal(peer) { post.send(Packet(PacketHeader(.message, from: rank, to: peer)), from: rank) }
    }

    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        linger { native.messages.isThere(from: peer) }
        func hasNews() -> Bool { native.messages.isThere(from: peer) || context.signals.isLost(peer) }
        while followsPauses && !hasNews() {
            context.sleepers.wait(rank, for: .anything) { hasNews() || isPauseDue }
            try followPause()
        }
        let bytes = try unsafe native.peek(from: peer)
        activity.note(.received, peer: peer, byteCount: bytes.count)
        return unsafe bytes
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        linger { peers.contains(where: native.messages.isThere) }
        return try native.firstToArrive(of: peers)
    }

    func complete(_ posted: Communicator.Posted) throws(FabricError) { try native.complete(posted) }
    func completeAll() throws(FabricError) { try native.completeAll() }
    func awaitReaders() { native.awaitReaders() }
    func finish(from peer: Int, releasing: Bool) { native.finish(from: peer, releasing: releasing) }
    func release(from peer: Int) { native.release(from: peer) }
    func hasArrived(from peer: Int) throws(FabricError) -> Bool { try native.hasArrived(from: peer) }

    private func linger(until isDone: () -> Bool) {
        if isDone() { return }
        let end = monotonicNanoseconds() + Self.lingerNanoseconds
        repeat { sched_yield() } while !isDone() && monotonicNanoseconds() < end
    }

    // MARK: Requests

    /// Fills in the sender of a request, and returns its number.
    func sign(_ request: Packet) -> UInt32 {
        requests &+= 1
        var header = request.header
        (header.from, header.number, header.endsBefore) = (Int32(rank), requests, endsBefore)
        request.header = header
        return requests
    }

    /// Sends a request to the service thread of rank `to`, and returns its number.
    func ask(_ request: Packet) -> UInt32 {
        let number = sign(request)
        post.send(request, from: rank)
        return number
    }

    func answer(to number: UInt32) throws(FabricError) -> Packet {
        var answer: Packet?
        func isDone() -> Bool {
            answer = answer ?? post.takeAnswer(number, for: rank)
            return answer != nil || context.signals.isOver
        }
        linger(until: isDone)
        if !isDone() { context.sleepers.wait(rank, for: .anything, until: isDone) }
        guard let answer else { throw context.failure.forPeers }
        endsBefore = min(endsBefore, answer.header.endsBefore)
        return answer
    }

    // MARK: All ranks

    func barrier() throws(FabricError) {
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
            post.send(Packet(header), from: rank)
        }
        try context.pause()
    }

    /// Tells the other processes that this rank's program has ended.
    func end() {
        // This only fails if the run has failed already.
        try? settle()
        var header = PacketHeader(.left, from: rank)
        (header.version, header.endsBefore) = (barriers, endsBefore)
        post.send(Packet(header), from: rank)
    }

    /// See `Communicator.libraryAllReduce`.
    func libraryAllReduce(_ floats: UnsafeMutableBufferPointer<Float>) -> Double {
        let (packet, service) = (Packet(PacketHeader(.control)), post.layout.group.service)
        let seconds = Locked<Double?>(nil)
        packet.action = { [context] in
            let start = monotonicNanoseconds()
            unsafe service.wire.link.sum(floats)
            let end = monotonicNanoseconds()
            seconds.withLock { $0 = Double(end - start) / 1e9 }
            context.sleepers.wake(context.rank, from: .anything)
        }
        post.send(packet, from: rank)
        // The rank does not spin, and leaves its core to the library.
        context.sleepers.keepWaiting(rank, for: .anything) { seconds.withLock { $0 != nil } }
        return seconds.withLock { $0! }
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
