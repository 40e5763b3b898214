// Connects this process with the others of its group. The coordinator's thread uses it, and a service thread does the work.

internal import DequeModule
package import Platform
internal import Synchronization

/// The processes that run one command together, such as those that `mpirun` has started.
///
/// Process 0 leads: it evaluates, prints and writes. The coordinators exchange control messages, and ranks use a `Fabric` with a
/// `RankLayout`. Every process must call `close`.
package final class ProcessGroup: Sendable {
    /// This process, in 0..<count.
    package let process: Int
    /// The number of processes.
    package let count: Int
    let service: ServiceThread
    private let thread: WorkerTeam

    /// Starts the service thread, which calls `connect` and then makes all calls of the link.
    package init(connect: @escaping @Sendable () throws(InputError) -> any ProcessLink) throws(InputError) {
        let service = try ServiceThread()
        self.service = service
        thread = try WorkerTeam(placement: .unpinned(workers: 1))
        thread.start { _ in service.run(connect) }
        (process, count) = try service.post.wait { $0.connection }.get()
    }

    package var isLeader: Bool { process == 0 }

    package func isOnThisMachine(_ other: Int) -> Bool { service.call { $0.wire.link.isOnThisMachine(other) } }

    /// The processor time that the service thread has used, in seconds.
    package var pollingSeconds: Double { service.call { _ in threadSeconds() } }

    // MARK: Control messages

    package func send(_ message: ControlMessage, to process: Int) {
        service.order(Packet(PacketHeader(.control, to: process), bytes: message.bytes))
    }

    /// Waits for the next message from `process`. Throws the error of any process that has failed.
    package func receive(from process: Int) throws(InputError) -> ControlMessage {
        let found = service.post.wait { state -> Result<ControlMessage, InputError>? in
            if let message = state.messages[process]?.popFirst() { return .success(message) }
            if let failure = state.failure { return .failure(failure.error) }
            return state.gone.contains(process)
                ? .failure(InputError(at: "process \(process)", "has ended early")) : nil
        }
        return try found.get()
    }

    /// Returns the message of process 0 on all processes. Only process 0 evaluates `message`.
    @discardableResult package func broadcast(_ message: @autoclosure () -> ControlMessage) throws(InputError)
        -> ControlMessage
    {
        guard isLeader else { return try receive(from: 0) }
        let message = message()
        for other in 1..<count { send(message, to: other) }
        return message
    }

    /// Returns the messages of all processes on process 0, and none on the others.
    @discardableResult package func gather(_ message: ControlMessage) throws(InputError) -> [ControlMessage] {
        guard isLeader else {
            send(message, to: 0)
            return []
        }
        return try [message] + (1..<count).map { other throws(InputError) in try receive(from: other) }
    }

    /// Returns the messages of all processes on all processes.
    package func share(_ message: ControlMessage) throws(InputError) -> [ControlMessage] {
        var bundle = ControlMessage()
        for message in try gather(message) { bundle.add(all: message.bytes) }
        bundle = try broadcast(bundle)
        return (0..<count).map { _ in ControlMessage(bytes: bundle.takeAll()) }
    }

    // MARK: The end

    /// Says goodbye to all other processes, and waits until they have done so, too.
    ///
    /// With an `error`, the runs of all processes fail, and their calls of `receive` throw it.
    package func close(error: String? = nil) {
        var header = PacketHeader(.goodbye)
        header.detail = error == nil ? 0 : 1
        // If this process only fails because another one has failed, it passes on the original error.
        let failure = service.post.state.withLock { $0.failure } ?? GroupFailure(process: process, text: error ?? "")
        header.from = Int32(failure.process)
        service.order(Packet(header, bytes: Array(failure.text.utf8)))
        _ = thread.awaitEnd()
    }
}

/// The error with which a process has ended.
struct GroupFailure: Sendable {
    let process: Int
    let text: String

    var error: InputError { InputError(at: "process \(process):", text) }
}

/// What the service thread has for the coordinator.
final class CoordinatorPost: Sendable {
    struct State: Sendable {
        var connection: Result<(process: Int, count: Int), InputError>?
        /// Unread messages, by sender.
        var messages: [Int: Deque<ControlMessage>] = [:]
        /// The first error of another process.
        var failure: GroupFailure?
        /// The processes that have said goodbye.
        var gone: Set<Int> = []
        /// Whether the call that the coordinator waits for has ended.
        var isCallDone = false
    }

    let state = Locked(State())
    private let changes = Futex(0)

    func change(_ body: (inout State) -> Void) {
        state.withLock(body)
        // Relaxed: the lock orders the state.
        unsafe changes.word.pointee.add(1, ordering: .relaxed)
        changes.wakeAll()
    }

    /// Waits until `find` returns something.
    func wait<Found>(_ find: (inout State) -> Found?) -> Found {
        while true {
            let seen = unsafe changes.word.pointee.load(ordering: .relaxed)
            if let found = state.withLock(find) { return found }
            changes.wait(while: seen)
        }
    }
}

/// Which process runs which ranks: process p has the ranks p K ..< (p + 1) K, as far as they exist.
package struct RankLayout: Sendable {
    package let group: ProcessGroup
    /// K.
    package let ranksPerProcess: Int

    package init(_ group: ProcessGroup, ranksPerProcess: Int) {
        self.group = group
        self.ranksPerProcess = ranksPerProcess
    }

    /// The most ranks that a run can have.
    package var capacity: Int { group.count * ranksPerProcess }

    package func process(of rank: Int) -> Int { rank / ranksPerProcess }

    /// The ranks of a process, by default of this one, in a run of `count` ranks. The last processes may have none.
    package func ranks(of process: Int? = nil, among count: Int) -> Range<Int> {
        let first = (process ?? group.process) * ranksPerProcess
        return min(first, count)..<min(first + ranksPerProcess, count)
    }

    /// The most workers for each CPU on any machine. All processes must call this, each with the `cpus` that it may use.
    package func workersPerCPU(among workers: Int, on cpus: [Int]) throws(InputError) -> Double {
        var own = ControlMessage()
        own.add(all: cpus)
        var all = try group.share(own)
        let near = all.indices.filter { !ranks(of: $0, among: workers).isEmpty && group.isOnThisMachine($0) }
        let count = near.reduce(0) { $0 + ranks(of: $1, among: workers).count }
        let usable = Set(near.flatMap { all[$0].takeAll(Int.self) })
        let shares = try group.share(ControlMessage(Double(count) / Double(max(1, usable.count))))
        return shares.map { $0.first(Double.self) }.max() ?? 0
    }
}
