// Connects this process with the others of its group. The coordinator's thread uses this code.

internal import DequeModule
internal import Glibc
package import Platform

/// The processes that run one command together, such as those that `mpirun` has started.
///
/// Process 0 is the leader: it evaluates, prints and writes files. In each process one thread, the coordinator,
/// exchanges control messages through this type. Ranks use a `Fabric` with a `RankLayout` instead. Every process must
/// call `close`.
package final class ProcessGroup: Sendable {
    /// The index of this process, in 0..<count.
    package let process: Int
    /// The number of processes.
    package let count: Int
    let driver: LinkDriver
    /// Wakes the coordinator when a control message arrives.
    let bell = Doorbell()
    private let serviceThread: WorkerTeam
    private let serviceClock: clockid_t

    /// Starts the service thread. That thread opens the link by calling `connect`, polls it, and finally closes it.
    package init(
        stalls: StallWatch = StallWatch(), connect: @escaping @Sendable () throws(InputError) -> any ProcessLink
    )
        throws(InputError)
    {
        let bell = bell
        let connection = Connection()
        serviceThread = try WorkerTeam(placement: .unpinned(workers: 1))
        serviceThread.start { _ in
            let result = Result { () throws(InputError) in
                var clock = clockid_t()
                unsafe pthread_getcpuclockid(pthread_self(), &clock)
                let dispatcher = Dispatcher(try connect(), coordinatorBell: bell)
                return (LinkDriver(dispatcher, stalls: stalls), clock)
            }
            connection.result.withLock { $0 = result }
            bell.ring()
            if case .success((let driver, _)) = result { driver.serve() }
        }
        // The bell's first ring says that the service thread has connected or failed.
        bell.wait(after: 0)
        (driver, serviceClock) = try connection.result.withLock { $0! }.get()
        (process, count) = driver.withLock { ($0.wire.process, $0.wire.count) }
    }

    /// Passes the result of connecting from the service thread to `init`.
    private final class Connection: Sendable { let result = Locked<Result<(LinkDriver, clockid_t), InputError>?>(nil) }

    package var isLeader: Bool { process == 0 }

    package func isOnThisMachine(_ other: Int) -> Bool { driver.withLock { $0.wire.link.isOnThisMachine(other) } }

    /// The processor time that the service thread has used, in seconds.
    package var pollingSeconds: Double {
        var time = timespec()
        unsafe clock_gettime(serviceClock, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }

    /// Whether this process has no rank in the current run. An idle process reports no stalls, because it cannot tell a
    /// stall from a long epoch.
    var isIdle: Bool { driver.withLock { $0.bridge?.hasRanks == false } }

    // MARK: Control messages

    package func send(_ message: ControlMessage, to process: Int) {
        let packet = Packet(PacketHeader(.control), bytes: message.bytes)
        driver.withLock { $0.wire.send(packet, to: process) }
        driver.delegateTransfers()
    }

    /// Waits for the next message from `other`. Throws the error of any process that has failed.
    package func receive(from other: Int) throws(InputError) -> ControlMessage {
        var message: ControlMessage?
        var failure: GroupFailure?
        driver.wait(on: bell) {
            isIdle ? nil : "process \(process) still waits for process \(other)"
        } until: {
            message = $0.messages[other]?.popFirst()
            failure = $0.failure
            return message != nil || failure != nil || $0.closedProcesses.contains(other)
        }
        driver.delegateTransfers()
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

    /// Sends `message` to process 0. On process 0 it returns the messages of all processes; elsewhere it returns an
    /// empty array.
    @discardableResult package func gather(_ message: ControlMessage) throws(InputError) -> [ControlMessage] {
        guard isLeader else {
            send(message, to: 0)
            return []
        }
        return try [message] + (1..<count).map { other throws(InputError) in try receive(from: other) }
    }

    /// All-gather: every process contributes one message and gets the messages of all processes.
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
        _ = serviceThread.awaitEnd()
    }
}

/// The error with which a process has ended.
struct GroupFailure: Sendable {
    let process: Int
    let text: String

    var error: InputError { InputError(at: "process \(process):", text) }
}
