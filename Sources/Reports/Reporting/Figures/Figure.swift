// Describes the content of a figure, independent of colours and file formats.

import Platform
import Writers

/// A figure with axes, and curves or a matrix.
///
/// As in gnuplot, "tics" are the labelled values of an axis, and the "key" is the legend.
package struct Figure: Sendable {
    /// An axis, labelled with its unit.
    package struct Axis: Sendable {
        package enum Scale: Sendable {
            case linear, logarithmic
            /// log(1 + x), which can show 0.
            case logarithmicFromZero

            /// Logarithmic if the values are positive and span two decades, otherwise linear.
            static func fitting(_ values: [Double]) -> Scale {
                guard let least = values.min(), let most = values.max() else { return .linear }
                return least > 0 && most >= 100 * least ? .logarithmic : .linear
            }
        }

        package let label: String
        package let scale: Scale
        /// The first value of the axis; nil to let gnuplot choose.
        package internal(set) var least: Double?
        /// The last value of a vertical axis; nil to let gnuplot choose.
        var most: Double?
        /// The distance between the labels of a vertical axis, or their ratio if it is logarithmic; nil to let gnuplot
        /// choose.
        var step: Double?
        /// The values that have labels; if empty, gnuplot chooses.
        var tics: [Double] = []
        /// The label of each of `tics`; if empty, the labels are the numbers.
        var ticNames: [String] = []

        package init(_ label: String, _ scale: Scale = .linear, least: Double? = nil) {
            self.label = label
            self.scale = scale
            self.least = least
        }

        /// An axis of a heat map, with the name of each row or column.
        init(_ label: String, cells: [String]) {
            self.init(label)
            tics = cells.indices.map(Double.init)
            ticNames = cells
        }
    }

    /// A point. `low` and `high` are the ends of its error range, or nil if it has none.
    package struct Point: Sendable, Equatable {
        package let x: Double
        package let y: Double
        package let low: Double?
        package let high: Double?
        /// Whether `y` was estimated from a sample of the rows.
        var isSampled = false

        package init(_ x: Double, _ y: Double, low: Double? = nil, high: Double? = nil) {
            self.x = x
            self.y = y
            self.low = low
            self.high = high
        }

        /// A point with the error range y ± `error`.
        init(_ x: Double, _ y: Double, error: Double?) {
            self.init(x, y, low: error.map { y - $0 }, high: error.map { y + $0 })
        }
    }

    package struct Curve: Sendable {
        package enum Style: Sendable { case line, steps, points }

        package internal(set) var label: String
        package let points: [Point]
        let style: Style
        /// The index of the curve's colour. Related curves have the same colour.
        package internal(set) var color: Int
        /// Whether the curve is a reference for others, such as a limit or a prediction.
        package let isDashed: Bool
        /// Whether the curve is the prediction for the curve before it.
        var isPrediction = false
        /// The dash pattern, which distinguishes curves of the same colour; 0 for a solid line.
        var dash = 0
        /// How pale the curve is drawn: 0, 1 or 2. This distinguishes curves of the same colour.
        var shade = 0
        /// Whether a saved figure shows the curve in grey and without its name, so that the best curves stand out.
        var isMinor = false
        /// The entry in the legend and the dash pattern that a minor curve shares with others.
        var minorGroup = (label: "others", dash: 0)
        /// Whether a user has chosen the label.
        var isRenamed = false
        /// The label for a legend that serves all panels; nil to use `label`.
        var sharedLabel: String?
        /// The text next to each point; empty for none.
        var pointNames: [String] = []
        /// Whether errors are drawn as bars instead of a band.
        var hasErrorBars = false
        /// Whether the points are drawn as large markers, whose shape distinguishes curves of the same colour.
        var hasMarkers = false
        /// Whether the points are only upper bounds. They are drawn as open triangles that point down.
        var isUpperBound = false
        /// The title of the panel that the curve belongs to; nil if the figure is not divided into panels.
        var panel: String?
        /// Facts on the curve for below the title of its panel, where a legend serves all panels.
        var note: String?
        /// Whether a histogram has only an outline, so that it does not tint those behind it.
        var isHollow = false
        /// If not empty, the curve is a histogram, and these are the widths of the bars at its points.
        var barWidths: [Double] = []
        /// The values of x at which a run diverged. Each is drawn as a cross at the top of the figure.
        var divergedAt: [Double] = []
        /// The values of x at which the curve's runs reached the figure's target.
        var reachedAt: [Double] = []

        package init(_ label: String, _ points: [Point], style: Style = .line, color: Int, isDashed: Bool = false) {
            self.label = label
            self.points = points
            self.style = style
            self.color = color
            self.isDashed = isDashed
        }

        /// The colour of reference curves and minor curves.
        static let grey = 7

        /// The colour of the series with this index. It skips `grey`, the last of the 8 colours, which repeat.
        static func color(ofSeries index: Int) -> Int { index / 7 * 8 + index % 7 }

        /// The x beyond which a point's label is drawn to its left, so that the label stays inside the plot.
        static func startOfLeftLabels(of curves: [Curve]) -> Double {
            0.45 * (curves.filter { !$0.isDashed }.flatMap(\.points).map(\.x).max() ?? 0)
        }
    }

    /// A vertical line with a label.
    package struct Mark: Sendable {
        let x: Double
        let label: String

        package init(_ x: Double, _ label: String) {
            self.x = x
            self.label = label
        }
    }

    package enum Content: Sendable {
        case curves([Curve], marks: [Mark] = [])
        /// Row i is drawn at y = i, and column j at x = j.
        case matrix([[Double]])
    }

    /// The name that selects the figure on the command line, such as `loss-seconds`.
    package internal(set) var name: String
    var title: String
    /// One sentence on how to read the figure.
    package let caption: String
    package internal(set) var x: Axis
    package internal(set) var y: Axis
    package internal(set) var content: Content
    /// The figure's numbers as CSV; nil for the standard columns of `csv`.
    var table: String?
    /// The heading above the drawing when it is saved as a file; nil for none.
    package var heading: String?
    /// The value of y that the runs should reach. Drawings have a line there; the CSV does not.
    var target: Double?
    /// The colour scale if the matrix shows results; nil for a matrix of workers or CPUs.
    var heatMap: HeatMap?
    /// Whether the curves are the contestants of a benchmark, and x is a size in bytes. See `DotChart`.
    var showsContestants = false
    /// Whether each panel has its own axis ranges and legend.
    var hasSeparatePanels = false
    /// Whether all panels have the same horizontal range, even with `hasSeparatePanels`. They then also share the
    /// vertical range if their values are similar.
    var sharesRanges = false
    /// The number of panels per row when the figure is saved as a file; nil to derive it from the number of panels.
    var panelColumns: Int?

    package init(_ name: String, title: String, caption: String, x: Axis, y: Axis, _ content: Content) {
        self.name = name
        self.title = title
        self.caption = caption
        self.x = x
        self.y = y
        self.content = content
    }

    /// Whether there is nothing to draw. A point can be drawn if it is finite, and above 0 on logarithmic axes.
    var isEmpty: Bool {
        switch content {
        case .curves(let curves, _): !curves.contains { $0.points.contains(where: isDrawn) }
        case .matrix(let rows): rows.allSatisfy { $0.isEmpty }
        }
    }

    /// The titles of the panels in order; empty if the figure is not divided into panels.
    var panels: [String] { curves.compactMap(\.panel).distinct }

    /// Whether each panel has at most one distinct point, not counting reference curves and fitted distributions.
    var isSinglePoint: Bool {
        if case .matrix = content { return false }
        // In separate panels, the histograms are measured, and the other curves are fitted to them.
        let measured = curves.filter { !$0.isDashed && (!hasSeparatePanels || $0.isHistogram) }
        return Dictionary(grouping: measured, by: \.panel).values.allSatisfy { curves in
            let points = curves.flatMap(\.points).filter(isDrawn)
            return points.allSatisfy { ($0.x, $0.y) == (points[0].x, points[0].y) }
        }
    }

    /// The figure's curves; empty for a matrix.
    var curves: [Curve] { if case .curves(let curves, _) = content { curves } else { [] } }

    func isDrawn(_ point: Point) -> Bool {
        let fitsX = point.x.isFinite && (x.scale != .logarithmic || point.x > 0)
        let fitsY = point.y.isFinite && (y.scale != .logarithmic || point.y > 0)
        return fitsX && fitsY
    }
}

extension Figure {
    /// The figure's numbers as CSV. The columns are those of `table`. Default: `series,x,y,low,high`, or
    /// `row,column,value` for a matrix. If some points come from a sample of the rows, a last column `sampled` marks
    /// them.
    package var csv: String {
        if let table { return table }
        switch content {
        case .curves(let curves, _):
            let hasSamples = curves.contains { $0.points.contains(where: \.isSampled) }
            let columnCount = hasSamples ? 6 : 5
            var text = CSVRow.text(Array(["series", "x", "y", "low", "high", "sampled"].prefix(columnCount)))
            for curve in curves {
                for point in curve.points {
                    let values: [any CSVValue] = [
                        curve.label, point.x, point.y, point.low, point.high, point.isSampled,
                    ]
                    text += CSVRow.text(Array(values.prefix(columnCount)))
                }
            }
            return text
        case .matrix(let rows):
            var text = CSVRow.text(["row", "column", "value"])
            for (i, row) in rows.enumerated() {
                for (j, value) in row.enumerated() { text += CSVRow.text([i, j, value]) }
            }
            return text
        }
    }
}
