// Draws histograms of whole numbers that are one line high, over a common axis.

import Platform

/// Bins of equal width from 0 on. The last bin has all larger values.
struct HistogramAxis {
    private static let widestBar = 7

    private let binWidth: UInt64
    private let bins: Int
    private let barColumns: Int

    /// An axis of at most `columns` characters, on which the values up to `last` are told apart.
    init(last: UInt64, columns: Int) {
        // The label of the last bin needs room, too.
        let mostBins = UInt64(max(2, columns - "\(last)+".count - 1))
        var width: UInt64 = 1
        while last / width + 1 > mostBins { width = Self.next(after: width) }
        binWidth = width
        bins = Int(last / width) + 2
        barColumns = max(1, min(Self.widestBar, Int(mostBins + 1) / bins))
    }

    /// The number after `step` in the sequence 1, 2, 5, 10, 20 and so on.
    private static func next(after step: UInt64) -> UInt64 { "\(step)".hasPrefix("2") ? step / 2 * 5 : step * 2 }

    /// The bars for pairs of a value and its count. The highest bar fills the line, and one that is too low to draw
    /// becomes a dot.
    func bars(of histogram: [[UInt64]]) -> String {
        var counts = [Double](repeating: 0, count: bins)
        for pair in histogram { counts[Int(min(UInt64(bins - 1), pair[0] / binWidth))] += Double(pair[1]) }
        let peak = max(1, counts.max() ?? 1)
        return counts.map { count in
            let eighths = Int((8 * count / peak).rounded())
            let block = if eighths > 0 { Array("▁▂▃▄▅▆▇█")[eighths - 1] } else { Character(count > 0 ? "." : " ") }
            // Wide bars have a gap between them.
            return String(repeating: block, count: barColumns > 2 ? barColumns - 1 : barColumns).padded(to: barColumns)
        }.joined()
    }

    /// The line of labels. Each label is the first value of a bin, and starts below the left edge of its bar.
    var labels: String {
        let lastLabel = "\(UInt64(bins - 1) * binWidth)+"
        var step: UInt64 = 1
        while Int(step) * barColumns < lastLabel.count { step = Self.next(after: step) }
        var text = ""
        for bin in stride(from: 0, to: bins - 1, by: Int(step)) {
            let label = "\(UInt64(bin) * binWidth)"
            if bin * barColumns + label.count < (bins - 1) * barColumns {
                text = text.padded(to: bin * barColumns) + label
            }
        }
        return text.padded(to: (bins - 1) * barColumns) + lastLabel
    }
}
