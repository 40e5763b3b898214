// Says how a curve differs from the others of its figure. Any thread may use these plain values.

internal import Platform

/// A colour, a dash pattern and a shade.
struct CurveLook {
    /// Five dash patterns in three shades.
    private static let mostOfOneHue = 15

    let color: Int
    var dash = 0
    var shade = 0

    func curve(_ label: String, _ points: [Figure.Point], style: Figure.Curve.Style = .line) -> Figure.Curve {
        var curve = Figure.Curve(label, points, style: style, color: color)
        (curve.dash, curve.shade) = (dash, shade)
        return curve
    }
}

extension CurveLook {
    /// The look of a curve among those of one hue. Pale dots are hard to see in print, so shades come last.
    init(hue: Int, place: Int) { self.init(color: hue, dash: place % 5, shade: place / 5 % 3) }

    /// The looks of curves whose algorithms have these hues. If the curves do not `fit`, each gets a colour of its own.
    static func all(hues: [Int]) -> [CurveLook] {
        guard fit(hues) else { return hues.indices.map { CurveLook(color: Figure.Curve.color(ofSeries: $0)) } }
        return hues.indices.map { index in
            CurveLook(hue: hues[index], place: hues[..<index].count { $0 == hues[index] })
        }
    }

    /// Whether curves can keep these hues. If all have the same one, colours are of more use to tell many curves apart.
    static func fit(_ hues: [Int]) -> Bool {
        let counts = hues.grouped { $0 }.map(\.count)
        return counts.allSatisfy { $0 <= (counts.count == 1 ? 5 : mostOfOneHue) }
    }
}
