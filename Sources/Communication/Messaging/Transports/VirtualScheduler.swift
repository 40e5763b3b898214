internal import CPlatformShims
internal import DequeModule
internal import HeapModule
internal import Platform
internal import SwitchModel

/// The discrete-event scheduler of the virtual clock. It runs one rank at a time, always the one with the smallest
/// (time, rank), so the switch sees all messages in that order. It also holds the messages in flight.
///
/// A rank may have lanes, which run its background tasks. The scheduler treats each lane as a rank with the number
/// `lane * N + rank`, its lane rank. So `rank % owners` is always the real rank, whose ports the lane uses.
@safe final class VirtualScheduler: @unchecked Sendable {
    // Sendable: only the running rank accesses the scheduler, and `RankTurns` synchronises each hand-over.

    /// A rank's clock and what it waits for.
    private struct State {
        var seconds = 0.0
        /// The peer whose message the rank waits for, or one of the constants below.
        var awaited = State.nobody
        var hasEnded = false
        /// While the rank computes: the peer whose message ends the computation early.
        var interruptingPeer = State.nobody
        /// The step before which the rank stops: see `Communicator.endsBefore`.
        var endsBefore = UInt64.max

        /// The rank's next messages are charged as if they were this many times as long.
        var sizeFactor = 1.0
        /// Whether the rank has ever waited with a deadline. Such a wait may end before a message in flight arrives.
        var hasDeadlines = false

        /// Values of `awaited`: no wait, or a wait in `awaitAny`, in `wait(_:for:of:)` or in `suspend`.
        static let nobody = -1
        static let anybody = -2
        static let window = -3
        static let resumption = -4
    }

    /// `owners` is N, the number of real ranks. `count` also includes their lanes.
    let owners, count: Int
    /// The contents of the messages in flight that a `VirtualRank` has sent, by (sender, receiver).
    var contents: [SIMD2<Int>: Deque<[UInt8]>] = [:]
    /// By lane rank, the program that `start` has assigned and that has not begun yet.
    private var lanePrograms: [Int: () -> Void] = [:]
    /// The messages from `sendTogether` that have not reserved their ports yet, and their senders.
    private var batch: [(from: Int, to: Int, send: () -> Void)] = []
    private var batchSenders: Set<Int> = []
    let turns: any RankTurns
    private var runnable: ReadyQueue
    private var actions = ActionQueue()
    private(set) var ports: Switch
    /// Whether a message can overtake one that another rank has posted earlier to the same receiver.
    private let canOvertake: Bool
    private let states: UnsafeMutablePointer<State>
    /// By lane, the ranks that wait at its barrier. Lane 0 holds the main programs.
    private var barriers: [Int: [Int]] = [:]
    /// For each rank that waits for a message from any of several peers, those peers.
    private var awaitedPeers: [Int: [Int]] = [:]
    /// The windows at which ranks may be waiting.
    private var awaitedWindows: [WindowMemory] = []
    private let mail: VirtualMail
    /// The number of ranks and lanes whose programs have not ended.
    private var unfinishedCount: Int
    /// After a failure, the remaining ranks finish in rank order. All ranks below this index have already ended.
    private var firstUnfinished = 0
    private let failure: FabricFailure
    /// Records the run's first events; nil if none are requested.
    let recorder: TimelineRecorder?

    /// Throws if there is not enough memory for `owners` ranks and their lanes.
    init(owners: Int, lanes: Int, cost: NetworkCost, failure: FabricFailure, recorder: TimelineRecorder?)
        throws(InputError)
    {
        self.recorder = recorder
        let count = owners * (1 + lanes)
        self.owners = owners
        self.count = count
        unfinishedCount = count
        ports = Switch(ranks: owners, cost: cost)
        canOvertake = cost.hasCapacities
        self.failure = failure
        mail = VirtualMail(count: count)
        turns = relaxed_is_sanitized() != 0 ? try ThreadRanks(count: count) : try FiberRanks(count: count)
        runnable = ReadyQueue(ranks: count)
        unsafe states = .allocate(capacity: count)
        unsafe states.initialize(repeating: State(), count: count)
    }

    deinit { unsafe states.deallocate() }

    var threadCount: Int { turns.threadCount }

    /// Returns the function that each of the `threadCount` threads must run. Together the threads run `body` on all
    /// ranks.
    func threadBody(_ body: @escaping @Sendable (Int) -> Void) -> @Sendable (Int) -> Void {
        turns.threadBody(first: runnable.popFirst()!.rank) { rank in
            if rank < self.owners { body(rank) } else { self.serve(laneRank: rank) }
            return self.endProgram(of: rank)
        }
    }

