// Draws figures with gnuplot. Any thread may use this code.

import Glibc
import Platform
import Writers

/// Draws figures with the program gnuplot.
@_documentation(visibility: internal)
public enum Gnuplot {
    /// The file formats of drawings.
    public enum Format: String, CaseIterable, Sendable {
        case svg, pdf, png

        /// The text with which every complete drawing in this format ends.
        var ending: String {
            switch self {
            case .svg: "</svg>"
            case .pdf: "%%EOF"
            case .png: "IEND"
            }
        }
    }

    /// Draws a figure, and returns the content of a file.
    ///
    /// Throws `InputError` if gnuplot is not installed, and `FileWriteError` if it fails, for example because the disk is full.
    public static func draw(_ whole: Figure, as format: Format, theme: FigureTheme) throws -> [UInt8] {
        let figure = whole.withoutCaption
        let palette = FigurePalette.of(theme)
        let (width, height) = figure.size
        let terminal =
            switch format {
            case .svg: "svg size \(width),\(height) font 'sans-serif,13' background '\(palette.paper)'"
            case .pdf:
                "pdfcairo size \(width / 96.0),\(height / 96.0) font 'sans-serif,10' background '\(palette.paper)'"
            case .png:
                "pngcairo size \(2 * width),\(2 * height) font 'sans-serif,20' linewidth 2 pointscale 2 background '\(palette.paper)'"
            }
        return try file(figure.script(palette, width: width), terminal: terminal, title: figure.title, as: format)
    }

    /// Draws a figure of this size, with text of 7.5 points. A PNG has 300 pixels per inch.
    ///
    /// Throws as `draw(_:as:theme:)` does, and `InputError` if the figure does not fit.
    package static func draw(_ whole: Figure, as format: Format, theme: FigureTheme, size: FigureSize) throws -> [UInt8]
    {
        let figure = whole.withoutCaption
        let layout: any SheetLayout = try DotChart(figure, size: size) ?? PaperLayout(figure, size: size)
        let palette = FigurePalette.of(theme)
        let (width, height) = (size.width, size.height ?? layout.height / Sheet.pixelsPerInch)
        // The Cairo terminals draw text at 4/3 of the given size, times `fontscale`.
        let terminal =
            switch format {
            case .svg: "svg size \(Int(layout.width)),\(Int(layout.height)) font 'sans-serif,12' linewidth 0.8"
            case .pdf: "pdfcairo size \(width),\(height) font 'sans-serif,7.5' fontscale 0.75 pointscale 0.7"
            case .png:
                "pngcairo size \((300 * width).rounded()),\((300 * height).rounded()) font 'sans-serif,7.5' "
                    + "fontscale 3.125 linewidth 2.1 pointscale 2.1"
            }
        let drawing = try file(
            layout.script(palette), terminal: terminal + " background '\(palette.paper)'", title: whole.title,
            as: format)
        if format != .svg { return drawing }
        let inches = "width=\"\(Quantity.shortest(width))in\" height=\"\(Quantity.shortest(height))in\""
        let text = String(decoding: drawing, as: UTF8.self)
        return Array(text.replacing(/width="\d+" height="\d+"/, with: inches, maxReplacements: 1).utf8)
    }

    private static func file(_ script: String, terminal: String, title: String, as format: Format) throws -> [UInt8] {
        let drawing = try run("set terminal \(terminal)\n" + script, as: format)
        if format != .svg { return drawing }
        let element = "<title>\(HTML.escaped(title))</title>"
        let text = String(decoding: drawing, as: UTF8.self)
        return Array(text.replacing("<title>Gnuplot</title>", with: element, maxReplacements: 1).utf8)
    }

    /// Draws a figure for an HTML page, in the page's colours, with the legend below.
    ///
    /// Scaling a drawing would change its font size, so the page shows all drawings at their own size. To fit any
    /// screen, a figure with several panels gets one drawing per panel. Other figures are drawn twice, for wide and for
    /// narrow screens.
    static func element(_ figure: Figure) throws -> String {
        func drawing(_ panel: String?, width: Int, height: Int, screens: String) throws -> String {
            let drawn = try run(
                "set terminal svg size \(width),\(height) font 'inherit,12'\n"
                    + figure.script(.placeholder, width: Double(width), isOnPage: true, only: panel), as: .svg)
            return PageDrawing.element(
                String(decoding: drawn, as: UTF8.self), title: panel.map { "\(figure.title), \($0)" } ?? figure.title,
                screens: screens, plots: figure.keyPlaces(in: panel))
        }
        let key = figure.hasSeparatePanels ? "" : figure.key
        if figure.panels.count < 2 {
            return try drawing(figure.panels.first, width: 592, height: 380, screens: "large")
                + drawing(figure.panels.first, width: 384, height: 320, screens: "small") + key
        }
        let panels = try figure.panels.map {
            try drawing($0, width: max(384, Int(figure.panelWidth)), height: figure.panelHeight, screens: "all")
        }
        return "<div class=\"panels\">" + panels.joined() + "</div>" + key
    }

