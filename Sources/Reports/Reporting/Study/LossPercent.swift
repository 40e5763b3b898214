// Writes a ratio of two losses as a change in percent, and decides what its interval allows a sentence to say.

import Glibc
import Measurement

/// What the repeats have shown about a ratio of two losses.
enum LossPercent {
    /// The 95% interval excludes the ratio 1, and the change is large enough to mention.
    case difference(ratio: Double, ClosedRange<Double>)
    /// The 95% interval lies within this share of the loss, on both sides. The share is 0 if no repeat showed a change.
    case bound(Double)
    /// The 95% interval shows no difference, and is too wide for a bound.
    case undecided(ClosedRange<Double>)
    /// There is only one repeat, and so no error.
    case single(ratio: Double)

    /// A smaller change is given as a bound, even if it is certain.
    private static let smallestDifference = 0.005
    /// A wider bound would call a change small that matters to most people.
    private static let widestBound = 0.05

    init(_ ratio: MeanRatio) {
        guard let interval = ratio.interval else {
            self = .single(ratio: ratio.value)
            return
        }
        let farthest = max(abs(interval.lowerBound - 1), abs(interval.upperBound - 1))
        if !interval.contains(1) && abs(ratio.value - 1) >= Self.smallestDifference {
            self = .difference(ratio: ratio.value, interval)
        } else {
            self = farthest <= Self.widestBound ? .bound(farthest) : .undecided(interval)
        }
    }

    /// A share in percent, with two digits.
    static func percent(_ share: Double) -> String { Quantity.shortest(100 * share, digits: 2) + "%" }

    /// The change that a ratio stands for, with its sign.
    static func signed(_ ratio: Double) -> String { (ratio < 1 ? "-" : "+") + percent(abs(ratio - 1)) }

    /// An upper bound on a share, rounded up to one digit. The table shows nothing below 0.01%, so no bound is lower.
    static func roundedUp(_ share: Double) -> String {
        let share = max(share, 1e-4)
        let roundingError = 1e-9  // Without this allowance, an exact 0.07 could become 0.08.
        let unit = pow(10, floor(log10(share) + roundingError))
        return percent(ceil(share / unit - roundingError) * unit)
    }

    /// The interval of a clear difference, such as ` (95% interval 9% to 15%)`. It is empty if all repeats agree.
    static func text(of interval: ClosedRange<Double>) -> String {
        let ends = [interval.lowerBound, interval.upperBound].map { abs($0 - 1) }.sorted().map(percent)
        return ends[0] == ends[1] ? "" : " (95% interval \(ends[0]) to \(ends[1]))"
    }

    /// The change with its standard error, for a table: `+12% ± 2`. It has at most two decimals.
    static func cell(_ ratio: MeanRatio) -> String {
        let change = 100 * (ratio.value - 1)
        let error = 100 * (ratio.standardError ?? 0)
        guard max(abs(change), error) < 1e4 else { return signed(ratio.value) }
        // The last digit shown is the error's first, or without an error the change's second.
        let precision = error > 0 ? error : abs(change) / 10
        let decimals = precision > 0 ? min(2, max(0, -Int(floor(log10(precision))))) : 0
        let digits = Quantity.fixed(abs(change), decimals: decimals)
        let sign = change < 0 ? "-" : "+"
        let value = (Double(digits) == 0 ? "" : sign) + digits + "%"
        guard error > 0 else { return value }
        return value + " ± " + Quantity.fixed(max(error, 0.01), decimals: decimals)
    }
}
