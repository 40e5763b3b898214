// Computes how much sooner each configuration of a study reaches the target than the best single worker.

import Glibc
import Measurement
import Platform

/// A ratio that is a product of independent measurements. Unlike a `MeanRatio`, it is not the mean of one sample.
struct MeasuredRatio {
    /// Speeds on a real machine differ by this factor from one minute to the next.
    private static let leastDifference = 1.05

    private(set) var value = 1.0
    /// The standard error of its logarithm.
    private var errorOfLog = 0.0
    /// Half the width of the logarithm's 95% and 99% intervals.
    private var halfWidth95 = 0.0
    private var halfWidth99 = 0.0

    /// A ratio whose logarithm has this standard error, estimated from `count` repeats.
    init(_ value: Double = 1, error: Double? = nil, count: Int = 1) {
        self.value = value
        guard let error, count > 1 else { return }
        errorOfLog = error
        halfWidth95 = error * StudentT.quantile(above: 0.025, freedom: Double(count - 1))
        halfWidth99 = error * StudentT.quantile(above: 0.005, freedom: Double(count - 1))
    }

    init(_ mean: MeanRatio) { self.init(mean.value, error: mean.logarithm.standardError, count: mean.logarithm.count) }

    static func * (a: Self, b: Self) -> Self {
        var product = a
        product.value *= b.value
        product.errorOfLog = hypot(a.errorOfLog, b.errorOfLog)
        product.halfWidth95 = hypot(a.halfWidth95, b.halfWidth95)
        product.halfWidth99 = hypot(a.halfWidth99, b.halfWidth99)
        return product
    }

    static func / (a: Self, b: Self) -> Self {
        var inverse = b
        inverse.value = 1 / b.value
        return a * inverse
    }

    /// This ratio or its inverse, whichever is at least 1.
    var largerOverSmaller: MeasuredRatio { value >= 1 ? self : MeasuredRatio() / self }

    var standardError: Double { value * errorOfLog }
    /// The 95% interval.
    var interval: ClosedRange<Double> { value / exp(halfWidth95)...value * exp(halfWidth95) }

    /// The factor between the ends of that interval.
    var uncertainty: Double { exp(2 * halfWidth95) }

    /// The interval that must exclude 1. A ratio above 1 needs the 99% interval, because a study compares many
    /// configurations with its baseline, and reports the best. Other ratios need the 95% interval.
    var testedInterval: ClosedRange<Double> {
        value > 1 ? value / exp(halfWidth99)...value * exp(halfWidth99) : interval
    }

    /// How far the 95% interval reaches from 1, in percent. It is rounded up to a multiple of 5, and at least 10.
    var boundInPercent: Int {
        let farthestShare = exp(abs(log(value)) + halfWidth95) - 1
        let stepsOf5Percent = (20 * farthestShare).rounded(.up)
        let mostSteps = 1e6  // Converting infinity or NaN to an integer would trap.
        return 5 * Int(stepsOf5Percent < mostSteps ? max(2, stepsOf5Percent) : mostSteps)
    }

    /// Whether the ratio counts as equal to 1: `boundInPercent` is 10, or up to 20 for a ratio within 5 percent of 1.
    var isNearOne: Bool { boundInPercent <= (abs(log(value)) <= log(Self.leastDifference) ? 20 : 10) }

    /// Whether the ratio differs from 1 by over 5 percent, and `testedInterval` excludes 1.
    var isClear: Bool { abs(log(value)) > log(Self.leastDifference) && !testedInterval.contains(1) }
}

/// How one configuration compares with the baseline: the single worker, of any algorithm, that reaches the target
/// first.
struct TimeToTarget {
    /// An alternative is an algorithm that the study has added for comparison. Its single worker is not shown, so it
    /// must be this much faster to become the baseline.
    private static let handicapOfAlternatives = 1.05

    let target: RaceTarget
    /// The name of the baseline's algorithm.
    let baseline: String
    /// The rows that this configuration and the baseline need to reach the target.
    let own, ofBaseline: RowsToTarget
    /// The baseline's time to the target.
    let baselineSeconds: Double?
    /// The rows to the target, over those of the baseline. It is a lower bound if `own` is one.
    let rowsNeeded: MeasuredRatio
    /// The baseline's time to the target, over that of this configuration; nil if their speeds are unknown. It is an
    /// upper bound if `own` is a lower bound.
    let speedUp: MeasuredRatio?

