// Defines one row of a study's table as plain numbers, for records and for programs.

import Measurement

/// What a staleness study has found for one algorithm with one worker count. Values are means over the repeats. What
/// was not measured is nil.
///
/// A percentage is a change of the loss. `pricePercent` compares the run with one worker on equally many rows. As a
/// ratio, it is the product of `shorterStepsPercent`, `rowOrderPercent` and `stalenessCostPercent`.
public struct StudyRow: Codable, Sendable {
    /// The name of the algorithm that was studied.
    public let algorithm: String
    /// N, the number of workers.
    public let workers: Int
    /// The swept values, by name.
    public let varied: [String: String]?
    /// The number of independent runs.
    public let repeats: Int
    /// How many of the repeats diverged.
    public let divergedRuns: Int
    /// The passes over the rows after which the excess loss was measured.
    public let epochs: Double?
    /// The updates per second of all workers together.
    public let updatesPerSecond: Double?
    /// The rows per second of all workers together.
    public let rowsPerSecond: Double?
    /// The rows per second over those of one worker of the same algorithm.
    public let speedUp: Double?
    /// The standard error of `speedUp`.
    public let speedUpStandardError: Double?
    /// The rows that a complete run needs to reach `targetLoss`, over those of the baseline. The baseline is the single
    /// worker that reaches it first, of the algorithm `baseline`.
    public let rowsNeeded: Double?
    /// The standard error of `rowsNeeded`.
    public let rowsNeededStandardError: Double?
    /// The lower end of the 95% interval of `rowsNeeded`.
    public let rowsNeededLow: Double?
    /// The upper end of the 95% interval of `rowsNeeded`.
    public let rowsNeededHigh: Double?
    /// The rows per second over those of the baseline.
    public let speedOverBaseline: Double?
    /// The standard error of `speedOverBaseline`.
    public let speedOverBaselineStandardError: Double?
    /// The baseline's time to the target, over that of these workers.
    public let sooner: Double?
    /// The standard error of `sooner`.
    public let soonerStandardError: Double?
    /// What `sooner` shows: `sooner`, `later`, `same` or `undecided`.
    public let verdict: String?
    /// The lower end of the interval that `verdict` tests: 99% if `sooner` is above 1, and otherwise 95%.
    public let soonerIntervalLow: Double?
    /// The upper end of that interval.
    public let soonerIntervalHigh: Double?
    /// The value of `sooner` at another cache-line latency, if that has made the verdict undecided.
    public let soonerAtOtherLatency: Double?
    /// A lower bound that replaces `rowsNeeded` if the search ended before the target was reached.
    public let rowsNeededAtLeast: Double?
    /// An upper bound that replaces `sooner` if the search ended before the target was reached.
    public let soonerAtMost: Double?
    /// The rows of a complete run that ends at the target.
    public let rowsToTarget: Double?
    /// The algorithm whose single worker reaches the target first.
    public let baseline: String?
    /// The baseline's time to the target.
    public let baselineSeconds: Double?
    /// The loss that all runs have to reach.
    public let targetLoss: Double?
    /// The rows on which `targetLoss` is judged: `test` or `training`.
    public let targetRows: String?
    /// The constant delay at which plain SGD needs twice the rows. It is simulated.
    public let toleratedTau: Double?
    /// A lower bound that replaces `toleratedTau` if no simulated delay needed twice the rows.
    public let toleratedTauAtLeast: Double?
    /// The geometric mean of the final losses.
    public let loss: Double?
    /// The excess loss over one worker on equally many rows, in percent.
    public let pricePercent: Double?
    /// The lower end of the 95% interval of `pricePercent`.
    public let priceLowPercent: Double?
    /// The upper end of the 95% interval of `pricePercent`.
    public let priceHighPercent: Double?
    /// The factor of the excess loss that comes from the step sizes, in percent.
    public let shorterStepsPercent: Double?
    /// The factor of the excess loss that comes from the order of the rows, in percent.
    public let rowOrderPercent: Double?
    /// True if each worker has its own state of the optimizer; otherwise nil. `rowOrderPercent` then includes the cost
    /// of these separate states, which is usually most of it.
    public let hasSeparateStates: Bool?
    /// The factor of the excess loss that comes from stale gradients and lost writes, in percent.
    public let stalenessCostPercent: Double?
    /// The lower end of the 95% interval of `stalenessCostPercent`.
    public let stalenessCostLowPercent: Double?
    /// The upper end of the 95% interval of `stalenessCostPercent`.
    public let stalenessCostHighPercent: Double?
    /// The mean staleness, in `tauUnit`.
    public let meanTau: Double?
    /// The 99th percentile of the staleness, in `tauUnit`.
    public let p99Tau: UInt64?
    /// The largest recorded staleness, in `tauUnit`.
    public let maxTau: UInt64?
    /// The mean overlap, which also counts the writes that were in flight. Only workers without a lock have one.
    public let meanOverlap: Double?
    /// The 99th percentile of the overlap.
    public let p99Overlap: UInt64?
    /// What tau counts, such as `updates`.
    public let tauUnit: String?
    /// The share of the writes to a shared model that another worker overwrote.
    public let lostUpdateRate: Double?
    /// The mean number of updates that the runs needed for their target.
    public let updatesToTarget: Double?

