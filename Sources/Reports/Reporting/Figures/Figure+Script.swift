// Writes the gnuplot commands that plot a figure's curves and panels.

import Platform
import Writers

extension Figure {
    /// The share of the plot's height for one row of the crosses that mark diverged runs.
    private static let crossHeight = 0.04
    private static let mostCrossRows = 8

    /// The top of a vertical axis for values from `low` to `high`, with room above them for the crosses of diverged
    /// runs. The part of the axis below the crosses is 1.1 times as long as the values need.
    static func top(of y: Axis, from low: Double, to high: Double, curves: [Curve]) -> Double {
        let crossRows = min(mostCrossRows, curves.count { !$0.divergedAt.isEmpty })
        return y.value(at: 1.1 / (1 - crossHeight * Double(crossRows)), from: low, to: high)
    }

    /// The gnuplot commands that draw the figure, or only `panel`. The caller must first set the terminal, which is
    /// `width` pixels wide. On an HTML page, the heading and the legend are not part of the drawing.
    func script(
        _ colors: FigurePalette, width: Double, isOnPage: Bool = false, only panel: String? = nil
    ) -> String {
        var script = axisScript(colors, width: width) + (isOnPage ? "unset key\n" : "")
        let title = heading.flatMap {
            isOnPage ? nil : "title \(Gnuplot.text($0)) noenhanced textcolor rgb '\(colors.ink)'"
        }
        if !panels.isEmpty { return script + panelScript(colors, title: title ?? "", only: panel) }
        if let title { script += "set \(title)\n" }
        return script + plotScript(colors, width: width)
    }

    /// The commands that plot a figure without panels, after `axisScript`.
    func plotScript(_ colors: FigurePalette, width: Double) -> String {
        if case .matrix(let rows) = content {
            return heatMap?.script(of: rows, colors, width: width) ?? Self.script(of: rows, colors)
        }
        let diverged = curves.filter { !$0.divergedAt.isEmpty }
        let units = units
        var script = ""
        // Set the range from the axis labels, so that it includes the values of x at which all runs diverged and no
        // point is drawn.
        if !x.ticNames.isEmpty, let first = x.tics.first, let last = x.tics.last, first < last {
            script += "set offsets 0, 0, 0, 0\n"
            script +=
                "set xrange [\(x.value(at: -0.04, from: first, to: last)):\(x.value(at: 1.04, from: first, to: last))]\n"
        }
        // Each curve gets its own row of crosses for its diverged runs.
        for (index, curve) in diverged.enumerated() {
            let height = 0.98 - Self.crossHeight * Double(index % Self.mostCrossRows)
            for place in curve.divergedAt {
                script += "set label at first \(place / units.x.size), graph \(height) front "
                script += "point pointtype 2 linewidth 2 linecolor rgb '\(curve.color(in: colors))'\n"
            }
        }
        if case .curves(_, let marks) = content {
            let ink = "textcolor rgb '\(colors.ink)'"
            for (index, mark) in marks.enumerated() {
                let x = mark.x / units.x.size
                let rightmost = curves.flatMap(\.points).map(\.x).max() ?? mark.x
                let side = mark.x > 0.7 * rightmost ? "right offset -0.6,0" : "offset 0.6,0"
                // Successive labels take four different heights, so that those of close marks do not overlap.
                let height = 0.06 + 0.07 * Double(index % 4)
                script += """
                    set arrow from first \(x), graph 0 to first \(x), graph 1 nohead linecolor rgb '\(colors.ink)' dashtype 3
                    set label \(Gnuplot.text(mark.label)) at first \(x), graph \(height) \(side) noenhanced \(ink)

                    """
            }
        }
        return script + self.script(of: curves, colors, units: (units.x.size, units.y.size))
    }

    /// The commands that draw all panels under `title`, or only `onlyPanel`.
    ///
    /// Unless the panels are separate, they share their axis ranges, and a curve is named only in the first panel that
    /// has it.
    private func panelScript(_ colors: FigurePalette, title: String, only onlyPanel: String?) -> String {
        let (rows, columns) = panelLayout
        let keyLines = Double(Set(curves.map(\.label)).count)
        let ink = "noenhanced textcolor rgb '\(colors.ink)'"
        var script = x.scale == .linear ? "" : "set xtics (0, \((0...15).map { "1e\($0)" }.joined(separator: ", ")))\n"
        if hasSeparatePanels {
            // Above a narrow panel, the legend extends left into the margin of the axis labels.
            let left = onlyPanel != nil || panels.count > 1 ? -0.2 : 0
            script += "set key at graph \(left), graph 1.05 left bottom vertical Left reverse samplen 1.5 \(ink)\n"
            script += "set tmargin \(Double(panelKeyLines) + 2.8)\nset lmargin 10\n"
        } else {
            script += commonRanges
            // Put the legend above the panel, where it covers no curve. All panels reserve the same height for it.
            if onlyPanel == nil {
                script += "set key at graph 0, graph 1.02 left bottom vertical Left reverse \(ink)\n"
                script += "set tmargin \(keyLines + 2.5)\n"
            }
        }
        if onlyPanel == nil { script += "set multiplot layout \(rows),\(columns) \(title)\n" }
        var named: Set<String> = []
        for panel in panels where onlyPanel == nil || panel == onlyPanel {
            let panelCurves = curves.filter { $0.panel == panel }
            if hasSeparatePanels {
                script +=
                    "unset label\nset label 1 \(Gnuplot.text(panel)) at graph -0.2, graph 1.05 offset 1,\(Double(panelCurves.count) + 0.7) "
                script += "\(ink)\n" + ranges(ofBars: panelCurves, colors)
            } else {
                let lift = onlyPanel == nil ? keyLines - 0.3 : 0
                script += "set title \(Gnuplot.text(panel)) offset 0,\(lift) \(ink)\n"
            }
            script += self.script(of: panelCurves, colors, withoutNames: named)
            if !hasSeparatePanels { named.formUnion(panelCurves.map(\.label)) }
        }
        return script + (onlyPanel == nil ? "unset multiplot\n" : "")
    }

