internal import DequeModule
internal import Platform
internal import SwitchModel

/// Injects the delays of a modelled network into a run in real time.
///
/// Messages travel through the native transport at once. The sender also calls `reserve`, which books the switch's
/// ports and computes an arrival time. The receiver then waits for that time in `awaitArrival`.
///
/// All times are computed from the rank's due time: the time at which the rank would be if the operating system had
/// never woken it late. Each call starts with `dueTime()` and ends with `setDueTime`.
final class WallTransport: Transport {
    /// Work between two calls that takes less than this is the bookkeeping of a step. It is not charged, so the next
    /// wait makes up for it.
    private static var bookkeepingSeconds: Double { 5e-6 }

    private let native: NativeTransport
    private let context: RankContext
    private let rank: Int
    private let wall: WallClock
    /// The same object as `wall.ports`. Going through `wall` would change a reference count on which all ranks contend.
    private let ports: ReservationBook
    private var backlog = ReservationBook.Backlog()
    /// Whether the rank has a core of its own, so that real time measures its work.
    let worksInRealTime: Bool
    /// The due time at the end of this rank's last call, and `workSeconds` at that moment.
    private var lastDueTime = DueTime(0)
    private var lastWorkSeconds = 0.0
    /// The due time at which the current computation began.
    private var computationStart = DueTime(0)
    private var barrierCount = 0
    private(set) var largestLatenessSeconds = 0.0
    /// The owners of the windows that `beginPull` has requested and `awaitPulled` has not yet waited for.
    private var pendingPullOwners: [Int] = []
    /// The pushes that this rank has sent without waiting and that may still be in flight, in order of arrival.
    private var pendingPushes: Deque<(stream: WindowStream, arrival: DueTime)> = []

    init(fabric: Fabric, rank: Int, wall: WallClock) {
        native = NativeTransport(fabric: fabric, rank: rank)
        context = RankContext(fabric: fabric, rank: rank)
        self.rank = rank
        self.wall = wall
        ports = wall.ports
        worksInRealTime = fabric.cores.spinning[rank] == .long
    }

    var now: Double { wall.seconds }
    var endsBefore: UInt64 {
        get { native.endsBefore }
        set { native.endsBefore = newValue }
    }

    // MARK: The rank's due time

    func begin() {
        WallClock.reduceTimerSlack()
        // The program's first work may go uncharged. It must not shorten the first delay that the program measures.
        setDueTime(DueTime(wall.seconds + Self.bookkeepingSeconds))
    }

    /// The clock for the rank's work between calls. Ranks that share a core use processor time, so that they do not pay
    /// for each other. The others avoid that system call.
    private var workSeconds: Double { worksInRealTime ? wall.seconds : threadSeconds() }

    /// The rank's due time now: the due time at the end of its last call, plus the time that it has worked since.
    private func dueTime() -> DueTime {
        var due = lastDueTime
        let worked = workSeconds - lastWorkSeconds
        if worked >= Self.bookkeepingSeconds { due.seconds += worked }
        return due
    }

    /// Records that the current call should end at `due`. If it really ends later, the next wait is shorter by the
    /// difference.
    private func setDueTime(_ due: DueTime) {
        lastDueTime = due
        lastWorkSeconds = workSeconds
    }

    private func wait(until due: DueTime) throws(FabricError) { try wait(until: due, or: .time) { false } }

    /// Waits until `due`, or until the `awaited` event has made `hasHappened` true.
    private func wait(
        until due: DueTime, or awaited: RankSleepers.Awaited, _ hasHappened: () -> Bool
    ) throws(FabricError) {
        func isOver() -> Bool { areWaitsCancelled() || hasHappened() }
        let lateness = wall.wait(until: due.seconds, context.sleepers.spinning(of: rank), or: isOver) { nanoseconds in
            context.sleepers.sleep(rank, nanoseconds: nanoseconds, for: awaited, unless: isOver)
        }
        if let lateness { largestLatenessSeconds = max(largestLatenessSeconds, lateness) }
        try context.check()
    }

