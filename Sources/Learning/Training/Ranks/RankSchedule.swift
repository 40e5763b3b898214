// The schedule of a run: the number of steps, the pauses and the step sizes. All ranks read it.

internal import Messaging
internal import Platform
internal import Synchronization

/// The schedule that `RankWorker.nextStep` follows. Steps are iterations or, if the parameters are in a window, updates
/// of that window.
final class RankSchedule: Sendable {
    let stepsPerEpoch: Int
    let epochs: Int
    /// The steps of the whole run, whose last epoch may be incomplete.
    let stepCount: UInt64
    let segmentCount: Int
    /// The number of segments per epoch. The run can be evaluated at the end of each segment.
    let segments: Int
    private let run: RunPlan
    private let steps: StepCounts
    private let stepSize: StepSize
    private let annealing: StepSize.Annealing.Shape?
    /// See `MessageAlgorithm.countsOwnSteps`.
    let countsOwnSteps: Bool
    /// The initial `WorkerPace`; nil unless the step size schedule counts each worker's own steps.
    let pace: WorkerPace?
    /// The number of steps per epoch, as the step size schedule counts them.
    private let scheduledSteps: Int
    /// The number of warm-up steps, during which the step size grows to its scheduled value.
    private let warmUpSteps: Double
    /// The number of steps after the warm-up, over which `StepSize.annealing` lowers the step size.
    private let annealedSteps: Double
    /// Factors on the step size from a schedule written in C or Python, and the number of steps for which each applies.
    private let hosted: (factors: HostedSchedule.Values, steps: Double)?
    /// Modelled seconds for one minibatch.
    let computeSeconds: Double?
    /// The user's time limit, in seconds of training.
    let secondsLimit: Double?
    /// The user's stop request.
    let stop: StopRequest
    let pauses: PauseRule
    /// See `StepCounts.areUpdates`.
    let countsUpdates: Bool
    /// See `MessageAlgorithm.stopLatency`.
    let stopLatency: UInt64?
    /// See `MessageAlgorithm.serverEnds`.
    let serverEnds: Bool
    /// The number of workers, N.
    let workers: Int
    /// The number of each worker's rows.
    let workerRows: [Int]
    /// The recorded order of updates; nil unless the run is a replay.
    let replay: ReplayTimetable?
    /// Steps made so far, as rank 0 sees them; for display.
    let done = PaddedCounter()
    let horizon = StepHorizon()
    /// How many workers have reached the end of each segment. The entry is removed once all have.
    private let arrived = Locked<[Int: Int]>([:])
    /// The number of segments at whose ends the run has already paused.
    private let evaluated = Atomic(0)
    private let serverHasEnded = Atomic(false)
    /// The bit patterns of the longest times that any rank has reached. They have no lock, because all ranks report at
    /// the same instant, and would wake each other one by one.
    private let reached = PaddedCounter()
    private let modelled = PaddedCounter()

    init(_ plan: RankPlan, segments: Int, computeSeconds: Double?, stop: StopRequest, workerRows: [Int]) {
        self.workerRows = workerRows
        let algorithm = plan.algorithm
        let options = plan.run.options
        self.segments = segments
        self.computeSeconds = computeSeconds
        self.stop = stop
        run = plan.run
        stepSize = plan.stepSize
        annealing = plan.stepSize.annealing?.shape
        pauses = plan.pauses
        workers = plan.run.workers
        stepsPerEpoch = plan.steps.perEpoch
        countsUpdates = plan.steps.areUpdates
        stopLatency = algorithm.stopLatency
        serverEnds = algorithm.serverEnds
        epochs = plan.steps.epochs
        secondsLimit = options.maxSeconds
        stepCount = UInt64(plan.steps.total)
        segmentCount = plan.steps.segmentCount(perEpoch: segments)
        countsOwnSteps = algorithm.countsOwnSteps
        pace =
            countsOwnSteps && countsUpdates
            ? WorkerPace(stepsPerUpdate: algorithm.gradientsPerUpdate, workers: workers) : nil
        scheduledSteps = countsOwnSteps ? max(1, stepsPerEpoch * algorithm.gradientsPerUpdate / workers) : stepsPerEpoch
        steps = plan.steps
        let rule = options.stepRule
        let perMinibatch = countsOwnSteps ? 1 : steps.perMinibatch
        warmUpSteps = rule.warmUpEpochs * Double(scheduledSteps) + Double(rule.warmUpSteps) * perMinibatch
        let length = Double(steps.total) * options.attached.annealedShare
        annealedSteps = max(1, length / (countsOwnSteps ? steps.perMinibatch : 1) - warmUpSteps)
        // Here and in `stepSize`, 1e-9 keeps a rounding error from moving a whole quotient to the next integer.
        let minibatches = max(1, Int((Double(plan.steps.total) / plan.steps.perMinibatch - 1e-9).rounded(.up)))
        hosted = plan.stepSize.annealing?.hosted.map { ($0.values(steps: minibatches), perMinibatch) }
        replay = options.replay.map { ReplayTimetable($0, for: plan.run) }
    }

