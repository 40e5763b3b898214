// Defines what studies, trials and front ends attach to the options of a run.

package import DataRows
package import Losses
package import Measurement
internal import Platform

/// What the library itself attaches to a run. No user chooses any of it, and none of it is in the run's identity.
package struct RunAttachments: Sendable {
    /// Whether the run only measures the speed of its steps. It then does not shuffle the rows, and makes no other
    /// passes over them.
    package var isTrial = false
    /// With `shuffleOnce`: whether each worker reshuffles its rows in each epoch. They are then not moved in memory.
    package var reshufflesRows = false
    /// Whether the run is only set up to check that it could start.
    var isCheck = false
    /// The share of the planned epochs over which `StepSize.annealing` falls. It is below 1 if the run is meant to end
    /// after a part of its epoch.
    package var annealedShare = 1.0
    /// Why the run evaluates its model between the usual evaluations.
    package var probing = Probing.forTarget
    /// The layout of `hogwild`, if it was chosen together with the number of workers. If nil, an estimate chooses it.
    var chosenLayout: ChosenLayout?
    /// The penalty that keeps the model close to `startParameters`. It follows from the saved model and the rows.
    package var anchor: Anchor?
    /// Combines `startParameters` with the trained ones, instead of an `anchor`.
    package var blend: Blend?
    /// The state of the optimizer that trained `startParameters`.
    package var optimizerState: OptimizerState?
    /// Whether the result has the final state of the optimizer.
    package var returnsOptimizerState = false
    /// The optimizers whose state is restored or returned. `TrainingRun` sets this.
    var optimizers: RunOptimizers?
    /// Whether features are scaled if their units differ widely. A recorded order stores this.
    package var scalesAsNeeded = false
    /// Whether short trial runs (the pilot) have found the step size. A recorded order stores this, too.
    package var hasPilotedStep = false
    /// Whether `asgd` may use another lock than `fifo`, unless its settings name one.
    package var takesFastestLock = false
    /// The cores of the workers, if they are threads of one process on the native clock.
    var places: [Placement.Worker]?
    /// Receives the gradients of sampled updates, when `RunExplainer` measures the gradient error.
    var gradientProbe: GradientProbe?
    /// Receives the order of the updates, so that a twin can repeat them on one thread without delays.
    package var appliedOrder: AppliedOrder?
    /// Pairs of a tau and its count. `delayed-sgd` draws its delays from them, instead of following its setting `law`.
    package var delays: [[UInt64]]?
    /// The models that the workers of `hogwild` train in a control run of `RunExplainer`; nil in other runs.
    var controlModels: ControlModels?
    /// Whether `hogwild` and `buckwild` count tau only while all workers train, ignoring the time in which some are
    /// starting or have finished.
    package var countsTauWhileAllTrain = false
    /// Whether ranks leave out the start-up, in which tau still counts up from 0.
    package var leavesOutStartUp = false
    /// The largest worker count among the runs that this run is compared with. All these runs record staleness with the
    /// method chosen for that count.
    package var maxComparedWorkers = 1
    /// The row groups of `by:COLUMN`, if the caller has already read them. By default they come from the problem's
    /// column.
    package var rowGroups: RowGroups?
    /// The training rows of each process, if each has a file of its own.
    package var files: [ProblemSummary.Rows]?
    /// The file that gets the log of `keepsUpdateLog` during the run. The result then has no entries.
    package var updateLogPath: String?
    /// Whether nothing but this run reads the rows. A process may then free the rows of other processes.
    package var isOnlyRun = false
}

extension TrainingOptions {
    /// The file that gets the update log; nil if the run keeps no log, or returns its entries.
    var updateLogPath: String? { keepsUpdateLog ? attached.updateLogPath : nil }
}

/// The models that the workers use in a control run of `RunExplainer`. All their pages are touched before timing
/// starts.
enum ControlModels: Sendable {
    case shared
    /// Each worker has a model of its own, which is never merged.
    case oneForEachWorker
}
