public import Platform
internal import SwitchModel

/// The interface of a worker program: its rank, its peers, messages, windows, a barrier and a clock.
///
/// Messages between two ranks arrive in the order in which they were sent. All calls block. Only the rank's own thread
/// may use its communicator.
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
    public static let messagesUnderWay = unsafe Mailbox.slotCount

    /// A message that `post` has sent. The peer may still read it in the sender's memory.
    public struct Posted: Sendable {
        let peer: Int
        /// The message's number in its mailbox; nil if the message was copied.
        let number: UInt64?

        /// A message that was copied, so that `complete` has nothing to wait for.
        package static func copied(to peer: Int) -> Posted { Posted(peer: peer, number: nil) }
    }

    let fabric: Fabric
    let signals: FailureSignals
    /// The rendezvous in shared memory; nil on a modelled clock and across processes.
    let shared: MemoryRendezvous?
    let transport: any Transport
    /// The transport if the fabric spans processes.
    let processes: ProcessTransport?
    /// The native transport's messages; nil on a modelled clock. Calls go here directly and not through `transport`,
    /// because a message takes only about 40 ns.
    private let native: NativeMessages?
    /// The native transport; nil on a modelled clock. Unmanaged to avoid reference counting: `transport` keeps it
    /// alive.
    private let nativeWindows: Unmanaged<NativeTransport>?
    /// Whether the clock is modelled (`wall` or `virtual`): the switch model determines how long messages take.
    public let isModel: Bool
    /// The number of computations so far, which the straggler model calls steps.
    private var steps: UInt64
    private var scratchMemory: PageBuffer<UInt8>?
    /// Where this rank's activities are logged: `threadLog` on a real thread, `recorder` on the virtual clock.
    /// Background tasks have neither.
    let threadLog: ThreadLog?
    let recorder: TimelineRecorder?
    /// Whether the rank has a `threadLog` or a `recorder`.
    package let isLogged: Bool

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
    package var modelledSeconds: Double { transport.modelledSeconds }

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
    /// computation belongs to the current step.
    public func compute<Result>(
        seconds: Double? = nil, isStep: Bool = true, _ body: () throws -> Result
    ) throws -> Result {
        if let seconds { precondition(seconds >= 0 && seconds.isFinite, "\(seconds) seconds of computation") }
        if !isModel { return try unmodelled(body) }
        let (result, duration) = try timed(seconds, isStep, body)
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
        let (result, duration) = isModel ? try timed(seconds, true, body) : (try unmodelled(body), 0)
        let start = now
        let isAtItsEnd = try call { () throws(FabricError) in
            try transport.endComputation(seconds: duration, untilMessageFrom: peer)
        }
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: start, to: now)
        return isAtItsEnd ? result : nil
    }

    /// Begins a computation on a modelled clock and runs `body`. Returns the result of `body` and the modelled
    /// duration, which includes the straggler's factor. The caller must end the computation.
    func timed<Result>(
        _ seconds: Double?, _ isStep: Bool, _ body: () throws -> Result
    ) throws -> (Result, seconds: Double) {
        enter(.computing)
        if isStep { steps += 1 }
        let straggler = fabric.straggler
        // A trace records the durations of whole steps, so it does not apply to the smaller computations within a step.
        let factor = isStep || !straggler.isTrace ? straggler.factor(rank: rank, step: max(steps, 1) - 1) : 1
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

    // MARK: Messages

    /// Sends `bytes` to `peer` without waiting for the peer to read them. The memory must not change until `complete`
    /// or `completeAll` has returned.
    ///
    /// A message of up to a kilobyte is copied into the mailbox; the peer reads a longer one in the sender's memory.
    /// Waits while `messagesUnderWay` earlier messages to `peer` are unread. If a program throws an error of its own
    /// while peers may read its memory, it must call `withdraw` before it frees that memory.
    @discardableResult
    public func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Posted {
        try check(peer)
        enter(.transfer)
        count(&traffic.sent, bytes.count)
        do {
            if let native { return try unsafe native.post(bytes, to: peer) }
            return try unsafe transport.post(bytes, to: peer)
        } catch { throw leaveRun(error) }
    }

    /// Waits until the peer has read a posted message, so that the caller may change its memory. Takes no modelled
    /// time.
    public func complete(_ posted: Posted) throws(FabricError) {
        do {
            if let native { return try native.complete(posted) }
            try transport.complete(posted)
        } catch { throw leaveRun(error) }
    }

    /// Waits until the peers have read everything that this rank has posted.
    public func completeAll() throws(FabricError) {
        do {
            if let native { return try native.completeAll() }
            try transport.completeAll()
        } catch { throw leaveRun(error) }
    }

    /// Sends `bytes` to `peer` and calls `body` with the message of the same length that `peer` sends. Both messages
    /// travel at the same time.
    ///
    /// Returns when both have been read; otherwise like `post` and `receive`.
    public func exchange<Result>(
        _ bytes: UnsafeRawBufferPointer, with peer: Int, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        let posted = try unsafe post(bytes, to: peer)
        let result = try unsafe receive(byteCount: bytes.count, from: peer, body)
        try complete(posted)
        return result
    }

    /// Sends `byteCount` bytes that `fill` writes in place, in memory on the receiver's node. Returns when they are
    /// written.
    ///
    /// Waits while `messagesUnderWay` earlier messages to `peer` are unread. The duration of `fill` is not charged to
    /// the modelled clock.
    public func send(
        byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        try unsafe send(byteCount: byteCount, pricedAs: byteCount, to: peer, fill)
    }

    /// Like `send`, for a message that stands for one of `pricedBytes` bytes. A modelled clock charges and counts that
    /// size. The receiver should call `countReceived`.
    @inline(__always) package func send(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        precondition(byteCount >= 0, "\(byteCount) bytes")
        try check(peer)
        // The peer may be waiting for this message, so the traffic is counted afterwards.
        if let native, !isLogged, unsafe native.trySendInline(byteCount: byteCount, to: peer, fill) {
            return count(&traffic.sent, byteCount)
        }
        try unsafe sendThroughTransport(byteCount: byteCount, pricedAs: pricedBytes, to: peer, fill)
    }

    // The general paths of `send`, `awaitMessage` and `finishMessage` are functions of their own. Otherwise the short
    // paths would have to save all registers, too.
    @inline(never) private func sendThroughTransport(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        enter(.transfer)
        count(&traffic.sent, isModel ? pricedBytes : byteCount)
        do {
            try unsafe transport.send(byteCount: byteCount, pricedAs: pricedBytes, to: peer, fill)
        } catch { throw leaveRun(error) }
    }

    /// On a modelled clock, counts a received message of `byteCount` bytes with the size that it stands for.
    package func countReceived(_ byteCount: Int, as pricedBytes: @autoclosure () -> Int) {
        if isModel { traffic.received.bytes &+= pricedBytes() - byteCount }
    }

    /// Returns `byteCount` bytes of uninitialised scratch memory, from which the rank may also post messages. The
    /// memory is valid until the next call of this function.
    public func scratch(byteCount: Int) throws(InputError) -> UnsafeMutableRawBufferPointer {
        if scratchMemory?.count ?? -1 < byteCount {
            scratchMemory = try PageBuffer(count: byteCount, hugePages: true)
        }
        return unsafe UnsafeMutableRawBufferPointer(start: scratchMemory?.pointer, count: byteCount)
    }

    /// Waits for the next message from `peer` and calls `body` with its bytes, which are valid only within `body`.
    /// Throws if `byteCount` is given and the message has another length.
    ///
    /// The duration of `body` is not charged to the modelled clock; use `compute` to charge work on the message. On the
    /// wall clock, `body` runs while the message is still modelled as in flight, and the call returns when it has
    /// arrived.
    ///
    /// Pass false for `releasing` if you will call `release` soon. A message that you post in between is then not
    /// delayed by the acknowledgement.
    @inlinable public func receive<Result>(
        byteCount: Int? = nil, from peer: Int, releasing: Bool = true, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        let bytes = try unsafe awaitMessage(byteCount: byteCount, from: peer)
        let result = unsafe body(bytes)
        try finishMessage(from: peer, releasing)
        return result
    }

    /// Like `receive`, but for the message that arrives first from any of `peers`, which must not be empty. `body` gets
    /// the sender's rank.
    ///
    /// On the native clock, if several messages have arrived, the peers take turns so that none waits forever. On the
    /// modelled clocks the earliest message is received; on the virtual clock the lowest rank wins a tie. Throws once
    /// all of `peers` have ended.
    public func receiveAny<Result>(
        byteCount: Int? = nil, from peers: [Int], _ body: (_ peer: Int, UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        precondition(!peers.isEmpty, "no peers to receive from")
        for peer in peers { try check(peer) }
        enter(.transfer)
        let peer = try call { () throws(FabricError) in try transport.firstToArrive(of: peers) }
        return try unsafe receive(byteCount: byteCount, from: peer) { bytes in unsafe body(peer, bytes) }
    }

    /// Like `receive` if a message from `peer` has arrived. Otherwise returns nil at once.
    ///
    /// This takes no modelled time. So a program that polls must spend modelled time between two calls, or the message
    /// never arrives.
    public func tryReceive<Result>(
        byteCount: Int? = nil, from peer: Int, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result? {
        try check(peer)
        guard try call({ () throws(FabricError) in try transport.hasArrived(from: peer) }) else { return nil }
        return try unsafe receive(byteCount: byteCount, from: peer, body)
    }

    /// Tells `peer` that this rank has read all messages received from it. Needed after `receive` with
    /// `releasing: false`.
    public func release(from peer: Int) throws(FabricError) {
        try check(peer)
        if let native { return native.release(from: peer) }
        transport.release(from: peer)
    }

    /// Waits for the next message from `peer` and returns its bytes, which stay in place until `finishMessage` releases
    /// them.
    @usableFromInline func awaitMessage(byteCount: Int?, from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        try check(peer)
        let bytes: UnsafeRawBufferPointer
        if let native, !isLogged, let arrived = unsafe native.peekSoon(from: peer) {
            unsafe bytes = arrived
        } else {
            unsafe bytes = try peekThroughTransport(from: peer)
        }
        count(&traffic.received, bytes.count)
        if let byteCount, bytes.count != byteCount { throw mismatch(bytes.count, byteCount, from: peer) }
        return unsafe bytes
    }

    @inline(never) private func peekThroughTransport(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        enter(.transfer)
        do {
            if let native { return try unsafe native.peek(from: peer) }
            return try unsafe transport.peek(from: peer)
        } catch { throw leaveRun(error) }
    }

    @usableFromInline func finishMessage(from peer: Int, _ releasing: Bool) throws(FabricError) {
        guard let native else { return try finishThroughTransport(from: peer, releasing) }
        native.finish(from: peer, releasing: releasing)
    }

    @inline(never) private func finishThroughTransport(from peer: Int, _ releasing: Bool) throws(FabricError) {
        try call { () throws(FabricError) in try transport.finish(from: peer, releasing: releasing) }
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

    // MARK: Windows

    /// The window that `Fabric.openWindow` opened as `name` on rank `owner`.
    public func window(_ name: WindowName, on owner: Int) -> Window {
        Window(memory: fabric.windowMemory(name, on: owner), communicator: self)
    }

    /// The highest update count of the model that this rank has seen. It is refreshed by `countUpdate`, and by each
    /// pull from or push to a window that was opened with `isCounted`.
    public private(set) var newestVersion: UInt64 = 0

    /// Counts an update of a model that is spread over several windows. Returns the number of updates that all ranks
    /// had counted before.
    ///
    /// This takes no modelled time, because the algorithm does not use the count. The count only decides when the run
    /// ends. Across processes the call takes a round trip.
    @discardableResult
    public func countUpdate() -> UInt64 {
        // Ignores an error here, because after a failure the rank's next call throws anyway.
        let t = processes.map { (try? $0.countUpdate()) ?? newestVersion } ?? fabric.countUpdate()
        newestVersion = max(newestVersion, t + 1)
        return t
    }

    /// When this rank last read a window, in seconds of the modelled clock; 0 on the native clock.
    public private(set) var lastReadSeconds = 0.0

    func noteRead() {
        if isModel { lastReadSeconds = transport.now }
    }

    /// Waits until the condition holds, then calls `read` with the window's vector. Returns the window's version at
    /// that time.
    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: (Vector) -> Void
    ) throws(FabricError) -> UInt64 {
        if window.owner != rank { count(&traffic.pulled, byteCount) }
        var version: UInt64 = 0
        if condition == nil, let nativeWindows = unsafe nativeWindows, !signals.isOver {
            version = unsafe nativeWindows._withUnsafeGuaranteedRef { $0.pull(window, read) }
        } else {
            try call { () throws(FabricError) in
                try transport.pull(window, byteCount: byteCount, beforePorts: beforePorts, when: condition) {
                    noteRead()
                    version = window.version
                    read(window.vector)
                }
            }
            if condition != nil { noteLeavers() }
        }
        note(version: version, of: window)
        return version
    }

    /// Lowers this rank's `endsBefore` to that of the ranks that have ended. Call this after waiting for a window's
    /// condition. The condition may have become true only because those ranks stopped, and then this rank must stop
    /// too.
    func noteLeavers() { end(before: signals.endKnownToLeavers) }

    /// Calls `apply`, which may change the window's vector and returns whether it made an update. Returns the window's
    /// version before the call of `apply`, and whether there was an update.
    @inline(__always) func push(
        _ window: WindowMemory, byteCount: Int, _ apply: (Vector, UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) {
        if window.owner != rank { count(&traffic.pushed, byteCount) }
        var t = UInt64(0)
        var isUpdate = false
        var isClosed = false
        if let nativeWindows = unsafe nativeWindows, !signals.isOver {
            (t, isUpdate) = unsafe nativeWindows._withUnsafeGuaranteedRef {
                $0.push(window) { x, t in
                    isClosed = window.isClosed
                    return !isClosed && apply(x, t)
                }
            }
        } else {
            try call { () throws(FabricError) in
                try transport.push(window, byteCount: byteCount) {
                    t = window.version
                    isClosed = window.isClosed
                    isUpdate = !isClosed && apply(window.vector, t)
                    if isUpdate { window.advanceVersion(updatedBy: rank) }
                    return isUpdate
                }
            }
        }
        note(version: isUpdate ? t + 1 : t, of: window)
        if isClosed { throw .windowClosed }
        return (t, isUpdate)
    }

    func countPulled(_ bytes: Int) { count(&traffic.pulled, bytes) }
    func countPushed(_ bytes: Int) { count(&traffic.pushed, bytes) }
    @inline(__always) func note(version: UInt64, of window: WindowMemory) {
        if window.isCounted { newestVersion = max(newestVersion, version) }
    }

    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError) {
        count(&traffic.pushed, byteCount)
        count(&traffic.pulled, byteCount)
        try call { () throws(FabricError) in
            try transport.exchange(window, with: own, byteCount: byteCount, apply)
        }
    }

    // MARK: The end of the run

    /// Runs a call of the transport. If it throws, this rank leaves the run.
    func call<Result>(_ body: () throws(FabricError) -> Result) throws(FabricError) -> Result {
        if signals.isOver { throw over() }
        do { return try body() } catch { throw leaveRun(error) }
    }

    @inline(__always) func check(_ peer: Int) throws(FabricError) {
        if peer < 0 || peer >= count || peer == rank || signals.isOver { throw refusal(of: peer) }
    }

    // The functions that create errors are not inlined, to keep the code of successful calls short.

    @inline(never) private func refusal(of peer: Int) -> FabricError {
        peer < 0 || peer >= count || peer == rank
            ? leaveRun(.noSuchPeer(rank: rank, peer: peer, count: count)) : over()
    }

    @inline(never) private func mismatch(_ found: Int, _ expected: Int, from peer: Int) -> FabricError {
        leaveRun(.lengthMismatch(from: peer, to: rank, foundBytes: found, expectedBytes: expected))
    }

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
        signals.isOver ? over() : leaveRun(.rankEnded(rank: peer, waiting: rank))
    }

    private func over() -> FabricError { leaveRun(fabric.failure.forPeers) }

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
