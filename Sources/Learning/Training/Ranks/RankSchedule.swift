// The schedule of a run: the number of steps, the pauses and the step sizes. All ranks read it.

internal import Messaging
internal import Platform
internal import Synchronization

/// The schedule that `RankWorker.nextStep` follows. A step is an iteration of all workers. But if the parameters are in
/// a window (a vector that the ranks read and update remotely), a step is one update of that window.
final class RankSchedule: Sendable {
    let stepsPerEpoch: Int
    let epochs: Int
    /// The steps of the whole run, whose last epoch may be incomplete.
    let stepCount: UInt64
    /// The segments of the whole run. A segment is the steps between two possible evaluations.
    let segmentCount: Int
    private let segmentsPerEpoch: Int
    private let run: RunPlan
    private let steps: StepCounts
    private let stepSize: StepSize
    private let annealing: StepSize.Annealing.Shape?
    /// Whether the step size schedule advances with each worker's own steps, instead of the updates of the model.
    let countsOwnSteps: Bool
    /// The initial `WorkerPace`; nil unless the step size schedule counts each worker's own steps.
    let pace: WorkerPace?
    /// The number of steps per epoch, as the step size schedule counts them.
    private let scheduledStepsPerEpoch: Int
    /// The number of warm-up steps, during which the step size grows to its scheduled value.
    private let warmUpSteps: Double
    /// The number of steps after the warm-up, over which `StepSize.annealing` lowers the step size.
    private let annealedSteps: Double
    /// Factors on the step size from a schedule written in C or Python, and the number of steps for which each applies.
    private let hosted: (factors: HostedSchedule.Values, stepsPerFactor: Double)?
    /// Modelled seconds for one minibatch.
    let computeSeconds: Double?
    /// The user's time limit, in seconds of training.
    let secondsLimit: Double?
    let timeLimit: TimeLimit
    /// The user's stop request.
    let stop: StopRequest
    let pauses: PauseRule
    /// Whether a step is one update of a window.
    let countsUpdates: Bool
    /// The most steps until a stop request has reached every rank: see `MessageAlgorithm.stopLatency`.
    let stopLatency: UInt64?
    /// Whether the server alone decides when the run ends.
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
    /// The bit patterns of `reachedSeconds` and `modelledSeconds`, each a maximum over the ranks. They have no lock,
    /// because all ranks report at the same instant, and would wake each other one by one.
    private let reached = PaddedCounter()
    private let modelled = PaddedCounter()
    /// The bit pattern of `deadline`; 0 until a rank has begun.
    private let latestDeadline = PaddedCounter()

    init(
        _ plan: RankPlan, segments: Int, computeSeconds: Double?, stop: StopRequest, workerRows: [Int],
        timeLimit: TimeLimit = TimeLimit()
    ) {
        self.workerRows = workerRows
        let algorithm = plan.algorithm
        let options = plan.run.options
        segmentsPerEpoch = segments
        self.computeSeconds = computeSeconds
        self.stop = stop
        self.timeLimit = timeLimit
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
        scheduledStepsPerEpoch =
            countsOwnSteps ? max(1, stepsPerEpoch * algorithm.gradientsPerUpdate / workers) : stepsPerEpoch
        steps = plan.steps
        let rule = options.stepRule
        // The scheduled steps in which each worker computes one minibatch. The user's step counts have this unit.
        let perMinibatch = countsOwnSteps ? 1 : steps.perMinibatch
        warmUpSteps = rule.warmUpEpochs * Double(scheduledStepsPerEpoch) + Double(rule.warmUpSteps) * perMinibatch
        let annealingEnd = Double(steps.total) * options.attached.annealedShare
        annealedSteps = max(1, annealingEnd / (countsOwnSteps ? steps.perMinibatch : 1) - warmUpSteps)
        // Here and in `stepSize`, 1e-9 keeps a rounding error from moving a whole quotient to the next integer.
        let minibatches = max(1, Int((Double(plan.steps.total) / plan.steps.perMinibatch - 1e-9).rounded(.up)))
        hosted = plan.stepSize.annealing?.hosted.map { ($0.values(steps: minibatches), perMinibatch) }
        replay = options.replay.map { ReplayTimetable($0, for: plan.run) }
    }

