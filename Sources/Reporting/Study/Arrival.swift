// Computes how much sooner each series of a study reaches the target than the best single worker.

import Glibc
import Measurement
import Platform

/// A ratio that is a product of independent measurements.
struct MeasuredRatio {
    private(set) var value = 1.0
    /// The standard error of its logarithm, and half the width of that logarithm's 95% and 99% intervals.
    private var errors = [0.0, 0, 0]

    init() {}

    init(_ mean: MeanRatio) {
        value = mean.value
        let freedom = Double(mean.logarithm.count - 1)
        guard let error = mean.logarithm.standardError else { return }
        errors = [error] + [0.025, 0.005].map { error * StudentT.quantile(above: $0, freedom: freedom) }
    }

    /// The ratio 1, with a standard error that is known exactly.
    init(error: Double) { errors = [error, 1.96 * error, 2.58 * error] }

    static func * (a: Self, b: Self) -> Self {
        var product = a
        product.value *= b.value
        product.errors = zip(a.errors, b.errors).map { hypot($0, $1) }
        return product
    }

    static func / (a: Self, b: Self) -> Self {
        var inverse = b
        inverse.value = 1 / b.value
        return a * inverse
    }

    var standardError: Double { value * errors[0] }
    /// The 95% interval.
    var interval: ClosedRange<Double> { value / exp(errors[1])...value * exp(errors[1]) }

    /// Whether the ratio differs from 1 by over 5 percent, and its interval excludes 1. A lead needs the 99% interval,
    /// because a study compares many lines with its baseline, and reports the best.
    var isClear: Bool { abs(log(value)) > max(errors[value > 1 ? 2 : 1], log(1.05)) }
}

/// How one series compares with the baseline: the single worker, of any algorithm, that reaches the target first.
struct Arrival {
    /// The error that comes from tuning each step size on a single repeat, and only to a factor of 2. The spread of the
    /// other repeats does not show it. `Bench/Checks/Verdicts` checks the intervals.
    private static let errorOfTuning = 0.1
    /// Most of it cancels if a replay has the rows and the step size of the single worker.
    private static let errorOfSharedTuning = 0.04

    let target: RaceTarget
    /// The name of the baseline's algorithm.
    let baseline: String
    let own: RowsToTarget
    /// The rows to the target, over those of the baseline. It is a lower bound if `own` is one.
    let rowsNeeded: MeasuredRatio
    /// The baseline's time to the target, over that of this series. It is an upper bound if `own` is a lower one.
    let sooner: MeasuredRatio?

    /// The arrival of each series; nil where no search has found one.
    static func all(of series: [StudiedSeries]) -> [Arrival?] {
        let races = series.map(\.race)
        func key(_ index: Int) -> [AnyHashable] { [races[index]?.target, series[index].runs[0].identity?.ofRace] }
        var arrivals = [Arrival?](repeating: nil, count: series.count)
        for entrants in series.indices.filter({ races[$0]?.target != nil }).grouped(by: key) {
            let times = entrants.compactMap { index -> (index: Int, seconds: Double)? in
                guard let single = races[index]?.single, !single.isLowerBound else { return nil }
                return series[index].rowsPerSecondAlone.map { (index, single.meanRows / $0.value) }
            }
            guard let first = times.min(by: { $0.seconds < $1.seconds }) else { continue }
            for index in entrants { arrivals[index] = Arrival(series[index], baseline: series[first.index]) }
        }
        return arrivals
    }

    private init?(_ series: StudiedSeries, baseline: StudiedSeries) {
        guard let race = series.race, let target = race.target, let own = race.own, let single = baseline.race?.single,
            let paired = MeanRatio(
                own.isLowerBound ? [own.meanRows / single.meanRows] : zip(own.rows, single.rows).map(/))
        else { return nil }
        self.target = target
        self.baseline = baseline.name
        self.own = own
        let isTunedApart = race.isTuned == true && own.rows != single.rows
        let error = own.isReplayed && own.stepSize == single.stepSize ? Self.errorOfSharedTuning : Self.errorOfTuning
        let rows = MeasuredRatio(paired) * MeasuredRatio(error: isTunedApart ? error : 0)
        rowsNeeded = rows
        var speed = series.speedUp.map(MeasuredRatio.init)
        if series.name != baseline.name {
            guard let alone = series.rowsPerSecondAlone, let other = baseline.rowsPerSecondAlone else { return nil }
            speed = speed.map { $0 * MeasuredRatio(alone) / MeasuredRatio(other) }
        }
        sooner = speed.map { $0 / rows }
    }
}

extension Quantity {
    /// A ratio with its standard error, in at most three digits and two decimals. The error is rounded up to the last
    /// digit, and an exact value has none.
    static func short(_ value: Double, error: Double) -> String {
        guard value.isFinite, error.isFinite, value > 0 else { return value == 0 ? "0" : "-" }
        guard value >= 0.05, value < 1e6, error < 1e6 else { return estimate(value, error) }
        let ofError = error > 0 ? -Int(floor(log10(error))) : 2
        let decimals = max(0, min(2, ofError, 2 - Int(floor(log10(value)))))
        let unit = pow(10, -Double(decimals))
        let digits = fixed(value, decimals: decimals)
        return error > 1e-3 * unit ? digits + " ± " + fixed(max(error, unit), decimals: decimals) : digits
    }

    static func short(_ ratio: MeasuredRatio) -> String { short(ratio.value, error: ratio.standardError) }
}
