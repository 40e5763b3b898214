// Passes requests from the threads of a run to the threads of a host program, and the replies back.

package import Messaging
package import Platform

/// The queue of requests from a run to a host program.
///
/// A requesting thread stays blocked while the host is handling its request, even after `cancel`. So the memory that a
/// request points to cannot be freed while the host uses it.
///
/// One lock protects two lists with at most one entry per rank, so an operation takes O(N) time. That is a few
/// nanoseconds per rank, while a host needs microseconds for the smallest gradient.
package final class RequestQueue: Sendable {
    /// The requests that a thread of the host serves.
    package enum Lane: Sendable, Equatable {
        case all
        /// The minibatches of one worker; with nil, the requests that belong to no worker.
        case worker(Int?)
    }

    /// The result of `take`.
    package enum Taken: Sendable {
        case request(HostRequest)
        case timeout
        case closed
    }

    package enum Reply: Sendable {
        /// The host has written the gradient to the request's buffer.
        case gradient
        case figures([String: Double])
        case answer(HostAnswer)

        /// The name of the reply that a request of this kind needs, for error messages.
        fileprivate static func name(for kind: HostRequest.Kind) -> String {
            if kind == .gradient { return "a gradient" }
            return kind == .call ? "an answer" : "figures"
        }

        fileprivate var name: String {
            switch self {
            case .gradient: Self.name(for: .gradient)
            case .figures: Self.name(for: .testFigures)
            case .answer: Self.name(for: .call)
            }
        }
    }

    /// The slot in which one thread of a run waits for its replies.
    final class Asker: @unchecked Sendable {
        // Sendable: the thread that removes the request from the queue writes `reply` and then rings the bell. The
        // waiting thread only reads it after that ring.

        fileprivate let bell = Doorbell()
        fileprivate var reply: Reply?
        /// The floats of the host's most recent answer that carried floats. The host writes them while it is handling
        /// the request.
        fileprivate var values: Vector?
        /// The ranges of the gradient that the host has listed while it was handling the request; nil for all of it.
        var listedRanges: [Range<Int>]?

        fileprivate func resume(with reply: Reply?) {
            self.reply = reply
            bell.ring()
        }
    }

    private struct State {
        var waiting: [(request: HostRequest, asker: Asker)] = []
        var taken: [(request: HostRequest, asker: Asker, thread: UInt, since: UInt64)] = []
        var lastID: UInt64 = 0
        var isCancelled = false
    }

    /// A requesting thread spins only briefly before it sleeps, because the host's BLAS may need its core for the
    /// gradient.
    private static let askerSpinNanoseconds: UInt64 = 50_000
    /// A host thread spins for longer, because the next request usually arrives within one step of the algorithm.
    private static let takerSpinNanoseconds: UInt64 = 300_000

    private let state = Locked(State())
    /// The doorbells that wake the host's threads. Bell 0 is for `Lane.all`, and bell 1 for requests without a worker.
    /// The workers' lanes are spread over the other 128, so that a request wakes few threads.
    private let bells = (0..<130).map { _ in Doorbell() }

    package init() {}

    package var isCancelled: Bool { state.withLock { $0.isCancelled } }

    private func bell(of lane: Lane) -> Doorbell {
        guard case .worker(let workerOfLane) = lane else { return bells[0] }
        guard let worker = workerOfLane else { return bells[1] }
        return bells[2 + worker % (bells.count - 2)]
    }

    /// Posts a request and waits for its reply. Returns nil if the queue is cancelled.
    func ask(_ request: HostRequest, as asker: Asker) -> Reply? {
        let ringsBefore = asker.bell.rings
        let isPosted = state.withLock { state in
            if state.isCancelled { return false }
            state.lastID += 1
            var request = request
            request.id = state.lastID
            state.waiting.append((request, asker))
            return true
        }
        guard isPosted else { return nil }
        bell(of: .all).ring()
        bell(of: .worker(request.minibatch?.worker)).ring()
        asker.bell.wait(after: ringsBefore, spinNanoseconds: Self.askerSpinNanoseconds)
        return asker.reply
    }

    /// Posts a call to a component of the host, and waits for its answer. Returns nil if the queue is cancelled.
    func ask(_ fields: CallFields, serial: UInt64, as asker: Asker) -> HostAnswer? {
        fields.pinned { call in
            var request = HostRequest(kind: .call, serial: serial, x: call.values, gradient: call.gradient)
            request.call = call
            guard case .answer(let answer)? = ask(request, as: asker) else { return nil }
            return answer
        }
    }

    /// Posts a call about the run as a whole, and waits for its answer. Returns nil if the queue is cancelled.
    package func ask(_ call: HostCall, serial: UInt64) -> HostAnswer? {
        ask(CallFields(call), serial: serial, as: Asker())
    }

    // MARK: The host's side

    /// The arguments of a request that the host has taken. Throws if the request is not a call.
    package func call(of id: UInt64) throws(InputError) -> CallFields {
        let call = try state.withLock { state throws(InputError) in
            state.taken[try Self.index(of: id, in: state)].request.call
        }
        guard let call else { throw InputError(at: "request \(id)", "is not for a part") }
        return call
    }

    /// Copies the floats of the host's answer to request `id`. The next answer to the same thread overwrites them.
    package func store(_ floats: UnsafeBufferPointer<Float>, for id: UInt64) throws(InputError) -> Vector {
        let asker = try state.withLock { state throws(InputError) in
            state.taken[try Self.index(of: id, in: state)].asker
        }
        let vector =
            if let last = asker.values, last.count == floats.count { last } else { try Vector(count: floats.count) }
        // The source may overlap the vector, if the host passes back the result of the previous operation.
        unsafe UnsafeMutableRawBufferPointer(vector.floats).copyMemory(from: UnsafeRawBufferPointer(floats))
        asker.values = vector
        return vector
    }

    /// Notes the ranges that the host has written to the gradient of request `id`. Each pair of numbers is the first
    /// index and the length of a range.
    package func list(_ pairs: UnsafeBufferPointer<Int64>, for id: UInt64) throws(InputError) {
        let (request, asker, _, _) = try state.withLock { state throws(InputError) in
            state.taken[try Self.index(of: id, in: state)]
        }
        guard let end = request.listableLength else {
            throw InputError(at: "request \(id)", "is not for a gradient of a problem with lists_gradients")
        }
        asker.listedRanges = try stride(from: 0, to: pairs.count, by: 2).map { k throws(InputError) in
            let (first, length) = unsafe (Int(pairs[k]), Int(pairs[k + 1]))
            guard first >= 0, length >= 0, length <= end - first else {
                throw InputError(
                    at: "ranges", found: "\(length) floats from \(first) on", expected: "a range within \(end) floats")
            }
            return first..<first + length
        }
    }

    /// Takes the oldest request of `lane`. `deadline` is a time of the monotonic clock; `thread` identifies the caller.
    package func take(from lane: Lane, deadline: UInt64, thread: UInt) -> Taken {
        let bell = bell(of: lane)
        while true {
            let ringsBefore = bell.rings
            let taken = state.withLock { state -> Taken? in
                if state.isCancelled { return .closed }
                let index = state.waiting.firstIndex { lane == .all || lane == .worker($0.request.minibatch?.worker) }
                guard let index else { return nil }
                let (request, asker) = state.waiting.remove(at: index)
                state.taken.append((request, asker, thread, monotonicNanoseconds()))
                return .request(request)
            }
            if let taken { return taken }
            if !bell.wait(after: ringsBefore, spinNanoseconds: Self.takerSpinNanoseconds, deadline: deadline) {
                return .timeout
            }
        }
    }

    /// Delivers the host's reply. Throws if the request was not taken, was already answered, or needs another kind of
    /// reply.
    package func reply(to id: UInt64, with reply: Reply) throws(InputError) {
        let now = monotonicNanoseconds()
        let (taken, isCancelled) = try state.withLock { state throws(InputError) in
            let index = try Self.index(of: id, in: state)
            let expected = Reply.name(for: state.taken[index].request.kind)
            guard state.isCancelled || reply.name == expected else {
                throw InputError(at: "request \(id)", found: reply.name, expected: expected)
            }
            return (state.taken.remove(at: index), state.isCancelled)
        }
        var reply = reply
        if case .answer(var answer) = reply, answer.ownSeconds == 0 {
            answer.ownSeconds = Double(now - min(now, taken.since)) / 1e9
            reply = .answer(answer)
        }
        taken.asker.resume(with: isCancelled ? nil : reply)
    }

    /// Keeps the pages of a taken request's x and gradient mapped. The result is empty unless the request is for a
    /// minibatch or starts a rank.
    package func hold(_ id: UInt64) throws(InputError) -> [HeldPages] {
        try state.withLock { state throws(InputError) in
            let request = state.taken[try Self.index(of: id, in: state)].request
            let hasVectors = request.minibatch != nil || request.call?.kind == .start
            return hasVectors ? [HeldPages(request.x), HeldPages(request.gradient)] : []
        }
    }

    private static func index(of id: UInt64, in state: State) throws(InputError) -> Int {
        if let index = state.taken.firstIndex(where: { $0.request.id == id }) { return index }
        throw InputError(at: "request \(id)", "was not taken, or already has its reply")
    }

    /// Cancels the queue. All waiting and future requests fail, and so do the requests that `thread` has taken. Returns
    /// the number of requests that the host is still handling.
    @discardableResult
    package func cancel(releasing thread: UInt? = nil) -> Int {
        let (askers, stillTaken) = state.withLock { state in
            let askers = state.waiting.map(\.asker) + state.taken.filter { $0.thread == thread }.map(\.asker)
            state.isCancelled = true
            state.waiting = []
            state.taken.removeAll { $0.thread == thread }
            return (askers, state.taken.count)
        }
        for asker in askers { asker.resume(with: nil) }
        for bell in bells { bell.ring() }
        return stillTaken
    }
}
