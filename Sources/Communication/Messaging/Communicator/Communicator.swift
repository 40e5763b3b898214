internal import Platform
internal import SwitchModel

/// The interface of a worker program: its rank, its peers, messages, windows, a barrier and a clock.
///
/// Messages between two ranks arrive in the order in which they were sent. All calls block. Only the rank's own thread
/// may use its communicator. A window is a vector that other ranks can read and update without its owner's help.
///
/// The native clock is real time without a model. On the modelled clocks, `wall` and `virtual`, the switch model sets
/// the duration of messages, and the straggler model multiplies that of computations by a factor.
@safe public final class Communicator {
    /// This rank, in 0..<count.
    public let rank: Int
    /// The number of ranks, N.
    public let count: Int
    /// All traffic of this rank so far.
    var traffic = AllTraffic()
    /// The messages that this rank has sent.
    public var sent: Traffic { traffic.sent }
    /// The messages that this rank has received.
    public var received: Traffic { traffic.received }

    /// Counts a peer's message as lost or missing, according to `passage`. Does nothing if the message arrived.
    public func count(_ passage: Faults.Passage) {
        switch passage {
        case .arrives: break
        case .lost: traffic.lost += 1
        case .missing: traffic.missing += 1
        }
    }

    /// The maximum number of unread messages to one peer. At this limit, `post` and `send` wait. The virtual clock has
    /// no limit.
    public static let messagesUnderWay = unsafe MailboxSlots.count

    /// A message that `post` has sent. The peer may still read it in the sender's memory.
    @frozen public struct Posted: Sendable {
        @usableFromInline let peer: Int
        /// The message's number in its mailbox; nil if the message was copied.
        @usableFromInline let number: UInt64?

        @inlinable init(peer: Int, number: UInt64?) {
            self.peer = peer
            self.number = number
        }

        /// A message that was copied, so that `complete` has nothing to wait for.
        @inlinable package static func copied(to peer: Int) -> Posted { Posted(peer: peer, number: nil) }
    }

    let fabric: Fabric
    /// The flags that tell whether the run is over, and which ranks have left it.
    let signals: FailureSignals
    /// The rendezvous in shared memory; nil on a modelled clock and across processes.
    let shared: MemoryRendezvous?
    let transport: any Transport
    /// The transport if the fabric spans processes.
    let processes: ProcessTransport?
    /// The native transport's messages; nil on a modelled clock. Calls go here directly and not through `transport`,
    /// because a message takes only about 40 ns.
    let native: NativeMessages?
    /// The native transport; nil on a modelled clock. `transport` keeps it alive, so this avoids reference counting.
    let nativeWindows: Unmanaged<NativeTransport>?
    /// Whether the clock is modelled (`wall` or `virtual`): the switch model determines how long messages take.
    public let isModel: Bool
    /// The number of computations so far, which the straggler model calls steps.
    private var steps: UInt64
    var scratchMemory: PageBuffer<UInt8>?
    /// Where this rank's activities are logged: `threadLog` on a real thread, `recorder` on the virtual clock.
    /// Background tasks have neither.
    let threadLog: ThreadLog?
    let recorder: TimelineRecorder?
    /// Whether the rank has a `threadLog` or a `recorder`.
    package let isLogged: Bool
    /// The highest update count of the model that this rank has seen. It is refreshed by `countUpdate`, and by each
    /// pull from or push to a window that was opened with `isCounted`.
    public internal(set) var newestVersion: UInt64 = 0
    /// When this rank last read a window, in seconds of the modelled clock; 0 on the native clock.
    public internal(set) var lastReadSeconds = 0.0

    /// `lane` is 0 for the rank's main program, and above 0 for its background tasks.
    init(fabric: Fabric, rank: Int, lane: Int = 0) {
        self.fabric = fabric
        self.rank = rank
        count = fabric.count
        steps = fabric.firstStep
        signals = fabric.failure.signals
        shared = fabric.sharedMemory(of: rank)
        isModel = fabric.clock.isModel
        transport = fabric.makeTransport(rank: rank, lane: lane)
        processes = transport as? ProcessTransport
        let nativeTransport = transport as? NativeTransport
        unsafe nativeWindows = nativeTransport.map { unsafe .passUnretained($0) }
        native = nativeTransport?.messages
        threadLog = fabric.threadLogs[rank]
        recorder = lane == 0 ? fabric.scheduler?.recorder : nil
        isLogged = threadLog != nil || recorder != nil
    }

    func begin() { transport.begin() }

    // MARK: Time

    /// Seconds since the run began, pauses excluded: virtual time on the virtual clock, else real time. The native
    /// clock starts at an arbitrary value, so only differences between its times have a meaning.
    public var now: Double { native?.now ?? transport.now }

    /// Like `now`, but excludes the time by which this machine lags behind the model on the wall clock.
    package var dueSeconds: Double { transport.dueSeconds }

    /// The time that the model alone prescribes. On the wall clock, this also excludes work outside `compute`.
    package var modelledSeconds: Double { transport.modelledSeconds }

