// Says which extra runs follow a run of `relaxed staleness`.

/// The extra runs that `StalenessStudy` makes for one run, as far as they apply to its algorithm.
package struct StudyScope: Sendable {
    /// The default numbers of pairs. Three give an interval that is of some use, and cost little. Twenty-four make it
    /// almost six times as narrow.
    package static let usualPairCounts = [3, 8, 24]

    /// The numbers of pairs after which the study may end, in increasing order. It ends as soon as it knows the price
    /// and the cost of staleness well enough. Empty for no pairs.
    package var pairCounts: [Int] = []
    /// The number of pairs below which `seconds` does not go. Two are the fewest that give an error.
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
    /// The real time for all extra runs; nil for no limit.
    package var seconds: Double?
    /// Whether the user gave the number of pairs, so that `seconds` does not reduce it.
    package var hasGivenPairs = false

    package init() {}
}