    /// The text as a gnuplot string in single quotes. A single quote within the text is written as its character code.
    /// Doubling it would not work, because gnuplot misreads several doubled quotes in a row.
    static func text(_ text: String) -> String {
        "'" + text.printable.replacing(scalar: "'", with: #"'."\047".'"#) + "'"
    }
}

extension Figure {
    /// The figure as it is saved to a file, which has no caption. The text that all curve labels share moves into the
    /// heading.
    fileprivate var withoutCaption: Figure {
        var (figure, shared) = framed.withShortLabels
        if let shared { figure.heading = figure.heading.map { "\($0) (\(shared))" } ?? shared }
        return figure
    }

    /// The size in pixels. An inch has 96 pixels.
    fileprivate var size: (width: Double, height: Double) {
        let (rows, columns) = panelLayout
        let key = hasSeparatePanels ? 0 : 18 * Set(curves.map(\.label)).count
        if panels.count > 1 { return (max(680, panelWidth * Double(columns)), Double(40 + (panelHeight + key) * rows)) }
        if heatMap != nil { return (680, 440) }
        guard hasLongKey else { return (680, 400) }
        let longest = curves.reduce(0) { max($0, $1.label.count) }
        return (640 + 7 * Double(longest), max(400, 100 + 24 * Double(curves.count)))
    }

    /// The number of rows and columns of panels; (0, 0) if the figure is not divided into panels.
    private var panelLayout: (rows: Int, columns: Int) {
        let columns = min(panelColumns ?? (panels.count == 4 ? 2 : 3), panels.count)
        return columns == 0 ? (0, 0) : ((panels.count + columns - 1) / columns, columns)
    }

    /// The share of the plot's height for one row of the crosses that mark diverged runs.
    private static let crossHeight = 0.04

    /// The top of a vertical axis for values from `low` to `high`, with room above them for the crosses of diverged
    /// runs.
    static func top(of y: Axis, from low: Double, to high: Double, curves: [Curve]) -> Double {
        let lines = min(8, curves.count { !$0.divergedAt.isEmpty })
        return y.value(at: 1.1 / (1 - crossHeight * Double(lines)), from: low, to: high)
    }

    /// The largest number of lines in the legend above any panel.
    private var panelKeyLines: Int {
        hasSeparatePanels ? Dictionary(grouping: curves, by: \.panel).values.map(\.count).max() ?? 0 : 0
    }

    /// A panel is wide enough for its own legend.
    fileprivate var panelWidth: Double {
        let longest = hasSeparatePanels ? curves.map { Sheet.width(of: $0.label) }.max() ?? 0 : 0
        return max(360, (1.1 * longest + 70).rounded())
    }

    fileprivate var panelHeight: Int { hasSeparatePanels ? 250 + 18 * panelKeyLines : 280 }

    /// Whether the legend goes next to the plot instead of above it, because it has many or long lines.
    private var hasLongKey: Bool {
        panels.isEmpty && (curves.count > 8 || curves.contains { $0.label.count > (curves.count > 4 ? 32 : 72) })
    }

    /// The gnuplot commands that draw the figure, or only `panel`. The caller must first set the terminal, which is
    /// `width` pixels wide. On an HTML page, the heading and the legend are not part of the drawing.
    fileprivate func script(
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

    /// The unit of each axis, and its label with that unit.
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
        let longest = 7.5 * Double((x.ticNames.map(\.count).max() ?? 0) + 1)
        let isCrowded = Double(min(x.ticNames.count, Axis.mostTics)) * longest > width - (heatMap == nil ? 110 : 170)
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

    /// The commands that plot a figure without panels, after `axisScript`.
    func plotScript(_ colors: FigurePalette, width: Double) -> String {
        if case .matrix(let rows) = content {
            return heatMap?.script(of: rows, colors, width: width) ?? Self.script(of: rows, colors)
        }
        let (diverged, units) = (curves.filter { !$0.divergedAt.isEmpty }, units)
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
            for place in curve.divergedAt {
                script +=
                    "set label at first \(place / units.x.size), graph \(0.98 - Self.crossHeight * Double(index % 8)) front "
                script +=
                    "point pointtype 2 linewidth 2 linecolor rgb '\(curve.color(in: colors))'\n"
            }
        }
        if case .curves(_, let marks) = content {
            let ink = "textcolor rgb '\(colors.ink)'"
            for (index, mark) in marks.enumerated() {
                let x = mark.x / units.x.size
                script += """
                    set arrow from first \(x), graph 0 to first \(x), graph 1 nohead linecolor rgb '\(colors.ink)' dashtype 3
                    set label \(Gnuplot.text(mark.label)) at first \(x), graph \(0.06 + 0.07 * Double(index % 4)) \
                    offset 0.6,0 noenhanced \(ink)

                    """
            }
        }
        return script + self.script(of: curves, colors, units: (units.x.size, units.y.size))
    }

