// Arranges a figure within a given size on paper.

import Glibc
import Platform

/// Lays out a figure from top to bottom: the heading, one legend, the plots, and the label of the horizontal axis. The
/// font size is always 7.5 points, so a smaller figure gets fewer axis labels, fewer panels per row, and more line
/// breaks.
struct PaperLayout: SheetLayout {
    private let figure: Figure
    private let heading: [String]
    let key: PaperKey
    private let xLabel: [String]
    private let yLabel: [String]
    let grid: PanelGrid
    /// The width in pixels of a `Sheet`.
    let width: Double
    let height: Double

    private static let margin = 3.0

    /// Leaves out the notes of the panels if they do not fit into the height of `size`, or if they and the legend would
    /// take over a quarter of it. Throws if the rest does not fit.
    init(_ figure: Figure, size: FigureSize) throws(InputError) {
        if let withNotes = try? Self(unabridged: figure, size: size),
            4 * (withNotes.key.height + withNotes.grid.titleHeight) <= withNotes.height
        {
            self = withNotes
            return
        }
        var withoutNotes = figure
        if case .curves(var curves, let marks) = figure.content {
            for index in curves.indices { curves[index].note = nil }
            withoutNotes.content = .curves(curves, marks: marks)
        }
        self = try Self(unabridged: withoutNotes, size: size)
    }

    private init(unabridged figure: Figure, size: FigureSize) throws(InputError) {
        let width = (size.width * Sheet.pixelsPerInch).rounded()
        let inner = width - 2 * Self.margin
        self.figure = figure
        self.width = width
        heading = Sheet.lines(of: figure.heading ?? "", within: inner)
        key = PaperKey(figure.keyCurves, width: inner)
        xLabel = Sheet.lines(of: figure.axisLabels.x, within: inner - 2 * Sheet.lineHeight)
        let heightOfTexts = 2 * Self.margin + key.height + Sheet.lineHeight * Double(heading.count + xLabel.count)

        // Nil lets the grid choose its height.
        var gridHeight = size.height.map { ($0 * Sheet.pixelsPerInch).rounded() - heightOfTexts }
        // Without a given height, the plots grow until the legend and the titles below it take at most a quarter of
        // the figure. They do not grow for titles with notes, which can be left out instead.
        let usualGrid = PanelGrid(figure, width: width - 2 * Sheet.lineHeight, height: nil)
        let hasNotes = figure.curves.contains { $0.note != nil }
        let heightAbovePlots = key.height + (hasNotes ? 0 : usualGrid.titleHeight)
        let grownHeight = 4 * heightAbovePlots - heightOfTexts
        if gridHeight == nil, usualGrid.height < grownHeight { gridHeight = grownHeight }

        // Lay out the grid twice. The plots' height decides how many lines the vertical axis label needs, and those
        // lines reduce the plots' width.
        let firstGrid = PanelGrid(figure, width: width - Sheet.lineHeight, height: gridHeight)
        yLabel = Sheet.lines(of: figure.axisLabels.y, within: max(firstGrid.height, firstGrid.leastHeight))
        grid = PanelGrid(figure, width: width - Sheet.lineHeight * Double(yLabel.count), height: gridHeight)
        height = (heightOfTexts + grid.height).rounded()
        if let given = size.height, grid.height < grid.leastHeight {
            // In inches, rounded up to a tenth.
            let least = ((heightOfTexts + grid.leastHeight) / Sheet.pixelsPerInch * 10).rounded(.up) / 10
            throw InputError(
                at: size.place, found: "a height of \(Quantity.shortest(given, digits: 3))in",
                expected: "at least \(least)in for \(figure.name) at this width, or only a width")
        }
    }

    /// Throws if the panels of a figure without a given height are taller than the 9 inches of text on a page.
    func fittingPage(_ size: FigureSize) throws(InputError) -> PaperLayout {
        guard size.height == nil, figure.panels.count > 1, height > 9 * Sheet.pixelsPerInch else { return self }
        let other =
            ["staleness-histogram", "staleness-laws"].contains(figure.name)
            ? ", or \(Setting("figure")) staleness-scaled" : ""
        throw InputError(
            at: size.place, found: "\(figure.panels.count) panels, which are taller than a page",
            expected: "fewer runs, as with \(Setting("select")) workers=8,32\(other)")
    }