    /// Whether ranks have stopped waiting for the clock, because the run has ended or is about to end.
    private func areWaitsCancelled() -> Bool { context.signals.isOver || context.signals.endsWallWaits }

    /// Whether an event at `time` has already happened for a rank whose due time is `due`.
    private func hasPassed(_ time: DueTime, due: DueTime) -> Bool { time.seconds <= max(due.seconds, wall.seconds) }

    // After `Fabric.endWallWaits`, the next two functions bypass the reservation book. A receiver never looks up a
    // message that was not booked: the sender saw the flag before it sent, so the receiver sees the flag too.

    /// Reserves the ports for a message, and returns its expected arrival time.
    private func reserve(at due: DueTime, from sender: Int, to receiver: Int, bytes: Int) -> DueTime {
        if context.signals.endsWallWaits { return due }
        return ports.reserve(at: due, from: sender, to: receiver, bytes: bytes, &backlog)
    }

    /// The expected arrival time of the oldest message from `peer`.
    private func arrival(from peer: Int) -> DueTime {
        context.signals.endsWallWaits ? .distantPast : ports.arrival(from: peer, to: rank)
    }

    var dueSeconds: Double { dueTime().seconds }
    var modelledSeconds: Double { lastDueTime.modelled }

    func beginComputation() { computationStart = dueTime() }

    func endComputation(seconds: Double) throws(FabricError) {
        let due = computationStart + seconds
        try wait(until: due)
        setDueTime(due)
    }

    /// Returns false if a message from `peer` arrives before the computation is due to end, and so interrupts it.
    func endComputation(seconds: Double, untilMessageFrom peer: Int) throws(FabricError) -> Bool {
        let due = computationStart + seconds
        try wait(until: due, or: .message(from: peer)) { native.messages.hasQueuedMessage(from: peer) }
        // Without a message, nothing arrives before `due`.
        let messageArrival = native.messages.hasQueuedMessage(from: peer) ? arrival(from: peer) : due
        let isInterrupted = messageArrival.seconds < due.seconds
        let end = isInterrupted ? computationStart.delayed(until: messageArrival) : due
        try wait(until: end)
        setDueTime(end)
        return !isInterrupted
    }

    func unpriced(_ body: () -> Void) {
        let due = dueTime()
        body()
        setDueTime(due)
    }

    func awaitSendPort() throws(FabricError) {
        var due = dueTime()
        while true {
            let portFreeTime = ports.sendPortFree(of: rank, after: due)
            if portFreeTime == due { break }
            due = portFreeTime
            try wait(until: due)
        }
        setDueTime(due)
    }

