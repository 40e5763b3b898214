// Draws figures with gnuplot. Any thread may use it.

import Platform
internal import SwitchModel

/// Draws figures with the program gnuplot.
@_documentation(visibility: internal)
public enum Gnuplot {
    /// The file formats of drawings.
    public enum Format: String, CaseIterable, Sendable {
        case svg, pdf, png

        /// Every complete drawing has this text in its last bytes.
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
    public static func draw(_ figure: Figure, as format: Format, theme: FigureTheme) throws -> [UInt8] {
        let palette = FigurePalette.of(theme)
        let (width, height) = figure.size
        let terminal =
            switch format {
            case .svg: "svg size \(width),\(height) font 'sans-serif,13' background '\(palette.paper)'"
            case .pdf:
                "pdfcairo size \(width / 96.0),\(height / 96.0) font 'sans-serif,10' background '\(palette.paper)'"
            case .png:
                "pngcairo size \(2 * width),\(2 * height) font 'sans-serif,20' linewidth 2 background '\(palette.paper)'"
            }
        let drawing = try run("set terminal \(terminal)\n" + figure.script(palette), as: format)
        if format != .svg { return drawing }
        let title = "<title>\(HTML.escaped(figure.title))</title>"
        return Array(
            String(decoding: drawing, as: UTF8.self).replacing(
                "<title>Gnuplot</title>", with: title, maxReplacements: 1
            )
            .utf8)
    }

    /// Draws a figure for an HTML page, in the page's colours: one drawing, or one for each panel, and the key below.
    static func element(_ figure: Figure) throws -> String {
        func drawing(_ panel: String?) throws -> String {
            let (width, height) = panel == nil ? (680, 400) : (400, 320)
            let drawn = try run(
                "set terminal svg size \(width),\(height) dynamic font 'inherit,13'\n"
                    + figure.script(.placeholder, hasKey: false, only: panel), as: .svg)
            return PageDrawing.element(
                String(decoding: drawn, as: UTF8.self), title: panel.map { "\(figure.title), \($0)" } ?? figure.title,
                plots: figure.keyPlaces(in: panel))
        }
        if figure.panels.isEmpty { return try drawing(nil) + figure.key }
        return "<div class=\"panels\">" + (try figure.panels.map(drawing).joined()) + "</div>" + figure.key
    }
}

extension Figure {
    /// The size in pixels. An inch has 96 pixels.
    fileprivate var size: (width: Double, height: Double) {
        let (rows, columns) = panelLayout
        if rows > 0 { return (max(680, 340 * Double(columns)), 60 + 280 * Double(rows)) }
        guard hasLongKey else { return (680, 400) }
        let longest = curves.reduce(0) { max($0, $1.label.count) }
        return (640 + 7 * Double(longest), max(400, 60 + 18 * Double(curves.count)))
    }

    /// The number of rows and columns of panels; 0 if the figure is not divided into panels.
    private var panelLayout: (rows: Int, columns: Int) {
        let columns = panels.count == 4 ? 2 : min(3, panels.count)
        return columns == 0 ? (0, 0) : ((panels.count + columns - 1) / columns, columns)
    }

    /// Whether the key is next to the curves instead of below them, because there are many.
    private var hasLongKey: Bool { panels.isEmpty && curves.count > 8 }