    func script(_ colors: FigurePalette) -> String {
        let sheet = Sheet(width: width, height: height, colors: colors)
        let keyTop = Self.margin + Sheet.lineHeight * Double(heading.count)
        let left = width - grid.width
        let top = keyTop + key.height
        var script = "set encoding utf8\nset multiplot\n"
        script += sheet.text(heading, x: width / 2, top: Self.margin, "center") + key.script(on: sheet, top: keyTop)
        script += sheet.text(xLabel, x: left + grid.width / 2, top: top + grid.height, "center")
        script += sheet.rotatedText(yLabel, y: top + grid.height / 2)
        for (index, title) in grid.titles.enumerated() {
            let x = left + Double(index % grid.columns) * grid.cellWidth
            let y = top + Double(index / grid.columns) * grid.cellHeight
            script += sheet.text(title, x: x + grid.cellWidth / 2, top: y + 1, "center")
            script += figure.axisScript(colors, width: grid.cellWidth) + "unset key\nunset xlabel\nunset ylabel\n"
            script += sheet.box(left: x, top: y + grid.titleHeight, width: grid.cellWidth, height: grid.plotHeight)
            script += (figure.panels.isEmpty ? singlePlot(colors) : panel(figure.panels[index], colors)) + "reset\n"
        }
        return script + "unset multiplot\n"
    }

    /// The maximum number of intervals between the labels of each axis. One takes about 48 pixels of x, or 28 of y.
    private var intervals: (x: Int, y: Int) {
        (min(8, max(3, Int(grid.cellWidth / 48) - 1)), min(6, max(3, Int(grid.plotHeight / 28))))
    }

    /// The commands that draw a figure without panels.
    private func singlePlot(_ colors: FigurePalette) -> String {
        let values = figure.curves.flatMap(\.points).filter(figure.isDrawn).map { $0.x / figure.units.x.size }
        // The plot is the cell without the margins for its axes.
        let uncrowded = figure.withRoomForNames(plot: (grid.cellWidth - 70, grid.plotHeight - 50))
        return "set tmargin 0.8\n" + figure.x.sparseTics(for: values, intervals: intervals.x)
            + uncrowded.plotScript(colors, width: grid.cellWidth + 2 * Sheet.lineHeight)
    }

    /// The commands that draw one panel. Fixed margins keep the frames of all panels aligned.
    private func panel(_ title: String, _ colors: FigurePalette) -> String {
        let panelCurves = figure.curves.filter { $0.panel == title }
        let ranges =
            figure.hasSeparatePanels
            ? figure.ranges(ofBars: panelCurves, colors, intervals: intervals) : figure.commonRanges
        let values = (figure.hasSeparatePanels ? panelCurves : figure.curves).flatMap(\.points).map(\.x)
        let rangesSetTics = figure.hasSeparatePanels && figure.x.scale == .linear
        let tics = rangesSetTics ? "" : figure.x.sparseTics(for: values, intervals: intervals.x + 1)
        return """
            set lmargin \(figure.y.scale == .linear ? 5 : 6.5)
            set rmargin 1.7
            set tmargin 0.6
            set bmargin 1.4
            set tics scale 0.5,0
            set xtics offset 0,0.2
            set ytics offset 0.4,0

            """ + ranges + tics + figure.script(of: panelCurves, colors)
    }
}

extension Figure.Axis {
    /// The gnuplot command that puts about `intervals` + 1 labels on a horizontal axis with these values; empty if the
    /// axis defines its own labels.
    func sparseTics(for values: [Double], intervals: Int) -> String {
        guard tics.isEmpty, let low = values.min(), let high = values.max(), (1e-100...1e100).contains(high) else {
            return ""
        }
        if scale == .linear {
            let span = high - min(low, least ?? low)
            return (1e-12...1e18).contains(span) ? "set xtics \(Self.step(to: span, intervals: intervals))\n" : ""
        }
        if scale == .logarithmic { return horizontalLogarithmicTics(from: low, to: high, intervals: intervals) }
        // The remaining scale is log(1 + x). Its default labels, two per decade, fit if it spans only a few decades.
        let decades = max(0, Int(ceil(log10(high))))
        if 2 * decades < intervals { return "" }
        let powers = stride(from: 0, through: decades, by: (decades - 1) / intervals + 1).map { "1e\($0)" }
        // Drop the label 1 if it would collide with the label 0.
        let labels = ["0"] + powers.dropFirst(decades > intervals ? 1 : 0)
        return "set xtics (\(labels.joined(separator: ", ")))\n"
    }
}
