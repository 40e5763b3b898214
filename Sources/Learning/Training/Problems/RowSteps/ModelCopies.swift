// Defines the interfaces for the layouts of hogwild in which workers train on copies of the parameters, and merge these
// copies into the model.

internal import Kernels
internal import Measurement
internal import Platform

/// All copies of a run. The coordinator uses them between segments, the stretches in which the workers train.
protocol ModelCopies: Sendable {
    /// Whether workers see their own changes of the frequent features at once, and merges are damped. Only the rare
    /// features are then stale. Default: false.
    var removesStaleness: Bool { get }
    /// Fills the copies from the model, and sets `copy` and `step` of each worker. `usual` creates the ordinary step,
    /// for copies of the whole model. Returns the seconds that count as training time.
    func join(_ workers: [SharedWorker], team: WorkerTeam, usual: StepMaker) -> Double
    /// Adds all changes that were not merged yet to the model. Returns the seconds that this took.
    func settle(team: WorkerTeam) -> Double
}

extension ModelCopies {
    var removesStaleness: Bool { false }
}

/// One worker's copy. The worker's thread uses it, and the coordinator reads it between segments.
protocol WorkerCopy: AnyObject {
    /// Whether no other thread touches the parameters that the worker's step changes.
    var isAlone: Bool { get }
    /// The marks that the worker sets for the cache lines that it changes; nil if merges need none.
    var lineMarks: LineMarks? { get }
    var updatesUntilMerge: Int { get }
    var tally: MergeTally { get }
    /// The staleness that the worker's updates have because they wait for a merge.
    var staleness: StalenessRecorder { get }
    /// For each rank, how many of its updates this worker's updates have missed; nil if that is not known.
    var delayedBy: [UInt64]? { get }

    /// Begins a segment in which steps along a row have size `stepSize` at first.
    func begin(stepSize: Double)
    /// Counts `updates` new updates.
    func count(_ updates: Int)
    /// Merges those parameters of the copy whose merge is due. `updates` is the worker's total number of updates, and
    /// `stepSize` is the step size per row of its next updates.
    func merge(updates: UInt64, stepSize: Double)
    /// Ends a segment.
    func finish(updates: UInt64)
}

/// Statistics on one worker's merges since the run began.
struct MergeTally {
    /// The current number of rows between two merges.
    var rowsBetween = 0
    var merges = 0
    /// The clock ticks spent on merging, and on training.
    var ticks: (merging: UInt64, training: UInt64) = (0, 0)
}