    /// The commands that give all panels the same ranges.
    var commonRanges: String {
        let points = curves.flatMap(\.points).filter(isDrawn)
        let right = max(1, points.map(\.x).max() ?? 1)
        let bottom = points.map(\.y).min() ?? 1
        let least = y.scale == .linear ? 0 : Axis.decade(above: bottom) / 10
        let most = max(1, points.map(\.y).max() ?? 1)
        return "set xrange [0:\(x.scale == .linear ? right : Axis.decade(above: right))]\n"
            + "set yrange [\(least):\(most)]\n" + (y.scale == .logarithmic ? y.decadeTics(from: least, to: most) : "")
    }

    /// The commands that plot some curves. Their coordinates are divided by `units`. Curves whose label is in `named`
    /// get no entry in the legend.
    ///
    /// Curve i has up to three blocks of inline data: `$di` for its points, `$bi` for its band, `$oi` for its outline.
    func script(
        of curves: [Curve], _ colors: FigurePalette, units: (x: Double, y: Double) = (1, 1),
        withoutNames named: Set<String> = []
    ) -> String {
        var script = ""
        var plots: [String] = []
        var named = named
        let startOfLeftLabels = Curve.startOfLeftLabels(of: curves)
        for (index, curve) in curves.enumerated() {
            let points = drawnPoints(of: curve)
            if points.isEmpty { continue }
            let laterCurves = curves.dropFirst(index + 1)
            // A histogram has the columns `x y width`, and any other curve `x y low high`.
            script += "$d\(index) << EOD\n"
            for (point, width) in zip(points, curve.barWidths) { script += "\(point.x) \(point.y) \(width)\n" }
            for point in points where !curve.isHistogram {
                let heights = [point.y, point.low ?? point.y, point.high ?? point.y].map { "\($0 / units.y)" }
                script += "\(point.x / units.x) \(heights.joined(separator: " "))\n"
            }
            script += "EOD\n"
            let color = "linecolor rgb '\(curve.shadedColor(in: colors))'"
            for (point, name) in zip(curve.points, curve.pointNames) where isDrawn(point) && !name.isEmpty {
                script += "set label \(Gnuplot.text(name)) at first \(point.x / units.x), first \(point.y / units.y) "
                script += point.x < startOfLeftLabels ? "offset 0.7,0.4" : "right offset -0.7,-0.4"
                script += " noenhanced front textcolor rgb '\(curve.color(in: colors))'\n"
            }
            if let target {
                for place in curve.reachedAt {
                    let size = dotSize(at: place, under: laterCurves)
                    script += "set label at first \(place / units.x), first \(target / units.y) front "
                    script += "point pointtype 7 pointsize \(size) \(color)\n"
                }
            }
            let dash = "dashtype \(curve.dashes + 1)"
            if curve.hasBand(points), curve.hasErrorBars || curve.style == .points {
                let width = curve.hasErrorBars ? " linewidth 1.5" : ""
                plots.append("$d\(index) using 1:2:3:4 with yerrorbars pointtype 0\(width) \(color) notitle")
            } else if curve.hasBand(points) {
                let corners = band(around: points).map {
                    "\($0.x / units.x) \($0.low / units.y) \($0.high / units.y)\n"
                }
                script += "$b\(index) << EOD\n" + corners.joined() + "EOD\n"
                plots.append(
                    "$b\(index) using 1:2:3 with filledcurves fs transparent solid 0.2 noborder \(color) notitle")
            }
            // A dashed line of one point is not visible.
            let isHidden = curve.isDashed && curve.style == .line && points.count == 1
            var name = isHidden || named.contains(curve.label) ? "notitle" : "title \(Gnuplot.text(curve.label))"
            if !isHidden { named.insert(curve.label) }
            if curve.isHistogram {
                script += "$o\(index) << EOD\n" + curve.outline.map { "\($0.x) \($0.y)\n" }.joined() + "EOD\n"
                // Hollow bars would leave their place in the key empty.
                let outlineName = curve.isHollow ? name : "notitle"
                plots.append("$o\(index) with lines linewidth \(curve.barLook.width) \(dash) \(color) \(outlineName)")
                if curve.isHollow { name = "notitle" }
            }
            let style = plotStyle(of: curve, pointCount: points.count, dash: dash, under: laterCurves)
            plots.append("$d\(index) using 1:2\(curve.isHistogram ? ":3" : "") with \(style) \(color) \(name)")
        }
        return script + "plot " + (plots.isEmpty ? "NaN notitle" : plots.joined(separator: ", ")) + "\n"
    }