    /// Whether this rank runs on the wall clock with a core of its own. Real time then measures its work, and reading
    /// that needs no system call.
    package var worksInRealTime: Bool { transport.worksInRealTime }

    /// Whether `Fabric.endWallWaits` has ended all waits for the wall clock. Steps after that take less time than the
    /// model prescribes.
    public var hasEndedWallWaits: Bool { signals.endsWallWaits }

    /// The longest time by which a wait on the wall clock has overrun since the last `beginTogether`, in seconds.
    public var largestLatenessSeconds: Double { transport.largestLatenessSeconds }

    /// Runs `body` as this rank's computation.
    ///
    /// On the virtual clock the computation takes `seconds` (default: the processor time of `body`) times the
    /// straggler's factor. On the wall clock it takes at least that long. On the native clock it takes as long as
    /// `body`.
    ///
    /// `seconds` must be finite and at least 0. With `isStep` a new step of the straggler model begins; without it the
    /// computation belongs to the current step, and a timeline shows it as the work of a codec.
    public func compute<Result>(
        seconds: Double? = nil, isStep: Bool = true, _ body: () throws -> Result
    ) throws -> Result {
        if let seconds { precondition(seconds >= 0 && seconds.isFinite, "\(seconds) seconds of computation") }
        if !isModel { return try unmodelled(body) }
        let (result, duration) = try timed(seconds, isStep: isStep, body)
        let start = now
        try call { () throws(FabricError) in try transport.endComputation(seconds: duration) }
        fabric.scheduler?.recorder?.note(rank, isCoding: !isStep, from: start, to: now)
        return result
    }

