// Connects this process with the others of its group. The coordinator's thread uses it.

internal import DequeModule
internal import Glibc
package import Platform

/// The processes that run one command together, such as those that `mpirun` has started.
///
/// Process 0 leads: it evaluates, prints and writes. The coordinators exchange control messages, and ranks use a `Fabric` with a
/// `RankLayout`. Every process must call `close`.
package final class ProcessGroup: Sendable {
    /// This process, in 0..<count.
    package let process: Int
    /// The number of processes.
    package let count: Int
    let driver: LinkDriver
    /// The coordinator's bell.
    let bell = Doorbell()
    private let thread: WorkerTeam
    private let serviceClock: clockid_t

    /// Starts the service thread, which calls `connect`, and in the end closes the link.
    package init(
        stalls: StallWatch = StallWatch(), connect: @escaping @Sendable () throws(InputError) -> any ProcessLink
    )
        throws(InputError)
    {
        let (bell, connection) = (bell, Connection())
        thread = try WorkerTeam(placement: .unpinned(workers: 1))
        thread.start { _ in
            let made = Result { () throws(InputError) in
                var clock = clockid_t()
                unsafe pthread_getcpuclockid(pthread_self(), &clock)
                return (LinkDriver(Dispatcher(try connect(), coordinator: bell), stalls: stalls), clock)
            }
            connection.result.withLock { $0 = made }
            bell.ring()
            try? made.get().0.serve()
        }
        bell.wait(after: 0)
        (driver, serviceClock) = try connection.result.withLock { $0! }.get()
        (process, count) = driver.withLock { ($0.wire.process, $0.wire.count) }
    }

    private final class Connection: Sendable { let result = Locked<Result<(LinkDriver, clockid_t), InputError>?>(nil) }

    package var isLeader: Bool { process == 0 }

    package func isOnThisMachine(_ other: Int) -> Bool { driver.withLock { $0.wire.link.isOnThisMachine(other) } }

    /// The processor time that the service thread has used, in seconds.
    package var pollingSeconds: Double {
        var time = timespec()
        unsafe clock_gettime(serviceClock, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }

    /// Whether this process has no rank in the current run. It then cannot tell a stall from a long epoch.
    var isIdle: Bool { driver.withLock { $0.bridge?.hasRanks == false } }

    // MARK: Control messages

    package func send(_ message: ControlMessage, to process: Int) {
        let packet = Packet(PacketHeader(.control), bytes: message.bytes)
        driver.withLock { $0.wire.send(packet, to: process) }
        driver.handOver()
    }

    /// Waits for the next message from `other`. Throws the error of any process that has failed.
    package func receive(from other: Int) throws(InputError) -> ControlMessage {
        var (message, failure): (ControlMessage?, GroupFailure?)
        driver.wait(on: bell) {
            isIdle ? nil : "process \(process) still waits for process \(other)"
        } until: {
            (message, failure) = ($0.messages[other]?.popFirst(), $0.failure)
            return message != nil || failure != nil || $0.gone.contains(other)
        }
        driver.handOver()
        guard let message else { throw failure?.error ?? InputError(at: "process \(other)", "has ended early") }
        return message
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
        driver.withLock { $0.sayGoodbye(error: error) }
        driver.wait(on: bell, stall: { nil }, until: \.hasEnded)
        driver.wakeService()
        _ = thread.awaitEnd()
    }
}

/// The error with which a process has ended.
struct GroupFailure: Sendable {
    let process: Int
    let text: String

    var error: InputError { InputError(at: "process \(process):", text) }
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

    /// The CPUs of each process, if a launcher or a host has bound those of any machine to different ones. All
    /// processes must call this, each with the `cpus` that it may use.
    package func bindings(on cpus: [Int]) throws(InputError) -> [[Int]]? {
        let all = try allCPUs(cpus)
        let differs = all.indices.contains { all[$0] != cpus && group.isOnThisMachine($0) }
        return try group.share(ControlMessage(differs)).contains { $0.first(Bool.self) } ? all : nil
    }

    private func allCPUs(_ cpus: [Int]) throws(InputError) -> [[Int]] {
        var own = ControlMessage()
        own.add(all: cpus)
        var all = try group.share(own)
        return all.indices.map { all[$0].takeAll(Int.self) }
    }

    /// The most workers for each CPU on any machine. All processes must call this, each with the `cpus` that it may use.
    package func workersPerCPU(among workers: Int, on cpus: [Int]) throws(InputError) -> Double {
        let all = try allCPUs(cpus)
        let near = all.indices.filter { !ranks(of: $0, among: workers).isEmpty && group.isOnThisMachine($0) }
        let count = near.reduce(0) { $0 + ranks(of: $1, among: workers).count }
        let usable = Set(near.flatMap { all[$0] })
        let shares = try group.share(ControlMessage(Double(count) / Double(max(1, usable.count))))
        return shares.map { $0.first(Double.self) }.max() ?? 0
    }
}
