// Draws figures with gnuplot.

import Platform
import Writers

/// Draws figures with the program gnuplot.
package enum Gnuplot {
    /// The file formats of drawings.
    package enum Format: String, CaseIterable, Sendable {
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
    /// Throws `InputError` if gnuplot is not installed, and `FileWriteError` if it fails, for example because the disk
    /// is full.
    package static func draw(_ original: Figure, as format: Format, theme: FigureTheme) throws -> [UInt8] {
        // A figure that is better shown as a chart of dots needs the layout for paper.
        if DotChart(original, width: 600) != nil { return try draw(original, as: format, theme: theme, size: .usual) }
        let figure = original.withoutCaption
        let palette = FigurePalette.of(theme)
        let (width, height) = figure.size
        // A PDF is measured in inches of 96 pixels. A PNG gets twice the resolution.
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
    package static func draw(_ original: Figure, as format: Format, theme: FigureTheme, size: FigureSize) throws
        -> [UInt8]
    {
        let figure = original.withoutCaption
        let dotChart = DotChart(
            figure, width: (size.width * Sheet.pixelsPerInch).rounded(),
            height: size.height.map { $0 * Sheet.pixelsPerInch })
        let layout: any SheetLayout = try dotChart ?? PaperLayout(figure, size: size).fittingPage(size)
        let palette = FigurePalette.of(theme)
        let width = size.width
        let height = size.height ?? layout.height / Sheet.pixelsPerInch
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
            layout.script(palette), terminal: terminal + " background '\(palette.paper)'", title: original.title,
            as: format)
        if format != .svg { return drawing }
        // gnuplot gives the size of an SVG in pixels. Replace it by the size on paper.
        let inches = "width=\"\(Quantity.shortest(width))in\" height=\"\(Quantity.shortest(height))in\""
        let text = String(decoding: drawing, as: UTF8.self)
        return Array(text.replacing(/width="\d+" height="\d+"/, with: inches, maxReplacements: 1).utf8)
    }

    /// Runs a script for this terminal, and returns the drawing. An SVG gets `title`.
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
    /// narrow screens. `screens` is the CSS class by which the page shows only one of the two.
    static func element(_ figure: Figure) throws -> String {
        func drawing(_ panel: String?, width: Int, height: Int, screens: String) throws -> String {
            let drawn = try run(
                "set terminal svg size \(width),\(height) font 'inherit,12'\n"
                    + figure.script(.placeholder, width: Double(width), isOnPage: true, only: panel), as: .svg)
            return PageDrawing.element(
                String(decoding: drawn, as: UTF8.self), title: panel.map { "\(figure.title), \($0)" } ?? figure.title,
                screens: screens, plots: figure.keyPlaces(in: panel))
        }
        if figure.hasOneSize, let wide = DotChart(figure, width: 592), let narrow = DotChart(figure, width: 384) {
            return try [(wide, "large"), (narrow, "small")].map { chart, screens in
                let terminal = "set terminal svg size \(chart.width),\(chart.height) font 'inherit,12'\n"
                let drawn = try run(terminal + chart.script(.placeholder), as: .svg)
                return PageDrawing.element(
                    String(decoding: drawn, as: UTF8.self), title: figure.title, screens: screens)
            }.joined()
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
    var withoutCaption: Figure {
        var (figure, shared) = framed.withShortLabels
        if let shared { figure.heading = figure.heading.map { "\($0) (\(shared))" } ?? shared }
        return figure.withShortKey
    }

    /// The size in pixels. An inch has 96 pixels.
    fileprivate var size: (width: Double, height: Double) {
        let (rows, columns) = panelLayout
        let keyHeight = hasSeparatePanels ? 0 : 18 * Set(curves.map(\.label)).count
        if panels.count > 1 {
            return (max(680, panelWidth * Double(columns)), Double(40 + (panelHeight + keyHeight) * rows))
        }
        if heatMap != nil { return (680, 440) }
        guard hasLongKey else { return (680, 400) }
        // The legend is next to the plot. Allow 7 pixels per character, and 24 per line.
        let longest = curves.reduce(0) { max($0, $1.label.count) }
        return (640 + 7 * Double(longest), max(400, 100 + 24 * Double(keyCurves.count)))
    }

    /// The number of rows and columns of panels; (0, 0) if the figure is not divided into panels.
    var panelLayout: (rows: Int, columns: Int) {
        let columns = min(panelColumns ?? (panels.count == 4 ? 2 : 3), panels.count)
        return columns == 0 ? (0, 0) : ((panels.count + columns - 1) / columns, columns)
    }

    /// The largest number of lines in the legend above any panel.
    var panelKeyLines: Int {
        hasSeparatePanels ? Dictionary(grouping: curves, by: \.panel).values.map(\.count).max() ?? 0 : 0
    }

    /// A panel is wide enough for its own legend.
    fileprivate var panelWidth: Double {
        let longest = hasSeparatePanels ? curves.map { Sheet.width(of: $0.label) }.max() ?? 0 : 0
        return max(360, (1.1 * longest + 70).rounded())
    }

    fileprivate var panelHeight: Int { hasSeparatePanels ? 250 + 18 * panelKeyLines : 280 }

    /// Whether the legend goes next to the plot instead of above it, because it has many or long lines.
    var hasLongKey: Bool {
        let labels = curves.map(\.label).distinct
        let mostCharacters = labels.count > 4 ? 32 : 72
        return panels.isEmpty && (labels.count > 8 || labels.contains { $0.count > mostCharacters })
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
        let opacityByShade = ["", " opacity=\"0.6\"", " opacity=\"0.35\""]
        let lines = keyCurves.enumerated().map { place, curve in
            // The CSS variables of the curves' colours follow those of the background, the text and the grid.
            let color = "var(--c\(3 + curve.color % FigurePalette.placeholder.curves.count))"
            let shape = "<path d=\"\(curve.marker.path)\" fill=\"\(color)\"/>"
            let line =
                "<path d=\"M0 5h28\" stroke=\"\(color)\" stroke-width=\"2\" stroke-dasharray=\"\(dashes[curve.dashes])\"/>"
            let sample =
                if curve.hasMarkers || curve.style == .points {
                    shape
                } else if curve.round > 0 {  // An earlier curve has the same colour and dashes.
                    line + shape
                } else {
                    line
                }
            // Allow line breaks after commas, because the settings of a codec have no spaces.
            let label = HTML.escaped(curve.label).replacing(",", with: ",<wbr>")
            return """
                <li><label><input type="checkbox" class="k\(place)" checked>\
                <svg width="28" height="10" aria-hidden="true"\(opacityByShade[curve.shade])>\(sample)</svg><span>\(label)</span></label></li>
                """
        }
        return lines.isEmpty ? "" : "<ul class=\"key\">" + lines.joined() + "</ul>"
    }
}