    /// Like `compute`, but ends early and returns nil as soon as a message from `peer` has arrived. The caller can then
    /// receive that message.
    ///
    /// `body` always runs to its end. The native clock cannot end a computation early: it returns nil if such a message
    /// has arrived by the end of `body`.
    public func compute<Result>(
        seconds: Double? = nil, untilMessageFrom peer: Int, _ body: () throws -> Result
    ) throws -> Result? {
        if let seconds { precondition(seconds >= 0 && seconds.isFinite, "\(seconds) seconds of computation") }
        try check(peer)
        let (result, duration) = isModel ? try timed(seconds, isStep: true, body) : (try unmodelled(body), 0)
        let start = now
        let hasFinished = try call { () throws(FabricError) in
            try transport.endComputation(seconds: duration, untilMessageFrom: peer)
        }
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: start, to: now)
        return hasFinished ? result : nil
    }

    /// Begins a computation on a modelled clock and runs `body`. Returns the result of `body` and the modelled
    /// duration, which includes the straggler's factor. The caller must end the computation.
    func timed<Result>(
        _ seconds: Double?, isStep: Bool, _ body: () throws -> Result
    ) throws -> (Result, seconds: Double) {
        enter(.computing)
        if isStep { steps += 1 }
        let straggler = fabric.straggler
        // A trace records the durations of whole steps, so it does not apply to the smaller computations within a step.
        let isSlowed = isStep || !straggler.isTrace
        // Steps count from 0. Work before the first step belongs to step 0.
        let factor = isSlowed ? straggler.factor(rank: rank, step: max(steps, 1) - 1) : 1
        transport.beginComputation()
        // If the duration is given, this skips measuring it. Reading the thread's processor time is a system call,
        // which can take longer than computing a small gradient.
        if let seconds { return (try body(), factor * seconds) }
        let start = threadSeconds()
        let result = try body()
        return (result, factor * (threadSeconds() - start))
    }

    /// Records the staleness of this rank's latest gradient for `Fabric.timeline`.
    public func note(staleness: UInt64) { fabric.scheduler?.recorder?.note(staleness: staleness, of: rank) }

    /// Runs `body` without charging its duration to the modelled clock. On the wall clock the next wait is shorter by
    /// that time.
    public func unpriced(_ body: () -> Void) { transport.unpriced(body) }

    /// Waits until this rank's send port is free, that is until its messages are on their way. Returns at once on the
    /// native clock.
    public func awaitSendPort() throws(FabricError) {
        // The native clock has no ports, but the call may still have to log the transfer, or throw.
        if native == nil || isLogged || signals.isOver { try awaitSendPortOfTransport() }
    }

    // This is not inlined, to keep the native clock's path short.
    @inline(never) private func awaitSendPortOfTransport() throws(FabricError) {
        enter(.transfer)
        try call { () throws(FabricError) in try transport.awaitSendPort() }
    }

    /// Waits for the time that a message of `byteCount` bytes occupies a port, so that another rank's message can go
    /// first. Returns at once on the native clock.
    public func letPass(byteCount: Int) throws(FabricError) {
        guard let cost = fabric.clock.cost else { return }
        enter(.transfer)
        transport.beginComputation()
        let seconds = cost.holdSeconds(megabytes: Double(byteCount) / 1e6)
        try call { () throws(FabricError) in try transport.endComputation(seconds: seconds) }
    }

    // MARK: All ranks

    /// Waits until all ranks have called this.
    public func barrier() throws(FabricError) {
        enter(.waiting)
        do {
            if let native { try native.barrier() } else { try transport.barrier() }
        } catch { throw leaveRun(error) }
        enter(.computing)
    }

    /// Waits for all ranks like `barrier`, to begin a measurement. On the wall clock all ranks continue at the same
    /// real time, and `largestLatenessSeconds` starts again at 0.
    ///
    /// Returns the time at which the measurement begins. A rank that wakes up later makes up for the delay in its next
    /// wait.
    @discardableResult public func beginTogether() throws(FabricError) -> Double {
        try call { () throws(FabricError) in try transport.beginTogether() }
    }

    /// Like `beginTogether`. On the virtual clock the ranks then continue in their order, as in the switch model.
    /// Otherwise the last one to arrive would go first, and win each tie for a port.
    package func beginInOrder() throws(FabricError) -> Double {
        // The native clock times exchanges of 100 ns, so it is read as late as possible.
        if let native {
            try call { () throws(FabricError) in try native.barrier() }
            return native.now
        }
        let start = try beginTogether()
        try call { () throws(FabricError) in fabric.scheduler?.giveWay(rank) }
        return start
    }

    /// Pauses the run until the coordinator lets it continue; see `PausableRun.advance`. No clock moves meanwhile, and
    /// messages stay in flight.
    ///
    /// On the virtual clock one rank calls this, and all ranks pause where they are at this instant. On the native and
    /// the wall clock every rank that is still running must call this, and they wait for each other.
    public func pause() throws(FabricError) {
        // Only real threads log the pause as a wait. On the virtual clock all ranks pause at the same instant.
        threadLog?.enter(.waiting)
        try call { () throws(FabricError) in try transport.pause() }
        threadLog?.enter(.computing)
    }

    /// The step before which this rank stops. This value is how a stop request spreads between ranks.
    ///
    /// Every message, window operation, barrier and rendezvous in shared memory carries the value. A rank that receives
    /// a lower value adopts it before the call returns. The lowest value thus reaches every rank that depends on the
    /// sender, directly or indirectly.
    public internal(set) var endsBefore: UInt64 {
        get { native?.endsBefore ?? transport.endsBefore }
        set { if let native { native.endsBefore = newValue } else { transport.endsBefore = newValue } }
    }

    /// Lowers `endsBefore` to `step`; never raises it.
    public func end(before step: UInt64) { endsBefore = min(endsBefore, step) }

    // MARK: The end of the run

    /// Runs a call of the transport. If it throws, or if the run is already over, this rank leaves the run.
    func call<Result>(_ body: () throws(FabricError) -> Result) throws(FabricError) -> Result {
        if signals.isOver { throw leaveEndedRun() }
        do { return try body() } catch { throw leaveRun(error) }
    }

    /// Throws if `peer` is not another rank of the fabric, or if the run is over.
    @inline(__always) func check(_ peer: Int) throws(FabricError) {
        if peer < 0 || peer >= count || peer == rank || signals.isOver { throw refusal(of: peer) }
    }

    // This is not inlined, to keep the code of successful calls short.
    @inline(never) private func refusal(of peer: Int) -> FabricError {
        let isInvalid = peer < 0 || peer >= count || peer == rank
        return isInvalid ? leaveRun(.noSuchPeer(rank: rank, peer: peer, count: count)) : leaveEndedRun()
    }

    /// Adds one message of this size to `traffic`.
    func count(_ traffic: inout Traffic, _ bytes: Int) {
        traffic.bytes &+= bytes
        traffic.messages &+= 1
    }

    /// Counts an exchange through shared memory as traffic. Adds `messages` and `byteCount` to both the sent and the
    /// received totals.
    package func countAsMessages(_ messages: Int, byteCount: Int) {
        traffic.sent.bytes &+= byteCount
        traffic.sent.messages &+= messages
        traffic.received.bytes &+= byteCount
        traffic.received.messages &+= messages
    }

    /// Leaves the run because `peer` will not answer: the run is over, or the peer's program has ended.
    func lost(_ peer: Int) -> FabricError {
        signals.isOver ? leaveEndedRun() : leaveRun(.rankEnded(rank: peer, waiting: rank))
    }

    private func leaveEndedRun() -> FabricError { leaveRun(fabric.failure.forPeers) }

    /// Ends this rank's part in the run because of an error in the program itself. `Fabric.run` throws that error if it
    /// is the first. When this returns, no peer reads memory that this rank has posted.
    public func withdraw(because error: any Error) {
        fabric.failure.note(rank: rank, error)
        signals.leave(rank)
        transport.awaitReaders()
    }

    /// Takes this rank out of the run and returns `error`. Afterwards this rank reads no peer's memory, and no peer
    /// reads this rank's.
    ///
    /// The caller may free its memory next. So this function waits until each peer has read this rank's messages or has
    /// left the run. Two ranks cannot deadlock here, because each records that it has left before it waits.
    @inline(never) func leaveRun(_ error: FabricError) -> FabricError {
        withdraw(because: error)
        return error
    }
}
