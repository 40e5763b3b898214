// Puts text and plots at given places of a gnuplot drawing.

internal import Platform
import Writers

/// A drawing for paper. Lengths are in pixels from its top left corner, and text is 12 pixels high, as on a page.
struct Sheet {
    /// At this resolution, text of 12 pixels is 7.5 points high.
    static let pixelsPerInch = 115.2
    static let lineHeight = 15.0

    let width: Double
    let height: Double
    let colors: FigurePalette

    /// A position in gnuplot's screen coordinates.
    func place(_ x: Double, _ y: Double) -> String { "screen \(x / width), screen \(1 - y / height)" }

    /// The commands that write `lines` one below the other, from `top` on. `alignment`: left, center or right.
    func text(_ lines: [String], x: Double, top: Double, _ alignment: String) -> String {
        lines.enumerated().map { index, line in
            label(line, at: place(x, top + (Double(index) + 0.5) * Self.lineHeight) + " " + alignment)
        }.joined()
    }

    /// The commands that write `lines` rotated by 90 degrees at the left edge, centred at `y`.
    func rotatedText(_ lines: [String], y: Double) -> String {
        lines.enumerated().map { index, line in
            label(line, at: place((Double(index) + 0.55) * Self.lineHeight, y) + " center rotate by 90")
        }.joined()
    }

    /// The commands that confine the next plot, with its tics, to a box.
    func box(left: Double, top: Double, width: Double, height: Double) -> String {
        "set origin \(left / self.width), \(1 - (top + height) / self.height)\n"
            + "set size \(width / self.width), \(height / self.height)\n"
    }

    private func label(_ text: String, at place: String) -> String {
        "set label \(Gnuplot.text(text)) at \(place) noenhanced textcolor rgb '\(colors.ink)'\n"
    }

    /// Estimates the width of `text`, because only gnuplot knows the font. The estimate suits DejaVu Sans, which is
    /// wider than most.
    static func width(of text: String) -> Double {
        text.printable.reduce(0) { sum, character in
            let width: Double =
                switch character {
                case _ where "iljftr .,:;()-".contains(character): 4.4
                case _ where "mwMW%=".contains(character): 11.4
                case _ where character.isUppercase: 8.8
                default: character.isASCII ? 7.5 : 12
                }
            return sum + width
        }
    }

    /// Breaks `text` into lines no wider than `width`. It prefers to break after a comma, and then after a space or
    /// colon.
    static func lines(of text: String, within width: Double) -> [String] {
        var lines: [String] = []
        var rest = text[...]
        while !rest.isEmpty {
            var usedWidth = 0.0
            var line = rest.prefix { character in
                let isFirst = usedWidth == 0  // Every line takes at least one character.
                usedWidth += Self.width(of: String(character))
                return isFirst || usedWidth <= width
            }
            if line.endIndex < rest.endIndex,
                let breakIndex = line.lastIndex(of: ",") ?? line.lastIndex(where: " :".contains)
            {
                line = line[...breakIndex]
            }
            lines.append(String(line).trimmedAtEnd)
            rest = rest[line.endIndex...].drop { $0 == " " }
        }
        return lines
    }
}

/// A figure that is arranged on a `Sheet`. Its size is in the sheet's pixels.
protocol SheetLayout {
    var width: Double { get }
    var height: Double { get }
    /// The gnuplot commands that draw the figure, without the terminal.
    func script(_ colors: FigurePalette) -> String
}