    /// The gnuplot commands that draw the figure, or only `panel`. Before them, the caller adds the command that sets
    /// the terminal.
    fileprivate func script(_ colors: FigurePalette, hasKey: Bool = true, only panel: String? = nil) -> String {
        let points = curves.flatMap(\.points)
        let units = (x: x.unit(for: points.map(\.x)), y: y.unit(for: points.map(\.y)))
        let ink = "textcolor rgb '\(colors.ink)'"
        // With the default `pointintervalbox`, white discs hide short error bars. Below 0.01 the SVG is invalid.
        var script = """
            set encoding utf8
            set border 3 linecolor rgb '\(colors.ink)'
            set grid linecolor rgb '\(colors.grid)' linetype 1 linewidth 0.5
            set tics nomirror \(ink)
            set key outside \(hasLongKey ? "right vertical" : "above horizontal") noenhanced \(ink) samplen 2.5
            set xlabel \(Self.text(units.x.label)) noenhanced \(ink)
            set ylabel \(Self.text(units.y.label)) noenhanced \(ink)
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
            }
            if let least = axis.least { script += "set \(letter)range [\(least):]\n" }
            let tics = axis.tics.map { Quantity.plain($0) }.joined(separator: ", ")
            if !tics.isEmpty { script += "set \(letter)tics (\(tics))\n" }
            // Gnuplot would extend the axis to the next power of ten.
            if !tics.isEmpty && axis.scale == .logarithmic { script += "set autoscale \(letter)fix\n" }
        }
        if let most = y.most { script += "set yrange [:\(most / units.y.size)]\n" }
        if !hasKey { script += "unset key\n" }
        // Leaves room at both ends for the caps of error bars.
        if curves.contains(where: \.hasErrorBars) { script += "set offsets graph 0.01, graph 0.02, graph 0.03, 0\n" }
        if case .matrix(let rows) = content { return script + Self.script(of: rows, colors) }
        if !panels.isEmpty { return script + panelScript(colors, only: panel) }
        if case .curves(_, let marks) = content {
            for (index, mark) in marks.enumerated() {
                let x = mark.x / units.x.size
                script += """
                    set arrow from first \(x), graph 0 to first \(x), graph 1 nohead linecolor rgb '\(colors.ink)' dashtype 3
                    set label \(Self.text(mark.label)) at first \(x), graph \(0.06 + 0.07 * Double(index % 4)) \
                    offset 0.6,0 noenhanced \(ink)

                    """
            }
        }
        return script + self.script(of: curves, colors, units: (units.x.size, units.y.size))
    }

    /// The commands that draw all panels, or only `single`. All panels have the same axes. If an earlier panel has
    /// named a curve in its key, later panels do not name it again.
    private func panelScript(_ colors: FigurePalette, only single: String?) -> String {
        let (rows, columns) = panelLayout
        let points = curves.flatMap(\.points).filter(isDrawn)
        let (right, bottom) = (points.map(\.x).max() ?? 1, points.map(\.y).min() ?? 0.1)
        var script = """
            set xrange [0:\(max(1, right))]
            set yrange [\(bottom / 1.5):\(max(1, points.map(\.y).max() ?? 1))]
            set xtics (0, \((0...15).map { "1e\($0)" }.joined(separator: ", ")))

            """
        if single == nil { script += "set key inside top right vertical\nset multiplot layout \(rows),\(columns)\n" }
        var named: Set<String> = []
        for panel in panels where single == nil || panel == single {
            let own = curves.filter { $0.panel == panel }
            script += "set title \(Self.text(panel)) noenhanced textcolor rgb '\(colors.ink)'\n"
            script += self.script(of: own, colors, withoutNames: named)
            named.formUnion(own.map(\.label))
        }
        return script + (single == nil ? "unset multiplot\n" : "")
    }

    /// The commands that plot some curves. Their coordinates are divided by `units`.
    private func script(
        of curves: [Curve], _ colors: FigurePalette, units: (x: Double, y: Double) = (1, 1),
        withoutNames named: Set<String> = []
    ) -> String {
        var script = ""
        var plots: [String] = []
        for (index, curve) in curves.enumerated() {
            let points = curve.points.filter(isDrawn)
            if points.isEmpty { continue }
            script += "$d\(index) << EOD\n"
            for point in points {
                let heights = [point.y, point.low ?? point.y, point.high ?? point.y].map { "\($0 / units.y)" }
                script += "\(point.x / units.x) \(heights.joined(separator: " "))\n"
            }
            script += "EOD\n"
            let color = "linecolor rgb '\(colors.curves[curve.color % colors.curves.count])'"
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
            let style =
                switch curve.style {
                case .line where curve.hasMarkers:
                    "linespoints linewidth 1.8 pointtype \(curve.marker.gnuplot) pointsize 1"
                case .line where points.count < 40 && !curve.isDashed:
                    "linespoints linewidth 1.8 pointtype 7 pointsize \(points.count == 1 ? 0.7 : 0.35) \(dash)"
                case .line: "lines linewidth 1.8 \(dash)"
                case .steps: "steps linewidth 1.8 \(dash)"
                case .points: "points pointtype 7 pointsize 0.7"
                }
            let name = named.contains(curve.label) ? "notitle" : "title \(Self.text(curve.label))"
            plots.append("$d\(index) using 1:2 with \(style) \(color) \(name)")
        }
        return script + "plot " + (plots.isEmpty ? "NaN notitle" : plots.joined(separator: ", ")) + "\n"
    }

    /// The curves with an entry in the key. Curves of several panels that have the same name share an entry.
    private var keyCurves: [Curve] {
        curves.filter { $0.points.contains(where: isDrawn) }.reduce(into: []) { shown, curve in
            if !shown.contains(where: { $0.label == curve.label }) { shown.append(curve) }
        }
    }

    /// The index in the key for each plot of gnuplot, in drawing order. A curve with errors has two plots.
    fileprivate func keyPlaces(in panel: String?) -> [Int] {
        let named = keyCurves.map(\.label)
        return curves.filter { $0.panel == panel }.flatMap { curve -> [Int] in
            let points = curve.points.filter(isDrawn)
            guard !points.isEmpty, let place = named.firstIndex(of: curve.label) else { return [] }
            return Array(repeating: place, count: curve.hasBand(points) ? 2 : 1)
        }
    }

    /// The key for an HTML page. A click on a name hides its curve.
    fileprivate var key: String {
        let dashes = ["", "5 3", "1.5 3", "6 3 1.5 3", "6 3 1.5 3 1.5 3"]
        let lines = keyCurves.enumerated().map { place, curve in
            let color = "var(--c\(3 + curve.color % FigurePalette.placeholder.curves.count))"
            let sign =
                curve.hasMarkers
                ? "<path d=\"\(curve.marker.path)\" fill=\"\(color)\"/>"
                : curve.style == .points
                    ? "<circle cx=\"14\" cy=\"5\" r=\"3\" fill=\"\(color)\"/>"
                    : "<path d=\"M0 5h28\" stroke=\"\(color)\" stroke-width=\"2\" stroke-dasharray=\"\(dashes[curve.dashes])\"/>"
            // Settings of a codec have no spaces, so this allows line breaks after their commas.
            let label = HTML.escaped(curve.label).replacing(",", with: ",<wbr>")
            return """
                <li><label><input type="checkbox" class="k\(place)" checked>\
                <svg width="28" height="10" aria-hidden="true">\(sign)</svg><span>\(label)</span></label></li>
                """
        }
        return lines.isEmpty ? "" : "<ul class=\"key\">" + lines.joined() + "</ul>"
    }

    private static func script(of rows: [[Double]], _ colors: FigurePalette) -> String {
        // With more than 10 workers, only some have labels. Caches and sockets usually begin at powers of two.
        let step = sequence(first: 1) { 2 * $0 }.first { 10 * $0 >= rows.count } ?? 1
        let most = max(rows.joined().max() ?? 0, 1e-300)
        var script = """
            unset key
            unset grid
            set palette defined (0 '\(colors.heat[0])', 0.5 '\(colors.heat[1])', 1 '\(colors.heat[2])')
            set size square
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

    /// The text as a gnuplot string in single quotes. The only special characters in such a string are single quotes,
    /// which are doubled.
    private static func text(_ text: String) -> String { "'" + text.printable.replacing(scalar: "'", with: "''") + "'" }
}

extension Figure.Curve {
    /// The dash pattern, from 0 for solid to 4. It distinguishes curves with the same colour, such as the first and the ninth.
    fileprivate var dashes: Int { isDashed ? 1 : (dash + 3 * (color / FigurePalette.placeholder.curves.count)) % 5 }