    /// The commands that draw all panels under `title`, or only `single`.
    ///
    /// Unless the panels are separate, they share their axis ranges, and a curve is named only in the first panel that
    /// has it.
    private func panelScript(_ colors: FigurePalette, title: String, only single: String?) -> String {
        let (rows, columns) = panelLayout
        let ink = "noenhanced textcolor rgb '\(colors.ink)'"
        var script = x.scale == .linear ? "" : "set xtics (0, \((0...15).map { "1e\($0)" }.joined(separator: ", ")))\n"
        if hasSeparatePanels {
            // Above a narrow panel, the legend extends left into the margin of the axis labels.
            let left = single != nil || panels.count > 1 ? -0.2 : 0
            script += "set key at graph \(left), graph 1.05 left bottom vertical Left reverse samplen 1.5 \(ink)\n"
            script += "set tmargin \(Double(panelKeyLines) + 2.8)\nset lmargin 10\n"
        } else {
            script += commonRanges
            // Put the legend above the panel, where it covers no curve. All panels reserve the same height for it.
            let lines = Double(Set(curves.map(\.label)).count)
            if single == nil {
                script +=
                    "set key at graph 0, graph 1.02 left bottom vertical Left reverse \(ink)\nset tmargin \(lines + 2.5)\n"
            }
        }
        if single == nil { script += "set multiplot layout \(rows),\(columns) \(title)\n" }
        var named: Set<String> = []
        for panel in panels where single == nil || panel == single {
            let own = curves.filter { $0.panel == panel }
            if hasSeparatePanels {
                script +=
                    "unset label\nset label 1 \(Gnuplot.text(panel)) at graph -0.2, graph 1.05 offset 1,\(Double(own.count) + 0.7) "
                script += "\(ink)\n" + ranges(ofBars: own, colors)
            } else {
                let lift = single == nil ? Double(Set(curves.map(\.label)).count) - 0.3 : 0
                script += "set title \(Gnuplot.text(panel)) offset 0,\(lift) \(ink)\n"
            }
            script += self.script(of: own, colors, withoutNames: named)
            if !hasSeparatePanels { named.formUnion(own.map(\.label)) }
        }
        return script + (single == nil ? "unset multiplot\n" : "")
    }

    /// The commands that give all panels the same ranges.
    var commonRanges: String {
        let points = curves.flatMap(\.points).filter(isDrawn)
        let (right, bottom) = (max(1, points.map(\.x).max() ?? 1), points.map(\.y).min() ?? 1)
        return "set xrange [0:\(x.scale == .linear ? right : Axis.decade(above: right))]\n"
            + "set yrange [\(Axis.decade(above: bottom) / 10):\(max(1, points.map(\.y).max() ?? 1))]\n"
    }