    /// How gnuplot draws `curve`. A line with few points gets a disc (point type 7) at each of them.
    private func plotStyle(of curve: Curve, pointCount: Int, dash: String, under later: ArraySlice<Curve>) -> String {
        if curve.isHistogram { return "boxes fs transparent solid \(curve.barLook.opacity) noborder" }
        let hasFewPoints = pointCount < 40
        return switch curve.style {
        case .line where curve.hasMarkers:
            "linespoints linewidth 1.8 pointtype \(curve.marker.gnuplot) "
                + "pointsize \(markerSize(of: curve, under: later))"
        case .line where curve.round > 0:
            "linespoints linewidth 1.8 pointtype \(curve.marker.gnuplot) pointsize 0.8 pointnumber 6 \(dash)"
        case .line where hasFewPoints && curve.hasErrorBars && !x.ticNames.isEmpty:
            "linespoints linewidth 1.8 pointtype 7 pointsize 0.6 \(dash)"
        case .line where hasFewPoints && !curve.isDashed:
            "linespoints linewidth 1.8 pointtype 7 pointsize \(pointCount == 1 ? 0.7 : 0.35) \(dash)"
        case .line: "lines linewidth 1.8 \(dash)"
        case .steps: "steps linewidth 1.8 \(dash)"
        case .points: "points pointtype \(curve.marker.gnuplot) pointsize 0.8"
        }
    }

    /// The commands that plot a square matrix of workers or CPUs, with row 0 at the top.
    private static func script(of rows: [[Double]], _ colors: FigurePalette) -> String {
        // With more than 10 workers, label only the multiples of a power of two. Caches and sockets usually begin
        // there.
        let step = sequence(first: 1) { 2 * $0 }.first { 10 * $0 >= rows.count } ?? 1
        let most = max(rows.joined().max() ?? 0, 1e-300)  // The colour range must not be empty.
        var script = """
            unset key
            unset grid
            set palette defined (0 '\(colors.heat[0])', 0.5 '\(colors.heat[1])', 1 '\(colors.heat[2])')
            set xtics 0,\(step),\(rows.count)
            set ytics 0,\(step),\(rows.count)
            set format cb '\(most < 1e6 ? "%g" : "%.1s%c")'
            set cbtics textcolor rgb '\(colors.ink)'
            set cbrange [0:\(most)]
            set xrange [-0.5:\(Double(rows.map(\.count).max() ?? 1) - 0.5)]
            set yrange [\(Double(rows.count) - 0.5):-0.5]
            $m << EOD

            """
        for row in rows { script += row.map { "\($0)" }.joined(separator: " ") + "\n" }
        return script + "EOD\nplot $m matrix with image pixels\n"
    }
}

extension Figure.Curve {
    /// The dash pattern, from 0 for solid to 4. It distinguishes curves with the same colour, such as the first and the
    /// ninth. Steps of 3 visit all five patterns before one repeats.
    var dashes: Int { (dash + (isDashed ? 1 : 0) + 3 * paletteRepeats) % 5 }

    /// How often `color` has wrapped around the palette.
    private var paletteRepeats: Int { color / FigurePalette.placeholder.curves.count }

    /// The number of times that earlier curves have used up all combinations of colour and dash pattern. If it is above
    /// 0, the curve needs markers to be told apart.
    var round: Int { color / (5 * FigurePalette.placeholder.curves.count) }

    /// The shape of the curve's points, as gnuplot's point type and as an SVG path: a disc, a triangle, a square, a
    /// diamond or an inverted triangle.
    var marker: (gnuplot: Int, path: String) {
        if isUpperBound { return (10, "M9 1h10l-5 9zM11 2l3 6l3 -6z") }
        let shapes = [
            (7, "M10 5a4 4 0 1 0 8 0a4 4 0 1 0 -8 0"), (9, "M9 9h10l-5 -9z"), (5, "M10 1h8v8h-8z"),
            (13, "M9 5l5 5l5 -5l-5 -5z"), (11, "M9 1h10l-5 9z"),
        ]
        // A curve that shows no dash pattern is distinguished by its shape instead.
        let isDashless = hasMarkers || style == .points
        return shapes[(isDashless ? dash + paletteRepeats : round) % shapes.count]
    }

    func color(in colors: FigurePalette) -> String { colors.curves[color % colors.curves.count] }

    /// The colour with its shade. gnuplot takes the first byte of a colour for its transparency.
    func shadedColor(in colors: FigurePalette) -> String { ["#", "#66", "#a6"][shade] + color(in: colors).dropFirst() }

    /// Whether these points have an error band, which gnuplot draws as a separate plot.
    func hasBand(_ points: [Figure.Point]) -> Bool {
        points.contains { $0.low != nil && $0.low != $0.high }
    }
}
