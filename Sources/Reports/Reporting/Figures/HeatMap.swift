// Draws a matrix of results as a heat map, with a number in each cell.

import Glibc

/// The colour scale of a matrix whose rows and columns are values of two settings. Cells without a result are NaN.
struct HeatMap: Sendable {
    /// The label of the colour scale.
    let label: String
    /// Whether the scale may be logarithmic.
    let canSpanDecades: Bool
    /// Values above this limit all get the last colour, so that a run that nearly diverged does not stretch the scale.
    var ceiling: Double?
    /// The cells in which a run diverged.
    var diverged: [(column: Int, row: Int)] = []

    /// The ends of the colour scale for these values, and whether it is logarithmic.
    func scale(for values: [Double]) -> (low: Double, high: Double, isLogarithmic: Bool) {
        let low = values.min() ?? 0
        let most = values.max() ?? 1
        let high = ceiling.flatMap { $0 > low ? min($0, most) : nil } ?? most
        // If all values are equal, widen the range so that it is not empty.
        guard high > low else { return (low, low + max(abs(low), 1e-300), false) }
        return (low, high, canSpanDecades && Figure.Axis.Scale.fitting([low, high]) == .logarithmic)
    }

    /// The gnuplot commands that plot `rows` from the bottom up, in a drawing that is `width` pixels wide.
    func script(of rows: [[Double]], _ colors: FigurePalette, width: Double) -> String {
        let columns = rows.first?.count ?? 0
        let (low, high, isLogarithmic) = scale(for: rows.joined().filter(\.isFinite))
        let ink = "textcolor rgb '\(colors.ink)'"
        let numbers = rows.joined().filter(\.isFinite).map { Self.text($0, isLogarithmic: isLogarithmic) }
        let longest = Double(numbers.map(\.count).max() ?? 1)
        // The cells show their numbers only if these fit. A character takes 7.5 pixels, and margins and scale 170.
        let numberWidth = 7.5 * longest + 2
        let hasNumbers = rows.count <= 16 && Double(columns) * numberWidth <= width - 170
        let cappedLabel = label + (rows.joined().contains { $0.isFinite && $0 > high } ? ", capped" : "")
        var script = """
            unset key
            unset grid
            set tics scale 0
            set palette defined (0 '\(colors.heat[0])', 0.5 '\(colors.heat[1])', 1 '\(colors.heat[2])')
            set cblabel \(Gnuplot.text(cappedLabel + (diverged.isEmpty ? "" : " (×: diverged)"))) offset 0.7,0 noenhanced \(ink)
            set cbtics \(ink)
            set format cb '%g'
            set cbrange [\(low):\(high)]
            \(isLogarithmic ? "set logscale cb" : "")
            set xrange [-0.5:\(Double(columns) - 0.5)]
            set yrange [-0.5:\(Double(rows.count) - 0.5)]

            """
        var cells = ""
        for (row, values) in rows.enumerated() {
            for (column, value) in values.enumerated() where value.isFinite {
                cells += "\(column) \(row) \(min(value, high))\n"
                guard hasNumbers else { continue }
                let share = isLogarithmic ? log(value / low) / log(high / low) : (value - low) / (high - low)
                script +=
                    "set label '\(Self.text(value, isLogarithmic: isLogarithmic))' at \(column),\(row) center front "
                // Towards the end of the scale, the background's colour is easier to read than that of text.
                script += "textcolor rgb '\(share > 0.6 ? colors.paper : colors.ink)'\n"
            }
        }
        // Label the cells without a result, which would otherwise look like the palest colour.
        for (row, values) in rows.enumerated() where hasNumbers {
            for column in values.indices where !values[column].isFinite {
                if diverged.contains(where: { $0 == (column, row) }) { continue }
                script += "set label 'none' at \(column),\(row) center front \(ink)\n"
            }
        }
        var plots = ["$cells using 1:2:(0.5):(0.5):3 with boxxyerror fs solid noborder linecolor palette"]
        if cells.isEmpty { plots = [] } else { script += "$cells << EOD\n\(cells)EOD\n" }
        if !diverged.isEmpty {
            script += "$diverged << EOD\n" + diverged.map { "\($0.column) \($0.row)\n" }.joined() + "EOD\n"
            plots.append(
                "$diverged using 1:2:(0.5):(0.5) with boxxyerror fs transparent solid 0.15 noborder "
                    + "linecolor rgb '\(colors.curves[1])'")
            plots.append(
                "$diverged with points pointtype 2 pointsize 1.2 linewidth 1.5 linecolor rgb '\(colors.curves[1])'")
        }
        return script + "plot " + (plots.isEmpty ? "NaN" : plots.joined(separator: ", ")) + "\n"
    }

    /// A short number for a cell, such as `0.347` or `1.2e-5`.
    static func text(_ value: Double, isLogarithmic: Bool) -> String {
        let size = abs(value)
        guard size >= 1e5 || (size > 0 && size < 0.01) else {
            return Quantity.number(value, digits: isLogarithmic ? 2 : 3)
        }
        // Values such as 9.96 round up to 1.0 times the next power of ten.
        let exponent = floor(log10(size / 0.995))
        return "\(Quantity.fixed(value / pow(10, exponent), decimals: 1))e\(Int(exponent))"
    }
}