    /// For each configuration, the one whose single worker is its baseline; nil where no search has found one.
    static func baselines(of configs: [StudiedConfig]) -> [StudiedConfig?] {
        let races = configs.map(\.race)
        var baselines = [StudiedConfig?](repeating: nil, count: configs.count)
        let withTarget = configs.indices.filter { races[$0]?.target != nil }
        for racing in withTarget.grouped(by: { configs[$0].raceKey }) {
            let times = racing.compactMap { index -> (index: Int, seconds: Double)? in
                guard let single = races[index]?.single, !single.isLowerBound else { return nil }
                let handicap = configs[index].isAlternative ? Self.handicapOfAlternatives : 1
                return configs[index].rowsPerSecondAlone.map { (index, handicap * single.meanRows / $0.value) }
            }
            guard let fastest = times.min(by: { $0.seconds < $1.seconds }) else { continue }
            for index in racing { baselines[index] = configs[fastest.index] }
        }
        return baselines
    }

    /// Nil if no search has found the rows that `config` needs.
    init?(_ config: StudiedConfig, baseline: StudiedConfig) {
        guard let race = config.race, let target = race.target, let own = race.own, let single = baseline.race?.single,
            let rows = Self.ratio(of: own, to: single)
        else { return nil }
        self.target = target
        self.baseline = baseline.name
        self.own = own
        ofBaseline = single
        baselineSeconds = baseline.rowsPerSecondAlone.map { single.meanRows / $0.value }
        rowsNeeded = rows
        speedUp = Self.speed(of: config, over: baseline).map {
            $0 / rows / Self.delayByMean(of: config, rows: own.meanRows)
        }
    }

    /// The factor by which the exchange of a mean that no worker holds lengthens the time for these `rows`.
    private static func delayByMean(of config: StudiedConfig, rows: Double) -> MeasuredRatio {
        let record = config.record
        guard !config.isAlternative, let mean = record.exchange?.meanExchange, record.samples > 0, record.seconds > 0
        else {
            return MeasuredRatio()
        }
        let shareOfRun = rows / Double(record.samples)
        let seconds = mean.seconds(afterSteps: shareOfRun * Double(record.updates))
        return MeasuredRatio(1 + seconds / (shareOfRun * record.seconds))
    }

    /// `own` divided by `single`, with the error of that ratio.
    private static func ratio(of own: RowsToTarget, to single: RowsToTarget) -> MeasuredRatio? {
        guard let rows = MeanRatio(own.rows), let alone = MeanRatio(single.rows) else { return nil }
        // A bound must hold even if the baseline was lucky.
        if own.isLowerBound { return MeasuredRatio(rows.value / (single.resampledRows?.max() ?? alone.value)) }
        // The baseline itself, or a configuration with the same trials, has a ratio of exactly 1.
        if own == single { return MeasuredRatio() }
        // Without resamples, the spread of the seeds' own rows gives the error.
        guard own.seeds != nil || single.seeds != nil else { return MeasuredRatio(rows) / MeasuredRatio(alone) }
        let ofSeeds = own.error(over: single)
        let totalError = ofSeeds.map { hypot($0.relative, own.interpolationError(over: single)) }
        return MeasuredRatio(rows.value / alone.value, error: totalError, count: ofSeeds?.seeds ?? 1)
    }

    /// The rows per second of a configuration, over those of the baseline's single worker.
    static func speed(of config: StudiedConfig, over baseline: StudiedConfig) -> MeasuredRatio? {
        if let own = config.timings?.own, let single = baseline.timings?.single {
            return MeanRatio(zip(own, single).map(/)).map(MeasuredRatio.init)
        }
        // Without timed rounds, compare with the configuration's own single worker, and that with the baseline.
        guard let overOwnSingle = config.speedUp.map(MeasuredRatio.init) else { return nil }
        if config.name == baseline.name { return overOwnSingle }
        guard let alone = config.rowsPerSecondAlone, let ofBaseline = baseline.rowsPerSecondAlone else { return nil }
        return overOwnSingle * MeasuredRatio(alone) / MeasuredRatio(ofBaseline)
    }
}
