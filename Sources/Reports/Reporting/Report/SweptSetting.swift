// Finds the settings that a sweep varied, and puts their values on an axis.

import Platform

/// A setting that a sweep varied: an option, or a setting of an algorithm, that differs between otherwise equal runs.
struct SweptSetting {
    /// The key in `SeriesName.values`.
    let name: String
    /// The values by increasing number, or in order of appearance if they are not numbers.
    let values: [String]
    /// The label of its axis, with the unit.
    let label: String
    /// The number contained in each value; nil unless the values differ in exactly one number.
    private let numbers: [Double]?
    private let indices: [String: Int]

    /// Axis labels for common settings, by the setting's name. If the values have a prefix before their number, such as
    /// `constant:` in `constant:8`, the key includes that prefix.
    private static let labels = [
        Setting.workers.name: "workers N", Setting.stepSize.name: "step size", Setting.batchSize.name: "batch size B",
        Setting.hidden.name: "widths of the hidden layers", "law constant:": "delay tau (updates)",
    ]

    /// `values` must be distinct, and there must be at least two.
    init(_ name: String, values: [String]) {
        self.name = name
        let (prefix, suffix) = Self.affixes(of: values)
        let parsed = values.compactMap { Double($0.dropFirst(prefix.count).dropLast(suffix.count)) }.filter(\.isFinite)
        if parsed.count == values.count {
            let sorted = zip(parsed, values).sorted { $0 < $1 }
            // Short times are drawn in milliseconds or microseconds.
            let units = suffix == " s" ? [(name: " us", factor: 1e6), (name: " ms", factor: 1e3)] : []
            let unit = units.first { $0.factor * sorted[sorted.count - 1].0 < 1_000 } ?? (suffix, 1)
            numbers = sorted.map { $0.0 * unit.factor }
            self.values = sorted.map(\.1)
            label = Self.axisLabel(of: name, prefix: prefix, suffix: unit.name)
        } else {
            numbers = nil
            self.values = values
            label = Self.labels[name] ?? name
        }
        indices = Dictionary(uniqueKeysWithValues: zip(self.values, self.values.indices))
    }

    /// The label for values that have a number between `prefix` and `suffix`, such as `latency (s)` or `law uniform:x`.
    private static func axisLabel(of name: String, prefix: String, suffix: String) -> String {
        if prefix.isEmpty && suffix.isEmpty { return labels[name] ?? name }
        if let known = labels["\(name) \(prefix)\(suffix)"] { return known }
        let isUnit = prefix.isEmpty && suffix.hasPrefix(" ")
        return isUnit ? "\(name) (\(suffix.dropFirst()))" : "\(name) \(prefix)x\(suffix)"
    }

    /// The swept settings of these groups: N first, then the others by name.
    static func all(in groups: [RunGroup]) -> [SweptSetting] {
        let keys = groups.reduce(into: Set<String>()) { $0.formUnion($1.name.differingKeys) }
        func sortKey(_ key: String) -> String { key == Setting.workers.name ? "" : key }
        return keys.sorted { sortKey($0) < sortKey($1) }.compactMap { key in
            // A setting counts as swept only if it varies within one algorithm.
            let isSwept = groups.series(without: [key]).contains { series in
                series.groups.count { $0.name.values[key] != nil } > 1
            }
            let values = groups.compactMap { $0.name.values[key] }.distinct
            return isSwept && values.count > 1 ? SweptSetting(key, values: values) : nil
        }
    }

    /// The index in `values` of the group's value; nil if the group does not have this setting.
    func index(of group: RunGroup) -> Int? { group.name.values[name].flatMap { indices[$0] } }

    /// The labels of the values on an axis.
    var ticNames: [String] { numbers?.map { Quantity.shortest($0, digits: 3) } ?? values }

    /// An axis for the values, and the position of each value on it. The values with the indices in `crowded` get a
    /// star, because their runs had more workers than cores.
    func axis(marking crowded: Set<Int> = []) -> (axis: Figure.Axis, positions: [Double]) {
        let label = label + (crowded.isEmpty ? "" : " (*: too few cores)")
        var axis = Figure.Axis(label)
        var positions = values.indices.map(Double.init)
        if let numbers, let leastPositive = numbers.first(where: { $0 > 0 }), let most = numbers.last {
            let suitsLinearScale = most < 8 * leastPositive || numbers[0] < 0
            if suitsLinearScale {
                positions = numbers
            } else if numbers[0] > 0 || leastPositive >= 1 {
                axis = Figure.Axis(label, numbers[0] > 0 ? .logarithmic : .logarithmicFromZero)
                positions = numbers
            }
            // Values such as 0, 1e-6 and 1e-3 suit neither a linear nor a logarithmic scale, so they are spaced evenly.
        }
        let isToScale = positions == numbers
        if values.count <= 12 || !isToScale {
            axis.tics = positions
            axis.ticNames = ticNames.enumerated().map { $1 + (crowded.contains($0) ? "*" : "") }
        }
        return (axis, positions)
    }

    /// The prefix and the suffix that all values have around their number, such as `constant:` in `constant:8`.
    private static func affixes(of values: [String]) -> (prefix: String, suffix: String) {
        func common(_ texts: [[Character]]) -> [Character] {
            texts.reduce(texts[0]) { shared, text in zip(shared, text).prefix { $0 == $1 }.map(\.0) }
        }
        // Cut the common prefix and suffix back to a separator, so that shared digits stay with the numbers.
        let prefix = common(values.map(Array.init)).reversed().drop { !":=*".contains($0) }.reversed()
        let suffix = common(values.map { Array($0.dropFirst(prefix.count).reversed()) }).reversed()
        return (String(prefix), String(suffix.drop { !" :,/*%".contains($0) }))
    }
}

extension Sequence where Element: Hashable {
    /// The elements without repetitions, in order of first appearance.
    package var distinct: [Element] {
        var seen: Set<Element> = []
        return filter { seen.insert($0).inserted }
    }
}

extension Quantity {
    /// Formats like `plain`, but also drops trailing zeros in scientific notation: `5e-05`.
    static func shortest(_ value: Double, digits: Int = 6) -> String {
        let parts = plain(value, digits: digits).split(separator: "e")
        guard parts.count == 2, let mantissa = Double(parts[0]) else { return parts.joined(separator: "e") }
        return plain(mantissa, digits: digits) + "e" + parts[1]
    }
}
