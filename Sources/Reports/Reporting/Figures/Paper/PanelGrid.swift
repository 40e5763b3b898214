// Divides the room of a figure on paper among its panels.

/// Equal cells in rows and columns. A figure without panels has one cell. Lengths are in pixels of a `Sheet`.
struct PanelGrid {
    let width: Double
    let columns: Int
    /// The lines of each panel's title.
    let titles: [[String]]
    /// The height of a plot, including its axis labels.
    private(set) var plotHeight: Double
    private let leastPlotHeight: Double

    private static let leastCellWidth = 165.0

    /// Arranges the panels. Without a `height`, each plot is wider than high. With a `height`, this picks the number of
    /// columns that gives the largest plots.
    init(_ figure: Figure, width: Double, height: Double?) {
        let count = max(1, figure.panels.count)
        let mostColumns = max(1, min(count, Int(width / Self.leastCellWidth)))
        guard let height else {
            self.init(figure, width: width, columns: Self.columns(of: figure, atMost: mostColumns))
            return
        }
        let grids = (1...mostColumns).map { columns in
            var grid = PanelGrid(figure, width: width, columns: columns)
            grid.plotHeight = height / Double(grid.rows) - grid.titleHeight
            return grid
        }
        let fitting = grids.filter { $0.height >= $0.leastHeight }
        // Choose the grid whose plots can hold the largest rectangle with an aspect ratio of 2 : 1.
        let best = fitting.max { min($0.cellWidth, 2 * $0.plotHeight) < min($1.cellWidth, 2 * $1.plotHeight) }
        // If none fits, take the grid that needs the least height.
        self = best ?? grids.min { $0.leastHeight < $1.leastHeight } ?? grids[0]
    }

    /// A plot's height is a share of its width, within limits in pixels.
    private init(_ figure: Figure, width: Double, columns: Int) {
        let cellWidth = width / Double(columns)
        self.width = width
        self.columns = columns
        if figure.panels.isEmpty {
            titles = [[]]
            leastPlotHeight = 140 + figure.heightOfSlantedTics(width: cellWidth)
            plotHeight = max(leastPlotHeight, min(0.62 * cellWidth, 300) + figure.heightOfSlantedTics(width: cellWidth))
            // A matrix is about square.
            if case .matrix = figure.content { plotHeight = max(plotHeight, min(0.75 * cellWidth, 500)) }
        } else {
            titles = figure.panels.map { Self.titleLines(of: $0, in: figure, within: cellWidth - 4) }
            leastPlotHeight = 80
            plotHeight = figure.panels.count == 1 ? min(0.62 * cellWidth, 300) : min(max(0.3 * cellWidth, 110), 200)
        }
    }

    /// The panel's title, and the notes of its curves. The lines of a note are joined if they then still fit.
    private static func titleLines(of panel: String, in figure: Figure, within width: Double) -> [String] {
        let notes = figure.curves.filter { $0.panel == panel }.compactMap(\.note)
        let lines = notes.flatMap { note -> [String] in
            let joined = note.replacing("\n", with: ", ")
            return Sheet.width(of: joined) <= width ? [joined] : note.split(separator: "\n").map(String.init)
        }
        return ([panel] + lines).flatMap { Sheet.lines(of: $0, within: width) }
    }

    /// The number of columns. The figure's own choice is used if it fits. Otherwise the panels take as few rows as
    /// possible, and are spread evenly over them.
    private static func columns(of figure: Figure, atMost most: Int) -> Int {
        let count = max(1, figure.panels.count)
        if let chosen = figure.panelColumns, chosen <= most { return chosen }
        // Three panels in two columns would leave a quarter of the figure empty.
        if count == 3 && most == 2 { return 1 }
        let rows = (count + most - 1) / most
        return (count + rows - 1) / rows
    }

    var rows: Int { (titles.count + columns - 1) / columns }
    var titleHeight: Double { Sheet.lineHeight * Double(titles.map(\.count).max() ?? 0) }
    var cellWidth: Double { width / Double(columns) }
    var cellHeight: Double { titleHeight + plotHeight }
    var height: Double { Double(rows) * cellHeight }
    var leastHeight: Double { Double(rows) * (titleHeight + leastPlotHeight) }
}
