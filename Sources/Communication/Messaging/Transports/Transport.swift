internal import Platform

/// The clock-specific half of a `Communicator`: it moves messages and lets time pass. Each rank has its own transport.
/// On a modelled clock, each rank has a send port and a receive port, and messages occupy them.
///
/// All calls block. If one throws, the communicator takes the rank out of the run.
protocol Transport: AnyObject {
    /// Seconds of this rank's clock; see `Communicator.now`.
    var now: Double { get }
    /// Like `now`, but excludes the time by which the machine lags behind the modelled clock.
    var dueSeconds: Double { get }
    /// Like `dueSeconds`, but also excludes work outside the model: see `DueTime`.
    var modelledSeconds: Double { get }
    /// Whether this rank runs on the wall clock with a core of its own.
    var worksInRealTime: Bool { get }
    /// The longest time by which a wait has overrun since the last `beginTogether`, in seconds.
    var largestLatenessSeconds: Double { get }

    /// The step before which this rank stops. Every outgoing message carries it, and every incoming one may lower it.
    var endsBefore: UInt64 { get set }

    // MARK: Time

    /// Called before the rank's program starts, so that the thread's earlier work does not count as computation.
    func begin()
    /// Begins a computation. `endComputation` says how many seconds of this clock it takes.
    func beginComputation()
    func endComputation(seconds: Double) throws(FabricError)
    /// Like `endComputation(seconds:)`, but ends early if a message from `peer` arrives. Returns whether the
    /// computation finished before that.
    func endComputation(seconds: Double, untilMessageFrom peer: Int) throws(FabricError) -> Bool
    /// Runs `body` without charging its duration to the modelled clock.
    func unpriced(_ body: () -> Void)
    /// Waits until this rank's send port is free.
    func awaitSendPort() throws(FabricError)

    // MARK: Messages

    /// Begins to send the bytes, which must not change until `complete` returns. `peer` is always another rank.
    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted
    /// Sends `byteCount` bytes that `fill` writes. A modelled clock charges for `pricedBytes` instead.
    func send(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError)
    func complete(_ posted: Communicator.Posted) throws(FabricError)
    func completeAll() throws(FabricError)
    /// Waits for the next message from `peer` and returns its bytes, which are valid until `finish`. On the wall clock
    /// the message may still be in flight; `finish` waits until it has arrived.
    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer
    /// Moves on to the next message. With `releasing`, or by a later `release`, the sender may reuse the memory.
    func finish(from peer: Int, releasing: Bool) throws(FabricError)
    func release(from peer: Int)
    /// Whether a message from `peer` has arrived. Takes no modelled time.
    func hasArrived(from peer: Int) throws(FabricError) -> Bool
    /// Waits for a message from any of `peers` and returns the sender of the one that arrives first.
    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int
    /// After a failure: waits until no peer reads posted memory any more.
    func awaitReaders()

    // MARK: All ranks

    func barrier() throws(FabricError)
    /// A barrier that begins a measurement. Returns the time at which the measurement begins.
    func beginTogether() throws(FabricError) -> Double
    /// See `Communicator.pause`.
    func pause() throws(FabricError)

    // MARK: Windows

    // A window is a vector that other ranks can read and update without help from its owner's program. A stream is a
    // list of one owner's windows that travel in one message, and `place` is an index into that list.

    /// Waits until `condition` holds, then moves `byteCount` bytes from the window's owner to this rank. Calls `read`
    /// when the transfer begins. With `beforePorts`, calls `read` before waiting for the ports of a modelled clock.
    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: () -> Void
    ) throws(FabricError)
    /// Begins to move a message from the stream's owner to this rank. Calls `read` for each window when the transfer
    /// begins, and returns when the receive port is free. `awaitPulled` waits until everything has arrived.
    func beginPull(_ stream: WindowStream, _ read: (_ place: Int) -> Void) throws(FabricError)
    func awaitPulled() throws(FabricError)
    /// Begins to move a message to the owner of the stream. Calls `apply` for each window when its part has arrived,
    /// with the time of arrival.
    func post(
        _ stream: WindowStream, _ apply: @escaping (_ place: Int, _ seconds: Double) -> Void
    ) throws(FabricError)
    /// Waits until at most `count` of the posted messages are in flight.
    func awaitPosted(atMost count: Int) throws(FabricError)
    /// Whether the closure of a posted push may use the communicator. That is safe if the rank's own thread runs the
    /// closure, or if only one rank runs at a time.
    var appliesPostedInTurn: Bool { get }
    /// Moves `byteCount` bytes from this rank to the window's owner, then calls `apply`, which returns whether it made
    /// an update.
    func push(_ window: WindowMemory, byteCount: Int, _ apply: () -> Bool) throws(FabricError)
    /// Exchanges `byteCount` bytes with the owner of `window`, in both directions at the same time. Then calls `apply`.
    /// `own` is this rank's window.
    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError)
}

/// Defaults for clocks that do not measure computation.
extension Transport {
    var dueSeconds: Double { now }
    var modelledSeconds: Double { now }
    var worksInRealTime: Bool { false }
    var largestLatenessSeconds: Double { 0 }
    var appliesPostedInTurn: Bool { true }
    func begin() {}
    func beginComputation() {}
    func unpriced(_ body: () -> Void) { body() }

    func beginTogether() throws(FabricError) -> Double {
        try barrier()
        return now
    }
}

/// The rank's number, and the parts of the fabric that every transport needs.
struct RankContext {
    let rank: Int
    let count: Int
    let failure: FabricFailure
    let signals: FailureSignals
    let sleepers: RankSleepers
    let gate: PauseGate

    init(fabric: Fabric, rank: Int) {
        self.rank = rank
        count = fabric.count
        failure = fabric.failure
        signals = fabric.failure.signals
        sleepers = fabric.sleepers
        gate = fabric.gate
    }

    /// The error for a `peer` that will not answer: the run is over, or the peer's program has ended.
    func lost(_ peer: Int) -> FabricError {
        signals.isOver ? failure.forPeers : .rankEnded(rank: peer, waiting: rank)
    }

    /// Pauses until the coordinator lets the run continue.
    func pause() throws(FabricError) {
        gate.pause { signals.isOver }
        try check()
    }

    func check() throws(FabricError) {
        if signals.isOver { throw failure.forPeers }
    }
}
