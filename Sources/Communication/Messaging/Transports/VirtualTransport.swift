internal import DequeModule
internal import Platform
internal import SwitchModel

/// The transport of one rank on the virtual clock, or of one of its lanes, which run its background tasks.
/// `endsBefore` is the step before which this rank stops. `synchronize` exchanges that stop request with a window.
final class VirtualTransport: Transport {
    private let context: RankContext
    /// The scheduler knows rank r of this lane by the number `laneOffset` + r. The offset is 0 for the main programs.
    let laneOffset: Int
    /// The number by which the scheduler knows this rank. It includes `laneOffset`.
    let rank: Int
    let scheduler: VirtualScheduler
    /// The senders of the messages that were received; nil if they are not recorded.
    var recordedSenders: [Int]?
    /// The time at which all of this rank's pending pulls will have arrived.
    private var lastPullArrival = 0.0
    /// The arrival times of this rank's posted pushes. They are in order, because the pushes take turns at the rank's
    /// send port.
    private var pushArrivals: Deque<Double> = []

    init(fabric: Fabric, rank: Int, lane: Int = 0, scheduler: VirtualScheduler) {
        context = RankContext(fabric: fabric, rank: rank)
        laneOffset = lane * fabric.count
        self.rank = laneOffset + rank
        self.scheduler = scheduler
    }

    var now: Double { scheduler.seconds(of: rank) }
    var endsBefore: UInt64 {
        get { scheduler.endsBefore(of: rank) }
        set { scheduler.setEnd(of: rank, before: newValue) }
    }

    func endComputation(seconds: Double) throws(FabricError) { try advance(to: now + seconds) }
    func endComputation(seconds: Double, untilMessageFrom peer: Int) throws(FabricError) -> Bool {
        let isComplete = scheduler.advance(rank, to: now + seconds, untilMessageFrom: laneOffset + peer)
        try context.check()
        return isComplete
    }
    func awaitSendPort() throws(FabricError) {
        try advance(to: max(now, scheduler.ports.sendPortFree(of: rank - laneOffset)))
    }

    private func advance(to time: Double) throws(FabricError) {
        scheduler.advance(rank, to: time)
        try context.check()
    }