    var isReplay: Bool { replay != nil }

    /// The first step after segment `segment`. Segments are counted from 0 at the beginning of the run.
    func end(ofSegment segment: Int) -> UInt64 {
        let plannedEnd = UInt64(steps.end(ofSegment: segment, perEpoch: segmentsPerEpoch))
        guard let replay else { return plannedEnd }
        if segment + 1 == segmentCount { return replay.updateCount }
        return segment < replay.ends.count ? replay.ends[segment] : min(plannedEnd, replay.updateCount)
    }

    /// Whether the server drives the run, and all other ranks only wait for its messages. The run then ends when the
    /// server's program ends.
    var isLedByServer: Bool { pauses.pauser == .server }

    // Records that the server's loop has ended. Relaxed: the pause that follows publishes it to the coordinator.
    func noteEndOfServer() { serverHasEnded.store(true, ordering: .relaxed) }
    var hasServerEnded: Bool { serverHasEnded.load(ordering: .relaxed) }

    /// Whether the run ends at the instant of its last update: under the virtual clock, everything that other workers
    /// do later is discarded.
    var endsAtLastUpdate: Bool { pauses.pauser == .firstWorker }

    // Relaxed: a rank that continues after a pause has already acquired what the coordinator wrote during it.
    func note(evaluated segments: Int) { evaluated.store(segments, ordering: .relaxed) }

    /// Whether the ranks pause at the end of `segment`.
    func hasPause(atEndOf segment: Int) -> Bool {
        if pauses.isAtEverySegment || segment + 1 == segmentCount { return true }
        // A probe is an extra evaluation of the loss, which splits a regular segment in two.
        let (regularSegment, probeStep) = steps.probes.place(of: segment)
        return probeStep != nil || run.options.isEvaluated(afterSegments: regularSegment + 1)
    }

    /// Whether this rank can skip the pause at the end of `segment`: there is none, or the rank has missed it.
    func canSkipPause(atEndOf segment: Int) -> Bool {
        !hasPause(atEndOf: segment) || (pauses.canBeMissed && segment < evaluated.load(ordering: .relaxed))
    }

    /// Records that a worker has reached the end of `segment`. Returns how many workers have.
    func noteArrival(atEndOf segment: Int) -> Int {
        arrived.withLock { arrived in
            let count = arrived[segment, default: 0] + 1
            arrived[segment] = count == workers ? nil : count
            return count
        }
    }

    /// Seconds of training until the last pause or the end of the run.
    var reachedSeconds: Double { reached.longestSeconds }
    /// The seconds of training by the modelled delays alone, as if this machine had kept up with the `wall` clock.
    var modelledSeconds: Double { modelled.longestSeconds }

    /// When the time limit ends the run, on the ranks' clock; nil without a limit, and before the ranks have begun.
    var deadline: Double? { latestDeadline.longestSeconds > 0 ? latestDeadline.longestSeconds : nil }

    func note(deadline: Double) { latestDeadline.note(seconds: deadline) }

    func note(reached: Double, modelled: Double) {
        self.reached.note(seconds: reached)
        self.modelled.note(seconds: modelled)
    }

    /// The step size schedule of the epoch that contains step t, and the first step after it (`.max` if none).
    func schedule(at t: UInt64) -> (EpochStepSize, end: UInt64) {
        let epoch = min(epochs - 1, Int(t) / scheduledStepsPerEpoch)
        let end = epoch + 1 < epochs ? UInt64((epoch + 1) * scheduledStepsPerEpoch) : UInt64.max
        return (stepSize.during(epoch: epoch), end)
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
        var factor = warmUpSteps > 1 ? min(1, (step + 1) / warmUpSteps) : 1
        if let annealing { factor *= annealing.factor(at: (step - warmUpSteps) / annealedSteps) }
        if let hosted { factor *= Double(hosted.factors[Int(step / hosted.stepsPerFactor + 1e-9)]) }
        let size = schedule.value(t) * Float(factor)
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
