// Hands the packets that reach a process to its coordinator or its run. Threads use it under the lock of `LinkDriver`.

internal import DequeModule
internal import Platform

/// One process's end of the link.
final class Dispatcher {
    let wire: Wire
    private(set) var bridge: RunBridge?
    /// The coordinator's unread messages, by sender.
    var messages: [Int: Deque<ControlMessage>] = [:]
    /// The first error of another process.
    private(set) var failure: GroupFailure?
    /// The processes that have said goodbye, which may include this one.
    private(set) var closedProcesses: Set<Int> = []
    let coordinatorBell: Doorbell
    /// The number of runs that have begun. All processes begin the same runs.
    private var currentRun: UInt32 = 0
    /// Packets of a run that has not begun in this process.
    private var earlyPackets: [Packet] = []

    init(_ link: any ProcessLink, coordinatorBell: Doorbell) {
        (wire, self.coordinatorBell) = (Wire(link), coordinatorBell)
    }

    var hasEnded: Bool { closedProcesses.count == wire.count && !wire.isSending }

    /// Whether other processes may wait for replies that no rank of this process gives.
    var servesRequests: Bool { bridge?.servesRequests == true }

    /// Returns whether there was work. Several `attempts` to find a header cost less than several polls.
    func poll(attempts: Int = 1) -> Bool {
        bridge?.announceFailureOrStop()
        return unsafe wire.poll(
            attempts: attempts, destination: { unsafe $0.run == currentRun ? bridge?.destination(for: $0) : nil },
            deliver: deliver)
    }

    /// If this process only fails because another one has failed, it passes on the original error.
    func sayGoodbye(error: String?) {
        let failure = failure ?? GroupFailure(process: wire.process, text: error ?? "")
        var header = PacketHeader(.goodbye, from: failure.process)
        header.hasError = error != nil
        wire.sendToAll(header, failure.text)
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
