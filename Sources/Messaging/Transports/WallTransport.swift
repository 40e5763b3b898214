internal import DequeModule
internal import Platform
internal import SwitchModel

/// Sends messages like the native transport, but holds each back until it has arrived on the wall clock.
final class WallTransport: Transport {
    private let native: NativeTransport
    private let context: RankContext
    private let rank: Int
    private let wall: WallClock
    /// The book of `wall`. Reaching it through `wall` would count a reference, which all ranks would write at the same time.
    private let ports: ReservationBook
    /// When this rank's last call should have ended, and the thread's processor time when that call returned.
    private var dueSeconds = 0.0
    private var leftSeconds = 0.0
    /// The due time at which the current computation began.
    private var computationDue = 0.0
    private var barriers = 0
    private(set) var largestLatenessSeconds = 0.0
    /// The owners of windows that this rank pulls and has not yet waited for.
    private var pulling: [Int] = []
    /// Posted pushes that this rank has not yet seen arrive, in the order of their arrival.
    private var posted: Deque<(stream: WindowStream, seconds: Double)> = []

    init(fabric: Fabric, rank: Int, wall: WallClock) {
        native = NativeTransport(fabric: fabric, rank: rank)
        context = RankContext(fabric: fabric, rank: rank)
        self.rank = rank
        self.wall = wall
        ports = wall.ports
    }

    var now: Double { wall.seconds }
    var endsBefore: UInt64 {
        get { native.endsBefore }
        set { native.endsBefore = newValue }
    }

    // MARK: The rank's due time

    func begin() {
        WallClock.sharpenTimer()
        leave(at: wall.seconds)
    }

    /// The rank's due time: when its last call should have ended, plus what its thread has computed since.
    ///
    /// Computation is measured in processor time, so that ranks on the same processor do not pay for each other.
    private func enter() -> Double { dueSeconds + (threadSeconds() - leftSeconds) }

    /// Leaves a call that should end at `due`. If it ends later, the next wait is shorter by the delay.
    private func leave(at due: Double) {
        dueSeconds = due
        leftSeconds = threadSeconds()
    }

    private func wait(until due: Double) throws(FabricError) {
        let late = wall.wait(until: due, context.sleepers.spinning(of: rank), or: endsWaits) { nanoseconds in
            context.sleepers.sleep(rank, nanoseconds: nanoseconds, unless: endsWaits)
        }
        if let late { largestLatenessSeconds = max(largestLatenessSeconds, late) }
        try context.check()
    }

    /// Whether waiting for the clock is over, because the run has ended or is about to.
    private func endsWaits() -> Bool { context.signals.isOver || context.signals.endsWallWaits }

    /// Whether an event at `time` has already happened for a rank whose due time is `due`.
    private func hasCome(_ time: Double, due: Double) -> Bool { time <= max(due, wall.seconds) }

    // Once waits have been ended, the next two functions no longer use the reservation book. A
    // sender that skips the book has seen the flag before it sends, so the receiver of its message sees the flag too and does not look the message
    // up.

    /// Reserves the ports for a message. Returns when it arrives, as far as is known.
    private func reserve(at due: Double, from sender: Int, to receiver: Int, bytes: Int) -> Double {
        if context.signals.endsWallWaits { return due }
        return ports.reserve(at: due, from: sender, to: receiver, bytes: bytes)
    }

    /// When the oldest message from `peer` arrives, as far as is known.
    private func arrival(from peer: Int) -> Double {
        context.signals.endsWallWaits ? -.infinity : ports.arrival(from: peer, to: rank)
    }

    var modelledSeconds: Double { enter() }

    func beginComputation() { computationDue = enter() }

    func endComputation(seconds: Double) throws(FabricError) {
        let due = computationDue + seconds
        try wait(until: due)
        leave(at: due)
    }

