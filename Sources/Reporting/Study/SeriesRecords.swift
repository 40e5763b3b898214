// Defines what the record of a staleness study says about each series.

import Measurement

/// The speed-up of one algorithm with one worker count, over all its seeds.
package struct SeriesSpeedUp: Codable {
    let algorithm: String
    let workers: Int
    let inRowsPerSecond: Double
    let standardError: Double?

    /// Nil if the series has no baseline.
    init?(_ series: StudiedSeries) {
        guard let speedUp = series.speedUp else { return nil }
        algorithm = series.name
        workers = series.workers
        inRowsPerSecond = speedUp.value
        standardError = speedUp.standardError
    }
}

/// What the twins of one algorithm with one worker count have shown, over all its seeds.
package struct SeriesCost: Codable {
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
    /// The number of repeats, under its released key.
    let pairs: Int
    let divergedRuns: Int
    let divergedTwins: Int
    let staleness: Change?
    let order: Change?

    /// Nil if the series has no twins.
    init?(_ series: StudiedSeries) {
        guard series.repeats.contains(where: { $0.twin != nil }) else { return nil }
        algorithm = series.name
        workers = series.workers
        pairs = series.repeats.count
        divergedRuns = series.repeats.count(where: \.stale.hasDiverged)
        divergedTwins = series.repeats.count { $0.twin?.hasDiverged == true }
        staleness = series.repeats.cost.map(Change.init)
        order = series.repeats.effectOfOrder.map(Change.init)
    }
}

/// What a sweep of the step size has shown for one algorithm with one worker count.
package struct SeriesBestSteps: Codable {
    let algorithm: String
    let workers: Int
    let stepSize: String?
    let stepSizeOfOneWorker: String?
    let price: SeriesCost.Change?
    /// The largest step size up to which staleness costs less than 1 percent; nil if the list does not bracket it.
    let largestHarmlessStepSize: String?

    init(_ steps: BestSteps) {
        algorithm = steps.name
        workers = steps.workers
        stepSize = steps.best?.stepSizeText
        stepSizeOfOneWorker = steps.bestOfOneWorker?.stepSizeText
        price = steps.price.map(SeriesCost.Change.init)
        largestHarmlessStepSize = steps.largestHarmless?.stepSizeText
    }
}
