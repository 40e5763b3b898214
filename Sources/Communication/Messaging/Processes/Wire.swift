// Sends and receives packets of any length over a link. Threads use it under the lock of `LinkDriver`.

internal import DequeModule

/// Carries packets between this process and the others. Packets from one process arrive in the order in which they were
/// sent.
///
/// A short payload travels with its header. A long payload follows separately, and is received directly into its
/// packet, or into the memory of a rank that waits for it.
@safe final class Wire {
    /// The longest payload that travels with its header. Through shared memory, Open MPI sends up to 4 KiB eagerly,
    /// without a handshake.
    static let inlineBytes = 3_968

    /// The size of the pieces into which a long payload is cut. On one machine, the limit is MPI's 32-bit byte count.
    /// Over TCP, Open MPI needs a handshake for more than 64 KiB. The handshake can get stuck behind a long message in
    /// the other direction, which can double the time of an exchange.
    private static let pieceBytes = (local: 1 << 30, remote: 63 << 10)

    /// A packet in flight. It is complete once the link has finished all its `transfers`.
    private struct Pending {
        let packet: Packet
        var transfers: Deque<LinkTransfer>
        var whenSent: (() -> Void)?
    }

    let link: any ProcessLink
    /// The index of this process, and the number of processes.
    let process: Int
    let count: Int
    private var isOpen = true
    /// Receives the next header, together with its payload if that is short.
    private var receiveBuffer = Packet.reusable()
    /// A used packet that a rank has returned. It becomes the next `receiveBuffer`, so that a short message can be
    /// delivered without a copy.
    var spare: Packet?
    /// The packets in flight, with one queue for each peer process. Empty queues are removed.
    private var outgoing: [Int: Deque<Pending>] = [:]
    private var incoming: [Int: Deque<Pending>] = [:]

    init(_ link: any ProcessLink) {
        self.link = link
        process = link.process
        count = link.count
    }

    var isSending: Bool { !outgoing.isEmpty }
    var isTransferring: Bool { !outgoing.isEmpty || !incoming.isEmpty }

    func close() {
        link.close()
        isOpen = false
    }

    // MARK: Sending

    /// Starts to send a packet. A later poll calls `whenSent`, once the payload's memory may be reused.
    func send(_ packet: Packet, to peer: Int, whenSent: (() -> Void)? = nil) {
        guard isOpen else { return }
        packet.header.process = Int32(process)
        let payload = unsafe UnsafeRawBufferPointer(packet.payload)
        let isShort = payload.count <= Self.inlineBytes
        let head = unsafe link.send(packet.head(payloadBytes: isShort ? payload.count : 0), to: peer, on: .headers)
        // Fast path: the link has already sent the whole packet, so nothing needs to be queued.
        if isShort && whenSent == nil && link.isComplete(head) { return extendLifetime(packet) }
        var transfers: Deque = [head]
        for piece in pieces(of: payload.count, peer) {
            transfers.append(unsafe link.send(.init(rebasing: payload[piece]), to: peer, on: .bodies))
        }
        outgoing[peer, default: []].append(Pending(packet: packet, transfers: transfers, whenSent: whenSent))
    }

    func sendToAll(_ header: PacketHeader, _ text: String) {
        for peer in 0..<count where peer != process { send(Packet(header, bytes: Array(text.utf8)), to: peer) }
    }

    /// The parts of a long payload; none for a short one.
    private func pieces(of byteCount: Int, _ process: Int) -> [Range<Int>] {
        if byteCount <= Self.inlineBytes { return [] }
        let pieceBytes = link.isOnThisMachine(process) ? Self.pieceBytes.local : Self.pieceBytes.remote
        return stride(from: 0, to: byteCount, by: pieceBytes).map { $0..<min(byteCount, $0 + pieceBytes) }
    }

    // MARK: Progress

    /// Calls `deliver` for packets that have arrived. Returns whether a header arrived or a packet was completed. If
    /// nothing is in flight, it checks up to `attempts` times for a header.
    ///
    /// `destination` can provide a buffer for a long payload. It is only called if all earlier packets from the same
    /// sender have been delivered.
    @inline(__always) func poll(
        attempts: Int, destination: (PacketHeader) -> UnsafeMutableRawBufferPointer?, deliver: (Packet) -> Void
    ) -> Bool {
        guard isOpen else { return false }
        // If a transfer has finished, returns without taking the next header. By the next poll, the receiving rank may
        // have posted a buffer for that header's payload.
        if isTransferring && finishTransfers(deliver) { return true }
        let memory = unsafe UnsafeMutableRawBufferPointer(mutating: receiveBuffer.head(payloadBytes: Self.inlineBytes))
        guard unsafe link.takeHeader(into: memory, attempts: isTransferring ? 1 : attempts) else { return false }
        let header = receiveBuffer.header
        let peer = Int(header.process)
        // A packet must queue behind any incomplete packets from the same process, even if it is short.
        let isNextInOrder = incoming.isEmpty || incoming[peer] == nil
        if header.byteCount <= Self.inlineBytes {
            if isNextInOrder { deliver(takeShortPacket()) } else { enqueueIncoming(takeShortPacket(), from: peer) }
        } else if isNextInOrder, let memory = unsafe destination(header) {
            enqueueIncoming(unsafe Packet(header, borrowing: memory), from: peer)
        } else {
            enqueueIncoming(Packet(header, byteCount: header.byteCount), from: peer)
        }
        return true
    }

    /// The packet in `receiveBuffer`. A message of the main program's collectives (lane 0) keeps that buffer if a spare
    /// one can replace it. Other packets are copied.
    private func takeShortPacket() -> Packet {
        if receiveBuffer.header.kind == .message, receiveBuffer.header.lane == 0, let spare = spare.take() {
            return exchange(&receiveBuffer, with: spare)
        }
        let packet = Packet(receiveBuffer.header, byteCount: receiveBuffer.header.byteCount)
        unsafe packet.payload.copyMemory(from: .init(receiveBuffer.payload))
        return packet
    }

    /// Queues a packet for delivery, and starts to receive its payload if that is long.
    private func enqueueIncoming(_ packet: Packet, from peer: Int) {
        let transfers = pieces(of: packet.header.byteCount, peer).map {
            unsafe link.receiveBody(into: .init(rebasing: packet.payload[$0]), from: peer)
        }
        incoming[peer, default: []].append(Pending(packet: packet, transfers: Deque(transfers)))
    }

    private func finishTransfers(_ deliver: (Packet) -> Void) -> Bool {
        let arrived = removeCompleted(&incoming)
        let sent = removeCompleted(&outgoing)
        for pending in sent { pending.whenSent?() }
        for pending in arrived { deliver(pending.packet) }
        return !arrived.isEmpty || !sent.isEmpty
    }

    /// Removes the complete packets at the front of each queue.
    private func removeCompleted(_ queues: inout [Int: Deque<Pending>]) -> [Pending] {
        var completed: [Pending] = []
        for index in queues.values.indices {
            while !queues.values[index].isEmpty && drain(&queues.values[index][0].transfers) {
                completed.append(queues.values[index].removeFirst())
            }
        }
        if !completed.isEmpty { queues = queues.filter { !$0.value.isEmpty } }
        return completed
    }

    /// Removes complete transfers from the front. Returns whether none is left.
    private func drain(_ transfers: inout Deque<LinkTransfer>) -> Bool {
        while let first = transfers.first, link.isComplete(first) { transfers.removeFirst() }
        return transfers.isEmpty
    }
}
