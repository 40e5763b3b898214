// Chooses the numbers on logarithmic axes, in units that people read.

import Glibc
import Platform

extension Figure.Axis {
    /// An axis for these sizes in bytes, with up to four labels such as `64 KiB`.
    static func ofSizes(_ sizes: [Double]) -> Self {
        var axis = Self("size", .logarithmic)
        let powers = sizes.filter { (1...1e18).contains($0) }.map { log2($0) }
        guard let low = powers.min().map({ Int(floor($0)) }), let high = powers.max().map({ Int(ceil($0)) }) else {
            return axis
        }
        // Divide the exponents into at most three intervals. 2^63 would not fit into an Int.
        let gap = max(1, (high - low + 2) / 3)
        let labels = stride(from: low, to: max(high, low + 1) + gap, by: gap).filter { $0 < 63 }.map { 1 << $0 }
        axis.tics = labels.map(Double.init)
        axis.ticNames = labels.map { Quantity.bytes($0).replacing(#/\.0+ /#, with: " ") }
        return axis
    }

    var isTime: Bool { label.contains("seconds") }

    /// Round numbers, of which the first and the last enclose `low` and `high`. There are 2 to about `intervals` + 1.
    static func roundNumbers(from low: Double, to high: Double, marks intervals: Int) -> [Double] {
        // The exponents of the enclosing powers of ten. In this file, the terms 1e-9 allow for rounding errors.
        let first = Int(floor(log10(low) + 1e-9))
        let last = max(first + 1, Int(ceil(log10(high) - 1e-9)))
        // Try ever coarser series of round numbers, and finally skip some powers of ten.
        for factors in [[1, 1.5, 2, 3, 5, 7], [1, 2, 5], [1, 3], [1]] {
            let all = (first...last).flatMap { power in factors.map { $0 * pow(10, Double(power)) } }
            let start = all.lastIndex { $0 <= low * (1 + 1e-9) } ?? 0
            let end = max(start + 1, all.firstIndex { $0 >= high * (1 - 1e-9) } ?? 0)
            if end - start <= intervals { return Array(all[start...end]) }
        }
        let gap = (last - first - 1) / intervals + 1
        return stride(from: first, to: last + gap, by: gap).map { pow(10, Double($0)) }
    }

    /// The gnuplot commands for the range and the labels of a horizontal axis.
    func horizontalLogarithmicTics(from low: Double, to high: Double, intervals: Int) -> String {
        // Times have units, and so need more room.
        let intervals = isTime ? max(2, intervals - 1) : intervals
        let values = Self.roundNumbers(from: max(1e-100, min(low, least ?? low)), to: high, marks: intervals)
        return
            "set xrange [\(values[0] * 0.999):\(values[values.count - 1] * 1.001)]\nset xtics (\(list(of: values)))\n"
    }

    /// The gnuplot command that labels a short vertical axis with at most four powers of ten, counted from the top.
    func decadeTics(from low: Double, to high: Double) -> String {
        guard low > 1e-100, high < 1e100 else { return "" }
        let first = Int(ceil(log10(low) - 1e-9))
        let last = Int(floor(log10(high) + 1e-9))
        let powers = stride(from: last, through: first, by: -max(1, (last - first + 2) / 3))
        return "set ytics (\(list(of: powers.map { pow(10, Double($0)) })))\n"
    }

    /// Labels for these values, in gnuplot's list syntax. If one is too large for the suffixes k, M and G, none gets a
    /// suffix.
    func list(of values: [Double]) -> String {
        let isHuge = !isTime && values.contains { $0 >= 1e12 }
        return values.map { value in
            "'\(isHuge && value >= 1e4 ? Self.scientific(value) : name(of: value))' \(value)"
        }.joined(separator: ", ")
    }

    /// A text such as `1.5e12`.
    private static func scientific(_ value: Double) -> String {
        let power = floor(log10(value) + 1e-9)
        return "\(Quantity.shortest(value / pow(10, power), digits: 4))e\(Int(power))"
    }

    /// The label of a value, such as `10 us` or `100k`.
    func name(of value: Double) -> String {
        let units: [(size: Double, name: String)] =
            isTime ? [(1, " s"), (1e-3, " ms"), (1e-6, " us"), (1e-9, " ns")] : [(1e9, "G"), (1e6, "M"), (1e3, "k")]
        // The factors 0.999 and 1.001 allow for values that were rounded to just below a power of ten.
        let takesUnit = isTime || (1e4..<1e12).contains(value)
        if takesUnit, let unit = units.first(where: { value >= 0.999 * $0.size }) {
            return Quantity.shortest(value / unit.size, digits: 4) + unit.name
        }
        let power = Int(log10(value).rounded())
        let hasFewDigits = (1e-4..<1e12).contains(value * 1.001)
        let isBetweenPowers = abs(value / pow(10, Double(power)) - 1) > 1e-6
        return hasFewDigits || isBetweenPowers ? Quantity.shortest(value, digits: 4) : "1e\(power)"
    }
}
