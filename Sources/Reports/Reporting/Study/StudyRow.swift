// Defines one line of a study's table as plain numbers, for records and for programs.

import Measurement

/// What a staleness study has found for one algorithm with one worker count. Values are means over the repeats. What
/// was not measured is nil.
///
/// A percentage is a change of the loss. `pricePercent` compares the run with one worker on equally many rows. As a
/// ratio, it is the product of `shorterStepsPercent`, `rowOrderPercent` and `stalenessCostPercent`.
public struct StudyRow: Codable, Sendable {
    public let algorithm: String
    public let workers: Int
    /// The swept values, by name.
    public let varied: [String: String]?
    public let repeats: Int
    public let divergedRuns: Int
    /// The passes over the rows after which the price was measured.
    public let epochs: Double?
    public let updatesPerSecond: Double?
    public let rowsPerSecond: Double?
    /// The rows per second over those of one worker of the same algorithm.
    public let speedUp: Double?
    public let speedUpStandardError: Double?
    /// The rows that a complete run needs to reach `targetLoss`, over those of the baseline. The baseline is the single
    /// worker that reaches it first, of the algorithm `baseline`.
    public let rowsNeeded: Double?
    public let rowsNeededStandardError: Double?
    /// The ends of the 95% interval of `rowsNeeded`.
    public let rowsNeededLow: Double?
    public let rowsNeededHigh: Double?
    /// The rows per second over those of the baseline.
    public let speedOverBaseline: Double?
    public let speedOverBaselineStandardError: Double?
    /// The baseline's time to the target, over that of these workers.
    public let sooner: Double?
    public let soonerStandardError: Double?
    /// If the search ended before the target was reached, these bounds replace `rowsNeeded` and `sooner`.
    public let rowsNeededAtLeast: Double?
    public let soonerAtMost: Double?
    /// The rows of a complete run that ends at the target.
    public let rowsToTarget: Double?
    public let baseline: String?
    /// The baseline's time to the target.
    public let baselineSeconds: Double?
    public let targetLoss: Double?
    /// The rows on which `targetLoss` is judged: `test` or `training`.
    public let targetRows: String?
    /// The constant delay at which plain SGD needs twice the rows, or else a lower bound on it. Both are simulated.
    public let toleratedTau: Double?
    public let toleratedTauAtLeast: Double?
    public let loss: Double?
    public let pricePercent: Double?
    /// The ends of the 95% interval of the price.
    public let priceLowPercent: Double?
    public let priceHighPercent: Double?
    public let shorterStepsPercent: Double?
    public let rowOrderPercent: Double?
    /// True if each worker has its own state of the optimizer; otherwise nil. `rowOrderPercent` then includes the cost
    /// of these separate states, which is usually most of it.
    public let hasSeparateStates: Bool?
    public let stalenessCostPercent: Double?
    /// The ends of the 95% interval of the cost of staleness.
    public let stalenessCostLowPercent: Double?
    public let stalenessCostHighPercent: Double?
    public let meanTau: Double?
    public let p99Tau: UInt64?
    public let maxTau: UInt64?
    /// What tau counts, such as `updates`.
    public let tauUnit: String?
    /// The share of the writes to a shared model that another worker overwrote.
    public let lostUpdateRate: Double?
    public let updatesToTarget: Double?

    init(_ line: StudiedLine) {
        func percent(_ ratio: Double?) -> Double? { ratio.flatMap { $0.isFinite ? 100 * ($0 - 1) : nil } }
        let price = line.price?.ratio
        let cost = line.cost?.ratio
        algorithm = line.algorithm
        workers = line.workers
        varied = line.record.varied
        repeats = max(line.repeatCount, line.repeatedLosses.count)
        divergedRuns = line.divergedRuns
        epochs =
            SampleMean(line.repeats.compactMap(\.stale.epochs))?.value ?? line.runs.first?.points.last?.epoch
        updatesPerSecond = line.updatesPerSecond
        rowsPerSecond = line.rowsPerSecond
        speedOverBaseline = line.speedOverBaseline?.value
        speedOverBaselineStandardError = line.speedOverBaseline?.standardError
        speedUp = line.speedUp?.value
        speedUpStandardError = line.speedUp?.standardError
        let isBound = line.arrival?.own.isLowerBound == true
        let found = isBound ? nil : line.arrival
        rowsNeeded = found?.rowsNeeded.value
        rowsNeededStandardError = found?.rowsNeeded.standardError
        rowsNeededLow = found?.rowsNeeded.interval.lowerBound
        rowsNeededHigh = found?.rowsNeeded.interval.upperBound
        sooner = found?.sooner?.value
        soonerStandardError = found?.sooner?.standardError
        rowsNeededAtLeast = isBound ? line.arrival?.rowsNeeded.value : nil
        soonerAtMost = isBound ? line.arrival?.sooner?.value : nil
        rowsToTarget = found?.own.meanRows
        baseline = line.arrival?.baseline
        baselineSeconds = line.arrival?.baselineSeconds
        targetLoss = line.race?.target?.loss
        targetRows = line.race?.target.map { $0.isOnTestRows ? "test" : "training" }
        let tolerated = line.race?.toleratedDelay
        toleratedTau = tolerated?.isLowerBound == false ? tolerated?.tau : nil
        toleratedTauAtLeast = tolerated?.isLowerBound == true ? tolerated?.tau : nil
        loss = line.loss
        pricePercent = percent(price?.value)
        priceLowPercent = percent(price?.interval?.lowerBound)
        priceHighPercent = percent(price?.interval?.upperBound)
        shorterStepsPercent = percent(line.repeats.effectOfSteps?.ratio.value)
        rowOrderPercent = percent(line.repeats.effectOfOrder?.ratio.value)
        hasSeparateStates = line.hasSeparateStates ? true : nil
        stalenessCostPercent = percent(cost?.value)
        stalenessCostLowPercent = percent(cost?.interval?.lowerBound)
        stalenessCostHighPercent = percent(cost?.interval?.upperBound)
        meanTau = line.meanTau?.value
        p99Tau = line.p99Tau
        maxTau = line.maxTau
        tauUnit = meanTau.map { _ in line.record.delayUnit ?? "updates" }
        lostUpdateRate = SampleMean(line.runs.compactMap(\.staleness.lostUpdateRate))?.value
        updatesToTarget = line.updatesToTarget
    }
}
