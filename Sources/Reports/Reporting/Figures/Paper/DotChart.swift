// Arranges the results of a benchmark as one row for each contestant, on paper.

import Platform

/// The form of a benchmark's figure whose curves could not be told apart, because they are single points or too many.
/// Each row has a contestant's name, and a dot for each of up to three sizes.
struct DotChart: SheetLayout {
    /// With more curves, a colour would stand for three of them.
    private static let mostCurves = 14
    private static let margin = 3.0
    private static let rightMargin = 22.0

    let width: Double
    let height: Double
    /// The lines of each row's name, from the top. The rows are sorted by their value at their largest size.
    let names: [[String]]
    /// A curve for each size. The y of a point is the middle of its row, in lines from the top.
    let dots: Figure
    private let heading: [String]
    private let key: PaperKey

    /// Nil if curves suit the figure better, or if the rows do not fit into `height`. Lengths are in pixels.
    init?(_ figure: Figure, width: Double, height: Double? = nil) {
        let curves = figure.curves.filter { !$0.isPrediction && $0.points.contains(where: figure.isDrawn) }
            .sorted { $0.points[$0.points.count - 1].y < $1.points[$1.points.count - 1].y }
        let sizes = Set(curves.flatMap(\.points).filter(figure.isDrawn).map(\.x)).sorted()
        guard figure.showsContestants, sizes.count == 1 || curves.count > Self.mostCurves else { return nil }
        let names = curves.map { Sheet.lines(of: $0.label, within: 0.6 * width) }
        let middles = names.indices.map { Double(names[..<$0].joined().count) + Double(names[$0].count) / 2 }
        let smallestMiddleAndLargest = [0, sizes.count / 2, sizes.count - 1].distinct
        let series = smallestMiddleAndLargest.enumerated().map { color, index in
            let bytes = sizes[index]
            // The figure's vertical axis becomes the horizontal one.
            let points = zip(curves, middles).flatMap { curve, middle in
                curve.points.filter { $0.x == bytes }.map { Figure.Point($0.y, middle) }
            }
            let label = Int(exactly: bytes).map { Quantity.bytes($0) } ?? "\(bytes) bytes"
            var curve = Figure.Curve(label, points, style: .points, color: color)
            curve.dash = color  // For points, this chooses the shape.
            return curve
        }
        self.width = width
        self.names = names
        dots = Figure(
            figure.name, title: figure.title, caption: "", x: Figure.Axis(figure.y.label, figure.y.scale), y: .init(""),
            .curves(series))
        heading = Sheet.lines(of: figure.heading ?? "", within: width - 2 * Self.margin)
        key = PaperKey(series, width: width - 2 * Self.margin)
        // The axis takes 3 lines. By default, the legend takes at most a quarter of the height.
        let needed = Self.margin + key.height + Sheet.lineHeight * Double(heading.count + names.joined().count + 3)
        self.height = (height ?? max(needed, 4 * key.height)).rounded()
        if self.height < needed.rounded() { return nil }
    }

    func script(_ colors: FigurePalette) -> String {
        let sheet = Sheet(width: width, height: height, colors: colors)
        let keyTop = Self.margin + Sheet.lineHeight * Double(heading.count)
        let top = keyTop + key.height
        let bottom = height - 3 * Sheet.lineHeight
        let left = (names.joined().map(Sheet.width(of:)).max() ?? 0) + 3 * Self.margin
        let lineCount = Double(names.joined().count)
        var script = dots.axisScript(colors, width: width - left)
        script += sheet.text(heading, x: width / 2, top: Self.margin, "center") + key.script(on: sheet, top: keyTop)
        var tics: [String] = []
        var linesAbove = 0.0
        for name in names {
            let middle = linesAbove + Double(name.count) / 2
            let y = top + (bottom - top) * middle / lineCount - Sheet.lineHeight * Double(name.count) / 2
            script += sheet.text(name, x: left - 2 * Self.margin, top: y, "right")
            tics.append("'' \(middle)")
            linesAbove += Double(name.count)
        }
        script += """
            unset key
            set lmargin at screen \(left / width)
            set rmargin at screen \(1 - Self.rightMargin / width)
            set tmargin at screen \(1 - top / height)
            set bmargin at screen \(1 - bottom / height)
            set yrange [\(lineCount):0]
            set ytics scale 0 (\(tics.joined(separator: ", ")))

            """
        let values = dots.curves.flatMap(\.points).filter(dots.isDrawn).map(\.x)
        // The label of the axis may be wider than the plot.
        script += "unset xlabel\n"
        let label = dots.axisLabels.x
        let center = min((left + width - Self.rightMargin) / 2, width - Self.margin - Sheet.width(of: label) / 2)
        script += sheet.text([label], x: center, top: height - 1.3 * Sheet.lineHeight, "center")
        return script + dots.x.sparseTics(for: values, intervals: max(2, Int((width - left) / 60)))
            + dots.script(of: dots.curves, colors)
    }
}

extension Figure {
    /// Whether the figure shows contestants at a single size, which curves cannot show.
    var hasOneSize: Bool { showsContestants && Set(curves.flatMap(\.points).filter(isDrawn).map(\.x)).count == 1 }
}