    /// The commands that plot some curves. Their coordinates are divided by `units`.
    func script(
        of curves: [Curve], _ colors: FigurePalette, units: (x: Double, y: Double) = (1, 1),
        withoutNames named: Set<String> = []
    ) -> String {
        var script = ""
        var plots: [String] = []
        let edge = Curve.rightEdge(of: curves)
        for (index, curve) in curves.enumerated() {
            let points = drawnPoints(of: curve)
            if points.isEmpty { continue }
            script += "$d\(index) << EOD\n"
            for (point, width) in zip(points, curve.barWidths) { script += "\(point.x) \(point.y) \(width)\n" }
            for point in points where curve.barWidths.isEmpty {
                let heights = [point.y, point.low ?? point.y, point.high ?? point.y].map { "\($0 / units.y)" }
                script += "\(point.x / units.x) \(heights.joined(separator: " "))\n"
            }
            script += "EOD\n"
            let color = "linecolor rgb '\(curve.shadedColor(in: colors))'"
            for (point, name) in zip(curve.points, curve.pointNames) where isDrawn(point) && !name.isEmpty {
                script += "set label \(Gnuplot.text(name)) at first \(point.x / units.x), first \(point.y / units.y) "
                script += point.x < edge ? "offset 0.7,0.4" : "right offset -0.7,0.4"
                script += " noenhanced front textcolor rgb '\(curve.color(in: colors))'\n"
            }
            if let target {
                for place in curve.reachedAt {
                    let size = dotSize(at: place, under: curves.dropFirst(index + 1))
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
            if !curve.barWidths.isEmpty {
                script += "$o\(index) << EOD\n" + curve.outline.map { "\($0.x) \($0.y)\n" }.joined() + "EOD\n"
                plots.append("$o\(index) with lines linewidth 0.8 \(dash) \(color) notitle")
            }
            let style =
                switch curve.style {
                case _ where !curve.barWidths.isEmpty: "boxes fs transparent solid 0.22 noborder"
                case .line where curve.hasMarkers:
                    "linespoints linewidth 1.8 pointtype \(curve.marker.gnuplot) pointsize \(markerSize(of: curve, under: curves.dropFirst(index + 1)))"
                case .line where curve.round > 0:
                    "linespoints linewidth 1.8 pointtype \(curve.marker.gnuplot) pointsize 0.8 pointnumber 6 \(dash)"
                case .line where points.count < 40 && curve.hasErrorBars && !x.ticNames.isEmpty:
                    "linespoints linewidth 1.8 pointtype 7 pointsize 0.6 \(dash)"
                case .line where points.count < 40 && !curve.isDashed:
                    "linespoints linewidth 1.8 pointtype 7 pointsize \(points.count == 1 ? 0.7 : 0.35) \(dash)"
                case .line: "lines linewidth 1.8 \(dash)"
                case .steps: "steps linewidth 1.8 \(dash)"
                case .points: "points pointtype \(curve.marker.gnuplot) pointsize 0.8"
                }
            // A dashed line of one point is not visible.
            let isHidden = curve.isDashed && curve.style == .line && points.count == 1
            let name = isHidden || named.contains(curve.label) ? "notitle" : "title \(Gnuplot.text(curve.label))"
            plots.append("$d\(index) using 1:2\(curve.barWidths.isEmpty ? "" : ":3") with \(style) \(color) \(name)")
        }
        return script + "plot " + (plots.isEmpty ? "NaN notitle" : plots.joined(separator: ", ")) + "\n"
    }

    /// The curves that have an entry in the legend. Curves with the same name in several panels share an entry.
    var keyCurves: [Curve] {
        curves.filter { $0.points.contains(where: isDrawn) }.reduce(into: []) { shown, curve in
            if !shown.contains(where: { $0.label == curve.label }) { shown.append(curve) }
        }
    }

    /// The legend index of each gnuplot plot, in drawing order. A curve with errors takes two plots.
    fileprivate func keyPlaces(in panel: String?) -> [Int] {
        let named = keyCurves.map(\.label)
        return curves.filter { $0.panel == panel }.flatMap { curve -> [Int] in
            let points = curve.points.filter(isDrawn)
            guard !points.isEmpty, let place = named.firstIndex(of: curve.label) else { return [] }
            return Array(repeating: place, count: curve.hasBand(points) ? 2 : 1)
        }
    }

    /// The legend for an HTML page. A click on a name hides its curve.
    fileprivate var key: String {
        let dashes = ["", "5 3", "1.5 3", "6 3 1.5 3", "6 3 1.5 3 1.5 3"]
        let lines = keyCurves.enumerated().map { place, curve in
            let color = "var(--c\(3 + curve.color % FigurePalette.placeholder.curves.count))"
            let shape = "<path d=\"\(curve.marker.path)\" fill=\"\(color)\"/>"
            let line =
                "<path d=\"M0 5h28\" stroke=\"\(color)\" stroke-width=\"2\" stroke-dasharray=\"\(dashes[curve.dashes])\"/>"
            let sign = curve.hasMarkers || curve.style == .points ? shape : curve.round > 0 ? line + shape : line
            // Allow line breaks after commas, because the settings of a codec have no spaces.
            let label = HTML.escaped(curve.label).replacing(",", with: ",<wbr>")
            return """
                <li><label><input type="checkbox" class="k\(place)" checked>\
                <svg width="28" height="10" aria-hidden="true"\(["", " opacity=\"0.6\"", " opacity=\"0.35\""][curve.shade])>\(sign)</svg><span>\(label)</span></label></li>
                """
        }
        return lines.isEmpty ? "" : "<ul class=\"key\">" + lines.joined() + "</ul>"
    }

    private static func script(of rows: [[Double]], _ colors: FigurePalette) -> String {
        // With more than 10 workers, label only the multiples of a power of two. Caches and sockets usually begin
        // there.
        let step = sequence(first: 1) { 2 * $0 }.first { 10 * $0 >= rows.count } ?? 1
        let most = max(rows.joined().max() ?? 0, 1e-300)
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
    /// The dash pattern, from 0 for solid to 4. It distinguishes curves with the same colour, such as the first and the ninth.
    var dashes: Int { (dash + (isDashed ? 1 : 0) + 3 * (color / FigurePalette.placeholder.curves.count)) % 5 }

    /// The number of times that earlier curves have used up all combinations of colour and dash pattern. If it is above
    /// 0, the curve needs markers to be told apart.
    var round: Int { color / (5 * FigurePalette.placeholder.curves.count) }

    /// The shape of the curve's points, as gnuplot's point type and as an SVG path: a disc, a triangle, a square, a
    /// diamond or an inverted triangle.
    var marker: (gnuplot: Int, path: String) {
        let shapes = [
            (7, "M10 5a4 4 0 1 0 8 0a4 4 0 1 0 -8 0"), (9, "M9 9h10l-5 -9z"), (5, "M10 1h8v8h-8z"),
            (13, "M9 5l5 5l5 -5l-5 -5z"), (11, "M9 1h10l-5 9z"),
        ]
        // A curve that shows no dash pattern is distinguished by its shape instead.
        let isDashless = hasMarkers || style == .points
        return shapes[(isDashless ? dash + color / FigurePalette.placeholder.curves.count : round) % shapes.count]
    }

    func color(in colors: FigurePalette) -> String { colors.curves[color % colors.curves.count] }

    /// The colour with its shade. gnuplot takes the first byte of a colour for its transparency.
    func shadedColor(in colors: FigurePalette) -> String { ["#", "#66", "#a6"][shade] + color(in: colors).dropFirst() }

    /// Whether these points have an error band, which gnuplot draws as a separate plot.
    fileprivate func hasBand(_ points: [Figure.Point]) -> Bool {
        points.contains { $0.low != nil && $0.low != $0.high }
    }
}

extension Figure.Axis {
    /// The maximum number of labels on an axis. With more values, some get no label.
    fileprivate static let mostTics = 24

    /// The gnuplot command that keeps the labels of a horizontal axis from overlapping; empty if they have enough room.
    fileprivate func shortTics(for values: [Double], isNarrow: Bool) -> String {
        guard let first = values.min(), let last = values.max(), (1e-12...1e18).contains(last) else { return "" }
        if scale == .logarithmic, first >= 1, last >= 1e4 { return "set format x '%.0s%c'\n" }
        return scale == .linear && least == 0 && isNarrow ? "set xtics \(Self.step(to: last))\n" : ""
    }

    /// The command that puts a label at every `step`.
    fileprivate func verticalTics(unit: Double) -> String {
        guard let step else { return "" }
        guard scale == .logarithmic, step > 10, let least, let most else { return "set ytics \(step / unit)\n" }
        // With a factor of 10^8 between labels, gnuplot would loop over 10^8 small marks, even if they are turned off.
        let powers = [least, most, step].map { Int(log10($0).rounded()) }
        let labels = stride(from: powers[0], through: powers[1], by: powers[2]).map { "1e\($0)" }
        return "set ytics (\(labels.joined(separator: ", ")))\n"
    }

    /// The axis labels in gnuplot's list syntax.
    fileprivate var ticList: String {
        if ticNames.isEmpty { return tics.map { Quantity.plain($0) }.joined(separator: ", ") }
        // gnuplot reads each label as a printf format.
        return stride(from: 0, to: tics.count, by: (tics.count - 1) / Self.mostTics + 1)
            .map { "\(Gnuplot.text(ticNames[$0].replacing(scalar: "%", with: "%%"))) \(tics[$0])" }.joined(
                separator: ", ")
    }

    /// A unit such as thousands that keeps the numbers on a linear axis short, and the axis label with that unit.
    fileprivate func unit(for values: [Double]) -> (size: Double, label: String) {
        let most = values.filter(\.isFinite).map(abs).max() ?? 0
        guard scale == .linear, tics.isEmpty, most >= 1e5 else { return (1, label) }
        let (size, name) = most >= 1e9 ? (1e9, "billions") : most >= 1e6 ? (1e6, "millions") : (1e3, "thousands")
        return (size, label.hasSuffix(")") ? label.dropLast() + ", \(name))" : "\(label) (\(name))")
    }
}
