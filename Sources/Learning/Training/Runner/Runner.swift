// Defines the interface through which a run trains segment by segment, in shared memory or over messages. The
// coordinator's thread uses this code.

internal import Losses
internal import Measurement
internal import Platform
internal import SwitchModel

/// The workers of one algorithm. They train in segments, each of which lasts until the next possible evaluation.
protocol Runner: AnyObject {
    /// Initialises the buffers. Call this once, before anything else. Initialisers only reserve the buffers and do not
    /// touch them, so that a run that is too large is rejected before it uses any memory.
    func fill() throws(InputError)

    /// The number of segments per epoch, given the requested evaluations per epoch.
    func segmentsPerEpoch(evaluations: Int) -> Int

    /// The number of segments in the whole run. Default: `perEpoch * epochs`.
    func segmentCount(perEpoch: Int, epochs: Int) -> Int

    /// Whether this segment ends with a probe, which evaluates only the loss. Default: false.
    func isProbe(_ segment: Int) -> Bool

    /// Trains on one segment of a run with `count` segments per epoch, and updates the counts and times in `state`.
    ///
    /// Calls `progress` from time to time. Throws if a worker fails for a reason other than NaN or infinite values.
    func train(
        segment: Int, of count: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd

    /// The part of the time limit that follows suspensions. Default: nil, so that suspensions count.
    var timeLimit: TimeLimit? { get }

    /// Saves the current model as the one to keep.
    func keep()

    /// Evaluates the current model, or the one that was kept last.
    func figures(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures

    /// Whether the model differs from the initial one.
    var hasChanged: Bool { get }

    /// Whether all parameters are finite. The loss can be finite even if they are not.
    var isFinite: Bool { get }

    /// Ends the workers and restores the model that was kept last.
    func finish(_ state: TrainingState, _ status: RunStatus) throws -> RunnerResult

    /// The result so far, taken during a pause. Runs across processes save it, because another process may fail at any
    /// time. Default: nil.
    func checkpoint(_ state: TrainingState) -> RunnerResult?

    /// Joins the run of process 0. Only the other MPI processes call this.
    func follow() throws
}

extension Runner {
    func segmentCount(perEpoch: Int, epochs: Int) -> Int { perEpoch * epochs }
    func isProbe(_ segment: Int) -> Bool { false }
    var timeLimit: TimeLimit? { nil }

    /// The number of segments that a run with `options` makes, unless a stop rule ends it.
    func segmentCount(perEpoch: Int, _ options: TrainingOptions) -> Int {
        let all = segmentCount(perEpoch: perEpoch, epochs: options.epochs)
        guard options.derived.epochParts != nil else { return all }
        // The run is only a part of an epoch, so it ends with its first regular segment, after any probes.
        return 1 + (0..<all).prefix(while: isProbe).count
    }

    /// Like `train`, but notes for how much of the segment's time the process was suspended. A modelled clock keeps its
    /// own time.
    func trainAwake(
        _ plan: RunPlan, segment: Int, of count: Int, _ state: inout TrainingState,
        _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd {
        if !plan.hasRealTimes { return try train(segment: segment, of: count, &state, progress) }
        let before = state.seconds
        var suspensions = Suspensions(busyThreads: min(plan.workers, Affinity.processCPUCount))
        let suspendedBefore = state.suspendedSeconds
        timeLimit?.note(suspendedSeconds: suspendedBefore, continuations: suspensions.notedContinuations)
        let end = try train(segment: segment, of: count, &state) {
            suspensions.note()
            timeLimit?.note(
                suspendedSeconds: suspendedBefore + suspensions.seconds, continuations: suspensions.notedContinuations)
            progress($0)
        }
        suspensions.note()
        let countedSeconds = state.seconds - before
        // A runner also does work that it does not count. If the counted time is far too short to contain the
        // suspension, the suspension fell into that work.
        let containsSuspension = countedSeconds > suspensions.seconds / 2
        if containsSuspension { state.suspendedSeconds += min(countedSeconds, suspensions.seconds) }
        timeLimit?.note(suspendedSeconds: state.suspendedSeconds, continuations: suspensions.notedContinuations)
        state.postponedSeconds = timeLimit?.suspendedSeconds ?? 0
        return end
    }

    func checkpoint(_ state: TrainingState) -> RunnerResult? { nil }
    func follow() throws { preconditionFailure("the run has only one process") }
}

/// How a segment ended.
enum SegmentEnd {
    /// There is more to train.
    case goesOn
    /// The workers have ended.
    case over
    /// A loss, a gradient or a parameter was not finite.
    case notFinite
}

/// The runner's contribution to the record.
struct RunnerResult {
    var parameters: [Float]
    var placement: (policy: String, cpus: [Int?])
    var workers: Int
    var batchSize: Int
    /// Rows whose gradients were computed.
    var samples: UInt64
    /// Why runs with the same seed differ; nil if they are identical. This ignores whether a signal or a real-time
    /// limit ended the run.
    var variesBy: RunRecord.Variation?
    /// Whether the seed determines the run's timing, and therefore the step at which a time limit ends it.
    var hasExactTime: Bool
    var staleness: StalenessSummary
    var exchange: RunRecord.Exchange?
    /// The placement of the workers, if they raced in real time on this machine; empty otherwise.
    var places: [Placement.Worker] = []
    /// The step size that the runner has used instead of the plan's.
    var step: ResolvedStepSize?
    /// Seconds of evaluations that are only made at the end.
    var evaluationSeconds = 0.0
    /// The losses of the workers' own models, if they have any.
    var workerLosses: RunRecord.WorkerLosses?
    /// How the rows were divided among the workers, if `--partition` was given.
    var partition: RunRecord.Partition?
    /// Metrics that are specific to the algorithm.
    var figures: [AlgorithmFigure] = []
    var updateLog: [UpdateLogEntry]
    var updateLogFile: UpdateLogFile? = nil
    /// The order of the updates, if it was requested.
    var order: RecordedOrder? = nil
    /// The seconds of each computation, by worker, if they were requested.
    var computeTrace: [[Double]] = []
    /// The timeline, if it was requested.
    var timeline: Timeline? = nil
}
