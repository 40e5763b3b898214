// Lets a front end follow an experiment. All closures are called on the thread that runs the experiment.

package import Platform
package import Training

/// The callbacks through which an experiment reports its progress and its results.
package struct ExperimentObserver {
    /// Called periodically. If exactly one run is executing, the argument is its index and progress; otherwise it is
    /// nil.
    package var progress: (_ alone: (index: Int, progress: TrainingProgress)?) -> Void = { _ in }
    /// Called after each run. `team` holds the threads that evaluated the run. It is nil if the run executed
    /// concurrently with other runs.
    package var finished: (_ index: Int, _ result: TrainingResult, _ team: WorkerTeam?) -> Void = { _, _, _ in }
    /// Called when records of finished runs have got further results.
    var amended: () -> Void = {}

    package init() {}
}
