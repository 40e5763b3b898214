// The state of one rank. Its own thread uses it while the run advances; the coordinator uses it before the run, in
// pauses and afterwards.

public import Collectives
internal import Kernels
internal import Losses
internal import Measurement
public import Messaging
internal import Platform
internal import SwitchModel

/// The state of one rank during a run: its model x, its gradient and its rows. `nextStep` drives an algorithm's loop.
///
/// Some algorithms keep the parameters in a window: a vector that the ranks read and update remotely. The window's
/// version is the number of its updates so far.
public final class RankWorker: @unchecked Sendable {
    // Sendable: while the run advances, only the rank's own thread uses it. Otherwise only the coordinator does. Pauses
    // and the end of the run separate these accesses.

    /// The number of this rank, from 0.
    public let rank: Int
    /// The number of workers N, without servers.
    public let workers: Int
    /// The rank of the server, or of the first of several; 0 if there is no dedicated server.
    public let server: Int
    /// Whether this rank is a server, which computes no gradients.
    public let isServer: Bool
    /// This worker's parameters, d floats. They start as the run's x_0.
    public let x: Vector
    /// The result of `computeGradient`, d floats.
    public let gradient: Vector
    /// The chunks of the model, one for each window; empty without windows.
    let chunks: [ModelChunk]
    let minibatches: Minibatches
    /// The problem, if a program in C or Python computes its gradients.
    let host: HostedProblem?
    /// Makes this rank's steps if they are sparse; nil if they use `gradient` and an optimizer.
    let sparse: SparseDescent?
    /// The optimizer of this rank's own dense steps; nil if it makes none.
    private let optimizer: (any Optimizer)?
    /// Whether `optimizer` only adds a multiple of the gradient to x.
    private let hasPlainOptimizer: Bool
    /// See `RankPlan.penaltyAfterSum`.
    private let penaltyAfterSum: Float
    let recorder: UpdateRecorder
    let pauses: EvaluationPauses

    /// The messages that this rank sends through a codec, compressed or without zeros. The algorithm's `prepare` sets
    /// this; it is nil if plain vectors are sent.
    public var coded: CodedMessages?
    /// Further coded messages that count for this rank, for example if parts of the model have their own codecs.
    var earlierCoded: [CodedMessages] = []
    /// The same object as `coded`, if that is a `CompressedAverage`.
    var average: CompressedAverage?
    /// The state of a `StatefulAlgorithm`.
    var keptState: (any AnyKeptState)?
    /// For a rank of another process: its algorithm's report, as bytes. The first rank of each process also reports the
    /// sum of that process's error-feedback residuals.
    var reported: (state: [UInt8], residuals: [Double]) = ([], [])
    /// The buffers that `allocate` has added. A `StatefulAlgorithm` keeps its buffers in its state instead.
    public var buffers: [Vector] = []
    /// Any value that `figures(of:)` needs. A `StatefulAlgorithm` has a typed state instead.
    public var state: (any Sendable)?
    /// The weights of all workers' models in an average; nil if they are equal.
    var modelWeights: ModelWeights? {
        didSet { for sampler in minibatches.samplers { sampler.weightOfModel = modelWeights?.values[rank] ?? 1 } }
    }

    private(set) var run: RunHandle!
    private var stepSizes = StepSizes()
    /// Converts this worker's steps into positions of the step size schedule; nil if the schedule follows t directly.
    private var pace: WorkerPace?
    /// Steps that this rank has begun, and how many of these it has ended.
    private(set) var begun: UInt64 = 0
    var ended: UInt64 = 0
    /// A step that no rank may begin yet: the `StepHorizon` as this rank last saw it.
    private var horizon: UInt64 = 0
    /// The size of the latest step.
    private var stepSize: Float = 0
    /// The step size to record for the next update, if it is not the one scheduled for t.
    var countedStepSize: Float?
    /// A copy of x with which `end` undoes steps that were cut short; nil if the run discards no steps.
    private(set) var completed: CompletedSteps?
    /// The injected faults; nil if there are none.
    private let faults: Faults?
    /// Whether a fault stops this rank in this step: it computes nothing, and x stays the same.
    private(set) var isStopped = false
    /// The number of steps in which this rank computed nothing, because of a fault or because it was not sampled.
    var stoppedSteps: UInt64 = 0
    /// The number of steps in which a robust aggregation rule did not converge.
    var unconvergedSteps = 0
    /// Whether a gradient was not finite.
    var sawNonFinite = false
    /// Whether this rank has stopped early in an algorithm with an unknown stop latency. A peer that still waits for it
    /// must then stop, too.
    var mayStrandPeers = false
    /// An error that this rank could not throw where it happened. Its next step throws it.
    private var failure: (any Error)?
    /// Whether this rank logs its activities.
    private var isLogged = false
    /// Stalls this rank; nil unless its computations are padded to a set time, or it straggles on the native clock.
    var slowdown: Slowdown?

