// Fits the axes of a panel to its histograms.

import Glibc
internal import Platform

extension Figure {
    /// The gnuplot commands that set the ranges of both axes, so that the histograms `panel` and their fitted lines
    /// fit. `intervals` is the maximum number of intervals between the labels of each axis.
    func ranges(ofBars panel: [Curve], _ colors: FigurePalette, intervals: (x: Int, y: Int) = (6, 6)) -> String {
        // The bar of a whole number reaches 0.5 to either side. The axis has room for at least 0, 1 and 2.
        let right = max(2.5, (sharesRanges ? curves : panel).map(\.rightEnd).max() ?? 0)
        // Labels of one or two digits need less room.
        let xStep = max(1, Axis.step(to: right, intervals: right < 100 ? max(5, intervals.x) : intervals.x))
        let xEnd =
            x.scale == .linear
            ? Axis.end(above: right - 0.5, step: xStep) + 0.5 : max(right, Axis.decade(above: right - 0.5))
        var script = "set xrange [-0.5:\(xEnd)]\n"
        if y.scale == .logarithmic {
            let least = panel.filter(\.isHistogram).flatMap(\.points).map(\.y).min() ?? 1
            // The axis runs from 1 down to the first power of ten below the lowest bar.
            let decades = 1 - Int(log10(least).rounded(.up))
            let decadesPerLabel = max(1, (decades + intervals.y - 1) / intervals.y)
            let exponents = stride(from: 0, through: -decades, by: -decadesPerLabel)
            let labels = exponents.map { "1e\($0)" }.joined(separator: ", ")
            return script + "set yrange [1e\(-decades):1]\nset ytics (\(labels))\n"
        }
        let top = commonTop ?? Self.top(ofBars: panel)
        let yStep = Axis.step(to: top, intervals: intervals.y)
        let yEnd = Axis.end(above: top, step: yStep)
        script += "set yrange [0:\(yEnd)]\nset xtics \(xStep)\nset ytics \(yStep)\n"
        for curve in panel where curve.isHistogram {
            // A bar that is cut off at the top of the panel is labelled with its height.
            guard let peak = curve.points.max(by: { $0.y < $1.y }), peak.y > yEnd else { continue }
            let hasRoomAtRight = peak.x < 0.6 * xEnd
            let side =
                hasRoomAtRight
                ? "\(peak.x + 0.5), graph 1 offset 0.3" : "\(peak.x - 0.5), graph 1 right offset -0.3"
            script += "set label '↑\(Quantity.number(peak.y, digits: 2))' at first \(side),-0.5 front "
            script += "textcolor rgb '\(curve.color(in: colors))'\n"
        }
        return script
    }

    /// The top of the vertical axis if all panels share it; nil if not, or if their tops differ by over a factor of 2.
    var commonTop: Double? {
        guard sharesRanges else { return nil }
        let tops = curves.grouped(by: \.panel).map(Self.top(ofBars:))
        guard let highest = tops.max(), tops.allSatisfy({ highest <= 2 * $0 }) else { return nil }
        return highest
    }

    /// The top of a panel's vertical axis. A nearly constant delay makes one very high bar, which would flatten the
    /// other histograms. Such a bar is cut off.
    static func top(ofBars panel: [Curve]) -> Double {
        let histograms = panel.filter(\.isHistogram)
        guard let highestBroadPeak = histograms.filter({ !$0.isSpike }).map(\.peak).max(),
            histograms.contains(where: { $0.peak > 2 * highestBroadPeak })
        else { return panel.flatMap(\.points).map(\.y).filter(\.isFinite).max() ?? 1 }
        // Leave room for the label of the cut-off bar, and for a fitted line.
        return 1.25 * highestBroadPeak
    }
}

extension Figure.Curve {
    var isHistogram: Bool { !barWidths.isEmpty }

    /// The opacity of a histogram's bars, and the width of their outline.
    var barLook: (opacity: Double, width: Double) { isHollow ? (0, 1.6) : (0.22, 0.8) }

    fileprivate var peak: Double { points.map(\.y).max() ?? 0 }
    fileprivate var rightEnd: Double { zip(points, barWidths).map { $0.x + $1 / 2 }.max() ?? 0 }

    /// Whether one bar has at least half of all updates. A bar's share is its area.
    fileprivate var isSpike: Bool { zip(points, barWidths).contains { $0.y * $1 >= 0.5 } }

    /// The corners of the outline around the bars. Outlines keep both histograms visible where two overlap.
    var outline: [(x: Double, y: Double)] {
        // The base of the bars. It is below every axis range, but positive, so that it works on a logarithmic axis.
        let ground = 1e-100
        var corners: [(x: Double, y: Double)] = []
        for (point, width) in zip(points, barWidths) {
            let left = point.x - width / 2
            let right = point.x + width / 2
            // Between bars that touch, the outline does not return to the ground.
            if corners.last?.x == left { corners.removeLast() } else { corners.append((left, ground)) }
            corners += [(left, point.y), (right, point.y), (right, ground)]
        }
        return corners
    }
}