    /// The shape of its points, as gnuplot's number and as a path of SVG: a disc, a triangle, a square or a diamond.
    fileprivate var marker: (gnuplot: Int, path: String) {
        [
            (7, "M10 5a4 4 0 1 0 8 0a4 4 0 1 0 -8 0"), (9, "M9 9h10l-5 -9z"), (5, "M10 1h8v8h-8z"),
            (13, "M9 5l5 5l5 -5l-5 -5z"),
        ][
            color / FigurePalette.placeholder.curves.count % 4]
    }

    /// Whether these points have errors to draw. They need a separate plot.
    fileprivate func hasBand(_ points: [Figure.Point]) -> Bool {
        points.contains { $0.low != nil && $0.low != $0.high }
    }
}

extension Figure.Axis {
    /// A unit such as thousands that keeps the numbers on a linear axis short, and the axis label with that unit.
    fileprivate func unit(for values: [Double]) -> (size: Double, label: String) {
        let most = values.filter(\.isFinite).map(abs).max() ?? 0
        guard scale == .linear, tics.isEmpty, most >= 1e5 else { return (1, label) }
        let (size, name) = most >= 1e9 ? (1e9, "billions") : most >= 1e6 ? (1e6, "millions") : (1e3, "thousands")
        return (size, label.hasSuffix(")") ? label.dropLast() + ", \(name))" : "\(label) (\(name))")
    }
}

/// Converts gnuplot's SVG files to elements of an HTML page.
enum PageDrawing {
    /// The shapes of points, to which all drawings of a page refer. A page contains them once.
    static let shapes = """
        <svg width="0" height="0" style="position:absolute" aria-hidden="true"><defs>\
        <path id="gpPt0" stroke-width="0.2" stroke="currentColor" d="M-1,0 h2 M0,-1 v2"/>\
        <circle id="gpPt6" r="1" fill="currentColor" stroke="none"/></defs></svg>
        """

