// Says which extra runs follow a run of `relaxed staleness`.

/// The extra runs that `StalenessStudy` makes for one run, as far as they apply to its algorithm.
package struct StudyScope: Sendable {
    /// The number of pairs; 0 for none.
    package var pairCount = 0
    /// The number of pairs below which `deadline` does not go. Two are the fewest that give an error.
    package var fewestPairs = 2
    /// Whether to time the control runs, and to measure the gradient error if that is needed.
    package var explainsRun = false
    package var needsGradientError = true
    /// Whether the study has a run with one worker, so that the finished run's pair need not time one.
    package var includesOneWorker = false
    /// If a search or a theorem has chosen the run's step size: the options that it has chosen for one worker.
    package var searchedWithOneWorker: TrainingOptions?
    /// Whether the runs call the code of a host program, which can serve only one run at a time.
    package var callsHost = false
    /// When all extra runs should have ended; nil for no limit.
    package var deadline: Deadline?
    /// Whether the user gave the number of pairs, so that `deadline` does not reduce it.
    package var hasGivenPairs = false
    /// The expected peak memory of the process during the extra runs.
    package var peakBytes = 0

    package init() {}
}
