internal import DequeModule
internal import Platform
internal import SwitchModel
internal import Synchronization

/// The transport of the native clock. Messages go through mailboxes, windows are updated under their locks, and no
/// delay is added. A window is a vector that other ranks can read and update without help from its owner's program.
/// `endsBefore` is the step before which this rank stops. `synchronize` exchanges that stop request with a window.
@safe final class NativeTransport: Transport {
    let messages: NativeMessages
    private let context: RankContext
    private let rank: Int
    private let sleepers: RankSleepers
    private let signals: FailureSignals
    private let memoryNodes: [Int?]
    let log: ThreadLog?
    /// The memory in which `send` writes messages that do not fit into a slot, by peer and slot.
    private var sendBuffers: [Int: SendBuffer] = [:]

    /// Posted pushes that `awaitPosted` has not applied yet.
    private var pendingPushes: Deque<StreamPush> = []

    private final class SendBuffer {
        var bytes: PageBuffer<UInt8>
        init(bytes: consuming PageBuffer<UInt8>) { self.bytes = bytes }
    }

    init(fabric: Fabric, rank: Int) {
        messages = NativeMessages(fabric: fabric, rank: rank)
        context = RankContext(fabric: fabric, rank: rank)
        self.rank = rank
        sleepers = fabric.sleepers
        signals = fabric.failure.signals
        memoryNodes = fabric.memoryNodes
        log = fabric.threadLogs[rank]
    }

    deinit { messages.deallocate() }

    // MARK: Time

    var now: Double { messages.now }
    var endsBefore: UInt64 {
        get { messages.endsBefore }
        set { messages.endsBefore = newValue }
    }

    func endComputation(seconds: Double) {}
    func endComputation(seconds: Double, untilMessageFrom peer: Int) throws(FabricError) -> Bool {
        try !messages.hasArrived(from: peer)
    }
    func awaitSendPort() {}

    // MARK: Messages

    func post(_ bytes: UnsafeRawBufferPointer, to peer: Int) throws(FabricError) -> Communicator.Posted {
        try unsafe messages.post(bytes, to: peer)
    }

