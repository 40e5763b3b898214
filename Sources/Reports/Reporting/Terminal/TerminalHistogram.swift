// Draws a histogram of whole numbers with horizontal bars on a terminal.

import Platform
import Writers

/// A histogram with at most `maximumLines` bars.
///
/// If the smallest and the largest value are close enough, each bar stands for one value. Otherwise each stands for a
/// range. The ranges have equal widths if the largest value is below about eight times the median; otherwise they grow
/// by a constant factor, usually 2.
package struct TerminalHistogram: Sendable {
    /// A closed range of values and how often they occurred.
    struct Bin: Equatable, Sendable {
        let range: ClosedRange<UInt64>
        var count: UInt64
    }

    let bins: [Bin]
    private let valueHeader: String
    private let countHeader: String

    /// Sorts `counts` into bins. They may have any order, and zero counts are ignored. `valueHeader` names the value
    /// and its unit.
    package init(
        _ counts: [(value: UInt64, count: UInt64)], valueHeader: String, countHeader: String = "count",
        maximumLines: Int = 20
    ) {
        precondition(maximumLines >= 3, "maximumLines \(maximumLines)")
        self.valueHeader = valueHeader
        self.countHeader = countHeader
        let present = counts.filter { $0.count > 0 }.sorted { $0.value < $1.value }
        guard let median = present.quantile(0.5, weight: { Double($0.count) }) else {
            bins = []
            return
        }
        var bins = Self.ranges(
            from: present[0].value, to: present[present.count - 1].value, median: present[median].value,
            lines: UInt64(maximumLines)
        ).map { Bin(range: $0, count: 0) }
        var line = 0
        for (value, count) in present {
            while !bins[line].range.contains(value) { line += 1 }
            bins[line].count += count
        }
        self.bins = bins
    }

    /// The histogram as a table of value or range, count, share, cumulative share and bar. Default width: the
    /// terminal's, but at most 90 columns.
    package func rendered(width: Int = Terminal.drawingWidth) -> String {
        guard let largest = bins.map(\.count).max() else { return "\(valueHeader): no values\n" }
        let total = bins.reduce(0.0) { $0 + Double($1.count) }
        var sum = 0.0
        let rows = bins.map { bin in
            sum += Double(bin.count)
            return [
                Self.label(bin.range), Quantity.grouped(bin.count), Quantity.percent(Double(bin.count) / total),
                Quantity.percent(sum / total),
            ]
        }
        let headers = [valueHeader, countHeader, "share", "cumulative"]
        let gap = 2
        let widths = headers.indices.map { column in ([headers] + rows).map { $0[column].terminalWidth }.max()! }
        let barColumns = max(8, width - widths.reduce(0) { $0 + gap + $1 })
        var table = TextTable(headers.map { .number($0) } + [.text("")])
        for (row, bin) in zip(rows, bins) {
            table.append(row + [Self.bar(bin.count, of: largest, columns: barColumns)])
        }
        return table.rendered(width: nil)
    }

    /// A bar rounded to eighths of a column. It is never empty if `count` is above 0.
    static func bar(_ count: UInt64, of largest: UInt64, columns: Int) -> String {
        guard count > 0 else { return "" }
        let eighths = max(1, Int((Double(count) / Double(largest) * Double(columns * 8)).rounded()))
        let partialBlock = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"][eighths % 8]
        return String(repeating: "█", count: eighths / 8) + partialBlock
    }

    private static func label(_ range: ClosedRange<UInt64>) -> String {
        let lower = Quantity.grouped(range.lowerBound)
        return range.lowerBound == range.upperBound ? lower : "\(lower)-\(Quantity.grouped(range.upperBound))"
    }

    /// Chooses at most `lines` bins, one per value if possible. Otherwise the bin width is 1, 2 or 5 times a power of
    /// ten, and bins start at multiples of the width. If the median is small compared with `most`, bins instead grow by
    /// a factor of 2, 4, 8 or more, and zero gets its own bin.
    private static func ranges(
        from least: UInt64, to most: UInt64, median: UInt64, lines: UInt64
    ) -> [ClosedRange<UInt64>] {
        let needsRanges = most - least >= lines
        let hasLongTail = most / 8 >= median
        if needsRanges && hasLongTail { return growingRanges(from: least, to: most, lines: lines) }
        return equalRanges(from: least, to: most, lines: lines)
    }

    private static func growingRanges(from least: UInt64, to most: UInt64, lines: UInt64) -> [ClosedRange<UInt64>] {
        let zeroBin: [ClosedRange<UInt64>] = least == 0 ? [0...0] : []
        // Each bin begins at 2^bits times the start of the one before.
        var bits = 1
        while true {
            let ranges = stride(from: 0, to: 64, by: bits).map { start in
                // A shift by 64 gives 0, so the last range ends at the largest UInt64.
                (UInt64(1) << start)...((UInt64(1) << (start + bits)) &- 1)
            }.filter { $0.upperBound >= least && $0.lowerBound <= most }
            if zeroBin.count + ranges.count <= lines { return zeroBin + ranges }
            bits += 1
        }
    }

    private static func equalRanges(from least: UInt64, to most: UInt64, lines: UInt64) -> [ClosedRange<UInt64>] {
        // Try the widths 1, 2, 5, 10, 20 and so on.
        var width: UInt64 = 1
        while most / width - least / width >= lines { width = "\(width)".hasPrefix("2") ? width / 2 * 5 : width * 2 }
        return (least / width...most / width).map { index in
            let start = index * width
            return start...(start + min(width - 1, .max - start))
        }
    }
}