    /// The `svg` element with the page's colours, without the definitions that `shapes` replaces.
    ///
    /// `plots` gives the legend entry of each plot. A plot with entry 3 gets the class `k3`, which the legend uses to
    /// hide it.
    static func element(_ drawing: String, title: String, plots: [Int] = []) -> String {
        guard let start = drawing.firstRange(of: "<svg") else { return "" }
        var text = String(drawing[start.lowerBound...])
        for (opening, closing) in [("<title>", "</title>"), ("<desc>", "</desc>"), ("<defs>", "</defs>")] {
            if let first = text.firstRange(of: opening), let last = text.firstRange(of: closing) {
                text.removeSubrange(first.lowerBound..<last.upperBound)
            }
        }
        text = text.replacing(
            "<svg", with: "<svg role=\"img\" aria-label=\"\(HTML.escaped(title))\"", maxReplacements: 1)
        var places = plots.makeIterator()
        text = text.replacing(#/ id="gnuplot_plot_[^"]*"/#) { _ in places.next().map { " class=\"k\($0)\"" } ?? "" }
        text = text.replacing(#/ id="gnuplot[^"]*"/#, with: "")
        // Half of gnuplot's output is empty groups.
        text = text.replacing(/<g [^>]*>\s*<\/g>\n?/, with: "")
        text = text.replacing(/rgb\(\s*1,\s*3,\s*(\d+)\s*\)'/) {
            "var(--heat)' fill-opacity='\(Timeline.hundredths(Double($0.1)! / 255))'"
        }
        return text.replacing(/rgb\(\s*1,\s*2,\s*(\d+)\s*\)/) { "var(--c\($0.1))" }
    }
}