    /// The main loop of a lane. It runs each program that `start` assigns, until the owning rank has ended.
    private func serve(laneRank: Int) {
        while unsafe !failure.isOver && !states[laneRank % owners].hasEnded {
            if let program = lanePrograms.removeValue(forKey: laneRank) { program() } else { suspend(laneRank) }
        }
        lanePrograms[laneRank] = nil
    }

    /// Assigns a program to an idle lane. The program starts at the owning rank's current time.
    func start(laneRank: Int, _ program: @escaping () -> Void) {
        lanePrograms[laneRank] = program
        resume(laneRank, by: laneRank % owners)
    }

    /// Waits until another rank calls `resume`.
    func suspend(_ rank: Int) {
        if failure.isOver { return }
        unsafe states[rank].awaited = State.resumption
        log(.waiting, rank)
        yieldTurn(rank)
    }

    @inline(__always) private func log(_ activity: Activity, _ rank: Int) {
        recorder?.enter(activity, rank, at: seconds(of: rank))
    }

    /// Resumes `rank`, if it is suspended, at the current time of rank `other`.
    func resume(_ rank: Int, by other: Int) {
        if unsafe !failure.isOver && states[rank].awaited == State.resumption { wake(rank, at: seconds(of: other)) }
    }

    /// Sets a rank's clock back. The rank must end right afterwards.
    func rewind(_ rank: Int, to time: Double) { unsafe states[rank].seconds = time }

    func setSizeFactor(of rank: Int, to factor: Double) { unsafe states[rank].sizeFactor = factor }

    /// Returns the next rank to run, or nil if no rank can continue. It first performs all scheduled actions that are
    /// due before that rank's turn.
    private func nextRank() -> Int? {
        while let action = actions.first, !failure.isOver {
            let isRankEarlier = runnable.first.map { $0 < action.turn } ?? false
            if isRankEarlier { break }
            actions.popFirst()
            action.body()
        }
        return runnable.popFirst()?.rank
    }

    /// Schedules `action` for `time`, in the order of (time, rank). It runs on the stack of whichever rank is running
    /// then.
    func perform(at time: Double, for rank: Int, _ action: @escaping () -> Void) {
        if failure.isOver { return }
        if unsafe time == states[rank].seconds { return action() }
        actions.push(ReadyQueue.Entry(time: time, rank: rank), action)
    }

    /// Lets the next rank continue. Returns when it is this rank's turn again, or the run is over.
    private func yieldTurn(_ rank: Int) {
        guard let next = nextRank() else { return reportDeadlock(rank) }
        if next == rank { return }
        turns.handOver(from: rank, to: next)
    }

    private func reportDeadlock(_ rank: Int) {
        func ranks(_ condition: (State) -> Bool) -> [Int] { (0..<count).filter { unsafe condition(states[$0]) } }
        let waiting = ranks { $0.awaited >= 0 }
        let error = FabricError.deadlock(
            waiting: waiting.map { $0 % owners }, for: waiting.map { unsafe states[$0].awaited % owners },
            inBarrier: barriers.values.joined().map { $0 % owners }.sorted(),
            forAnybody: ranks { $0.awaited == State.anybody }.map { $0 % owners },
            atWindow: ranks { $0.awaited == State.window }.map { $0 % owners })
        failure.note(rank: rank % owners, error)
    }

    /// Records that the program of `rank` has ended. Returns the rank that continues; nil if all have ended.
    private func endProgram(of rank: Int) -> Int? {
        unsafe states[rank].hasEnded = true
        unfinishedCount -= 1
        if rank < owners {
            // Wakes the rank's lanes, so that they end too.
            for laneRank in stride(from: rank + owners, to: count, by: owners) { resume(laneRank, by: rank) }
        }
        // The end of this rank may make conditions true that other ranks wait for.
        for window in awaitedWindows {
            announceChange(of: window, by: rank)
            window.isAwaited = !window.waiting.isEmpty
        }
        awaitedWindows.removeAll { !$0.isAwaited }
        if unfinishedCount == 0 { return nil }
        if !failure.isOver {
            if let next = nextRank() { return next }
            reportDeadlock(rank)
        }
        // The run has failed. Each remaining rank is resumed once, so that it notices the failure and ends.
        while unsafe states[firstUnfinished].hasEnded { firstUnfinished += 1 }
        return firstUnfinished
    }

    // MARK: Calls of the running rank. After a failure they all return at once

    func endsBefore(of rank: Int) -> UInt64 { unsafe states[rank].endsBefore }

