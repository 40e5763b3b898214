// Defines the run in which a study measures the distribution of tau, and how a record holds its result.

/// The result of a run that only measures tau. It usually has far more updates than a run that trains a good model.
package struct TauRun: Sendable {
    fileprivate static let key = "updatesOfTauRun"

    package var staleness: StalenessSummary
    package let updates: UInt64

    package init(_ staleness: StalenessSummary, updates: UInt64) {
        self.staleness = staleness
        self.updates = updates
    }
}

extension RunRecord {
    /// The updates of the `TauRun` that `staleness` comes from; nil if it comes from this run itself.
    package var updatesOfTauRun: UInt64? { figures[TauRun.key] }

    /// Replaces the run's own staleness. What a `TauRun` does not measure stays.
    package mutating func adopt(_ run: TauRun) {
        let own = staleness
        staleness = run.staleness
        staleness.overTime = own.overTime
        staleness.lostUpdateRate = own.lostUpdateRate
        staleness.lostUpdateSamples = own.lostUpdateSamples
        staleness.measurementCost = own.measurementCost
        add(AlgorithmFigure(TauRun.key, run.updates))
    }
}
