// Draws histograms of whole numbers that are one line high, over a common axis.

import Platform

/// Bins of equal width from 0 on. The last bin has all larger values.
struct HistogramAxis {
    private static let widestBar = 7

    /// The number of values in a bin.
    private let binWidth: UInt64
    private let bins: Int
    /// The width of a bar in characters.
    private let barColumns: Int

    /// An axis of at most `columns` characters, on which the values up to `last` are told apart.
    init(last: UInt64, columns: Int) {
        // The bin for larger values comes after the regular ones, and its label needs room, too.
        let mostRegularBins = UInt64(max(2, columns - "\(last)+".count - 1))
        var width: UInt64 = 1
        while last / width + 1 > mostRegularBins { width = Self.next(after: width) }
        binWidth = width
        let regularBins = Int(last / width) + 1
        bins = regularBins + 1
        barColumns = max(1, min(Self.widestBar, Int(mostRegularBins + 1) / bins))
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