    /// One step of a worker's loop.
    public struct Step: Sendable {
        /// t: the number of steps that this rank has made. If the parameters are in a window, it is the latest version
        /// that this worker has seen.
        public let t: UInt64
        /// The step size gamma_t. If the parameters are in a window, other workers may advance t before this update is
        /// applied. Use `stepSize(ofUpdate:)` in that case.
        public let size: Float
    }

    /// `floats` is the length of x and of the gradient. If all workers share one x, `first` is the worker that has it.
    init(
        rank: Int, isServer: Bool, samplers: [RowSampler], floats: Int, memoryNode: Int? = nil,
        first: RankWorker? = nil, _ plan: RankPlan
    ) throws(InputError) {
        let options = plan.run.options
        self.rank = rank
        self.isServer = isServer
        workers = plan.run.workers
        chunks = plan.chunks
        server = plan.rankCount > workers ? workers : 0
        // The parameters of a server with windows are in these windows.
        let d = isServer && !chunks.isEmpty ? 0 : floats
        let sharesModel = plan.exchange.sharesModel
        x = if sharesModel, let first { first.x } else { try Vector(count: d) }
        gradient = try Vector(count: sharesModel ? 0 : d)
        minibatches = try Minibatches(samplers, plan)
        host = plan.run.capabilities.host
        // A federated client borrows its lists of nonzeros, as it does its vectors.
        if let rows = plan.listedRows, plan.federation == nil {
            sparse = try SparseDescent(rows, for: plan.run)
        } else {
            sparse = nil
        }
        let makesNoDenseSteps = d == 0 || sparse != nil || plan.gradientServer != nil || plan.federation != nil
        optimizer =
            makesNoDenseSteps
            ? nil : try options.stepRule.makeOptimizer(for: 0..<d, keepsRoundingErrors: plan.run.keepsRoundingErrors)
        hasPlainOptimizer =
            optimizer != nil && !plan.run.options.stepRule.needsOptimizer && !plan.run.keepsRoundingErrors
        penaltyAfterSum = plan.penaltyAfterSum
        if let optimizer { plan.run.keepingState(of: optimizer, for: 0..<d) }
        completed = plan.recording.discardsSteps && !isServer ? try CompletedSteps(parameters: d, sparse) : nil
        recorder = try UpdateRecorder(rank: rank, isServer: isServer, windows: chunks.count, plan.recording)
        pauses = EvaluationPauses(rank: rank, isServer: isServer, x: x)
        faults = options.faults.isNone ? nil : options.faults
        // Bind the pages to this rank's memory node now. Otherwise they would be allocated on the node of the
        // coordinator, which fills x.
        if let memoryNode, !sharesModel { for vector in [x, gradient] { vector.place(onNodes: [memoryNode]) } }
    }

    /// Whether this rank only owns windows, and runs no program.
    var isPassive: Bool { isServer && !chunks.isEmpty }

    // MARK: The loop

    /// Prepares this rank for its program, which begins at `seconds`.
    func begin(_ schedule: RankSchedule, over communicator: Communicator, at seconds: Double) {
        run = RunHandle(schedule, communicator, isServer: isServer, at: seconds)
        stepSizes = StepSizes(schedule)
        pace = schedule.pace
        pauses.begin(schedule)
        recorder.begin(run)
        isLogged = communicator.isLogged
        communicator.beginLog()
        slowdown?.mustEnd = { [unowned self] in run.mustEnd(.max) }
    }

    @inline(__always) private func enter(_ activity: Activity) { if isLogged { run.communicator.enter(activity) } }

    /// Counts the training time from `seconds` instead. Call it before the first step.
    func restartClock(at seconds: Double) {
        run.restart(at: seconds)
        recorder.begin(run)
    }

    /// Records the training time at the end of the program, and discards steps whose modelled delay was cut short.
    func end() {
        run.noteTime()
        enter(.waiting)
        if let completed, run.hasEndedWallWaits { (ended, stoppedSteps, pauses.scale) = completed.restore(x) }
    }

    /// The next step of this rank's loop, or nil if the run is over.
    ///
    /// Call it at the top of the loop. The run pauses for evaluations inside this call. All ranks get nil at the same
    /// step, whatever ends the run: the last epoch, a time limit, a signal, or a gradient that is not finite.
    public func nextStep() throws -> Step? { try nextStep(at: nil) }

