// Says which extra runs follow a run of `relaxed staleness`. Any thread may use these plain values.

/// The extra runs that `StalenessStudy` makes for one run, as far as they apply to its algorithm.
package struct StudyScope: Sendable {
    /// The default numbers of pairs. Three give an interval that is of some use, and cost little. Sixteen make it almost
    /// five times as narrow.
    package static let usualPairCounts = [3, 8, 16]

    /// The numbers of pairs after which the study may end, in increasing order. It ends as soon as it knows the cost of
    /// staleness well enough. Empty for no pairs.
    package var pairCounts: [Int] = []
    /// Whether to measure the gradient error, and to time the control runs.
    package var explainsRun = false
    /// Whether the study also has this run with one worker. That run then serves as the single worker of the first pair.
    package var hasSingleWorker = false
    /// The real time for all extra runs; nil for no limit.
    package var seconds: Double?
    /// Whether the user gave the number of pairs, so that `seconds` does not reduce it.
    package var hasGivenPairs = false

    package init() {}
}
