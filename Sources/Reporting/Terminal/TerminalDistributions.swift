// Draws the distributions of tau of several algorithms over one axis, on a terminal.

package import Measurement
import Platform
import Writers

/// A small histogram for each algorithm at its largest N, with the updates of all its seeds and repeats.
package struct TerminalDistributions {
    private struct Series {
        let name: String
        let workers: Int
        /// What tau counts; nil for updates.
        let unit: String?
        /// Pairs of a tau and its count, for each seed.
        let histograms: [[[UInt64]]]
    }

    /// Longer names get a line of their own.
    private static let longestName = 36
    private static let widestBar = 7
    /// The width of the label ` 100%`, which gives the share of updates in a histogram's highest bar.
    private static let peakWidth = 6
    private let series: [Series]

    package init(_ records: [RunRecord]) {
        series = records.map(\.variantName).distinct.compactMap { name in
            let own = records.filter { $0.variantName == name }
            let most = own.map(\.settings.workers).max() ?? 1
            let runs = own.filter { run in
                let hasDelays = run.staleness.countsTau && run.staleness.all.count > 0
                let isMeasured = run.staleness.method == .exact || run.staleness.method == .sampled
                return run.settings.workers == most && hasDelays && isMeasured
            }
            return runs.first.map {
                Series(name: name, workers: most, unit: $0.delayUnit, histograms: runs.map(\.delaysOfRepeats))
            }
        }
    }

    /// The histograms after an empty line, each `height` lines high. Each unit of tau has its own axis. Empty if no
    /// algorithm has a distribution.
    package func rendered(height: Int, width: Int = Terminal.shortWidth) -> String {
        series.grouped(by: \.unit).map { Self.rendered($0, height: height, width: width) }.joined()
    }

    private static func rendered(_ series: [Series], height: Int, width: Int) -> String {
        let workers = series.map(\.workers).max() ?? 1
        let margin = 2 + max(3, series.map(\.name.terminalWidth).filter { $0 <= Self.longestName }.max() ?? 0)
        let axis = Axis(last: lastTau(of: series, workers: workers), columns: max(16, width - margin - Self.peakWidth))
        let legend = series[0].unit.map { ", in \($0)" } ?? "; on the right, the share of the highest bar"
        var lines = ["", "distribution of tau\(workers > 1 ? " at N = \(workers)" : "")\(legend)"]
        for one in series {
            let shares = axis.shares(of: one.histograms)
            let peak = shares.max() ?? 1
            let hasOwnLine = one.name.terminalWidth > Self.longestName
            if hasOwnLine { lines.append(one.name.wrapped(to: width)) }
            for row in (0..<height).reversed() {
                let bars = shares.map { axis.cell(Self.block($0 / peak * Double(height), row: row)) }.joined()
                let name = row == 0 && !hasOwnLine ? one.name : ""
                let share = row == 0 ? Quantity.fixed(100 * peak, decimals: 0) + "%" : ""
                lines.append(name.padded(to: margin) + bars + share.padded(to: Self.peakWidth, .right))
            }
        }
        lines.append("tau".padded(to: margin) + axis.labels)
        return lines.map { $0.trimmedAtEnd + "\n" }.joined()
    }

    /// The largest tau that gets its own bar. The limit keeps a long tail of interrupted updates from squeezing the
    /// other bars.
    private static func lastTau(of series: [Series], workers: Int) -> UInt64 {
        let percentiles = series.map { StalenessTable.percentiles([0.9, 0.995], of: $0.histograms) }
        let bulk = percentiles.map { $0[0] }.max() ?? 0
        let tail = percentiles.map { $0[1] }.max() ?? 0
        return max(1, min(tail, 3 * min(1 << 60, max(bulk, UInt64(workers)))))
    }

    /// The character for text line `row`, counted from the bottom, of a bar that is `height` lines high. A bar that is
    /// too low to draw becomes a dot.
    private static func block(_ height: Double, row: Int) -> Character {
        let eighths = min(8, Int((8 * height).rounded()) - 8 * row)
        if eighths > 0 { return Array("▁▂▃▄▅▆▇█")[eighths - 1] }
        return row == 0 && height > 0 ? "." : " "
    }

    /// Bins of equal width from 0 on. The last bin has all larger values.
    private struct Axis {
        let binWidth: UInt64
        let bins: Int
        let barColumns: Int

        init(last: UInt64, columns: Int) {
            // The label of the last bin needs room, too.
            let most = UInt64(max(2, columns - "\(last)+".count - 2))
            var width: UInt64 = 1
            while last / width + 1 > most { width = Self.next(after: width) }
            binWidth = width
            bins = Int(last / width) + 2
            barColumns = max(1, min(widestBar, Int(most + 1) / bins))
        }

        /// The number after `step` in the sequence 1, 2, 5, 10, 20 and so on.
        private static func next(after step: UInt64) -> UInt64 { "\(step)".hasPrefix("2") ? step / 2 * 5 : step * 2 }

        func shares(of histograms: [[[UInt64]]]) -> [Double] {
            var counts = [Double](repeating: 0, count: bins)
            for pair in histograms.joined() {
                counts[Int(min(UInt64(bins - 1), pair[0] / binWidth))] += Double(pair[1])
            }
            let total = counts.reduce(0, +)
            return counts.map { $0 / total }
        }

        /// Wide bars have a gap between them.
        func cell(_ block: Character) -> String {
            String(repeating: block, count: barColumns > 2 ? barColumns - 1 : barColumns).padded(to: barColumns)
        }

        /// The line of axis labels. Each label is the first tau of a bin, and starts below the left edge of its bar.
        var labels: String {
            let last = "\(UInt64(bins - 1) * binWidth)+"
            var step: UInt64 = 1
            while Int(step) * barColumns < last.count + 1 { step = Self.next(after: step) }
            var text = ""
            for bin in stride(from: 0, to: bins - 1, by: Int(step)) {
                let label = "\(UInt64(bin) * binWidth)"
                if bin * barColumns + label.count < (bins - 1) * barColumns {
                    text = text.padded(to: bin * barColumns) + label
                }
            }
            return text.padded(to: (bins - 1) * barColumns) + last
        }
    }
}