    /// Like `nextStep()`. A `CountingAlgorithm` passes its `progress`, in steps of the schedule, which then replaces t.
    @inline(__always) func nextStep(at progress: UInt64?) throws -> Step? {
        if let failure { throw failure }
        enter(.computing)
        ended = begun
        completed?.save(self, ended: begun, run.communicator)
        let t = progress ?? (run.countsUpdates ? run.newestVersion : begun)
        if rank == 0 { run.show(done: t) }
        // Another rank may have announced the end of the run.
        let end = run.endsBefore
        if begun >= end { return nil }
        // Pause for an evaluation at the end of a segment, or finish after the last one.
        if t >= pauses.next, try !pauses.pass(t, in: run) { return nil }
        // At a time limit or a stop request, announce the earliest end on which all ranks can agree.
        if run.mustEnd(end) {
            run.endSoon(after: ended)
            if begun >= run.endsBefore { return nil }
        }
        // The horizon moves on, unless a signal or the time limit has frozen it.
        if begun >= horizon {
            horizon = run.horizon(at: begun)
            if begun >= horizon { return nil }
        }
        stepSize = stepSizes.size(of: pace?.place(after: begun, updates: t) ?? t)
        if let faults {
            isStopped = faults.isStopped(rank, round: begun)
            if isStopped { noteAbsence(at: begun) }
        }
        begun += 1
        return Step(t: t, size: stepSize)
    }

    /// Steps that a worker may begin without asking whether the run pauses or ends.
    struct Steps {
        fileprivate var count: UInt64 = 0
        /// The version of the model at which the next evaluation is due.
        fileprivate var endVersion: UInt64 = 0
    }

    /// Like `nextStep()`, but also hands out the following steps, so that there are at most `count` in all. Their
    /// number never depends on time. Only for a model in a window, and for steps that nothing logs.
    func nextSteps(atMost count: Int) throws -> Steps? {
        guard try nextStep() != nil else { return nil }
        let stepsUntilEnd = min(run.endsBefore, horizon) - begun
        return Steps(count: min(UInt64(count - 1), stepsUntilEnd), endVersion: pauses.next)
    }

    /// Whether the next step at this `version` of the model ends a segment, so that the run may pause or end.
    func endsSegment(at version: UInt64) -> Bool { version >= pauses.next }

    /// Begins the next of these steps at a `version` of the model. Returns false if none is left.
    @inline(__always) func take(from steps: inout Steps, at version: UInt64) -> Bool {
        guard steps.count > 0, version < steps.endVersion else { return false }
        steps.count &-= 1
        ended = begun
        begun &+= 1
        return true
    }

    /// Records that this worker computes nothing in step `t`.
    func noteAbsence(at t: UInt64) {
        stoppedSteps += 1
        pauses.absence.add(step: t)
    }

    /// The step size gamma_t for update t of a model in a window. Call it while applying the update, because t is not
    /// known earlier.
    @inline(__always) public func stepSize(ofUpdate t: UInt64) -> Float { stepSizes.size(ofUpdate: t) }

    /// The same, but faster if this thread applies one update after the other.
    @inline(__always) func stepSize(ofNextUpdate t: UInt64) -> Float { stepSizes.size(ofNext: t) }

    // MARK: Gradients and steps

    /// Computes g_n, the gradient of the mean loss over the next B rows of this worker's partition at `x`, into
    /// `gradient`. It counts as this rank's computation of the step.
    ///
    /// The gradient is clipped to `--clip-gradient` and weighted by the size of the partition, so that the mean over
    /// the workers is the mean over all rows. A gradient that is not finite is replaced by zeros, because other ranks
    /// wait for a contribution, and the run ends as diverged. A server computes nothing.
    public func computeGradient() throws {
        if isServer {
            // A server computes nothing, but this call marks the start of the step to which its codec time is charged.
            return try run.communicator.compute(seconds: 0) {}
        }
        if isStopped { return clearGradient() }
        let isFinite = try run.communicator.compute(seconds: computeSeconds, nextGradient)
        note(finite: isFinite, minibatches: Double(minibatches.samplers.count))
    }

    @inline(__always) private func nextGradient() -> Bool {
        guard let sparse else { return minibatches.timedGradient(at: x, into: gradient) }
        return minibatches.timed { sparse.computeGradient(of: sampler, at: x) }
    }

    private func clearGradient() {
        if let sparse { sparse.own.removeAll() } else { gradient.fill(with: 0) }
    }

    /// Like `computeGradient`, but stops if a message from `peer` arrives first. Returns false in that case.
    public func computeGradient(untilMessageFrom peer: Int) throws -> Bool {
        let isFinite = try run.communicator.compute(seconds: computeSeconds, untilMessageFrom: peer) {
            // A slowed rank stalls after its computation, but only until the message arrives.
            defer { slowdown?.stall(step: begun &- 1) { run.communicator.hasMessage(from: peer) } }
            return nextGradient()
        }
        // `isFinite` is nil if the message came first.
        if isFinite == false { noteNotFinite() }
        return isFinite != nil
    }

    /// Modelled seconds for the minibatches of all samplers.
    private var computeSeconds: Double? {
        run.schedule.computeSeconds.map { $0 * Double(minibatches.samplers.count) }
    }

