// Arranges and draws the key (legend) of a figure for paper.

/// A legend with as many columns as fit. It replaces gnuplot's own, which cannot wrap long names and does not report
/// its height.
struct PaperKey {
    private let curves: [Figure.Curve]
    /// The lines of each curve's name.
    private let names: [[String]]
    private let columnWidths: [Double]

    /// The width reserved for a curve's sample line in the legend.
    private static let sampleWidth = 29.0
    private static let gap = 8.0

    init(_ curves: [Figure.Curve], width: Double) {
        self.curves = curves
        names = curves.map { Sheet.lines(of: $0.label, within: width - Self.sampleWidth) }
        let needed = curves.map { Self.sampleWidth + Sheet.width(of: $0.label) + Self.gap }
        /// The entries fill the legend row by row, and a column is as wide as its widest entry.
        func widths(ofColumns count: Int) -> [Double] {
            let columns = (0..<count).map { stride(from: $0, to: needed.count, by: count) }
            return columns.map { entries in entries.map { needed[$0] }.max() ?? 0 }
        }
        // Take the most columns that fit. The last one needs no gap.
        let choices = stride(from: curves.count, to: 1, by: -1).lazy.map { widths(ofColumns: $0) }
        columnWidths = choices.first { $0.reduce(0, +) - Self.gap <= width } ?? [width]
    }

    /// The indices of the curves in each row.
    private var rows: [Range<Int>] {
        stride(from: 0, to: curves.count, by: columnWidths.count).map {
            $0..<min($0 + columnWidths.count, curves.count)
        }
    }

    private func height(of row: Range<Int>) -> Double {
        Sheet.lineHeight * Double(max(1, names[row].map(\.count).max() ?? 1))
    }

    var height: Double { rows.map(height(of:)).reduce(0, +) }

    /// The gnuplot commands that draw the legend, centred on the sheet and starting at `top`.
    func script(on sheet: Sheet, top: Double) -> String {
        let total = columnWidths.count > 1 ? columnWidths.reduce(0, +) - Self.gap : Self.sampleWidth + widestLine
        var script = ""
        var y = top
        for row in rows {
            var x = (sheet.width - total) / 2
            for (index, width) in zip(row, columnWidths) {
                script += Self.sample(of: curves[index], on: sheet, x: x, y: y + Sheet.lineHeight / 2)
                script += sheet.text(names[index], x: x + Self.sampleWidth, top: y, "left")
                x += width
            }
            y += height(of: row)
        }
        return script
    }

    private var widestLine: Double { names.joined().map(Sheet.width(of:)).max() ?? 0 }

    private static func sample(of curve: Figure.Curve, on sheet: Sheet, x: Double, y: Double) -> String {
        let color = "rgb '\(curve.shadedColor(in: sheet.colors))'"
        let end = x + sampleWidth - 5
        let dash = "dashtype \(curve.dashes + 1)"
        if curve.isHistogram {
            return "set object rectangle from \(sheet.place(x + 6, y + 4)) to \(sheet.place(end, y - 4)) "
                + "fillcolor \(color) fillstyle transparent solid \(curve.barLook.opacity) "
                + "border \(color) linewidth \(curve.barLook.width) \(dash)\n"
        }
        // In SVG, gnuplot joins lines of one colour and width into a path that has the dashes of the first.
        // So each dash pattern gets a slightly different width.
        let width = 1.8 + 0.01 * Double(curve.dashes)
        let line =
            "set arrow from \(sheet.place(x, y)) to \(sheet.place(end, y)) nohead linewidth \(width) \(dash) linecolor \(color)\n"
        let shape =
            "set label at \(sheet.place((x + end) / 2, y)) point pointtype \(curve.marker.gnuplot) pointsize 0.8 "
            + "linecolor \(color)\n"
        if curve.hasMarkers || curve.style == .points { return shape }
        // If an earlier curve has the same colour and dashes, the shape tells them apart.
        return curve.round > 0 ? line + shape : line
    }
}
