// Threads use this type under the lock of `LinkDriver`.

internal import DequeModule
internal import Platform

/// Routes the packets that reach this process: control messages go to its coordinator, and all others to the current
/// run.
final class Dispatcher {
    let wire: Wire
    /// The connection to the ranks of the current run; nil between runs.
    private(set) var bridge: RunBridge?
    /// The unread messages of the coordinator, the thread that sets up and evaluates runs, by sending process.
    var messages: [Int: Deque<ControlMessage>] = [:]
    /// The first error that another process has reported.
    private(set) var failure: GroupFailure?
    /// The processes that have sent their `goodbye` packet. This process may be one of them.
    private(set) var closedProcesses: Set<Int> = []
    let coordinatorBell: Doorbell
    /// The number of the current run, counted from 1. All processes begin the same runs in the same order.
    private var currentRun: UInt32 = 0
    /// Packets of a run that has not begun in this process.
    private var earlyPackets: [Packet] = []

    init(_ link: any ProcessLink, coordinatorBell: Doorbell) {
        wire = Wire(link)
        self.coordinatorBell = coordinatorBell
    }

    var hasEnded: Bool { closedProcesses.count == wire.count && !wire.isSending }

    /// Whether this process must keep polling, because other processes may send it requests at any time.
    var servesRequests: Bool { bridge?.servesRequests == true }

    /// Polls the link, and returns whether anything was sent or received. One poll checks up to `attempts` times for a
    /// new packet. That is cheaper than the same number of separate polls.
    func poll(attempts: Int = 1) -> Bool {
        bridge?.announceFailureOrStop()
        return unsafe wire.poll(
            attempts: attempts, destination: { unsafe $0.run == currentRun ? bridge?.destination(for: $0) : nil },
            deliver: deliver)
    }

    /// Tells all other processes that this one is closing, with its `error` if it has one. If another process has
    /// failed first, that process's error is sent instead.
    func sayGoodbye(error: String?) {
        // Receivers ignore the reason unless `hasError` is set.
        let reason = failure ?? GroupFailure(process: wire.process, text: error ?? "")
        var header = PacketHeader(.goodbye, from: reason.process)
        header.hasError = error != nil
        wire.sendToAll(header, reason.text)
        closedProcesses.insert(wire.process)
    }

    private func deliver(_ packet: Packet) {
        let header = packet.header
        switch header.kind {
        case .control:
            messages[Int(header.process), default: []].append(ControlMessage(bytes: packet.bytes))
            coordinatorBell.ring()
        case .goodbye:
            closedProcesses.insert(Int(header.process))
            if header.hasError && failure == nil {
                failure = GroupFailure(process: Int(header.from), text: packet.text)
                bridge?.fail(with: failure!.error)
            }
            coordinatorBell.ring()
        default:
            // Packets of a run that has ended in this process are dropped.
            if header.run > currentRun {
                earlyPackets.append(packet)
            } else if header.run == currentRun {
                bridge?.deliver(packet)
            }
        }
    }

    /// Begins to serve the ranks of a run.
    func attach(_ fabric: Fabric, processState: ProcessState) {
        currentRun += 1
        let bridge = RunBridge(fabric, processState: processState, run: currentRun, wire: wire)
        self.bridge = bridge
        if let failure { bridge.fail(with: failure.error) }
        let packets = earlyPackets
        earlyPackets = []
        packets.forEach(deliver)
    }

    func detach() { bridge = nil }
}