    func setEnd(of rank: Int, before step: UInt64) { unsafe states[rank].endsBefore = step }

    func seconds(of rank: Int) -> Double { unsafe states[rank].seconds }

    /// Moves the rank's clock to `time`. Returns after all ranks and actions that come before (`time`, `rank`) have
    /// run.
    func advance(_ rank: Int, to time: Double) {
        // If the time does not advance, this rank keeps running, even if other ranks are ready.
        if unsafe failure.isOver || time == states[rank].seconds { return }
        unsafe states[rank].seconds = time
        let turn = ReadyQueue.Entry(time: time, rank: rank)
        // Fast path: if this rank is still the earliest, it continues without using the queue.
        let precedesAllRanks = runnable.first.map { !($0 < turn) } ?? true
        if precedesAllRanks {
            let precedesAllActions = actions.first.map { turn < $0.turn } ?? true
            if precedesAllActions { return }
        }
        runnable.push(turn)
        yieldTurn(rank)
    }

    /// Lets the lower ranks run that are ready at this rank's time.
    func giveWay(_ rank: Int) {
        if failure.isOver { return }
        runnable.push(ReadyQueue.Entry(time: seconds(of: rank), rank: rank))
        yieldTurn(rank)
    }

    /// Like `advance`, but at most until the next message from `peer` arrives. Returns whether the rank reached `time`
    /// before that.
    func advance(_ rank: Int, to time: Double, untilMessageFrom peer: Int) -> Bool {
        if failure.isOver { return true }
        let state = unsafe states + rank
        if let message = unsafe mail.first(from: peer, to: rank) {
            let arrival = unsafe message.pointee.arrivalSeconds
            unsafe advance(rank, to: min(time, max(state.pointee.seconds, arrival)))
            return arrival >= time
        }
        if unsafe time == state.pointee.seconds { return true }
        unsafe state.pointee.interruptingPeer = peer
        // A message that `peer` sends meanwhile moves this rank's clock back to the message's arrival time.
        advance(rank, to: time)
        unsafe state.pointee.interruptingPeer = State.nobody
        return unsafe state.pointee.seconds == time
    }

    /// Sends `byteCount` bytes that `fill` writes, at the rank's current time. The rank's clock does not move.
    /// The message occupies the ports like one of `pricedBytes`. Default: its own size.
    func send(
        byteCount: Int, pricedAs pricedBytes: Int? = nil, from rank: Int, to peer: Int,
        _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) {
        if failure.isOver { return }
        let time = seconds(of: rank)
        let end = reserve(byteCount: pricedBytes ?? byteCount, from: rank, to: peer, at: time).end
        unsafe deliver(byteCount: byteCount, from: rank, to: peer, posted: time, at: end, fill)
    }

    /// Like `send`, but for a message without content, and batched with the other messages of this instant. The batch
    /// reserves its ports in an order that avoids needless waits (see `SendOrder`). If `arrives` is false, the message
    /// occupies the ports but is not delivered.
    func sendTogether(byteCount: Int, from rank: Int, to peer: Int, arrives: Bool) {
        if failure.isOver { return }
        let time = unsafe states[rank].seconds
        let factor = unsafe states[rank].sizeFactor
        // `count` is above every rank, so the batch leaves after all ranks have had their turn at this instant.
        if batch.isEmpty { actions.push(ReadyQueue.Entry(time: time, rank: count)) { [unowned self] in sendBatch() } }
        batchSenders.insert(rank)
        let send = { [unowned self] in
            let end = reserve(byteCount: byteCount, times: factor, from: rank, to: peer, at: time).end
            if arrives { unsafe deliver(byteCount: byteCount, from: rank, to: peer, posted: time, at: end) { _ in } }
        }
        batch.append((rank % owners, peer % owners, send))
    }

    /// Sends the messages that `sendTogether` has batched.
    private func sendBatch() {
        let all = batch
        batch = []
        batchSenders = []
        for index in SendOrder.of(all.map { ($0.from, $0.to) }) { all[index].send() }
    }

