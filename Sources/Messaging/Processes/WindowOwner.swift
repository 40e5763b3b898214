// Answers the requests of other processes for the windows of this one. The thread that polls the link uses it.

internal import DequeModule
internal import Platform

/// How the owner of a window applies the vectors that ranks of other processes send with `Window.send`.
///
/// Both functions run under the window's lock.
package protocol WindowRule: Sendable {
    /// Called when `rank` reads x.
    func noteRead(of x: Vector, by rank: Int)

    /// Applies `payload` as update `t`, with staleness `tau`. Returns whether x has changed, and the payload's index
    /// within the update, if an update takes several.
    func apply(
        _ payload: Vector, from rank: Int, to x: Vector, serverState: Vector, t: UInt64, tau: UInt64
    ) -> (isUpdate: Bool, part: Int)
}

/// The parts of a window that the answer to a request `read` has.
struct WindowParts: OptionSet {
    let rawValue: Int32

    static let vector = WindowParts(rawValue: 1)
    /// The `WindowState`, which follows the vector.
    static let state = WindowParts(rawValue: 2)
}

/// Serves these kinds of requests, for each window in the order of their arrival:
///
/// - `read` returns a copy.
/// - `update` applies a vector by the window's `WindowRule`, and `submit` any message by its `Submission.Handler`.
/// - `borrow` returns a copy and holds back all other requests until `giveBack` brings the changed copy. This makes any
///   closure atomic, but costs a round trip more than `update`. A rank of this process works in place.
final class WindowOwner {
    private let windows: [WindowMemory]
    /// The requests that wait for each window that is lent.
    private var waiting: [Int32: Deque<(request: Packet, answer: (Packet) -> Void)>] = [:]

    init(_ windows: [WindowMemory]) { self.windows = windows }

    func serve(_ request: Packet, answer: @escaping (Packet) -> Void) {
        let index = request.header.window
        let window = windows[Int(index)]
        if request.header.kind != .giveBack, window.withLock({ window.isLent }) {
            return waiting[index, default: []].append((request, answer))
        }
        answer(window.withLock { window.answer(request) })
        while !window.withLock({ window.isLent }), let next = waiting[index]?.popFirst() {
            next.answer(window.withLock { window.answer(next.request) })
        }
    }
}

extension WindowMemory {
    /// The bytes of x and the server state together.
    var lentBytes: Int { 4 * (vector.count + serverState.count) }

    /// Carries out a request. The caller holds the lock. Requests with `detail` 0 move no vectors.
    func answer(_ request: Packet) -> Packet {
        let (asked, rank) = (request.header, Int(request.header.from))
        var header = asked.answer
        header.version = version
        header.isClosed = isClosed
        header.endsBefore = asked.endsBefore
        merge(&header.endsBefore)
        switch asked.kind {
        case .read: return copy(WindowParts(rawValue: asked.detail), for: rank, header)
        case .borrow:
            isLent = true
            if asked.detail == 0 { break }
            let answer = Packet(header, byteCount: lentBytes)
            store(in: answer)
            return answer
        case .submit: if !isClosed { handle(request, answer: &header) }
        case .giveBack:
            isLent = false
            guard asked.isUpdate else { break }
            load(from: request)
            if asked.version > version { note(updateBy: rank) }
        default:
            guard let (rule, payload) = self.rule else { preconditionFailure("an update of a window without a rule") }
            if isClosed || version - asked.version >= asked.bound { break }
            request.load(into: payload)
            let found = rule.apply(
                payload, from: rank, to: vector, serverState: serverState, t: version, tau: version - asked.version)
            (header.isUpdate, header.detail) = (found.isUpdate, Int32(found.part))
            if found.isUpdate { note(updateBy: rank) }
        }
        return Packet(header)
    }

    private func copy(_ parts: WindowParts, for rank: Int, _ header: PacketHeader) -> Packet {
        var (header, tail) = (header, ControlMessage())
        if parts.contains(.state) {
            let state = state
            // The reader's own process may not know yet why ranks have ended.
            header.endsBefore = min(header.endsBefore, signals.endKnownToLeavers)
            tail.add(all: state.updates)
            tail.add(all: state.ended)
            tail.add(state.slowest)
        }
        let head = parts.contains(.vector) ? 4 * vector.count : 0
        let answer = Packet(header, byteCount: head + tail.bytes.count)
        if parts.contains(.vector) {
            answer.store(vector)
            rule?.rule.noteRead(of: vector, by: rank)
        }
        unsafe UnsafeMutableRawBufferPointer(rebasing: answer.payload[head...]).copyBytes(from: tail.bytes)
        return answer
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
    /// The state in the answer to a request `read`, from byte `offset` on.
    init(_ answer: Packet, at offset: Int) {
        var tail = ControlMessage(bytes: unsafe Array(answer.payload[offset...]))
        self.init(version: answer.header.version, updates: tail.takeAll(), ended: tail.takeAll(), slowest: tail.take())
    }
}
