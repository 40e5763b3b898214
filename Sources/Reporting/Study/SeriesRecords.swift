// Defines what the record of a staleness study says about each series. Any thread may use these plain values.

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

/// What the pairs of one algorithm with one worker count have shown, over all its seeds.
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
    let pairs: Int
    let divergedRuns: Int
    let divergedTwins: Int
    let staleness: Change?
    let order: Change?

    /// Nil if the series has no pairs.
    init?(_ series: StudiedSeries) {
        if series.pairs.isEmpty { return nil }
        algorithm = series.name
        workers = series.workers
        pairs = series.pairs.count
        divergedRuns = series.pairs.count(where: \.stale.hasDiverged)
        divergedTwins = series.pairs.count(where: \.twin.hasDiverged)
        staleness = series.pairs.cost.map(Change.init)
        order = series.pairs.effectOfOrder.map(Change.init)
    }
}
