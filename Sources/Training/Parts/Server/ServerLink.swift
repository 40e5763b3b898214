// Connects a worker to the server, or to the several servers, that hold the model. The worker's thread uses it.

internal import Messaging

/// One worker's link to the server: an algorithm reads the model through it, and applies gradients there.
///
/// The algorithm's loop is the same whether whole vectors are sent or only the coordinates of some rows, and whether
/// the model is on one server or split over several. This class is for a model in a single window; the subclasses are
/// for the other cases. `GradientServerAlgorithm.connect` chooses. Linear models on sparse rows use `SparseLink` and
/// `SparseSteps`. Other models on sparse rows use this class with `SparseGradients`.
///
/// In shared memory a push also reads the model for the next gradient, so an update takes the lock of a window once. With
/// two holds of a fair lock, all workers would read and then all would push, and worker r would have tau = r.
class ServerLink {
    final let worker: RankWorker
    final let algorithm: any GradientServerAlgorithm
    final let delayed: DelayedStep
    final let server: Window
    /// The number of gradients in an update.
    final let group: Int
    /// Whether pushes read the model for the next gradient.
    final let readsAhead: Bool
    /// The condition that reads wait for, if any. Once it holds for a read, later updates must not make it false.
    final var mayRead: ((WindowState) -> Bool)?
    /// Nil unless the run measures the gradient error.
    final let gradientProbe: GradientProbe?
    /// Nil if whole vectors are sent.
    private let rows: SparseGradients?
    /// D(t).
    final var read: UInt64 = 0
    /// Whether the last push has read the model.
    final var hasRead = false
    /// The number of floats of a message.
    private var count: Int
    /// The slot of `rows` with the current minibatch, and whether the last push has chosen its rows.
    private var (slot, hasChosen) = (0, false)
    /// Whether every read but the first will come right after an update of this worker, and the recorder does not know yet.
    private var readsBehindUpdates: Bool