    var isReplay: Bool { replay != nil }

    /// The first step after segment `segment`. Segments are counted from 0 at the beginning of the run.
    func end(ofSegment segment: Int) -> UInt64 {
        let end = UInt64(steps.end(ofSegment: segment, perEpoch: segments))
        guard let replay else { return end }
        if segment + 1 == segmentCount { return replay.updateCount }
        return segment < replay.ends.count ? replay.ends[segment] : min(end, replay.updateCount)
    }

    /// Whether the server drives the run, and all other ranks only wait for its messages. The run then ends when the
    /// server's program ends.
    var isLedByServer: Bool { pauses.pauser == .server }

    // Records that the server's loop has ended. Relaxed: the pause that follows publishes it to the coordinator.
    func noteEndOfServer() { serverHasEnded.store(true, ordering: .relaxed) }
    var hasServerEnded: Bool { serverHasEnded.load(ordering: .relaxed) }

    /// Whether the run ends at the instant of its last update: under the virtual clock, everything that other workers
    /// do later is discarded.
    var isCutShort: Bool { pauses.pauser == .firstWorker }

    // Relaxed: a rank that continues after a pause has already acquired what the coordinator wrote during it.
    func note(evaluated segments: Int) { evaluated.store(segments, ordering: .relaxed) }

    /// Whether the ranks pause at the end of `segment`.
    func standsStill(atEndOf segment: Int) -> Bool {
        if pauses.isAtEverySegment || segment + 1 == segmentCount { return true }
        let (usual, probe) = steps.probes.place(of: segment)
        return probe != nil || run.options.isEvaluated(afterSegments: usual + 1)
    }

    /// Whether this rank can skip the pause at the end of `segment`: there is none, or the rank has missed it.
    func hasPassed(endOf segment: Int) -> Bool {
        !standsStill(atEndOf: segment) || pauses.canBeMissed && segment < evaluated.load(ordering: .relaxed)
    }

    /// Records that a worker has reached the end of `segment`. Returns how many workers have.
    func arrivals(atEndOf segment: Int) -> Int {
        arrived.withLock { arrived in
            let count = arrived[segment, default: 0] + 1
            arrived[segment] = count == workers ? nil : count
            return count
        }
    }

    /// Seconds of training until the last pause or the end of the run.
    var reachedSeconds: Double { reached.longestSeconds }
    /// The seconds of training according to the model alone, as if this machine had always kept up with the `wall`
    /// clock.
    var modelledSeconds: Double { modelled.longestSeconds }

    func note(reached: Double, modelled: Double) {
        self.reached.note(seconds: reached)
        self.modelled.note(seconds: modelled)
    }

    /// The step size schedule of the epoch that contains step t, and the first step after that epoch.
    func schedule(at t: UInt64) -> (EpochStepSize, end: UInt64) {
        let epoch = min(epochs - 1, Int(t) / scheduledSteps)
        return (stepSize.during(epoch: epoch), epoch + 1 < epochs ? UInt64((epoch + 1) * scheduledSteps) : .max)
    }

    /// gamma_t of update t, whichever epoch it belongs to.
    func stepSize(ofUpdate t: UInt64) -> Float { stepSize(t, schedule(at: t).0) }

    /// gamma, if it is the same for all steps from t to the end of the epoch of `schedule`; otherwise nil.
    func constantStepSize(from t: UInt64, _ schedule: EpochStepSize) -> Float? {
        schedule.isConstant && annealing == nil && Double(t) + 1 >= warmUpSteps ? stepSize(t, schedule) : nil
    }

    /// The step size gamma of step t. In synchronous iterations it is never 0 or infinite, because error feedback
    /// divides by it.
    @inline(__always) func stepSize(_ t: UInt64, _ schedule: EpochStepSize) -> Float {
        // A signed number converts with one instruction.
        let step = Double(Int(truncatingIfNeeded: t))
        var share = warmUpSteps > 1 ? min(1, (step + 1) / warmUpSteps) : 1
        if let annealing { share *= annealing.factor(at: (step - warmUpSteps) / annealedSteps) }
        if let hosted { share *= Double(hosted.factors[Int(step / hosted.steps + 1e-9)]) }
        let size = schedule.value(t) * Float(share)
        return countsUpdates ? size : min(max(size, .leastNormalMagnitude), .greatestFiniteMagnitude)
    }
}

// Relaxed: the pause or the end of the run publishes the times to the coordinator.
extension PaddedCounter {
    fileprivate var longestSeconds: Double { Double(bitPattern: value.load(ordering: .relaxed)) }

    /// Positive numbers have the same order as their bit patterns.
    fileprivate func note(seconds: Double) {
        if seconds > longestSeconds { value.max(seconds.bitPattern, ordering: .relaxed) }
    }
}
