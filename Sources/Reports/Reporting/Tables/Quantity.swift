// Formats numbers for people: significant digits, counts, bytes and durations. JSON does not use it, because it keeps
// full precision.

import Glibc
import Writers

/// Formats numbers for tables and progress lines. Values that are not finite become `nan`, `inf` or `-inf`.
package enum Quantity {
    /// `value` with `digits` significant digits, trailing zeros included. All digits before the point are kept. The
    /// notation is scientific below 1e-4 and from 1e7 on.
    package static func number(_ value: Double, digits: Int = 4) -> String {
        NumberText.number(value, digits: digits)
    }

    /// `value` with at most `digits` significant digits, without trailing zeros: `14`, `0.25`. Scientific notation
    /// keeps its zeros.
    package static func plain(_ value: Double, digits: Int = 6) -> String {
        NumberText.plain(value, digits: digits)
    }

    /// A time with its unit, as the command line accepts it.
    package static func typedSeconds(_ seconds: Double, digits: Int = 6) -> String {
        let (unit, name) = if seconds < 1e-3 { (1e-6, "us") } else if seconds < 1 { (1e-3, "ms") } else { (1.0, "s") }
        return plain(seconds / unit, digits: digits) + name
    }

    /// `value` with `decimals` digits after the point.
    package static func fixed(_ value: Double, decimals: Int) -> String {
        NumberText.fixed(value, decimals: decimals)
    }

    /// `mean ± standardError`, both rounded to the second significant digit of the error: `0.793 ± 0.013`.
    ///
    /// `digits` is the number of significant digits of the error. An error of 0 means that the mean is exact, and is
    /// not shown.
    package static func mean(_ mean: Double, standardError: Double, digits: Int = 2) -> String {
        guard mean.isFinite, standardError.isFinite, standardError > 0 else { return number(mean) }
        let decimals = min(6, max(0, digits - 1 - Int(floor(log10(standardError)))))
        return "\(fixed(mean, decimals: decimals)) ± \(fixed(standardError, decimals: decimals))"
    }

    /// A count or rate with an SI prefix, such as `1.25 M`. The caller appends the unit.
    package static func count(_ value: Double, digits: Int = 3) -> String {
        scaled(value, digits: digits, base: 1000, prefixes: ["", " k", " M", " G", " T", " P"])
    }

    /// All digits of an integer, in groups of three: `1,250,000`.
    package static func grouped(_ value: some BinaryInteger) -> String {
        let digits = String(value.magnitude)
        var text = value < 0 ? "-" : ""
        for (index, digit) in digits.enumerated() {
            if index > 0, (digits.count - index).isMultiple(of: 3) { text.append(",") }
            text.append(digit)
        }
        return text
    }

    /// A size in powers of 1024: `512 B`, `1.50 MiB`.
    package static func bytes(_ value: some BinaryInteger) -> String {
        guard value.magnitude >= 1024 else { return "\(value) B" }
        return scaled(Double(value), digits: 3, base: 1024, prefixes: [" ", " Ki", " Mi", " Gi", " Ti", " Pi"]) + "B"
    }

    /// A duration in one or two units: `850 ns`, `340 ms`, `12.5 s`, `3 min 04 s`, `1 h 02 min`, `2 d 05 h`.
    package static func seconds(_ value: Double) -> String {
        guard value.isFinite else { return NumberText.nonFinite(value) }
        if value < 0 { return "-" + seconds(-value) }
        guard value != 0 else { return "0 s" }
        // Rounding can reach the next unit, and these limits take that into account. For example, 999.6 ns is shown as
        // 1.00 us, not as 1000 ns.
        for (unit, name) in [(1e-9, "ns"), (1e-6, "us"), (1e-3, "ms")] where value < 999.5 * unit {
            return "\(wholeOrThreeDigits(value / unit)) \(name)"
        }
        if value < 59.95 { return "\(wholeOrThreeDigits(value)) s" }
        if value >= 1e9 { return "\(number(value)) s" }
        let whole = Int(value.rounded())
        if whole < 3600 { return "\(whole / 60) min \(twoDigits(whole % 60)) s" }
        let minutes = Int((value / 60).rounded())
        if minutes < 24 * 60 { return "\(minutes / 60) h \(twoDigits(minutes % 60)) min" }
        let hours = Int((value / 3600).rounded())
        return "\(hours / 24) d \(twoDigits(hours % 24)) h"
    }

    /// A rate in Gbit/s, in at most five characters; "-" for 0.
    package static func gigabits(_ bytesPerSecond: Double) -> String {
        let rate = 8e-9 * bytesPerSecond
        return if rate >= 0.01 { number(rate, digits: 2) } else if rate > 0 { "<0.01" } else { "-" }
    }

    /// A bandwidth, such as `10.0 Gbps`.
    package static func bitRate(_ bitsPerSecond: Double) -> String {
        bitsPerSecond.isFinite ? count(bitsPerSecond) + "bps" : "unlimited bandwidth"
    }

    /// A fraction in percent, such as `12.5%`. A share above 0 is never shown as `0.0%`, and a share below 1 never as
    /// `100.0%`.
    package static func percent(_ share: Double) -> String {
        guard share.isFinite else { return NumberText.nonFinite(share) }
        if share > 0, share < 0.0005 { return "<0.1%" }
        if share < 1, share >= 0.9995 { return ">99.9%" }
        return fixed(100 * share, decimals: 1) + "%"
    }

    /// `value` with the largest prefix that fits. `prefixes[k]` stands for `base` to the power k.
    private static func scaled(_ value: Double, digits: Int, base: Double, prefixes: [String]) -> String {
        guard value.isFinite else { return NumberText.nonFinite(value) }
        var value = value
        var power = 0
        // Values from here on round up to `base`. So 999.9 becomes 1.00 k and not 1000.
        let nextPrefixFrom = base * (1 - 0.5 * pow(10, -Double(digits)))
        while power < prefixes.count - 1, abs(value) >= nextPrefixFrom {
            value /= base
            power += 1
        }
        if power == 0, value == value.rounded() { return fixed(value, decimals: 0) + prefixes[0] }
        let magnitude = value == 0 ? 0 : NumberText.exponent(of: value, digits: digits)
        return fixed(value, decimals: min(digits, max(0, digits - 1 - magnitude))) + prefixes[power]
    }

    private static func wholeOrThreeDigits(_ value: Double) -> String {
        if value == value.rounded() { return fixed(value, decimals: 0) }
        return number(value, digits: 3)
    }

    private static func twoDigits(_ value: Int) -> String { value < 10 ? "0\(value)" : "\(value)" }
}