    init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ gradients: OutgoingGradients,
        over communicator: Communicator
    ) {
        self.worker = worker
        self.algorithm = algorithm
        delayed = algorithm.delayed
        server = communicator.window(.parameters, on: worker.server)
        group = algorithm.gradientsPerUpdate
        readsAhead = algorithm.plan.hasLockedWindows && worker.schedule.replay == nil
        // With dropped gradients, a read can be newer than the worker's last update.
        readsBehindUpdates = readsAhead && algorithm.layout.isSingleWindow && !algorithm.exchange.mayDrop
        gradientProbe = algorithm.plan.options.gradientProbe
        rows = gradients.rows
        count = worker.gradient.count
    }

    /// Reads the model, at version D(t), unless the last push has read it. Waits until `mayRead` holds. `beforePorts` is
    /// as in `Window.pull`.
    func pull(beforePorts: Bool = false) throws {
        if hasRead { return }
        if let rows {
            if !hasChosen { count = rows.choose(worker.sampler, slot) }
            read = try server.pull(floats: count, when: mayRead) { rows.copy(slot, from: $0, to: worker.x) }
        } else {
            read = try server.pull(into: worker.x, beforePorts: beforePorts, when: mayRead)
        }
        notePull()
    }

    /// Call this after `pull` has read the model.
    final func notePull() {
        if readsBehindUpdates && mayRead == nil { worker.readsBehindUpdates(from: read) }
        readsBehindUpdates = false
    }

    /// Whether the push that holds the lock may read the model.
    @inline(__always) final var pushMayRead: Bool {
        guard let mayRead else { return readsAhead }
        return readsAhead && server.allowsRead(when: mayRead)
    }

    /// Computes the gradient of the next minibatch at the model that was read, outside every lock.
    func computeGradient() throws {
        guard let rows else { return try worker.computeGradient() }
        try worker.compute { rows.compute(slot, at: worker.x, worker.gradient) }
    }

    /// Applies the gradient as update t of the model, and records its staleness tau = t - D(t). The server drops the
    /// gradient if tau is `bound` or more.
    func push(below bound: UInt64 = .max) throws {
        var part = 0
        var readsNow = false
        var nextSlot = slot
        var nextCount = count
        if readsAhead, let rows {
            nextSlot = 1 - slot
            nextCount = rows.choose(worker.sampler, nextSlot)
        }
        let wait = worker.beginWait(for: server)
        let (t, isUpdate) = try server.post(byteCount: 4 * count) { x, t in
            worker.endWait(wait)
            let isTaken = t - read < bound
            if isTaken {
                if gradientProbe != nil { compareGradients(at: x, t: t) }
                if group > 1 { part = algorithm.collectedGradients(in: server.serverState) }
                descend(x, along: worker.gradient, worker.stepSize(ofUpdate: t), tau: t - read)
            }
            readsNow = pushMayRead
            if readsNow, let rows {
                rows.copy(nextSlot, from: x, to: worker.x)
            } else if readsNow {
                worker.x.copy(from: x)
            }
            return isTaken && part == group - 1
        }
        record(part: part, of: t, isUpdate, below: bound)
        slot = nextSlot
        count = nextCount
        hasChosen = readsAhead
        hasRead = readsNow
        read = isUpdate ? t + 1 : t
    }

    /// If update `t` is sampled, gives the probe its gradient and the one at `x`. The caller holds the window's lock.
    @inline(never) func compareGradients(at x: Vector, t: UInt64) {
        guard let gradientProbe, gradientProbe.isSampled(t) else { return }
        let chosen = rows.map { unsafe Array($0.rows(of: slot)) } ?? worker.sampler.chosen
        unsafe chosen.withUnsafeBufferPointer {
            unsafe gradientProbe.compare($0, read: worker.x.floats.baseAddress!, write: x.floats.baseAddress!)
        }
    }

    /// Records a gradient that has reached the server at version `t`.
    @inline(__always) final func record(part: Int, of t: UInt64, _ isUpdate: Bool, below bound: UInt64) {
        if group > 1 && t - read < bound { worker.recordPart(part, of: t) } else { record(read: read, t, isUpdate) }
    }

    /// The server's part of an update. The caller holds the window's lock.
    @inline(__always) final func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, tau: UInt64) {
        if let rows {
            rows.descend(x, delayed.size(stepSize, tau: tau), slot)
        } else {
            algorithm.apply(gradient, of: worker.x, to: x, serverState: server.serverState, stepSize, tau: tau)
        }
    }

    @inline(__always) final func record(read: UInt64, _ t: UInt64, _ isUpdate: Bool) {
        if isUpdate { worker.recordUpdate(read: read, t: t) } else { worker.recordDropped() }
    }

    /// Call this after the last step. Waits until all gradients have arrived.
    func finish() throws {}
}

/// The link to several servers, or to one with several gradients in flight. It sends whole vectors.
final class StreamLink: ServerLink {
    private let communicator: Communicator
    /// The windows of each server, in the order in which all workers visit them.
    private var servers: [[(chunk: Int, window: Window)]]
    private let pipelined: Int
    private var reads: [UInt64]
    private var readSeconds: [Double]
    private var minibatch: UInt64 = 0
    private let inFlight: [Vector]
    /// The number of chunks that the last push has read.
    private var chunksRead = 0