    // MARK: Messages

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        let due = dueTime()
        _ = reserve(at: due, from: rank, to: peer, bytes: bytes.count)
        let posted = try unsafe native.post(bytes, to: peer)
        setDueTime(due)
        return posted
    }

    func send(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        let due = dueTime()
        _ = reserve(at: due, from: rank, to: peer, bytes: pricedBytes)
        try unsafe native.send(byteCount: byteCount, pricedAs: pricedBytes, to: peer, fill)
        setDueTime(due)
    }

    func complete(_ posted: Communicator.Posted) throws(FabricError) {
        let due = dueTime()
        try native.complete(posted)
        setDueTime(due)
    }

    func completeAll() throws(FabricError) {
        let due = dueTime()
        try native.completeAll()
        setDueTime(due)
    }

    func awaitReaders() { native.awaitReaders() }

    /// Returns the message's bytes before their modelled arrival, so that reading them overlaps the delay. `finish`
    /// waits for the arrival.
    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        lastDueTime = dueTime()
        return try unsafe native.peek(from: peer)
    }

    func finish(from peer: Int, releasing: Bool) throws(FabricError) {
        native.finish(from: peer, releasing: releasing)
        setDueTime(try awaitArrival(from: peer, at: lastDueTime, expected: arrival(from: peer)))
    }

    /// The injected delay: waits until the oldest message from `sender` to `receiver` (default: this rank) has arrived,
    /// and returns the new due time.
    ///
    /// It loops, because another rank's late message may postpone the arrival during the wait.
    private func awaitArrival(
        from sender: Int, to receiver: Int? = nil, at due: DueTime, expected arrival: DueTime
    ) throws(FabricError) -> DueTime {
        var due = due
        var arrival = arrival
        while true {
            due = due.delayed(until: arrival)
            try wait(until: due)
            if context.signals.endsWallWaits { return due }
            // Returns the current arrival time. If that has passed, it also removes the message from the book.
            arrival = ports.accept(from: sender, to: receiver ?? rank, at: due.seconds)
            if arrival.seconds <= due.seconds { return due.delayed(until: arrival) }
        }
    }

    func release(from peer: Int) { native.release(from: peer) }

    func hasArrived(from peer: Int) throws(FabricError) -> Bool {
        guard try native.hasArrived(from: peer) else { return false }
        return hasPassed(arrival(from: peer), due: dueTime())
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        let due = dueTime()
        while true {
            var earliest: (peer: Int, arrival: DueTime)?
            var queuedCount = 0
            for peer in peers where native.messages.hasQueuedMessage(from: peer) {
                queuedCount += 1
                let arrival = self.arrival(from: peer)
                if let earliest, earliest.arrival.seconds <= arrival.seconds { continue }
                earliest = (peer, arrival)
            }
            guard let earliest else {
                _ = try native.firstToArrive(of: peers)
                continue
            }
            if hasPassed(earliest.arrival, due: due) {
                setDueTime(due)
                return earliest.peer
            }
            // A newly posted message ends the wait, because it may arrive earlier.
            try wait(until: earliest.arrival, or: .anything) {
                peers.count { native.messages.hasQueuedMessage(from: $0) } > queuedCount
            }
        }
    }

    // MARK: All ranks

    func barrier() throws(FabricError) { _ = try barrier(at: dueTime(), extraSeconds: 0) }

    func beginTogether() throws(FabricError) -> Double {
        // 100 us, plus 50 us for each rank, are enough to wake all ranks, so that none begins late.
        let extraSeconds = 1e-4 + 5e-5 * Double(context.count)
        let begin = try barrier(at: dueTime().delayed(untilSeconds: wall.seconds), extraSeconds: extraSeconds)
        setDueTime(DueTime(begin))
        largestLatenessSeconds = 0
        return begin
    }

    /// Waits until `extraSeconds` after the latest due time of all ranks, and returns that time.
    private func barrier(at due: DueTime, extraSeconds: Double) throws(FabricError) -> Double {
        wall.announce(dueSeconds: due.seconds, barrier: barrierCount, rank: rank)
        try native.barrier()
        let latest = due.delayed(untilSeconds: wall.latestDueSeconds(barrier: barrierCount)) + extraSeconds
        try wait(until: latest)
        setDueTime(latest)
        barrierCount += 1
        return latest.seconds
    }

    func pause() throws(FabricError) {
        let due = dueTime()
        applyArrivedPushes(at: due)
        try context.pause()
        setDueTime(due)
    }

    // MARK: Windows

    /// Logs the time for which a message waits for the ports, followed by its transfer, which ends at `arrival`.
    private func logQueueing(from sender: Int, to receiver: Int, bytes: Int, arrival: DueTime) {
        guard let log = native.log else { return }
        let duration = wall.cost.between(sender, receiver).messageSeconds(megabytes: Double(bytes) / 1e6)
        log.queue(seconds: areWaitsCancelled() ? 0 : arrival.seconds - duration - wall.seconds)
    }

    /// Reads the window at the start of the transfer, and then waits for the transfer's end. If `condition` no longer
    /// holds at that start, the transfer is wasted and the pull begins again.
    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: () -> Void
    ) throws(FabricError) {
        var due = dueTime()
        while true {
            if let condition { due = try awaitCondition(condition, of: window, from: due) }
            let isOwner = window.owner == rank
            let arrival = isOwner ? due : reserve(at: due, from: window.owner, to: rank, bytes: byteCount)
            let duration = wall.cost.between(window.owner, rank).messageSeconds(megabytes: Double(byteCount) / 1e6)
            let readsAtOnce = isOwner || beforePorts
            let start = readsAtOnce ? due : due.delayed(until: arrival - duration)
            logQueueing(from: window.owner, to: rank, bytes: byteCount, arrival: arrival)
            if !isOwner { try wait(until: start) }
            var conditionHolds = true
            readWindow(window, at: start) {
                // Other ranks may have changed the window while this one waited for the ports.
                conditionHolds = condition.map { $0(window.state) } ?? true
                if conditionHolds { read() }
            }
            if !isOwner { due = try awaitArrival(from: window.owner, at: due, expected: arrival) }
            if conditionHolds { return setDueTime(due) }
        }
    }

    /// Waits until the condition holds. Returns the time at which it became true, or `due` if that is later.
    private func awaitCondition(
        _ condition: (WindowState) -> Bool, of window: WindowMemory, from due: DueTime
    ) throws(FabricError) -> DueTime {
        var hasWaited = false
        while true {
            if let lastUpdateSeconds = window.withLock({ condition(window.state) ? window.changedSeconds : nil }) {
                // The window records the time of its last update, but not the time at which a rank ended. So if the end
                // of a rank may have made the condition true, the current time is used.
                let mayFollowRankEnd = hasWaited && (0..<context.count).contains(where: context.signals.hasLeft)
                return due.delayed(untilSeconds: max(lastUpdateSeconds, mayFollowRankEnd ? wall.seconds : 0))
            }
            try native.wait(for: condition, of: window)
            hasWaited = true
        }
    }

    func beginPull(_ stream: WindowStream, _ read: (_ place: Int) -> Void) throws(FabricError) {
        let due = dueTime()
        if stream.owner == rank {
            for (index, window) in stream.windows.enumerated() { readWindow(window, at: due) { read(index) } }
            return setDueTime(due)
        }
        let link = wall.cost.between(stream.owner, rank)
        let megabytes = Double(stream.byteCount) / 1e6
        let arrival = reserve(at: due, from: stream.owner, to: rank, bytes: stream.byteCount)
        let start = due.delayed(until: arrival - link.messageSeconds(megabytes: megabytes))
        logQueueing(from: stream.owner, to: rank, bytes: stream.byteCount, arrival: arrival)
        try wait(until: start)
        for (index, window) in stream.windows.enumerated() { readWindow(window, at: start) { read(index) } }
        pendingPullOwners.append(stream.owner)
        // The rank continues when the message has left the owner's send port. `awaitPulled` waits for its arrival.
        setDueTime(start + wall.cost.sendSeconds(from: stream.owner, to: rank, megabytes: megabytes))
    }

    func awaitPulled() throws(FabricError) {
        var due = dueTime()
        for owner in pendingPullOwners { due = try awaitArrival(from: owner, at: due, expected: arrival(from: owner)) }
        pendingPullOwners.removeAll(keepingCapacity: true)
        setDueTime(due)
    }

    /// Queues a push at each window of `stream`, with the time at which that window's part of the message arrives.
    /// A later pull or push of that window applies it, or else this rank does in `awaitPosted`.
    func post(
        _ stream: WindowStream, _ apply: @escaping (_ place: Int, _ seconds: Double) -> Void
    ) throws(FabricError) {
        let due = dueTime()
        var arrival = due
        if stream.owner != rank {
            arrival = reserve(at: due, from: rank, to: stream.owner, bytes: stream.byteCount)
            // Accepts the message in advance, because no rank will call `accept` for it when it arrives.
            if !context.signals.endsWallWaits {
                arrival = ports.accept(from: rank, to: stream.owner, at: arrival.seconds)
            }
        }
        let link = wall.cost.between(rank, stream.owner)
        let transferSeconds = link.transferSeconds(megabytes: Double(stream.byteCount) / 1e6)
        for (index, window) in stream.windows.enumerated() {
            let remainingTransfer = (1 - stream.share(until: index)) * transferSeconds
            let partArrival = max(due.seconds, arrival.seconds - remainingTransfer)
            window.withLock {
                window.post(PostedPush(seconds: partArrival, rank: rank, place: index, apply: apply))
                window.synchronize(endsBefore: &native.endsBefore)
            }
        }
        pendingPushes.append((stream, arrival))
        setDueTime(due)
    }

    func awaitPosted(atMost count: Int) throws(FabricError) {
        var due = dueTime()
        while let oldest = pendingPushes.first, pendingPushes.count > count || oldest.arrival.seconds <= due.seconds {
            due = due.delayed(until: oldest.arrival)
            try wait(until: due)
            applyArrivedPushes(at: due)
        }
        setDueTime(due)
    }

    /// Applies this rank's posted pushes that have arrived by `due`, unless another rank has already applied them.
    private func applyArrivedPushes(at due: DueTime) {
        while let oldest = pendingPushes.first, oldest.arrival.seconds <= due.seconds || areWaitsCancelled() {
            pendingPushes.removeFirst()
            for window in oldest.stream.windows {
                window.withLock { window.applyPostedPushes(until: max(due.seconds, oldest.arrival.seconds)) }
            }
        }
    }

    /// False, because any rank's thread may apply a posted push, concurrently with the rank that posted it.
    var appliesPostedInTurn: Bool { false }

    /// Calls `read` under the window's lock, after applying the posted pushes that have arrived by `due`.
    private func readWindow(_ window: WindowMemory, at due: DueTime, _ read: () -> Void) {
        window.withLock {
            window.applyPostedPushes(until: due.seconds)
            read()
            window.synchronize(endsBefore: &native.endsBefore)
        }
    }

    func push(_ window: WindowMemory, byteCount: Int, _ apply: () -> Bool) throws(FabricError) {
        var due = dueTime()
        if window.owner != rank {
            let arrival = reserve(at: due, from: rank, to: window.owner, bytes: byteCount)
            logQueueing(from: rank, to: window.owner, bytes: byteCount, arrival: arrival)
            due = try awaitArrival(from: rank, to: window.owner, at: due, expected: arrival)
        }
        let isUpdate = window.withLock {
            window.applyPostedPushes(until: due.seconds)
            let isUpdate = apply()
            window.synchronize(endsBefore: &native.endsBefore)
            if isUpdate { window.changedSeconds = max(window.changedSeconds, due.seconds) }
            return isUpdate
        }
        if isUpdate { native.wakeWaiters(of: window) }
        setDueTime(due)
    }

    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError) {
        var due = dueTime()
        if window.owner != rank {
            let outbound = reserve(at: due, from: rank, to: window.owner, bytes: byteCount)
            let inbound = reserve(at: due, from: window.owner, to: rank, bytes: byteCount)
            logQueueing(from: rank, to: window.owner, bytes: byteCount, arrival: outbound.delayed(until: inbound))
            due = try awaitArrival(from: rank, to: window.owner, at: due, expected: outbound)
            due = try awaitArrival(from: window.owner, at: due, expected: inbound)
        }
        native.exchange(window, with: own, byteCount: byteCount) {
            for window in [window, own] { window.applyPostedPushes(until: due.seconds) }
            apply()
            for window in [window, own] { window.changedSeconds = max(window.changedSeconds, due.seconds) }
        }
        setDueTime(due)
    }
}