    /// Queues a message that will arrive at `end`. Wakes or interrupts the receiver if it waits for this message.
    @inline(__always) private func deliver(
        byteCount: Int, from rank: Int, to peer: Int, posted: Double, at end: Double,
        _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) {
        let message = unsafe mail.make(byteCount: byteCount)
        unsafe message.pointee.arrivalSeconds = end
        unsafe message.pointee.endsBefore = states[rank].endsBefore
        unsafe fill(message.bytes)
        unsafe mail.append(message, from: rank, to: peer)
        let awaited = unsafe states[peer].awaited
        // In the log, the receiver's wait ends and its transfer begins when the message is posted.
        if awaited == rank {
            recorder?.enter(.transfer, peer, at: posted)
            wake(peer, at: end)
        } else if awaited == State.anybody && awaitedPeers[peer]!.contains(rank) {
            recorder?.enter(.transfer, peer, at: posted)
            // If another message or a deadline may end the wait sooner, the receiver must keep waiting for those.
            if unsafe canOvertake || states[peer].hasDeadlines { setAlarm(peer, at: end) } else { wake(peer, at: end) }
        }
        if unsafe states[peer].interruptingPeer == rank && end < states[peer].seconds {
            unsafe states[peer].seconds = end
            runnable.decreaseKey(peer, to: end)
        }
    }

    /// Lets a waiting rank continue at `time`, or at its own time if that is later.
    private func wake(_ rank: Int, at time: Double) {
        let state = unsafe states + rank
        unsafe state.pointee.awaited = State.nobody
        unsafe state.pointee.seconds = max(state.pointee.seconds, time)
        unsafe runnable.push(ReadyQueue.Entry(time: state.pointee.seconds, rank: rank))
    }

    /// Schedules a wake-up at `time`. It only takes effect if the rank is then still waiting in `awaitAny`.
    private func setAlarm(_ rank: Int, at time: Double) {
        actions.push(ReadyQueue.Entry(time: time, rank: rank)) { [unowned self] in
            if unsafe states[rank].awaited == State.anybody { wake(rank, at: time) }
        }
    }

    /// Waits until the next message from `peer` has arrived and returns it. It is valid until `finish`. Returns nil if
    /// the run is over.
    func receive(_ rank: Int, from peer: Int) -> UnsafeMutablePointer<VirtualMessage>? {
        if failure.isOver { return nil }
        if let message = unsafe mail.first(from: peer, to: rank) {
            unsafe advance(rank, to: max(states[rank].seconds, message.pointee.arrivalSeconds))
        } else {
            unsafe states[rank].awaited = peer
            log(.waiting, rank)
            yieldTurn(rank)
        }
        guard !failure.isOver, let message = unsafe mail.first(from: peer, to: rank) else { return nil }
        unsafe states[rank].endsBefore = min(states[rank].endsBefore, message.pointee.endsBefore)
        return unsafe message
    }

    /// Removes the message that `receive` has returned.
    func finish(_ rank: Int, from peer: Int) {
        if let message = unsafe mail.takeFirst(from: peer, to: rank) { unsafe mail.free(message) }
    }

    /// Whether a message from `peer` has arrived at the rank's current time.
    func hasArrived(_ rank: Int, from peer: Int) -> Bool {
        guard let message = unsafe mail.first(from: peer, to: rank) else { return false }
        return unsafe message.pointee.arrivalSeconds <= states[rank].seconds
    }

    /// Whether `peer` has ended and no message from it to `rank` is left.
    func isLost(_ peer: Int, to rank: Int) -> Bool {
        unsafe states[peer].hasEnded && mail.first(from: peer, to: rank) == nil
    }

    /// Waits for a message from any of `peers` and returns the sender of the one that arrives first; the lowest rank
    /// wins a tie. Returns nil if the run is over. The caller must still receive the message.
    func firstToArrive(_ rank: Int, of peers: [Int]) -> Int? {
        while !failure.isOver {
            if let first = earliest(to: rank, of: peers) {
                // Without overtaking, a message that is posted later cannot arrive before this one. With overtaking,
                // the result is only certain once this message has arrived.
                if unsafe !canOvertake || first.arrival <= states[rank].seconds { return first.peer }
                setAlarm(rank, at: first.arrival)
            } else {
                log(.waiting, rank)
            }
            awaitAny(rank, of: peers)
        }
        return nil
    }

    /// Like `firstToArrive(_:of:)`, but returns nil if no message arrives by `deadline`. The deadline may be in the
    /// past.
    func firstToArrive(_ rank: Int, of peers: [Int], until deadline: Double) -> Int? {
        while !failure.isOver {
            let first = earliest(to: rank, of: peers)
            if let first, first.arrival <= min(deadline, seconds(of: rank)) { return first.peer }
            if deadline <= seconds(of: rank) { return nil }
            unsafe states[rank].hasDeadlines = true
            setAlarm(rank, at: min(deadline, first?.arrival ?? deadline))
            log(first == nil ? .waiting : .transfer, rank)
            awaitAny(rank, of: peers)
        }
        return nil
    }

