// Runs a program that is not known in advance, and its tasks, across processes. Each task has a thread of its own.

internal import Glibc
internal import Platform

/// The program of the only rank of this process, or one of its tasks.
package final class ProcessRank: RankLink, @unchecked Sendable {
    // Sendable: a task's link belongs to the task's thread until that has set `hasEnded`.

    package let communicator: Communicator
    /// A number that travels with each message, and the latest one of each peer.
    package var stamp = 0
    package private(set) var stamps: [Int: Int] = [:]
    private let transport: ProcessTransport
    private let origin: Double
    private var tasks: [Int: (link: ProcessRank, thread: WorkerTeam)] = [:]
    private var idleThreads: [WorkerTeam] = []
    private var started = 0
    private var body: (() throws -> Void)?
    private let hasEnded = Locked(false)

    /// Nil unless the fabric spans processes and has lanes. `now` counts from the communicator's time `origin`.
    package init?(_ communicator: Communicator, origin: Double) {
        guard let transport = communicator.processes, transport.processState.hasTasks else { return nil }
        self.communicator = communicator
        self.transport = transport
        self.origin = origin
    }

    package var now: Double { communicator.now - origin }

    package func pass(seconds: Double) {
        let end = now + seconds
        while case let left = end - now, left > 0, !communicator.signals.isOver {
            usleep(UInt32(1e6 * min(left, 0.05)))
        }
    }

    // MARK: Messages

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

    package func exchange(sizeFactor factor: Double, _ body: () throws -> Void) rethrows -> Int {
        try body()
        return 0
    }

    package func senders(during body: () throws -> Void) rethrows -> [Int] {
        try body()
        return []
    }

    /// The values of all ranks. Like notes, they do not count as traffic.
    package func share(_ value: Int) throws(FabricError) -> [Int] { try transport.allGather(value) }

    /// This cannot fail, because no sender waits for credit here.
    package func send(note: Int, to peer: Int) { try? transport.send(.notes, to: peer, stamp: note) }

    /// Lets `body` see the notes of `peer`, each before the pause that `peer` begins next.
    package func readNotes(of peer: Int, _ body: @escaping (Int) -> Void) {
        transport.beforePause = { [unowned transport] in
            while let note = transport.takeNote(from: peer) { body(note) }
        }
    }

    // MARK: Tasks

    /// Calls `prepare` at once, and runs its result beside the program. Returns the number of this task, from 1.
    package func start(_ prepare: (_ number: Int, ProcessRank) -> () throws -> Void) throws -> Int {
        for (number, task) in tasks where task.link.hasEnded.withLock({ $0 }) { join(number) }
        started += 1
        let own = Communicator(fabric: communicator.fabric, rank: communicator.rank, lane: started)
        let link = ProcessRank(own, origin: origin)!
        let thread = try idleThreads.popLast() ?? WorkerTeam(placement: .unpinned(workers: 1))
        own.end(before: communicator.endsBefore)
        link.body = prepare(started, link)
        tasks[started] = (link, thread)
        thread.start { _ in
            do { try link.body.take()?() } catch { link.communicator.withdraw(because: error) }
            link.hasEnded.withLock { $0 = true }
        }
        return started
    }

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
        // A peer may end before it starts its part of a task.
        if communicator.endsBefore != .max && !tasks.isEmpty { communicator.withdraw(because: FabricError.cancelled) }
        tasks.keys.forEach(join)
    }
}
