// Sends and receives packets of any length over a link. Only the service thread uses it.

internal import DequeModule

/// Packets between this process and the others. Packets from one process arrive in the order in which they were sent.
///
/// A header always lands in the same buffer. It announces a long payload, which is then received right into its packet.
@safe final class Wire {
    /// The longest payload that travels with its header. Open MPI sends 4 KiB through shared memory without asking first.
    private static let inlineBytes = 3_968

    /// The longest transfers. MPI counts bytes in 32 bits. Over TCP, Open MPI asks before it sends more than 64 KiB. The
    /// answer can wait behind a long message in the other direction, and an exchange then takes up to twice as long.
    private static let pieceBytes = (local: 1 << 30, remote: 63 << 10)

    private struct Pending {
        let packet: Packet
        var transfers: Deque<LinkTransfer>
        var whenSent: (() -> Void)?
    }

    let link: any ProcessLink
    private let landing = Packet(PacketHeader(.control), byteCount: Wire.inlineBytes)
    private var nextHeader = LinkTransfer(bits: 0)
    /// Packets in flight, by the other process. No queue is empty.
    private var outgoing: [Int: Deque<Pending>] = [:]
    private var incoming: [Int: Deque<Pending>] = [:]

    init(_ link: any ProcessLink) {
        self.link = link
        awaitHeader()
    }

    var isSending: Bool { !outgoing.isEmpty }

    func close() { link.close(cancelling: nextHeader) }

    // MARK: Sending

    func send(_ packet: Packet, to process: Int, whenSent: (() -> Void)? = nil) {
        unsafe send(packet, UnsafeRawBufferPointer(packet.payload), process, whenSent)
    }

    /// Sends a payload that lies elsewhere, and calls `whenSent` once that memory may change.
    func send(
        _ header: PacketHeader, payload: UnsafeRawBufferPointer, to process: Int, whenSent: @escaping () -> Void
    ) {
        let isShort = payload.count <= Self.inlineBytes
        let packet = Packet(header, byteCount: isShort ? payload.count : 0)
        if isShort { unsafe packet.payload.copyMemory(from: payload) }
        packet.header.byteCount = payload.count
        unsafe send(packet, payload, process, whenSent)
    }

    private func send(
        _ packet: Packet, _ payload: UnsafeRawBufferPointer, _ process: Int, _ whenSent: (() -> Void)?
    ) {
        packet.header.process = Int32(link.process)
        let pieces = pieces(of: payload.count, process)
        let head = unsafe packet.head(payloadBytes: pieces.isEmpty ? payload.count : 0)
        var transfers: Deque = [unsafe link.send(head, to: process, on: .headers)]
        for piece in pieces {
            transfers.append(unsafe link.send(.init(rebasing: payload[piece]), to: process, on: .bodies))
        }
        outgoing[process, default: []].append(Pending(packet: packet, transfers: transfers, whenSent: whenSent))
    }

    /// The parts of a long payload; none for a short one.
    private func pieces(of byteCount: Int, _ process: Int) -> [Range<Int>] {
        if byteCount <= Self.inlineBytes { return [] }
        let pieceBytes = link.isOnThisMachine(process) ? Self.pieceBytes.local : Self.pieceBytes.remote
        return stride(from: 0, to: byteCount, by: pieceBytes).map { $0..<min(byteCount, $0 + pieceBytes) }
    }

    // MARK: Progress

    /// Calls `deliver` for each packet that has arrived. Returns whether any transfer was completed.
    func poll(_ deliver: (Packet) -> Void) -> Bool {
        let hasHeader = link.isComplete(nextHeader)
        if hasHeader { takeHeader() }
        let (arrived, sent) = (completed(&incoming), completed(&outgoing))
        for pending in sent { pending.whenSent?() }
        for pending in arrived { deliver(pending.packet) }
        return hasHeader || !arrived.isEmpty || !sent.isEmpty
    }

    private func awaitHeader() {
        let room = unsafe UnsafeMutableRawBufferPointer(mutating: landing.head(payloadBytes: Self.inlineBytes))
        nextHeader = unsafe link.receive(into: room, from: nil, on: .headers)
    }

    private func takeHeader() {
        let header = landing.header
        let (packet, process) = (Packet(header, byteCount: header.byteCount), Int(header.process))
        let transfers = pieces(of: header.byteCount, process).map {
            unsafe link.receive(into: .init(rebasing: packet.payload[$0]), from: process, on: .bodies)
        }
        if transfers.isEmpty { unsafe packet.payload.copyMemory(from: .init(landing.payload)) }
        incoming[process, default: []].append(Pending(packet: packet, transfers: Deque(transfers)))
        awaitHeader()
    }

    /// Removes the complete packets at the front of each queue.
    private func completed(_ queues: inout [Int: Deque<Pending>]) -> [Pending] {
        var found: [Pending] = []
        for index in queues.values.indices {
            while !queues.values[index].isEmpty && finish(&queues.values[index][0].transfers) {
                found.append(queues.values[index].removeFirst())
            }
        }
        if !found.isEmpty { queues = queues.filter { !$0.value.isEmpty } }
        return found
    }

    /// Removes complete transfers from the front. Returns whether none is left.
    private func finish(_ transfers: inout Deque<LinkTransfer>) -> Bool {
        while let first = transfers.first, link.isComplete(first) { transfers.removeFirst() }
        return transfers.isEmpty
    }
}
