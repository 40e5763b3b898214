// Defines the interface through which a run trains segment by segment, in shared memory or over messages. The
// coordinator's thread uses it.

internal import Measurement
internal import Objectives
internal import Platform
internal import SwitchModel

/// The workers of one algorithm, which train from one evaluation to the next.
protocol Runner: AnyObject {
    /// Fills the buffers with their first values. Call this once before anything else: initialisers lay out the buffers
    /// without touching them, so that a run that does not fit into memory can be refused before it takes any.
    func fill() throws(InputError)

    /// The number of segments per epoch, given the requested evaluations per epoch.
    func segmentsPerEpoch(evaluations: Int) -> Int

    /// The number of segments of the whole run. Default: the product.
    func segmentCount(perEpoch: Int, epochs: Int) -> Int

    /// Whether a probe ends this segment, and not a usual evaluation. Default: false.
    func isProbe(_ segment: Int) -> Bool

    /// Trains on segment `segment` of a run with `count` segments per epoch, and updates the counts and times in `state`.
    ///
    /// Calls `progress` from time to time. Throws if a worker fails for a reason other than numbers that are not finite.
    func train(
        segment: Int, of count: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd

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

    /// The result so far, in a pause of a run that another process can make fail. Default: nil.
    func checkpoint(_ state: TrainingState) -> RunnerResult?

    /// Takes part in the run of process 0. Only for the other processes.
    func follow() throws
}

extension Runner {
    func segmentCount(perEpoch: Int, epochs: Int) -> Int { perEpoch * epochs }
    func isProbe(_ segment: Int) -> Bool { false }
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
    /// Why runs with the same seed differ; nil if they are identical. A signal or a real-time limit that ended this run
    /// does not count here.
    var variesBy: RunRecord.Variation?
    /// Whether the seed determines the run's timing, and therefore the step at which a time limit ends it.
    var hasExactTime: Bool
    var staleness: StalenessSummary
    var exchange: RunRecord.Exchange?
    /// The places of the workers that raced in real time on this machine; empty if they did not.
    var places: [Placement.Worker] = []
    /// The step size that the runner has used instead of the plan's.
    var step: ResolvedStepSize?
    /// Seconds of evaluations that are only made at the end.
    var evaluationSeconds = 0.0
    /// The losses of the workers' own models, if they have any.
    var workerLosses: RunRecord.WorkerLosses?
    /// How the rows were divided among the workers, if `--partition` was given.
    var partition: RunRecord.Partition?
    /// The algorithm's own figures.
    var figures: [AlgorithmFigure] = []
    var updateLog: [UpdateLogEntry]
    /// The order of the updates, if it was requested.
    var order: RecordedOrder? = nil
    /// The seconds of each computation, by worker, if they were requested.
    var computeTrace: [[Double]] = []
    /// The timeline, if it was requested.
    var timeline: Timeline? = nil
}
