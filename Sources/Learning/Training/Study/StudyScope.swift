// Says which extra runs follow a run of `relaxed staleness`.

/// The extra runs that `RunExplainer` makes for one run, as far as they apply to its algorithm.
package struct StudyScope: Sendable {
    /// The number of repeats that the record is to have.
    package var repeatCount = 0
    /// Whether to measure the gradient error, and to time the control runs.
    package var measuresControls = false
    /// The approximate time limit for the gradient error and the control runs together.
    package var secondsOfControls = Double.infinity
    /// If a search or a theorem has chosen the run's step size: the options that it has chosen for one worker.
    package var searchedWithOneWorker: TrainingOptions?
    /// Whether the runs call the code of a host program, which can serve only one run at a time.
    package var callsHost = false
    /// The most updates whose order is stored, so that a twin can repeat them without delays. 0 means no twins.
    package var mostOrderedUpdates = Int.max

    package init() {}
}