    override init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ gradients: OutgoingGradients,
        over communicator: Communicator
    ) {
        self.communicator = communicator
        inFlight = gradients.inFlight
        pipelined = algorithm.layout.pipelined
        reads = Array(repeating: 0, count: worker.chunks.count)
        readSeconds = Array(repeating: 0, count: worker.chunks.count)
        servers = Array(repeating: [], count: algorithm.layout.servers)
        for (index, chunk) in worker.chunks.enumerated() {
            let window = communicator.window(.parameters(chunk: index), on: worker.owner(of: chunk))
            servers[chunk.server].append((index, window))
        }
        super.init(algorithm, worker, gradients, over: communicator)
    }

    /// Pulls the servers' chunks one right after the other.
    override func pull(beforePorts: Bool) throws {
        if chunksRead < reads.count {
            for parts in servers {
                try communicator.beginPull(parts.map(\.window)) { take(parts[$0].chunk, from: $1, version: $2) }
            }
            try communicator.awaitPulled()
        }
        chunksRead = 0
        if reads.count > 1 { worker.recordRead(reads) }
    }

    private func take(_ chunk: Int, from x: Vector, version: UInt64) {
        worker.x.copy(at: worker.chunks[chunk].range.lowerBound, from: x)
        reads[chunk] = version
        readSeconds[chunk] = communicator.lastReadSeconds
        chunksRead += 1
    }

    /// Pushes the parts of the gradient one right after the other. With several gradients in flight, the worker
    /// continues before they have arrived.
    override func push(below bound: UInt64) throws {
        if communicator.spansProcesses { return try sendParts() }
        var gradient = worker.gradient
        if pipelined > 1 {
            // Gradients in flight must not change, so each has a buffer of its own.
            gradient = inFlight[Int(minibatch) % pipelined]
            gradient.copy(from: worker.gradient)
        }
        for (server, parts) in servers.enumerated() {
            if server > 0 && pipelined == 1 { try communicator.awaitSendPort() }
            // On a modelled clock another rank's thread may apply an update, and must not use the worker's own state.
            let schedule = worker.schedule
            let delayed = delayed
            let worker = worker
            let reader = readsAhead ? self : nil
            let optimizer = algorithm.optimizer
            try communicator.post(parts.map(\.window)) {
                [reads, readSeconds, minibatch, gradient] place, x, arrival in
                let chunk = parts[place].chunk
                let size = schedule.stepSize(ofUpdate: arrival.version)
                optimizer.descend(
                    x, chunk: chunk, along: gradient, delayed.size(size, tau: arrival.version - reads[chunk]))
                worker.recordUpdate(
                    chunk: chunk, minibatch: minibatch, read: reads[chunk], readSeconds: readSeconds[chunk],
                    t: arrival.version, seconds: arrival.seconds)
                reader?.take(chunk, from: x, version: arrival.version + 1)
            }
        }
        minibatch += 1
        try communicator.awaitPosted(atMost: (pipelined - 1) * servers.count)
    }

    /// Like `push`, for servers that apply the parts by their `ServerRule`.
    private func sendParts() throws {
        for (chunk, window) in servers.joined() {
            let worker = worker
            let minibatch = minibatch
            let read = reads[chunk]
            window.send(worker.gradient, from: worker.chunks[chunk].range.lowerBound, read: read) { receipt in
                guard let t = receipt?.t else { return }
                worker.recordUpdate(chunk: chunk, minibatch: minibatch, read: read, readSeconds: 0, t: t, seconds: 0)
            }
        }
        minibatch += 1
        try communicator.awaitPosted(atMost: (pipelined - 1) * reads.count)
    }

    /// If a limit or a signal ends the run, an update that has reached one server still has to reach all.
    override func finish() throws { try communicator.awaitPosted(atMost: 0) }
}

/// The link of linear models on sparse rows in shared memory. Only the coordinates that a minibatch needs are sent.
final class SparseLink: ServerLink {
    private let steps: SparseSteps
    private let sampler: RowSampler
    private let windows: [Window]
    private let pipelined: Int
    private let isSingleWindow: Bool
    /// The versions at which the next gradient is computed, by window.
    private var reads: [UInt64]
    /// The versions that the minibatches in flight have read: a ring buffer of `pipelined` lists.
    private var oldReads: [UInt64]
    /// The number of gradients computed so far.
    private var computed = 0