    /// Runs `body` as this rank's computation of the step, instead of `computeGradient`. A modelled clock charges the
    /// time of one minibatch.
    ///
    /// If `body` returns false, a result was not finite: `gradient` is then set to zeros, and the run ends as diverged.
    public func compute(_ body: () -> Bool) throws {
        try note(finite: run.communicator.compute(seconds: run.schedule.computeSeconds, body))
    }

    /// Like `compute`, and records the duration if the run keeps a trace.
    @inline(__always) func computeTimed(_ body: () -> Bool) throws { try compute { minibatches.timed(body) } }

    /// Must follow each computation of a gradient. Ends the run as diverged if the gradient was not `finite`.
    ///
    /// A slowed rank also stalls here. `minibatches` is the size of the computation, in minibatches.
    @inline(__always) func note(finite: Bool, minibatches: @autoclosure () -> Double = 1) {
        if isLogged { slowdown?.stall(step: begun &- 1, minibatches: minibatches()) }
        if !finite { noteNotFinite() }
    }

    private func noteNotFinite() {
        clearGradient()
        sawNonFinite = true
        run.endSoon(after: ended)
    }

    /// Moves x by one step along `share` times the gradient, with the optimizer of the run's options.
    /// Only the parameters in `range` change. Default: all.
    public func descend(_ stepSize: Float, share: Float = 1, in range: Range<Int>? = nil) {
        if isStopped { return }
        enter(.computing)
        // A server only sums the lists of sparse steps, so it needs no model.
        if let sparse, !isServer {
            sparse.descend(x, stepSize, share: share)
            pauses.scale = Float(sparse.scale)
        }
        if penaltyAfterSum != 0 { gradient.add(penaltyAfterSum / share, times: x, in: range) }
        optimizer?.descend(x, along: gradient, stepSize, share: share, in: range ?? 0..<x.count)
    }

    /// Whether `descend` would only add a multiple of the dense gradient to x.
    var descendsPlainly: Bool { !isStopped && hasPlainOptimizer }

    /// Combines `computeGradient` and `descend`, using a gradient buffer that all ranks share on the virtual clock. It
    /// makes the step before the modelled time passes, because other ranks then overwrite the buffer.
    func computeAndDescend(_ stepSize: Float, borrowing g: Vector) throws {
        try compute {
            let isFinite = minibatches.timedGradient(at: x, into: g)
            if !isFinite { g.fill(with: 0) }
            optimizer?.descend(x, along: g, stepSize, share: 1, in: 0..<x.count)
            return isFinite
        }
    }

    // MARK: Updates

    /// Records an update of the window's model: the gradient was computed at version `read` and applied as update `t`,
    /// so tau = t - `read`.
    @inline(__always) public func recordUpdate(read: UInt64, t: UInt64) { recordUpdate(read: read, t: t, part: 0) }

    /// Records an update. `part` is the gradient's index if the update takes several gradients. An algorithm that
    /// stores old models itself passes `readSeconds`, the time at which the model reached version `read`.
    @inline(__always) func recordUpdate(read: UInt64, t: UInt64, part: Int = 0, readSeconds: Double? = nil) {
        recorder.recordUpdate(read: read, t: t)
        if _slowPath(recorder.recordsTimes) { recordTimes(read: read, t: t, part: part, readSeconds: readSeconds) }
    }

    @inline(never) private func recordTimes(read: UInt64, t: UInt64, part: Int, readSeconds: Double?) {
        recorder.recordTimes(
            minibatch: begun - 1, read: read, t: t, part: part,
            stepSize: countedStepSize ?? (run.countsOwnSteps ? stepSize : stepSize(ofUpdate: t)),
            readSeconds: readSeconds ?? run.communicator.lastReadSeconds, seconds: run.communicator.now)
    }

    /// For a model in several windows: records an update of window `chunk` at `seconds`, made from `minibatch`.
    ///
    /// Under the virtual clock, the worker that makes the last update of a segment pauses the run here, wherever its
    /// loop is.
    func recordUpdate(chunk: Int, minibatch: UInt64, read: UInt64, readSeconds: Double, t: UInt64, seconds: Double) {
        recorder.recordUpdate(chunk: chunk, read: read, t: t)
        if recorder.recordsTimes {
            recorder.recordTimes(
                chunk: chunk, minibatch: minibatch, read: read, t: t, stepSize: run.schedule.stepSize(ofUpdate: t),
                readSeconds: readSeconds, seconds: seconds)
        }
        if chunk == chunks.count - 1 && run.schedule.endsAtLastUpdate && t + 1 >= pauses.next {
            do { _ = try pauses.pass(t + 1, in: run, now: seconds) } catch { failure = failure ?? error }
        }
    }
}
