// Defines what the record of a staleness study says about each configuration.

import Measurement

/// The speed-up of one algorithm with one worker count, over all its seeds.
package struct ConfigSpeedUp: Codable {
    let algorithm: String
    let workers: Int
    let inRowsPerSecond: Double
    let standardError: Double?

    /// Nil if the configuration has no baseline.
    init?(_ config: StudiedConfig) {
        guard let speedUp = config.speedUp else { return nil }
        algorithm = config.name
        workers = config.workers
        inRowsPerSecond = speedUp.value
        standardError = speedUp.standardError
    }
}

/// The cost of staleness for one algorithm with one worker count, over all its seeds. It is measured against twins:
/// copies of the runs with fresh gradients.
package struct ConfigCost: Codable {
    /// How one loss differs from another, as a difference and as a ratio.
    struct Change: Codable {
        let difference: Double
        let standardError: Double?
        let ratio: Double
        /// The ends of the 95% interval of `ratio`.
        let ratioLow: Double?
        let ratioHigh: Double?

        init(_ change: LossChange) {
            difference = change.difference.value
            standardError = change.difference.standardError
            ratio = change.ratio.value
            ratioLow = change.ratio.interval?.lowerBound
            ratioHigh = change.ratio.interval?.upperBound
        }
    }

    let algorithm: String
    let workers: Int
    /// The number of repeats. Released versions have used this key.
    let pairs: Int
    let divergedRuns: Int
    let divergedTwins: Int
    /// The changes of the loss that come from staleness, and from the order of the rows.
    let staleness: Change?
    let order: Change?

    /// Nil if the configuration has no twins.
    init?(_ config: StudiedConfig) {
        guard config.repeats.contains(where: { $0.twin != nil }) else { return nil }
        algorithm = config.name
        workers = config.workers
        pairs = config.repeats.count
        divergedRuns = config.repeats.count(where: \.stale.hasDiverged)
        divergedTwins = config.repeats.count { $0.twin?.hasDiverged == true }
        staleness = config.repeats.cost.map(Change.init)
        order = config.repeats.effectOfOrder.map(Change.init)
    }
}

/// What a sweep of the step size has shown for one algorithm with one worker count.
package struct ConfigBestSteps: Codable {
    let algorithm: String
    let workers: Int
    let stepSize: String?
    let stepSizeOfOneWorker: String?
    /// The excess loss of N workers at their best step size, over one worker at its best.
    let price: ConfigCost.Change?
    /// The largest step size up to which staleness costs less than 1 percent; nil if the list does not bracket it.
    let largestHarmlessStepSize: String?

    init(_ steps: BestSteps) {
        algorithm = steps.name
        workers = steps.workers
        stepSize = steps.best?.stepSizeText
        stepSizeOfOneWorker = steps.bestOfOneWorker?.stepSizeText
        price = steps.excessLoss.map(ConfigCost.Change.init)
        largestHarmlessStepSize = steps.largestHarmless?.stepSizeText
    }
}