    func send(
        byteCount: Int, pricedAs pricedBytes: Int, to peer: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(FabricError) {
        let mailbox = unsafe messages.mailbox(for: peer)
        unsafe try mailbox.pointee.awaitFreeSlot()
        if unsafe mailbox.pointee.trySendInline(byteCount: byteCount, endsBefore: endsBefore, fill) { return }
        // The message is too long for its slot. The slot is free, so the peer has finished with the slot's buffer too.
        let slot = unsafe Int(mailbox.pointee.nextNumber % UInt64(MailboxSlots.count))
        let key = unsafe peer * MailboxSlots.count + slot
        let buffer: SendBuffer
        do {
            if let known = sendBuffers[key] {
                buffer = known
            } else {
                buffer = try SendBuffer(bytes: PageBuffer(count: 0))
                sendBuffers[key] = buffer
            }
            if buffer.bytes.count < byteCount {
                try buffer.bytes.resize(to: byteCount)
                if let node = memoryNodes[peer] { buffer.bytes.bind(0..<byteCount, toNode: node) }
            }
        } catch { throw .rankFailed(rank: rank, reason: "\(error)") }
        let bytes = unsafe UnsafeMutableRawBufferPointer(start: buffer.bytes.pointer, count: byteCount)
        unsafe fill(bytes)
        unsafe mailbox.pointee.sendAddress(UnsafeRawBufferPointer(bytes), endsBefore: endsBefore)
    }

    func complete(_ posted: Communicator.Posted) throws(FabricError) { try messages.complete(posted) }
    func completeAll() throws(FabricError) { try messages.completeAll() }
    func awaitReaders() { messages.awaitReaders() }
    func peek(from peer: Int) throws(FabricError) -> UnsafeRawBufferPointer { try unsafe messages.peek(from: peer) }
    func finish(from peer: Int, releasing: Bool) {
        unsafe messages.mailbox(for: peer).pointee.finish(releasing: releasing)
    }
    func release(from peer: Int) { unsafe messages.mailbox(for: peer).pointee.release() }
    func hasArrived(from peer: Int) throws(FabricError) -> Bool { try messages.hasArrived(from: peer) }
    func firstToArrive(of peers: [Int]) throws(FabricError) -> Int { try messages.firstToArrive(of: peers) }

    // MARK: All ranks

    func barrier() throws(FabricError) { try messages.barrier() }

    func pause() throws(FabricError) { try context.pause() }

    // MARK: Windows

    /// Runs `body` under the window's lock. The activity log records the wait for the lock, and `body` as a transfer.
    @inline(__always) private func withLock<Result>(of window: WindowMemory, _ body: () -> Result) -> Result {
        log?.enter(.waiting)
        defer { log?.enter(.computing) }
        return window.withLock(for: rank) {
            log?.enter(.transfer)
            return body()
        }
    }

    // The next two functions are the fast path of a pull and a push. They make as few calls as possible, because an
    // update takes only tens of nanoseconds.

    /// Calls `read` with the vector under the window's lock, and returns the version that it has read.
    func pull(_ window: WindowMemory, _ read: (Vector) -> Void) -> UInt64 {
        withLock(of: window) {
            read(window.vector)
            window.synchronize(endsBefore: &messages.endsBefore)
            return window.version
        }
    }

    /// The locked update. Under the window's lock, calls `apply` with the vector and t, the number of earlier updates.
    /// If `apply` returns true, the version advances and waiting ranks are woken.
    @inline(__always) func push(
        _ window: WindowMemory, _ apply: (Vector, UInt64) -> Bool
    ) -> (t: UInt64, isUpdate: Bool) {
        let result = withLock(of: window) {
            let t = window.version
            let isUpdate = apply(window.vector, t)
            if isUpdate { window.advanceVersion(updatedBy: rank) }
            window.synchronize(endsBefore: &messages.endsBefore)
            return (t: t, isUpdate: isUpdate)
        }
        if result.isUpdate { wakeWaiters(of: window) }
        return result
    }

    func pull(
        _ window: WindowMemory, byteCount: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?,
        _ read: () -> Void
    ) throws(FabricError) {
        while true {
            let holds = withLock(of: window) {
                if let condition, !condition(window.state) { return false }
                read()
                window.synchronize(endsBefore: &endsBefore)
                return true
            }
            guard let condition, !holds else { return }
            try wait(for: condition, of: window)
        }
    }

    /// Waits until the condition holds. It may be false again when this returns. Other ranks can pause without this
    /// rank while it waits.
    func wait(for condition: (WindowState) -> Bool, of window: WindowMemory) throws(FabricError) {
        // Relaxed: the check below takes the window's lock, so every later update sees this waiter.
        window.waiters.value.add(1, ordering: .relaxed)
        context.gate.beginWait()
        var isDeadlocked = false
        // The counts of updates and of ended ranks ("leavers") at the last check. While they stay the same, the lock
        // need not be taken again. Nil if a rank was just ending during that check.
        var checked: (changes: UInt64, leavers: Int)?
        sleepers.wait(rank, for: .anything) { [signals] in
            if signals.isOver { return true }
            // Relaxed: the lock orders the window's data, and the sleeper's fence orders this load.
            let current = (changes: window.changes.value.load(ordering: .relaxed), leavers: signals.leaverCount)
            if let checked, checked == current { return false }
            // Read this before checking the condition, so that the check sees the final update of the last rank to
            // leave.
            isDeadlocked = signals.isAlone(rank, of: context.count)
            let (holds, leavers) = window.withLock { (condition(window.state), window.knownLeavers) }
            // If a rank has left during this check, the condition must be checked again.
            let sawAllLeavers = leavers == current.leavers
            let missedLastLeaver = !isDeadlocked && leavers + 1 >= context.count
            checked = sawAllLeavers && !missedLastLeaver ? current : nil
            if holds { isDeadlocked = false }
            return holds || isDeadlocked
        }
        context.gate.endWait { [signals] in signals.isOver }
        window.waiters.value.subtract(1, ordering: .relaxed)
        try context.check()
        if isDeadlocked { throw .deadlock(waiting: [], for: [], inBarrier: [], atWindow: [rank]) }
    }

    func push(_ window: WindowMemory, byteCount: Int, _ apply: () -> Bool) {
        let isUpdate = withLock(of: window) {
            let isUpdate = apply()
            window.synchronize(endsBefore: &messages.endsBefore)
            return isUpdate
        }
        if isUpdate { wakeWaiters(of: window) }
    }

    func beginPull(_ stream: WindowStream, _ read: (_ place: Int) -> Void) throws(FabricError) {
        for (index, window) in stream.windows.enumerated() {
            try pull(window, byteCount: 0, beforePorts: false, when: nil) { read(index) }
        }
    }

    func awaitPulled() {}

    func post(_ stream: WindowStream, _ apply: @escaping (_ place: Int, _ seconds: Double) -> Void) {
        pendingPushes.append(StreamPush(stream: stream, apply: apply))
    }

    func awaitPosted(atMost count: Int) {
        while pendingPushes.count > count {
            let oldest = pendingPushes.removeFirst()
            for (index, window) in oldest.stream.windows.enumerated() {
                push(window, byteCount: 0) {
                    oldest.apply(index, now)
                    return true
                }
            }
        }
    }

    @inline(__always) func wakeWaiters(of window: WindowMemory) {
        // Relaxed: a waiter increments this count before it takes the lock. So it either has seen the update or is
        // counted here.
        guard window.waiters.value.load(ordering: .relaxed) > 0 else { return }
        // Relaxed: ordered by the fence in `wakeAll`.
        window.changes.value.wrappingAdd(1, ordering: .relaxed)
        sleepers.wakeAll()
    }

    func exchange(_ window: WindowMemory, with own: WindowMemory, byteCount: Int, _ apply: () -> Void) {
        // Locks the windows in the order of their owners, to avoid a deadlock.
        let (first, second) = own.owner < window.owner ? (own, window) : (window, own)
        log?.enter(.waiting)
        defer { log?.enter(.computing) }
        first.withLock {
            second.withLock {
                log?.enter(.transfer)
                apply()
                // `own` comes twice, so that both windows learn the smallest `endsBefore`.
                for each in [own, window, own] { each.synchronize(endsBefore: &endsBefore) }
            }
        }
        wakeWaiters(of: window)
        wakeWaiters(of: own)
    }
}
