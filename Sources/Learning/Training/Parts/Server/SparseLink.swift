// Connects a worker to a server in shared memory, for linear models on sparse rows. The worker's thread uses this code.

internal import Messaging

/// The link of linear models on sparse rows in shared memory. Only the coordinates that a minibatch needs are sent.
final class SparseLink: ServerLink {
    let steps: SparseSteps
    private let sampler: RowSampler
    private let windows: [Window]
    /// The number of gradients that the worker may have in flight.
    private let pipelined: Int
    private let isSingleWindow: Bool
    /// The versions at which the next gradient is computed, by window.
    private var readVersions: [UInt64]
    /// The versions that the minibatches in flight have read: a ring buffer of `pipelined` copies of `readVersions`.
    private var versionsInFlight: [UInt64]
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
        readVersions = Array(repeating: 0, count: windows.count)
        versionsInFlight = Array(repeating: 0, count: windows.count * pipelined)
        super.init(algorithm, worker, OutgoingGradients(), over: communicator)
        steps.chooseNext(sampler)
    }

    override func read(beforePorts: Bool) throws {
        try readNext()
        readVersion = readVersions[0]
        hasReadModel = true
        finishPull()
    }

    private func readNext() throws {
        // Use `server` directly. Taking the window from the array would retain it, and all workers would contend for
        // its reference count.
        if windows.count == 1 { return try readNext(0, from: server) }
        for chunk in windows.indices { try readNext(chunk, from: windows[chunk]) }
        worker.recordRead(readVersions)
    }

    @inline(__always) private func readNext(_ chunk: Int, from window: Window) throws {
        readVersions[chunk] = try window.pull(floats: steps.nextCount(inChunk: chunk), when: readCondition) { x in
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
        if !isSingleWindow { return try pushOldest() }
        let readVersion = readVersion
        let hasCondition = readCondition != nil
        var readsNow = true
        let waitStamp = worker.beginWait(for: server)
        let (t, isUpdate) = try server.post(byteCount: 4 * steps.nextCount(inChunk: 0)) { x, t in
            worker.endWait(waitStamp)
            let isAccepted = t - readVersion < bound
            if gradientProbe != nil && isAccepted { compareGradients(at: x, t: t) }
            let size = delayed.size(worker.stepSize(ofUpdate: t), tau: t - readVersion)
            if hasCondition { readsNow = pushMayRead }
            if steps.isSingleRow && isAccepted && readsNow {
                steps.descendRowAndReadNext(size)
            } else {
                if isAccepted { steps.descend(size, 0) }
                if readsNow { steps.readNext(0) }
            }
            return isAccepted
        }
        record(read: readVersion, t, isUpdate)
        self.readVersion = isUpdate ? t + 1 : t
        hasReadModel = readsNow
    }

    override func compareGradients(at x: Vector, t: UInt64) {
        if let gradientProbe, gradientProbe.isSampled(t) { steps.compareGradients(at: x, gradientProbe) }
    }

    /// The push for several windows or a pipeline. Once the pipeline is full, it applies the oldest gradient in flight.
    @inline(never) private func pushOldest() throws {
        let windowCount = windows.count
        let newestOffset = (computed % pipelined) * windowCount
        for chunk in 0..<windowCount { versionsInFlight[newestOffset + chunk] = readVersions[chunk] }
        computed += 1
        if computed < pipelined { return try readNext() }
        let oldestOffset = (computed % pipelined) * windowCount
        for chunk in 0..<windowCount {
            // Only the wait for the first window is timed. The stamp 0 means no timing.
            let waitStamp = chunk == 0 ? worker.beginWait(for: server) : 0
            let readVersion = versionsInFlight[oldestOffset + chunk]
            let t = try windows[chunk].push(byteCount: 4 * steps.nextCount(inChunk: chunk)) { _, t in
                worker.endWait(waitStamp)
                steps.descend(delayed.size(worker.stepSize(ofUpdate: t), tau: t - readVersion), chunk)
                steps.readNext(chunk)
            }
            worker.recordUpdate(
                chunk: chunk, minibatch: UInt64(computed - pipelined), read: readVersion, readSeconds: 0, t: t,
                seconds: 0)
            readVersions[chunk] = t + 1
        }
        if windowCount > 1 { worker.recordRead(readVersions) }
    }
}
