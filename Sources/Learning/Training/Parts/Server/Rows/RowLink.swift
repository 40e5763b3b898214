// Connects a worker to a server in shared memory, for a linear model on single sparse rows. The worker's thread uses
// this code.
//
// A special path: one worker of asgd on the flights is about 4 times as fast as one of ringmaster-asgd, which makes the
// same steps through a `ServerLink`.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// The link for the shortest updates, which take about 30 ns. It is compiled for each loss and lock, and asks its
/// worker for several steps at a time. Each update still takes the lock.
///
/// The rare calls in its loop are marked with `_slowPath` or `_fastPath`. Otherwise the compiler keeps the prediction
/// on the stack because of them, and each step waits for those stores and loads.
@safe struct RowLink<RowLoss: Loss, Lock: RowLock>: ServerConnection {
    /// The steps between two checks for a stop request.
    private static var stepsPerGrant: Int { 64 }

    private let worker: RankWorker
    private let sampler: RowSampler
    private let window: Window
    /// Gives access to the rows and to the server's model.
    private let step: LinearStep
    private let prefetchesWeights: Bool
    private var lock: Lock
    /// The steps that may still be made before asking `worker` again. Emptying it forces that check.
    private var grantedSteps = RankWorker.Steps()
    /// The row of the next gradient, and its prediction at version `readVersion` of the model.
    private var row: Int
    private var prediction: Float
    private var readVersion: UInt64
    private var update = RowUpdate()
    /// The pushes that the communicator has not counted yet, and the floats of their rows.
    private var unreported = (pushes: 0, floats: 0)
    private var isFinite = true
    private var isWindowClosed = false

    init(_ link: ServerLink, _ first: FirstRow, lock: Lock) {
        worker = link.worker
        sampler = worker.sampler
        window = link.server
        unsafe step = first.server.step
        prefetchesWeights = CoreCache.isExceeded(byParameters: window.count)
        row = first.row
        prediction = first.prediction
        readVersion = first.version
        self.lock = lock
    }

    @inline(__always) mutating func nextStep() throws -> Bool {
        if _fastPath(worker.take(from: &grantedSteps, at: readVersion)) { return true }
        if worker.endsSegment(at: readVersion) { lock.leave() }
        try window.report(pushes: unreported.pushes, byteCount: 4 * unreported.floats, version: readVersion)
        unreported = (0, 0)
        // After a gradient that was not finite, the other workers must stop, too.
        if !isFinite { window.close() }
        guard !isWindowClosed, let next = try worker.nextSteps(atMost: Self.stepsPerGrant) else { return false }
        grantedSteps = next
        return true
    }

    /// The last push has read the model.
    func pull(beforePorts: Bool) {}

    @inline(__always) mutating func computeGradient() {
        update.row = row
        row = sampler.nextRow()
        update.nextRow = row
        if prefetchesWeights { unsafe step.prefetchWeights(of: sampler.upcomingRow ?? row) }
        update.derivative = unsafe RowLoss.derivative(prediction, step.target(update.row))
        if _fastPath(update.derivative.isFinite) { return }
        update.derivative = 0
        worker.note(finite: false)
        isFinite = false
        grantedSteps = RankWorker.Steps()
    }

    @inline(__always) mutating func push() {
        update.readVersion = readVersion
        unreported.pushes &+= 1
        unsafe unreported.floats &+= step.coordinateCount(row)
        guard let answer = lock.apply(update, waitStamp: worker.beginWait(for: window)) else {
            isWindowClosed = true
            grantedSteps = RankWorker.Steps()
            return
        }
        worker.recordUpdate(read: readVersion, t: answer.t)
        prediction = answer.prediction
        readVersion = answer.t &+ 1
    }

    func finish() {}
}

/// A worker's first row, and its prediction at a `version` of the server's model.
struct FirstRow {
    let server: RowServer
    let row: Int
    let prediction: Float
    let version: UInt64

    init(_ link: ServerLink, _ problem: LinearProblem, _ penalty: RowPenalty?) throws {
        let row = link.worker.sampler.nextRow()
        let floats = unsafe problem.train.rows.rowOffsets[row + 1] - problem.train.rows.rowOffsets[row]
        var found: (server: RowServer, prediction: Float)?
        version = try link.server.pull(floats: floats + problem.listShape.denseCount) { x in
            let server = unsafe RowServer(link, problem, penalty, x: x)
            found = unsafe (server, server.step.prediction(row))
        }
        (server, prediction) = found!
        self.row = row
        link.worker.readsFollowUpdates(from: version)
    }
}

extension GradientServerAlgorithm where Self: ServerLoop {
    /// Runs the algorithm's loop over the fastest link that suits the run.
    func runLoop(_ worker: RankWorker, _ gradients: OutgoingGradients, over communicator: Communicator) throws {
        var link = try connect(worker, gradients, over: communicator)
        guard plan.updatesByRows(layout), let problem = plan.capabilities.linear,
            let stepper = gradients.stepper
        else { return try loop(&link) }
        let first = try unsafe FirstRow(link, problem, stepper.penalty)
        if let board = layout.board {
            // The workers delegate. The serving worker hardly ever frees the lock, so all must finish their first read.
            try communicator.barrier()
            try runLoop(link, first, DelegatedRowLock(first.server, board, longestRow: problem.train.longestRow))
        } else if worker.workers == 1 {
            try runLoop(link, first, SoleRowLock(server: first.server))
        } else {
            try runLoop(link, first, SharedRowLock(server: first.server))
        }
        // The loop uses pointers into memory that `link` refers to.
        withExtendedLifetime(link) {}
    }

    private func runLoop<Lock: RowLock>(_ link: ServerLink, _ first: FirstRow, _ lock: Lock) throws {
        @inline(never) func run<RowLoss: Loss>(_: RowLoss.Type) throws {
            var rowLink = RowLink<RowLoss, Lock>(link, first, lock: lock)
            try loop(&rowLink)
        }
        switch unsafe first.server.step.loss {
        case .logistic: try run(LogisticLoss.self)
        case .hinge: try run(HingeLoss.self)
        case .squared: try run(SquaredLoss.self)
        }
    }
}
