// Writes the gnuplot commands for a figure's frame and axes.

import Glibc
import Platform
import Writers

extension Figure {
    /// The unit of each axis, and its label with that unit. Values are drawn divided by `size`, such as 1e-3 for ms.
    var units: (x: (size: Double, label: String), y: (size: Double, label: String)) {
        let points = curves.flatMap(\.points)
        let heights = points.map { min(max($0.y, y.least ?? -.infinity), y.most ?? .infinity) }
        return (x.unit(for: points.map(\.x)), y.unit(for: heights))
    }

    var axisLabels: (x: String, y: String) {
        let units = units
        return (units.x.label + (curves.contains { !$0.divergedAt.isEmpty } ? " (×: diverged)" : ""), units.y.label)
    }

    /// The extra height below the plot for slanted labels on the horizontal axis; 0 if the labels fit side by side.
    func heightOfSlantedTics(width: Double) -> Double {
        // In pixels, at about 7.5 for a character.
        let longest = 7.5 * Double((x.ticNames.map(\.count).max() ?? 0) + 1)
        // The margins take some of the width, and so does the colour scale of a heat map.
        let axisLength = width - (heatMap == nil ? 110 : 170)
        let isCrowded = Double(min(x.ticNames.count, Axis.mostTics)) * longest > axisLength
        return isCrowded && !x.ticNames.isEmpty ? 0.65 * longest : 0
    }

    /// The commands that set up the frame, the axes and the legend of a plot that is `width` pixels wide.
    func axisScript(_ colors: FigurePalette, width: Double) -> String {
        let points = curves.flatMap(\.points)
        let units = units
        let labels = axisLabels
        let ink = "textcolor rgb '\(colors.ink)'"
        // With the default `pointintervalbox`, white discs hide short error bars. A value below 0.01 gives invalid SVG.
        var script = """
            set encoding utf8
            set border 3 linecolor rgb '\(colors.ink)'
            set grid linecolor rgb '\(colors.grid)' linetype 1 linewidth 0.5
            set tics nomirror \(ink)
            set key outside \(hasLongKey ? "right vertical" : "above horizontal") Left reverse noenhanced \(ink) samplen 2.5
            set xlabel \(Gnuplot.text(labels.x)) noenhanced \(ink)
            set ylabel \(Gnuplot.text(labels.y)) noenhanced \(ink)
            set datafile separator ' '
            set pointintervalbox 0.01

            """
        for (axis, letter) in [(x, "x"), (y, "y")] {
            switch axis.scale {
            case .linear: break
            case .logarithmic: script += "set logscale \(letter)\nset format \(letter) '%g'\n"
            case .logarithmicFromZero:
                let tics = (0...15).flatMap { decade in [1, 3].map { "\($0)e\(decade)" } }.joined(separator: ", ")
                script += "set nonlinear \(letter) via log10(1 + \(letter)) inverse 10**\(letter) - 1\n"
                script += "set format \(letter) '%.0s%c'\nset \(letter)tics (0, \(tics))\n"
                if letter == "x", let last = points.filter(isDrawn).map(\.x).max(), last >= 1 {
                    script += "set xrange [:\(Axis.halfDecade(above: last))]\n"
                }
            }
            if let least = axis.least {
                script += "set \(letter)range [\(least / (letter == "x" ? units.x : units.y).size):]\n"
            }
            let tics = axis.ticList
            if !tics.isEmpty { script += "set \(letter)tics noenhanced (\(tics))\n" }
            // Otherwise gnuplot would extend the axis to the next power of ten.
            if axis.scale == .logarithmic, !tics.isEmpty { script += "set autoscale \(letter)fix\n" }
        }
        if let most = y.most { script += "set yrange [:\(most / units.y.size)]\n" }
        script += y.verticalTics(unit: units.y.size)
        if x.tics.isEmpty, panels.isEmpty {
            script += x.shortTics(for: points.filter(isDrawn).map { $0.x / units.x.size }, isNarrow: width < 500)
        }
        if heightOfSlantedTics(width: width) > 0 { script += "set xtics rotate by 45 right\n" }
        if case .matrix = content, heatMap == nil { script += "set size square\n" }
        // Leaves room at both ends for the caps of error bars.
        if curves.contains(where: \.hasErrorBars) { script += "set offsets graph 0.01, graph 0.02, 0, 0\n" }
        return script
    }
}

extension Figure.Axis {
    /// The maximum number of labels on an axis. With more values, some get no label.
    fileprivate static let mostTics = 24

    /// The gnuplot command that keeps the labels of a horizontal axis from overlapping; empty if they have enough room.
    fileprivate func shortTics(for values: [Double], isNarrow: Bool) -> String {
        guard let first = values.min(), let last = values.max(), (1e-12...1e18).contains(last) else { return "" }
        if scale == .logarithmic {
            return horizontalLogarithmicTics(from: first, to: last, intervals: isNarrow ? 4 : 7)
        }
        return scale == .linear && least == 0 && isNarrow ? "set xtics \(Self.step(to: last))\n" : ""
    }

    /// The command that puts a label at every `step`.
    fileprivate func verticalTics(unit: Double) -> String {
        guard let step else { return "" }
        guard scale == .logarithmic, let least, let most else { return "set ytics \(step / unit)\n" }
        // List the labels. Given a factor, gnuplot 6 draws none within one decade, and gnuplot 5 loops over all small
        // marks, even if they are turned off.
        func exponent(_ powerOfTen: Double) -> Int { Int(log10(powerOfTen).rounded()) }
        let decades = exponent(most) - exponent(least)
        let factors: [Double] = decades > 2 ? [1] : [1, 2, 5]
        let values = stride(from: exponent(least), through: exponent(most), by: exponent(step)).flatMap { power in
            factors.map { $0 * pow(10, Double(power)) }
        }
        return "set ytics (\(list(of: values)))\n"
    }

    /// The axis labels in gnuplot's list syntax.
    fileprivate var ticList: String {
        if ticNames.isEmpty { return tics.map { Quantity.plain($0) }.joined(separator: ", ") }
        let ticsPerLabel = (tics.count - 1) / Self.mostTics + 1
        // gnuplot reads each label as a printf format.
        return stride(from: 0, to: tics.count, by: ticsPerLabel)
            .map { "\(Gnuplot.text(ticNames[$0].replacing(scalar: "%", with: "%%"))) \(tics[$0])" }
            .joined(separator: ", ")
    }

    /// A unit such as thousands that keeps the numbers on a linear axis short, and the axis label with that unit.
    fileprivate func unit(for values: [Double]) -> (size: Double, label: String) {
        let most = values.filter(\.isFinite).map(abs).max() ?? 0
        if isTime, tics.isEmpty {
            // On a logarithmic axis, each number has its own unit, such as `10 us`.
            if scale == .logarithmic { return (1, label.replacing("seconds", with: "time")) }
            let units = [(1e-6, "microseconds"), (1e-3, "milliseconds")]
            if scale == .linear, most > 0, let (size, name) = units.first(where: { most < 100 * $0.0 }) {
                return (size, label.replacing("seconds", with: name))
            }
        }
        guard scale == .linear, tics.isEmpty, most >= 1e5 else { return (1, label) }
        let (size, name) =
            if most >= 1e9 { (1e9, "billions") } else if most >= 1e6 { (1e6, "millions") } else { (1e3, "thousands") }
        return (size, label.hasSuffix(")") ? label.dropLast() + ", \(name))" : "\(label) (\(name))")
    }
}
