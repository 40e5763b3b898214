// Judges whether one operation is faster than another. Every benchmark takes its answers from here.

internal import Glibc

/// The ratio of two times, with an interval that covers the true ratio in about 99 of 100 cases.
package struct TimeRatio: Sendable {
    package enum Verdict: Sendable {
        /// The ratio exceeds the tolerance, and its interval excludes 1. `slower` is a ratio above 1.
        case slower, faster
        /// The whole interval is within the tolerance.
        case equal
        case undecided
    }

    /// The fraction by which equal times may differ.
    package static let usualTolerance = 0.05

    package let value: Double
    package let interval: ClosedRange<Double>

    /// One to four rounds show too little of their noise. Their ratios may all be wrong by these factors.
    private static let errorsOfFewRounds = [3, 1.5, 1.3, 1.15]

    /// A ratio that noise may have changed by the factor `noise`, which is at least 1.
    package init(_ value: Double, noise: Double) {
        self.value = value
        interval = value / noise...value * noise
    }

    /// The ratio of `times` to `reference`. Both have a positive time for each round, and at least one round. They are
    /// compared round by round, so that a change in the machine's speed affects them alike.
    ///
    /// - `value`: the ratio that a table shows. The interval includes it. Default: an estimate from the rounds.
    /// - `measuredShare`: the share of the times that was measured. The rest was modelled, and has no noise.
    package init(_ times: [Double], over reference: [Double], value: Double? = nil, measuredShare: Double = 1) {
        let logRatios = zip(times, reference).map { log($0 / $1) }.sorted()
        let (middle, margin) =
            logRatios.count > Self.errorsOfFewRounds.count
            ? Self.trimmedMean(of: logRatios, measuredShare: measuredShare)
            : Self.middle(ofFew: logRatios, measuredShare: measuredShare)
        let value = value ?? exp(middle)
        self.value = value
        interval = min(value, exp(middle - margin))...max(value, exp(middle + margin))
    }

    package func verdict(tolerance: Double = usualTolerance) -> Verdict {
        let roundingAllowance = 1e-9
        let limit = 1 + tolerance + roundingAllowance
        if interval.lowerBound >= 1 / limit && interval.upperBound <= limit { return .equal }
        if value > limit && interval.lowerBound > 1 { return .slower }
        if value < 1 / limit && interval.upperBound < 1 { return .faster }
        return .undecided
    }

    /// The midrange of the sorted logarithms of the ratios. Its margin reaches beyond the smallest and the largest, by
    /// a quarter of their range plus the noise that so few rounds can hide.
    private static func middle(ofFew logRatios: [Double], measuredShare: Double) -> (value: Double, margin: Double) {
        let range = logRatios[logRatios.count - 1] - logRatios[0]
        let hiddenNoise = log(1 + measuredShare * (errorsOfFewRounds[logRatios.count - 1] - 1))
        return (logRatios[0] + range / 2, 0.75 * range + hiddenNoise)
    }

    /// The mean of the sorted logarithms without a fifth at each end, so that a disturbed round does not count. Its
    /// margin is that of Tukey and McLaughlin (1963), with a floor, because a few rounds can agree by chance.
    private static func trimmedMean(of logRatios: [Double], measuredShare: Double) -> (value: Double, margin: Double) {
        let count = Double(logRatios.count)
        let kept = Array(logRatios.dropFirst(logRatios.count / 5).dropLast(logRatios.count / 5))
        let winsorized = logRatios.map { min(max($0, kept[0]), kept[kept.count - 1]) }
        let center = Double.mean(of: winsorized)
        let squares = winsorized.reduce(0) { $0 + ($1 - center) * ($1 - center) }
        let error = (squares / Double(kept.count * (kept.count - 1))).squareRoot()
        let margin = error * StudentT.quantile(above: 0.005, freedom: Double(kept.count - 1))
        let leastMargin = measuredShare * 0.15 / count
        return (Double.mean(of: kept), hypot(margin, leastMargin))
    }
}
