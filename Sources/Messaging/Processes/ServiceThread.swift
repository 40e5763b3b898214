// The loop of the one thread in each process that talks to other processes.

internal import DequeModule
internal import Glibc
internal import Platform
internal import Synchronization

/// Polls the link and the mailboxes of the coordinator and of the ranks.
final class ServiceThread: @unchecked Sendable {
    // Sendable: other threads only use the constants, which are Sendable. The variables belong to the service thread.

    /// After this time without work, the thread sleeps between polls. Until then it only yields its core.
    private static let eagerNanoseconds: UInt64 = 300_000
    /// A packet from another process cannot wake the thread. So a sleep takes only a small share of the time without
    /// work so far, within these limits.
    private static let napNanoseconds: (least: UInt64, inRun: UInt64, betweenRuns: UInt64) = (
        50_000, 500_000, 20_000_000
    )
    /// A poll that takes longer has moved a part of a long transfer.
    private static let busyPollNanoseconds: UInt64 = 15_000

    let post = CoordinatorPost()
    private let orders: PacketMailbox
    /// 1 while the thread sleeps.
    private let sleeping = Futex(0)

    private(set) var wire: Wire!
    private var bridge: RunBridge?
    /// The number of runs that have begun. All processes begin the same runs.
    private var runs: UInt32 = 0
    /// Packets of a run that has not begun in this process.
    private var early: [Packet] = []
    private var failure: GroupFailure?
    /// The processes that have said goodbye, including this one.
    private var goodbyes = 0
    /// The coordinator waits until this returns true.
    private var awaited: (() -> Bool)?

    init() throws(InputError) { orders = try PacketMailbox() }

    // MARK: Other threads

    /// Hands over a packet of the coordinator.
    func order(_ packet: Packet) {
        orders.send(packet)
        wake()
    }

    /// Relaxed: a missed wake-up only costs one nap.
    func wake() {
        guard unsafe sleeping.word.pointee.load(ordering: .relaxed) == 1 else { return }
        unsafe sleeping.word.pointee.store(0, ordering: .relaxed)
        sleeping.wakeAll()
    }

    /// Runs `body` on the service thread, then waits until `condition` holds there. Only the coordinator may call this.
    func call<Value>(
        _ body: @escaping (ServiceThread) -> Value, until condition: @escaping () -> Bool = { true }
    ) -> Value {
        var value: Value?
        let packet = Packet(PacketHeader(.control))
        packet.action = { [unowned self] in
            value = body(self)
            awaited = condition
        }
        order(packet)
        post.wait { state -> Void? in
            defer { state.isCallDone = false }
            return state.isCallDone ? () : nil
        }
        return value!
    }

    // MARK: The service thread

    func run(_ connect: () throws(InputError) -> any ProcessLink) {
        do { wire = Wire(try connect()) } catch { return post.change { $0.connection = .failure(error) } }
        post.change { $0.connection = .success((wire.link.process, wire.link.count)) }
        var lastWork = monotonicNanoseconds()
        while goodbyes < wire.link.count || wire.isSending {
            let start = monotonicNanoseconds()
            let hasWorked = poll()
            let end = monotonicNanoseconds()
            if hasWorked || end - start > Self.busyPollNanoseconds { lastWork = end }
            if hasWorked { continue }
            if end - lastWork < Self.eagerNanoseconds { sched_yield() } else { nap(after: end - lastWork) }
        }
        wire.close()
    }

    private func nap(after idle: UInt64) {
        let limits = Self.napNanoseconds
        let length = min(max(limits.least, idle / 32), bridge == nil ? limits.betweenRuns : limits.inRun)
        unsafe sleeping.word.pointee.store(1, ordering: .relaxed)
        unsafe Futex.wait(on: sleeping.word, while: 1, nanoseconds: Int64(length))
        unsafe sleeping.word.pointee.store(0, ordering: .relaxed)
    }

    private func poll() -> Bool {
        var hasWorked = bridge?.poll() ?? false
        while let packet = orders.receive() {
            hasWorked = true
            if let action = packet.action { action() } else { send(packet) }
        }
        if wire.poll(deliver) { hasWorked = true }
        if let awaited, awaited() {
            self.awaited = nil
            post.change { $0.isCallDone = true }
        }
        return hasWorked
    }

    private func send(_ packet: Packet) {
        guard packet.header.kind == .goodbye else { return wire.send(packet, to: Int(packet.header.to)) }
        goodbyes += 1
        for other in 0..<wire.link.count where other != wire.link.process {
            wire.send(Packet(packet.header, bytes: packet.bytes), to: other)
        }
    }

    private func deliver(_ packet: Packet) {
        let header = packet.header
        switch header.kind {
        case .control:
            post.change { $0.messages[Int(header.process), default: []].append(ControlMessage(bytes: packet.bytes)) }
        case .goodbye:
            goodbyes += 1
            if header.detail == 1 && failure == nil {
                failure = GroupFailure(process: Int(header.from), text: packet.text)
                bridge?.fail(with: failure!.error)
            }
            post.change { [failure] in
                $0.gone.insert(Int(header.process))
                $0.failure = failure
            }
        default:
            // Packets of a run that has ended in this process are dropped.
            if header.run > runs { early.append(packet) } else if header.run == runs { bridge?.deliver(packet) }
        }
    }

    /// Begins to serve the ranks of a run.
    func attach(_ bridge: RunBridge) {
        runs += 1
        self.bridge = bridge
        bridge.begin(run: runs, wire: wire)
        if let failure { bridge.fail(with: failure.error) }
        let packets = early
        early = []
        packets.forEach(deliver)
    }

    func detach() { bridge = nil }
}