    init(_ config: StudiedConfig) {
        func percent(_ ratio: Double?) -> Double? { ratio.flatMap { $0.isFinite ? 100 * ($0 - 1) : nil } }
        let excessLoss = config.excessLoss?.ratio
        let cost = config.cost?.ratio
        algorithm = config.algorithm
        workers = config.workers
        varied = config.record.varied
        repeats = max(config.repeatCount, config.repeatedLosses.count)
        divergedRuns = config.divergedRuns
        epochs =
            SampleMean(config.repeats.compactMap(\.stale.epochs))?.value ?? config.runs.first?.points.last?.epoch
        updatesPerSecond = config.updatesPerSecond
        rowsPerSecond = config.rowsPerSecond
        speedOverBaseline = config.speedOverBaseline?.value
        speedOverBaselineStandardError = config.speedOverBaseline?.standardError
        speedUp = config.speedUp?.value
        speedUpStandardError = config.speedUp?.standardError
        // If the search ended before the target, its values are bounds, and have their own properties.
        let isBound = config.timeToTarget?.own.isLowerBound == true
        let timeToTarget = isBound ? nil : config.timeToTarget
        rowsNeeded = timeToTarget?.rowsNeeded.value
        rowsNeededStandardError = timeToTarget?.rowsNeeded.standardError
        rowsNeededLow = timeToTarget?.rowsNeeded.interval.lowerBound
        rowsNeededHigh = timeToTarget?.rowsNeeded.interval.upperBound
        sooner = timeToTarget?.speedUp?.value
        soonerStandardError = timeToTarget?.speedUp?.standardError
        let standing = Standing(config)
        verdict = standing.map { "\($0.outcome)" }
        soonerIntervalLow = timeToTarget?.speedUp?.testedInterval.lowerBound
        soonerIntervalHigh = timeToTarget?.speedUp?.testedInterval.upperBound
        soonerAtOtherLatency = standing?.reversedSpeedUp
        rowsNeededAtLeast = isBound ? config.timeToTarget?.rowsNeeded.value : nil
        soonerAtMost = isBound ? config.timeToTarget?.speedUp?.value : nil
        rowsToTarget = timeToTarget?.own.meanRows
        baseline = config.timeToTarget?.baseline
        baselineSeconds = config.timeToTarget?.baselineSeconds
        targetLoss = config.race?.target?.loss
        targetRows = config.race?.target.map { $0.isOnTestRows ? "test" : "training" }
        let tolerated = config.race?.toleratedDelay
        toleratedTau = tolerated?.isLowerBound == false ? tolerated?.tau : nil
        toleratedTauAtLeast = tolerated?.isLowerBound == true ? tolerated?.tau : nil
        loss = config.loss
        pricePercent = percent(excessLoss?.value)
        priceLowPercent = percent(excessLoss?.interval?.lowerBound)
        priceHighPercent = percent(excessLoss?.interval?.upperBound)
        shorterStepsPercent = percent(config.repeats.effectOfSteps?.ratio.value)
        rowOrderPercent = percent(config.repeats.effectOfOrder?.ratio.value)
        hasSeparateStates = config.hasSeparateStates ? true : nil
        stalenessCostPercent = percent(cost?.value)
        stalenessCostLowPercent = percent(cost?.interval?.lowerBound)
        stalenessCostHighPercent = percent(cost?.interval?.upperBound)
        meanTau = config.meanTau?.value
        p99Tau = config.p99Tau
        maxTau = config.maxTau
        meanOverlap = config.overlap?.mean
        p99Overlap = config.overlap?.p99
        tauUnit = meanTau == nil ? nil : StalenessSummary.Counted.staleness.unit
        lostUpdateRate = SampleMean(config.runs.compactMap(\.staleness.lostUpdateRate))?.value
        updatesToTarget = config.updatesToTarget
    }
}