    init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ steps: SparseSteps,
        over communicator: Communicator
    ) {
        self.steps = steps
        sampler = worker.sampler
        windows = worker.chunks.enumerated().map { index, chunk in
            communicator.window(.parameters(chunk: index), on: worker.owner(of: chunk))
        }
        pipelined = algorithm.layout.pipelined
        isSingleWindow = algorithm.layout.isSingleWindow
        reads = Array(repeating: 0, count: windows.count)
        oldReads = Array(repeating: 0, count: windows.count * pipelined)
        super.init(algorithm, worker, OutgoingGradients(), over: communicator)
        steps.chooseNext(sampler)
    }

    override func pull(beforePorts: Bool) throws {
        if !hasRead { try pullNow() }
    }

    @inline(never) private func pullNow() throws {
        try readNext()
        (read, hasRead) = (reads[0], true)
        notePull()
    }

    private func readNext() throws {
        // Taking a window from the list counts a reference to it, which all workers would write at the same time.
        if windows.count == 1 { return try readNext(0, from: server) }
        for chunk in windows.indices { try readNext(chunk, from: windows[chunk]) }
        worker.recordRead(reads)
    }

    @inline(__always) private func readNext(_ chunk: Int, from window: Window) throws {
        reads[chunk] = try window.pull(floats: steps.nextCount(chunk), when: mayRead) { x in
            steps.bind(to: x, chunk: chunk)
            steps.readNext(chunk)
        }
    }

    override func computeGradient() throws {
        if steps.isSingleRow { return worker.note(finite: steps.computeRowAndChooseNext(sampler)) }
        worker.note(finite: steps.computeDerivatives())
        steps.chooseNext(sampler)
    }

    override func push(below bound: UInt64) throws {
        if !isSingleWindow { return try pushParts() }
        let (read, hasCondition) = (read, mayRead != nil)
        var readsNow = true
        let wait = worker.beginWait(for: server)
        let (t, isUpdate) = try server.post(byteCount: 4 * steps.nextCount(0)) { x, t in
            worker.endWait(wait)
            let isTaken = t - read < bound
            if gradientProbe != nil && isTaken { compareGradients(at: x, t: t) }
            let size = delayed.size(worker.stepSize(ofUpdate: t), tau: t - read)
            if hasCondition { readsNow = pushMayRead }
            if steps.isSingleRow && isTaken && readsNow {
                steps.descendRowAndReadNext(size)
            } else {
                if isTaken { steps.descend(size, 0) }
                if readsNow { steps.readNext(0) }
            }
            return isTaken
        }
        record(read: read, t, isUpdate)
        (self.read, hasRead) = (isUpdate ? t + 1 : t, readsNow)
    }

    override func compareGradients(at x: Vector, t: UInt64) {
        if let gradientProbe, gradientProbe.isSampled(t) { steps.compareGradients(at: x, gradientProbe) }
    }

    /// Pushes the oldest gradient in flight once the pipeline is full.
    @inline(never) private func pushParts() throws {
        let count = windows.count
        for chunk in 0..<count { oldReads[computed % pipelined * count + chunk] = reads[chunk] }
        computed += 1
        if computed < pipelined { return try readNext() }
        for chunk in 0..<count {
            let wait = chunk == 0 ? worker.beginWait(for: server) : 0
            let read = oldReads[computed % pipelined * count + chunk]
            let t = try windows[chunk].push(byteCount: 4 * steps.nextCount(chunk)) { _, t in
                worker.endWait(wait)
                steps.descend(delayed.size(worker.stepSize(ofUpdate: t), tau: t - read), chunk)
                steps.readNext(chunk)
            }
            worker.recordUpdate(
                chunk: chunk, minibatch: UInt64(computed - pipelined), read: read, readSeconds: 0, t: t, seconds: 0)
            reads[chunk] = t + 1
        }
        if count > 1 { worker.recordRead(reads) }
    }
}