    func endComputation(seconds: Double, untilMessageFrom peer: Int) throws(FabricError) -> Bool {
        let due = computationDue + seconds
        while !native.messages.isThere(from: peer) {
            let left = due - wall.seconds
            // The rank waits for the last 100 microseconds as it does after any other computation.
            if left <= 1e-4 || endsWaits() {
                try wait(until: due)
                leave(at: due)
                return true
            }
            context.sleepers.sleep(rank, nanoseconds: Int64(min(left - 1e-4, 1e6) * 1e9), for: .anything) {
                endsWaits() || native.messages.isThere(from: peer)
            }
        }
        let arrival = arrival(from: peer)
        let end = min(due, max(computationDue, arrival))
        try wait(until: end)
        leave(at: end)
        return arrival >= due
    }

    func unpriced(_ body: () -> Void) {
        let due = enter()
        body()
        leave(at: due)
    }

    func awaitSendPort() throws(FabricError) {
        var due = enter()
        while true {
            let free = ports.sendPortFree(of: rank)
            if free <= due { break }
            due = free
            try wait(until: due)
        }
        leave(at: due)
    }

    // MARK: Messages

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        let due = enter()
        _ = reserve(at: due, from: rank, to: peer, bytes: bytes.count)
        let posted = try unsafe native.post(bytes, to: peer)
        leave(at: due)
        return posted
    }

    func send(
        byteCount: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        let due = enter()
        _ = reserve(at: due, from: rank, to: peer, bytes: byteCount)
        try unsafe native.send(byteCount: byteCount, to: peer, fill)
        leave(at: due)
    }

    func complete(_ posted: Communicator.Posted) throws(FabricError) {
        let due = enter()
        try native.complete(posted)
        leave(at: due)
    }

    func completeAll() throws(FabricError) {
        let due = enter()
        try native.completeAll()
        leave(at: due)
    }

    func awaitReaders() { native.awaitReaders() }

    /// Returns the message while it is in flight, because reading it takes no modelled time.
    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer {
        dueSeconds = enter()
        return try unsafe native.peek(from: peer)
    }

    func finish(from peer: Int, releasing: Bool) throws(FabricError) {
        native.finish(from: peer, releasing: releasing)
        leave(at: try arrive(from: peer, at: dueSeconds, arrival(from: peer)))
    }

    /// Waits until the oldest message between the two ranks is accepted, and returns the time of acceptance. `arrival`
    /// is the latest estimate of its arrival time.
    private func arrive(
        from sender: Int, to receiver: Int? = nil, at due: Double, _ arrival: Double
    ) throws(FabricError) -> Double {
        var (due, arrival) = (due, arrival)
        while true {
            due = max(due, arrival)
            try wait(until: due)
            if context.signals.endsWallWaits { return due }
            arrival = ports.settle(from: sender, to: receiver ?? rank, at: due)
            if arrival <= due { return due }
        }
    }

    func release(from peer: Int) { native.release(from: peer) }

    func hasArrived(from peer: Int) throws(FabricError) -> Bool {
        guard try native.hasArrived(from: peer) else { return false }
        return hasCome(arrival(from: peer), due: enter())
    }

    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int {
        let due = enter()
        while true {
            var first: (peer: Int, arrival: Double)?
            for peer in peers where native.messages.isThere(from: peer) {
                let arrival = self.arrival(from: peer)
                if first.map({ arrival < $0.arrival }) ?? true { first = (peer, arrival) }
            }
            if let first {
                if hasCome(first.arrival, due: due) {
                    leave(at: due)
                    return first.peer
                }
                // A message that is posted meanwhile may arrive earlier, and wakes this rank.
                let nanoseconds = Int64(min(first.arrival - wall.seconds, 1e6) * 1e9)
                if nanoseconds > 0 {
                    let known = peers.filter { native.messages.isThere(from: $0) }.count
                    context.sleepers.sleep(rank, nanoseconds: nanoseconds, for: .anything) {
                        endsWaits()
                            || peers.filter { native.messages.isThere(from: $0) }.count > known
                    }
                }
                try context.check()
            } else {
                _ = try native.firstToArrive(of: peers)
            }
        }
    }

    // MARK: All ranks

    func barrier() throws(FabricError) { _ = try meet(at: enter(), extraSeconds: 0) }

    func beginTogether() throws(FabricError) -> Double {
        // The extra seconds are enough to wake all ranks, so that none begins late.
        let begin = try meet(at: max(enter(), wall.seconds), extraSeconds: 1e-4 + 5e-5 * Double(context.count))
        largestLatenessSeconds = 0
        return begin
    }

    private func meet(at due: Double, extraSeconds: Double) throws(FabricError) -> Double {
        wall.announce(dueSeconds: due, barrier: barriers, rank: rank)
        try native.barrier()
        let latest = wall.latestDueSeconds(barrier: barriers) + extraSeconds
        try wait(until: latest)
        leave(at: latest)
        barriers += 1
        return latest
    }

    func pause() throws(FabricError) {
        let due = enter()
        noteArrivals(at: due)
        try context.pause()
        leave(at: due)
    }

    // MARK: Windows

    /// Logs a wait for the ports until the start of a message that arrives at `arrival`, and then its transfer.
    private func queue(from sender: Int, to receiver: Int, bytes: Int, arrival: Double) {
        guard let log = native.log else { return }
        let message = wall.cost.between(sender, receiver).messageSeconds(megabytes: Double(bytes) / 1e6)
        log.queue(seconds: endsWaits() ? 0 : arrival - message - wall.seconds)
    }

    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: () -> Void
    ) throws(FabricError) {
        var due = enter()
        while true {
            if let condition { due = try hold(condition, of: window, from: due) }
            let isOwn = window.owner == rank
            let arrival = isOwn ? due : reserve(at: due, from: window.owner, to: rank, bytes: byteCount)
            let message = wall.cost.between(window.owner, rank).messageSeconds(megabytes: Double(byteCount) / 1e6)
            let start = isOwn || beforePorts ? due : max(due, arrival - message)
            queue(from: window.owner, to: rank, bytes: byteCount, arrival: arrival)
            if !isOwn { try wait(until: start) }
            var holds = true
            self.read(window, at: start) {
                // Other ranks may have changed the window while this one waited for the ports.
                holds = condition.map { $0(window.state) } ?? true
                if holds { read() }
            }
            if !isOwn { due = try arrive(from: window.owner, at: due, arrival) }
            if holds { return leave(at: due) }
        }
    }

    /// Waits until the condition holds. Returns the time at which it became true, or `due` if that is later.
    private func hold(
        _ condition: (WindowState) -> Bool, of window: WindowMemory, from due: Double
    ) throws(FabricError) -> Double {
        var hasWaited = false
        while true {
            if let changed = window.withLock({ condition(window.state) ? window.changedSeconds : nil }) {
                // The condition may hold because another rank has ended, and the window does not know when that was.
                let isByEnd = hasWaited && (0..<context.count).contains(where: context.signals.hasLeft)
                return max(due, changed, isByEnd ? wall.seconds : 0)
            }
            try native.wait(for: condition, of: window)
            hasWaited = true
        }
    }

    func beginPull(_ stream: WindowStream, _ read: (_ place: Int) -> Void) throws(FabricError) {
        let due = enter()
        if stream.owner == rank {
            for (place, window) in stream.windows.enumerated() { self.read(window, at: due) { read(place) } }
            return leave(at: due)
        }
        let (link, megabytes) = (wall.cost.between(stream.owner, rank), Double(stream.byteCount) / 1e6)
        let arrival = reserve(at: due, from: stream.owner, to: rank, bytes: stream.byteCount)
        let start = max(due, arrival - link.messageSeconds(megabytes: megabytes))
        queue(from: stream.owner, to: rank, bytes: stream.byteCount, arrival: arrival)
        try wait(until: start)
        for (place, window) in stream.windows.enumerated() { self.read(window, at: start) { read(place) } }
        pulling.append(stream.owner)
        leave(at: start + wall.cost.sendSeconds(from: stream.owner, to: rank, megabytes: megabytes))
    }

    func awaitPulled() throws(FabricError) {
        var due = enter()
        for owner in pulling { due = try arrive(from: owner, at: due, arrival(from: owner)) }
        pulling.removeAll(keepingCapacity: true)
        leave(at: due)
    }

    func post(
        _ stream: WindowStream, _ apply: @escaping (_ place: Int, _ seconds: Double) -> Void
    ) throws(FabricError) {
        let due = enter()
        var arrival = due
        if stream.owner != rank {
            arrival = reserve(at: due, from: rank, to: stream.owner, bytes: stream.byteCount)
            // No rank asks for this message again when it arrives, so it is accepted in advance.
            if !context.signals.endsWallWaits {
                arrival = ports.settle(from: rank, to: stream.owner, at: arrival)
            }
        }
        let transfer = wall.cost.between(rank, stream.owner).transferSeconds(megabytes: Double(stream.byteCount) / 1e6)
        for (place, window) in stream.windows.enumerated() {
            let rest = (1 - stream.share(until: place)) * transfer
            window.withLock {
                window.post(
                    PostedPush(seconds: max(due, arrival - rest), rank: rank, apply: { apply(place, $0) }))
                window.merge(&native.endsBefore)
            }
        }
        posted.append((stream, arrival))
        leave(at: due)
    }

    func awaitPosted(atMost count: Int) throws(FabricError) {
        var due = enter()
        while let first = posted.first, posted.count > count || first.seconds <= due {
            due = max(due, first.seconds)
            try wait(until: due)
            noteArrivals(at: due)
        }
        leave(at: due)
    }

    /// Merges this rank's posted pushes that have arrived by `due`, unless other ranks have already merged them.
    private func noteArrivals(at due: Double) {
        while let first = posted.first, first.seconds <= due || endsWaits() {
            posted.removeFirst()
            for window in first.stream.windows {
                window.withLock { window.merge(postedUntil: max(due, first.seconds)) }
            }
        }
    }

    var appliesPostedInTurn: Bool { false }

    private func read(_ window: WindowMemory, at due: Double, _ read: () -> Void) {
        window.withLock {
            window.merge(postedUntil: due)
            read()
            window.merge(&native.endsBefore)
        }
    }

    func push(_ window: WindowMemory, byteCount: Int, _ apply: () -> Bool) throws(FabricError) {
        var due = enter()
        if window.owner != rank {
            let arrival = reserve(at: due, from: rank, to: window.owner, bytes: byteCount)
            queue(from: rank, to: window.owner, bytes: byteCount, arrival: arrival)
            due = try arrive(from: rank, to: window.owner, at: due, arrival)
        }
        let isUpdate = window.withLock {
            window.merge(postedUntil: due)
            let isUpdate = apply()
            window.merge(&native.endsBefore)
            if isUpdate { window.changedSeconds = max(window.changedSeconds, due) }
            return isUpdate
        }
        if isUpdate { native.wakeWaiters(of: window) }
        leave(at: due)
    }

    func exchange(
        _ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void
    ) throws(FabricError) {
        var due = enter()
        if window.owner != rank {
            let there = reserve(at: due, from: rank, to: window.owner, bytes: byteCount)
            let back = reserve(at: due, from: window.owner, to: rank, bytes: byteCount)
            queue(from: rank, to: window.owner, bytes: byteCount, arrival: max(there, back))
            due = max(
                try arrive(from: rank, to: window.owner, at: due, there), try arrive(from: window.owner, at: due, back))
        }
        native.exchange(window, with: own, byteCount: byteCount) {
            apply()
            for window in [window, own] { window.changedSeconds = max(window.changedSeconds, due) }
        }
        leave(at: due)
    }
}
