// Serves the requests that other processes send to this process's windows. The thread that polls the link uses this
// code.

internal import DequeModule
internal import Platform

/// How the owner of a window applies the vectors that ranks of other processes send with `Window.send`.
///
/// Both functions run under the window's lock. x is the window's vector, which other ranks read and update.
/// `serverState` holds extra floats that only updates use.
package protocol WindowRule: Sendable {
    /// Called when `rank` reads x.
    func noteRead(of x: Vector, by rank: Int)

    /// Applies `payload` as update `t`, with staleness `tau`. Returns whether x has changed. If several payloads are
    /// combined into one update, it also returns this payload's index among them.
    func apply(
        _ payload: Vector, from rank: Int, to x: Vector, serverState: Vector, t: UInt64, tau: UInt64
    ) -> (isUpdate: Bool, part: Int)
}

/// The parts of a window that a `read` request asks for.
struct WindowParts: OptionSet {
    let rawValue: Int32

    static let vector = WindowParts(rawValue: 1)
    /// The `WindowState`. In the reply it comes after the vector.
    static let state = WindowParts(rawValue: 2)
}

/// Serves the requests for each window in the order of their arrival:
///
/// - `read` returns a copy of the window.
/// - `update` applies a vector by the window's `WindowRule`.
/// - `submit` applies arbitrary bytes by the window's `Submission.Handler`.
/// - `borrow` returns a copy, and queues all other requests until `giveBack` brings the changed copy. This makes any
///   closure atomic, but costs one round trip more than `update`. A rank in the owner's process needs no copy.
final class WindowOwner {
    private let windows: [WindowMemory]
    /// For each window that is lent, the requests that wait until it is given back.
    private var waiting: [Int32: Deque<(request: Packet, reply: (Packet) -> Void)>] = [:]

    init(_ windows: [WindowMemory]) { self.windows = windows }

    func serve(_ request: Packet, reply: @escaping (Packet) -> Void) {
        let index = request.header.window
        let window = windows[Int(index)]
        if request.header.kind != .giveBack, window.withLock({ window.isLent }) {
            return waiting[index, default: []].append((request, reply))
        }
        reply(window.withLock { window.execute(request) })
        while !window.withLock({ window.isLent }), let next = waiting[index]?.popFirst() {
            next.reply(window.withLock { window.execute(next.request) })
        }
    }
}

extension WindowMemory {
    /// The bytes of x and the server state together, at 4 bytes per float.
    var lentBytes: Int { 4 * (vector.count + serverState.count) }

    /// Carries out a request and returns the reply. The caller must hold the lock. If a `read` or `borrow` has `detail`
    /// 0, the reply carries no vectors.
    func execute(_ request: Packet) -> Packet {
        let requestHeader = request.header
        let rank = Int(request.header.from)
        var header = requestHeader.reply
        header.version = version
        header.isClosed = isClosed
        // The window and the reply both get the earlier of the sender's and the window's stop requests.
        header.endsBefore = requestHeader.endsBefore
        synchronize(endsBefore: &header.endsBefore)
        switch requestHeader.kind {
        case .read: return readReply(WindowParts(rawValue: requestHeader.detail), for: rank, header)
        case .borrow:
            isLent = true
            if requestHeader.detail == 0 { break }  // A rank in this process needs no copy.
            let reply = Packet(header, byteCount: lentBytes)
            store(in: reply)
            return reply
        case .submit: if !isClosed { handle(request, reply: &header) }
        case .giveBack:
            isLent = false
            guard requestHeader.isUpdate else { break }  // Here `isUpdate` says that the request has vectors.
            load(from: request)
            if requestHeader.version > version { advanceVersion(updatedBy: rank) }
        default: applyUpdate(request, reply: &header)  // Only `update` is left.
        }
        return Packet(header)
    }

    /// Applies an `update` request by the window's rule, unless the window is closed or the update is too stale.
    private func applyUpdate(_ request: Packet, reply: inout PacketHeader) {
        guard let (rule, payload) = self.rule else { preconditionFailure("an update of a window without a rule") }
        if isClosed { return }
        let rank = Int(request.header.from)
        let staleness = version - request.header.version
        if staleness >= request.header.bound { return }
        request.load(into: payload)
        let outcome = rule.apply(payload, from: rank, to: vector, serverState: serverState, t: version, tau: staleness)
        reply.isUpdate = outcome.isUpdate
        reply.part = Int32(outcome.part)
        if outcome.isUpdate { advanceVersion(updatedBy: rank) }
    }

    private func readReply(_ parts: WindowParts, for rank: Int, _ header: PacketHeader) -> Packet {
        var header = header
        var encodedState = ControlMessage()
        if parts.contains(.state) {
            let state = state
            // Passes on the step at which ended ranks stopped, because the reader's process may not know it yet.
            header.endsBefore = min(header.endsBefore, signals.endKnownToLeavers)
            encodedState.add(all: state.updates)
            encodedState.add(all: state.ended)
            encodedState.add(state.slowest)
        }
        let vectorBytes = parts.contains(.vector) ? 4 * vector.count : 0
        let reply = Packet(header, byteCount: vectorBytes + encodedState.bytes.count)
        if parts.contains(.vector) {
            reply.store(vector)
            rule?.rule.noteRead(of: vector, by: rank)
        }
        unsafe UnsafeMutableRawBufferPointer(rebasing: reply.payload[vectorBytes...]).copyBytes(
            from: encodedState.bytes)
        return reply
    }

    func store(in packet: Packet) {
        packet.store(vector)
        packet.store(serverState, at: 4 * vector.count)
    }

    func load(from packet: Packet) {
        packet.load(into: vector)
        packet.load(into: serverState, at: 4 * vector.count)
    }
}

extension WindowState {
    /// Decodes the state from the reply to a `read` request, starting at byte `offset`.
    init(_ reply: Packet, at offset: Int) {
        var encodedState = ControlMessage(bytes: unsafe Array(reply.payload[offset...]))
        self.init(
            version: reply.header.version, updates: encodedState.takeAll(), ended: encodedState.takeAll(),
            slowest: encodedState.take())
    }
}
