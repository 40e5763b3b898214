// Formats the numbers of a staleness study, with the digits that their errors support.

import Glibc
import Measurement
import Platform

extension Quantity {
    /// Below this value, a conversion to `Int` cannot overflow.
    fileprivate static let largestWhole = 1e18

    /// A value with its standard error, in at most three digits and two decimals. The error is shown as at least 1 in
    /// the last digit, and an exact value has none.
    static func short(_ value: Double, error: Double) -> String {
        guard value.isFinite, error.isFinite, value > 0 else { return value == 0 ? "0" : "-" }
        guard value >= 0.05, value < 1e6, error < 1e6 else { return estimate(value, error) }
        let decimalsOfError = error > 0 ? -Int(floor(log10(error))) : 2
        let decimalsOfThreeDigits = 2 - Int(floor(log10(value)))
        let decimals = max(0, min(2, decimalsOfError, decimalsOfThreeDigits))
        let unit = pow(10, -Double(decimals))
        func text(_ number: Double) -> String {
            decimals == 0 ? grouped(Int(number.rounded())) : fixed(number, decimals: decimals)
        }
        let isExact = error <= 1e-3 * unit
        return text(value) + (isExact ? "" : " ± " + text(max(error, unit)))
    }

    static func short(_ ratio: MeasuredRatio) -> String { short(ratio.value, error: ratio.standardError) }

    /// A ratio as in `1.8x ± 0.1`.
    static func times(_ ratio: MeasuredRatio) -> String {
        let text = short(ratio)
        return text.contains(" ±") ? text.replacing(" ±", with: "x ±") : text + "x"
    }

    /// A bound on a ratio, as in `2.5x`.
    static func bound(_ ratio: Double) -> String { shortest(ratio, digits: 2) + "x" }

    /// `value ± standardError`, rounded to the first digit of the error. Without an error, the value has 3 digits.
    static func estimate(_ value: Double, _ standardError: Double?) -> String {
        // An error that is only rounding would give a long row of digits.
        guard let standardError, standardError > 1e-6 * abs(value), standardError > 0 else {
            return value == 0 ? "0" : number(value, digits: 3)
        }
        if standardError < 1e-6 || max(abs(value), standardError) >= 1e7 {
            return "\(shortest(value, digits: 2)) ± \(shortest(standardError, digits: 1))"
        }
        let text = mean(value, standardError: standardError, digits: 1)
        // A negative value that rounds to 0 needs no sign.
        return Double(text.prefix { $0 != " " }) == 0 ? String(text.trimmingPrefix("-")) : text
    }

    /// A value of at least 0, with `digits` significant digits and at most four decimals: `0.25`, `14.9`, `108,000`.
    static func rounded(_ value: Double, digits: Int = 3) -> String {
        guard value > 0, value < largestWhole else { return value == 0 ? "0" : number(value, digits: digits) }
        return rounded(value, toPower: max(-4, Int(floor(log10(value))) + 1 - digits))
    }

    /// The multiple of 10^`power` that is nearest to `value`.
    fileprivate static func rounded(_ value: Double, toPower power: Int) -> String {
        let unit = pow(10, Double(power))
        if power < 0 { return fixed(value, decimals: -power) }
        return grouped(Int(min(largestWhole, (value / unit).rounded() * unit)))
    }

    /// A count in at most 9 characters.
    static func whole(_ count: UInt64) -> String {
        count < 10_000_000 ? grouped(count) : number(Double(count), digits: 3)
    }
}

extension RowsToTarget {
    var text: String { meanRows < 100 ? Quantity.fixed(meanRows, decimals: 0) : Quantity.rounded(meanRows) }
}

extension ToleratedDelay {
    /// The delay, rounded to the first digit of its error: `1.3 ± 0.2` or `1,200 ± 300`. A bound keeps all its digits.
    var text: String {
        guard tau > 0, tau < Quantity.largestWhole else { return Quantity.number(tau) }
        if isLowerBound { return Quantity.grouped(Int(tau)) }
        guard let standardError, standardError > 0, standardError < Quantity.largestWhole else {
            return tau < 10 ? Quantity.shortest(tau, digits: 2) : Quantity.rounded(tau, digits: 2)
        }
        // The value keeps one to three digits, however large or small its error is.
        let leadingPower = Int(floor(log10(tau)))
        let power = max(leadingPower - 2, min(leadingPower, Int(floor(log10(standardError)))))
        let error = max(standardError, pow(10, Double(power)))
        return Quantity.rounded(tau, toPower: power) + " ± " + Quantity.rounded(error, toPower: power)
    }
}