    // MARK: Messages

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) -> Communicator.Posted {
        unsafe scheduler.send(byteCount: bytes.count, from: rank, to: laneOffset + peer) {
            unsafe $0.copyMemory(from: bytes)
        }
        return .copied(to: peer)
    }

    func send(byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void)
    {
        unsafe scheduler.send(byteCount: byteCount, pricedAs: pricedBytes, from: rank, to: laneOffset + peer, fill)
    }

    // Messages are copied, so no peer reads this rank's memory.
    func complete(_ posted: Communicator.Posted) {}
    func completeAll() {}
    func release(from peer: Int) {}
    func awaitReaders() {}

    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        let sender = laneOffset + peer
        guard let message = unsafe scheduler.receive(rank, from: sender) else { throw context.failure.forPeers }
        recordedSenders?.append(peer)
        return unsafe UnsafeRawBufferPointer(message.bytes)
    }

    func finish(from peer: Int, releasing: Bool) { scheduler.finish(rank, from: laneOffset + peer) }

    func hasArrived(from peer: Int) throws(FabricError) -> Bool {
        if scheduler.hasArrived(rank, from: laneOffset + peer) { return true }
        if scheduler.isLost(laneOffset + peer, to: rank) { throw context.lost(peer) }
        return false
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        let lanePeers = laneOffset == 0 ? peers : peers.map { laneOffset + $0 }
        guard let peer = scheduler.firstToArrive(rank, of: lanePeers) else { throw context.failure.forPeers }
        return peer - laneOffset
    }

    // MARK: All ranks

    func barrier() throws(FabricError) {
        scheduler.barrier(rank)
        try context.check()
    }

    /// The other ranks stop where they are at this instant, because only one runs at a time.
    func pause() throws(FabricError) { try context.pause() }

    // MARK: Windows

    /// Logs a wait for the ports until `start`, and then a transfer.
    func logQueueing(until start: Double) { scheduler.recorder?.queue(rank, at: now, until: start) }

    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: () -> Void
    ) throws(FabricError) {
        while true {
            while let condition, !condition(window.state) {
                scheduler.wait(rank, for: condition, of: window)
                try context.check()
            }
            let reservation =
                window.owner == rank
                ? Switch.Reservation(start: now, end: now)
                : scheduler.reserve(byteCount: byteCount, from: window.owner, to: rank, at: now)
            logQueueing(until: reservation.start)
            if !beforePorts { try advance(to: reservation.start) }
            // Other ranks may have changed the window while this one waited for the ports.
            let holds = condition.map { $0(window.state) } ?? true
            if holds { read() }
            window.synchronize(endsBefore: &endsBefore)
            try advance(to: reservation.end)
            if holds { return }
        }
    }

    func push(_ window: WindowMemory, byteCount: Int, _ apply: () -> Bool) throws(FabricError) {
        if window.owner != rank {
            let reservation = scheduler.reserve(byteCount: byteCount, from: rank, to: window.owner, at: now)
            logQueueing(until: reservation.start)
            try advance(to: reservation.end)
        }
        let isUpdate = apply()
        window.synchronize(endsBefore: &endsBefore)
        if isUpdate { scheduler.announceChange(of: window, by: rank) }
    }

    func beginPull(_ stream: WindowStream, _ read: (_ place: Int) -> Void) throws(FabricError) {
        var reservation = Switch.Reservation(start: now, end: now)
        var portFreeTime = now
        if stream.owner != rank {
            reservation = scheduler.reserve(byteCount: stream.byteCount, from: stream.owner, to: rank, at: now)
            portFreeTime = scheduler.ports.sendPortFree(of: stream.owner)
        }
        logQueueing(until: reservation.start)
        try advance(to: reservation.start)
        for (place, window) in stream.windows.enumerated() {
            read(place)
            window.synchronize(endsBefore: &endsBefore)
        }
        lastPullArrival = max(lastPullArrival, reservation.end)
        try advance(to: portFreeTime)
    }

    func awaitPulled() throws(FabricError) { try advance(to: max(now, lastPullArrival)) }

    func post(_ stream: WindowStream, _ apply: @escaping (_ place: Int, _ seconds: Double) -> Void) {
        let isOwn = stream.owner == rank
        let end =
            isOwn ? now : scheduler.reserve(byteCount: stream.byteCount, from: rank, to: stream.owner, at: now).end
        let link = scheduler.ports.cost.between(rank, stream.owner)
        let transferSeconds = isOwn ? 0 : link.transferSeconds(megabytes: Double(stream.byteCount) / 1e6)
        pushArrivals.append(end)
        let endsBeforeWhenPosted = endsBefore
        for (place, window) in stream.windows.enumerated() {
            // A window's part is complete before `end`, by the time that the rest of the message takes to transfer.
            let isLast = place == stream.windows.count - 1
            let seconds = isLast ? end : end - (1 - stream.share(until: place)) * transferSeconds
            scheduler.perform(at: max(seconds, now), for: rank) {
                var carriedEndsBefore = endsBeforeWhenPosted
                window.synchronize(endsBefore: &carriedEndsBefore)
                apply(place, seconds)
            }
        }
    }

    func awaitPosted(atMost count: Int) throws(FabricError) {
        while let next = pushArrivals.first, pushArrivals.count > count || next <= now {
            pushArrivals.removeFirst()
            try advance(to: max(now, next))
        }
    }

    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError) {
        if window.owner != rank {
            let outbound = scheduler.reserve(byteCount: byteCount, from: rank, to: window.owner, at: now)
            let inbound = scheduler.reserve(byteCount: byteCount, from: window.owner, to: rank, at: now)
            logQueueing(until: max(outbound.start, inbound.start))
            try advance(to: max(outbound.end, inbound.end))
        }
        apply()
        // `own` comes twice, so that both windows learn the smallest `endsBefore`.
        for each in [own, window, own] { each.synchronize(endsBefore: &endsBefore) }
        scheduler.announceChange(of: window, by: rank)
        scheduler.announceChange(of: own, by: rank)
    }
}
