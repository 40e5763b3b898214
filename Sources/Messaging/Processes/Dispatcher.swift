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
    private(set) var gone: Set<Int> = []
    let coordinator: Doorbell
    /// The number of runs that have begun. All processes begin the same runs.
    private var runs: UInt32 = 0
    /// Packets of a run that has not begun in this process.
    private var early: [Packet] = []

    init(_ link: any ProcessLink, coordinator: Doorbell) { (wire, self.coordinator) = (Wire(link), coordinator) }

    var hasEnded: Bool { gone.count == wire.count && !wire.isSending }

    /// Whether other processes may wait for answers that no rank of this process gives.
    var servesRequests: Bool { bridge?.servesRequests == true }

    /// Returns whether there was work. Several `attempts` to find a header cost less than several polls.
    func poll(attempts: Int = 1) -> Bool {
        bridge?.tellNews()
        return unsafe wire.poll(
            attempts: attempts, place: { unsafe $0.run == runs ? bridge?.place(for: $0) : nil }, deliver: deliver)
    }

    /// If this process only fails because another one has failed, it passes on the original error.
    func sayGoodbye(error: String?) {
        let failure = failure ?? GroupFailure(process: wire.process, text: error ?? "")
        var header = PacketHeader(.goodbye, from: failure.process)
        header.detail = error == nil ? 0 : 1
        wire.tellAll(header, failure.text)
        gone.insert(wire.process)
    }

    private func deliver(_ packet: Packet) {
        let header = packet.header
        switch header.kind {
        case .control:
            messages[Int(header.process), default: []].append(ControlMessage(bytes: packet.bytes))
            coordinator.ring()
        case .goodbye:
            gone.insert(Int(header.process))
            if header.detail == 1 && failure == nil {
                failure = GroupFailure(process: Int(header.from), text: packet.text)
                bridge?.fail(with: failure!.error)
            }
            coordinator.ring()
        default:
            // Packets of a run that has ended in this process are dropped.
            if header.run > runs { early.append(packet) } else if header.run == runs { bridge?.deliver(packet) }
        }
    }

    /// Begins to serve the ranks of a run.
    func attach(_ fabric: Fabric, post: RankPost) {
        runs += 1
        let bridge = RunBridge(fabric, post: post, run: runs, wire: wire)
        self.bridge = bridge
        if let failure { bridge.fail(with: failure.error) }
        let packets = early
        early = []
        packets.forEach(deliver)
    }

    func detach() { bridge = nil }
}