    private func earliest(to rank: Int, of peers: [Int]) -> (arrival: Double, peer: Int)? {
        var first: (arrival: Double, peer: Int)?
        for peer in peers {
            guard let message = unsafe mail.first(from: peer, to: rank) else { continue }
            let candidate = (arrival: unsafe message.pointee.arrivalSeconds, peer: peer)
            let isEarliest = first.map { candidate < $0 } ?? true
            if isEarliest { first = candidate }
        }
        return first
    }

    /// Waits for a message from any of `peers`. It may return early, because of an alarm from an earlier wait.
    private func awaitAny(_ rank: Int, of peers: [Int]) {
        unsafe states[rank].awaited = State.anybody
        awaitedPeers[rank] = peers
        yieldTurn(rank)
        awaitedPeers[rank] = nil
    }

    /// Reserves the ports for a transfer at `time`, which must be the running rank's time.
    func reserve(byteCount: Int, from sender: Int, to receiver: Int, at time: Double) -> Switch.Reservation {
        // The sender's batched messages were sent earlier, so they reserve their ports first.
        if !batch.isEmpty && batchSenders.contains(sender) { sendBatch() }
        return unsafe reserve(
            byteCount: byteCount, times: states[sender].sizeFactor, from: sender, to: receiver, at: time)
    }

    @inline(__always) private func reserve(byteCount: Int, times factor: Double, from: Int, to: Int, at time: Double)
        -> Switch.Reservation
    {
        let (sender, receiver) = from < owners ? (from, to) : (from % owners, to % owners)
        let reservation = ports.reserve(
            at: time, from: sender, to: receiver, megabytes: factor * Double(byteCount) / 1e6)
        recorder?.note(reservation, at: time, from: sender, to: receiver, bytes: byteCount)
        return reservation
    }

    /// Waits until the window has changed so that the condition holds.
    func wait(_ rank: Int, for condition: @escaping (WindowState) -> Bool, of window: WindowMemory) {
        if failure.isOver { return }
        unsafe states[rank].awaited = State.window
        log(.waiting, rank)
        window.waiting.append((rank, condition))
        if !window.isAwaited {
            window.isAwaited = true
            awaitedWindows.append(window)
        }
        yieldTurn(rank)
    }

    /// Wakes every waiting rank whose condition now holds, at the current time of `rank`. `rank` checks the conditions
    /// for all waiting ranks, because usually only few of them can continue.
    func announceChange(of window: WindowMemory, by rank: Int) {
        if failure.isOver || window.waiting.isEmpty { return }
        let state = window.state
        window.waiting.removeAll { waiter in
            if !waiter.condition(state) { return false }
            unsafe wake(waiter.rank, at: states[rank].seconds)
            return true
        }
    }

    /// Waits for all ranks, and moves their clocks to the latest of them.
    func barrier(_ rank: Int) {
        if failure.isOver { return }
        let lane = rank / owners
        if barriers[lane, default: []].count + 1 < owners {  // This rank is not the last to arrive.
            barriers[lane, default: []].append(rank)
            return yieldTurn(rank)
        }
        let inBarrier = barriers.removeValue(forKey: lane) ?? []
        let earliestStop = unsafe inBarrier.reduce(states[rank].endsBefore) { unsafe min($0, states[$1].endsBefore) }
        for other in inBarrier + [rank] { unsafe states[other].endsBefore = earliestStop }
        let latest = unsafe inBarrier.reduce(states[rank].seconds) { unsafe max($0, states[$1].seconds) }
        for other in inBarrier {
            unsafe states[other].seconds = latest
            runnable.push(ReadyQueue.Entry(time: latest, rank: other))
        }
        advance(rank, to: latest)
    }
}

/// A queue of scheduled actions. They are ordered by time, then by rank, then by the order in which they were added.
struct ActionQueue {
    struct Action: Comparable {
        let turn: ReadyQueue.Entry
        fileprivate let number: UInt64
        let body: () -> Void

        static func < (a: Action, b: Action) -> Bool {
            if a.turn < b.turn { return true }
            if b.turn < a.turn { return false }
            return a.number < b.number
        }

        static func == (a: Action, b: Action) -> Bool { a.number == b.number }
    }

    private var heap = Heap<Action>()
    private var pushCount: UInt64 = 0

    var first: Action? { heap.min }

    mutating func push(_ turn: ReadyQueue.Entry, _ body: @escaping () -> Void) {
        heap.insert(Action(turn: turn, number: pushCount, body: body))
        pushCount += 1
    }

    mutating func popFirst() { _ = heap.popMin() }
}
