// Runs a hosted algorithm, such as one written in Python, across processes. Each of its background tasks has a thread
// of its own.

internal import Glibc
internal import Platform

/// The `RankLink` for a process with one rank. The rank's program has one such link, and so does each of its tasks.
package final class ProcessRank: RankLink, @unchecked Sendable {
    // Sendable: only a task's own thread uses the task's link, until that thread sets `hasEnded`.

    package let communicator: Communicator
    /// A number of the caller's choice that is attached to every message that this rank sends.
    package var stamp = 0
    /// The latest stamp received from each peer.
    package private(set) var stamps: [Int: Int] = [:]
    private let transport: ProcessTransport
    private let origin: Double
    private var tasks: [Int: (link: ProcessRank, thread: WorkerTeam)] = [:]
    private var idleThreads: [WorkerTeam] = []
    private var taskCount = 0
    /// For a task's link: the closure that its thread has yet to run.
    private var body: (() throws -> Void)?
    private let hasEnded = Locked(false)

    /// Nil unless the fabric spans processes and allows tasks. `now` counts from the communicator's time `origin`.
    package init?(_ communicator: Communicator, origin: Double) {
        guard let transport = communicator.processes, transport.processState.hasTasks else { return nil }
        self.communicator = communicator
        self.transport = transport
        self.origin = origin
    }

    package var now: Double { communicator.now - origin }

    package func pass(seconds: Double) {
        let end = now + seconds
        while case let remaining = end - now, remaining > 0, !communicator.signals.isOver {
            // Sleeps for at most 50 ms at a time, to notice the end of the run.
            let microseconds = 1e6 * min(remaining, 0.05)
            usleep(UInt32(microseconds))
        }
    }

    // MARK: Messages

    /// Without `content`, sends `byteCount` zeros. `passage` has no effect across processes.
    package func send(_ content: [UInt8]?, byteCount: Int, to peer: Int, _ passage: Faults.Passage) throws(FabricError)
    {
        try communicator.check(peer)
        try transport.followPause()
        communicator.count(&communicator.traffic.sent, byteCount)
        let content = content ?? Array(repeating: 0, count: byteCount)
        try transport.send(.messages, to: peer, stamp: stamp, byteCount: content.count) { message in
            message.header.countedBytes = UInt64(byteCount)
            unsafe content.withUnsafeBytes(message.payload.copyMemory)
        }
        transport.driver.delegateTransfers()
    }

    package func receive(from peers: [Int], until deadline: Double?) throws(FabricError) -> (
        sender: Int, content: [UInt8]
    )? {
        for peer in peers { try communicator.check(peer) }
        guard let message = try transport.receive(.messages, from: peers, until: deadline.map { $0 + origin }) else {
            return nil
        }
        communicator.count(&communicator.traffic.received, Int(message.header.countedBytes))
        stamps[Int(message.header.from)] = Int(message.header.stamp)
        return (Int(message.header.from), message.bytes)
    }

    /// Only runs `body` and returns 0, because no modelled clock charges for messages across processes.
    package func exchange(sizeFactor factor: Double, _ body: () throws -> Void) rethrows -> Int {
        try body()
        return 0
    }

    package func senders(during body: () throws -> Void) rethrows -> [Int] {
        try body()
        return []
    }

    /// All-gather: returns the `value` of every rank. These messages do not count as traffic.
    package func share(_ value: Int) throws(FabricError) -> [Int] { try transport.allGather(value) }

    /// Sends a note: a number for bookkeeping, which does not count as traffic. This cannot fail, because hosted
    /// algorithms have no flow control.
    package func send(note: Int, to peer: Int) { try? transport.send(.notes, to: peer, stamp: note) }

    /// Makes this rank pass the notes that it has received from `peer` to `body`, just before each pause.
    package func readNotes(of peer: Int, _ body: @escaping (Int) -> Void) {
        transport.beforePause = { [unowned transport] in
            while let note = transport.takeNote(from: peer) { body(note) }
        }
    }

    // MARK: Tasks

    /// Starts a background task. Calls `prepare` at once, and runs the closure that it returns on another thread.
    /// Returns the number of the task, counted from 1.
    package func start(_ prepare: (_ number: Int, ProcessRank) -> () throws -> Void) throws -> Int {
        for (number, task) in tasks where task.link.hasEnded.withLock({ $0 }) { join(number) }
        taskCount += 1
        let taskCommunicator = Communicator(fabric: communicator.fabric, rank: communicator.rank, lane: taskCount)
        let link = ProcessRank(taskCommunicator, origin: origin)!
        let thread = try idleThreads.popLast() ?? WorkerTeam(placement: .unpinned(workers: 1))
        taskCommunicator.end(before: communicator.endsBefore)
        link.body = prepare(taskCount, link)
        tasks[taskCount] = (link, thread)
        thread.start { _ in
            do { try link.body.take()?() } catch { link.communicator.withdraw(because: error) }
            link.hasEnded.withLock { $0 = true }
        }
        return taskCount
    }

    /// Waits until a task has ended, and adds its traffic to this rank's.
    private func join(_ number: Int) {
        guard let (link, thread) = tasks.removeValue(forKey: number) else { return }
        _ = thread.awaitEnd()
        idleThreads.append(thread)
        communicator.traffic.add(link.communicator.traffic)
        communicator.end(before: link.communicator.endsBefore)
    }

    package func awaitTask(_ number: Int) throws(FabricError) {
        join(number)
        try transport.context.check()
    }

    package func finish() {
        let isStopping = communicator.endsBefore != .max
        // Cancels the remaining tasks, because a peer that stops may end without starting its part of them.
        if isStopping && !tasks.isEmpty { communicator.withdraw(because: FabricError.cancelled) }
        tasks.keys.forEach(join)
    }
}
