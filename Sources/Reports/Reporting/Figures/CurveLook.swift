// Chooses the colour, dashes and shade that distinguish a curve from the others in its figure.

internal import Platform

/// A colour, a dash pattern and a shade. A hue is the colour of an algorithm, which its curves keep if they can.
struct CurveLook {
    /// The number of distinguishable curves per colour: five dash patterns in three shades.
    private static let mostOfOneHue = 15

    let color: Int
    var dash = 0
    var shade = 0

    func curve(_ label: String, _ points: [Figure.Point], style: Figure.Curve.Style = .line) -> Figure.Curve {
        var curve = Figure.Curve(label, points, style: style, color: color)
        curve.dash = dash
        curve.shade = shade
        return curve
    }
}

extension CurveLook {
    /// The look of curve number `index` among the curves of one hue. The 5 dash patterns vary first and the 3 shades
    /// last, because pale dots are hard to see in print.
    init(hue: Int, place index: Int) { self.init(color: hue, dash: index % 5, shade: index / 5 % 3) }

    /// The look of each curve, given the hue of its algorithm. While the colours last, each curve has one of its own:
    /// the first of each hue keeps it, and the others take unused ones. If too many curves share a hue (see `fit`), no
    /// curve keeps it.
    static func all(hues: [Int]) -> [CurveLook] {
        var unused = AlgorithmColors.names.indices.filter { !hues.contains($0) }[...]
        if hues.count <= AlgorithmColors.names.count {
            return hues.indices.map { index in
                let place = hues[..<index].count { $0 == hues[index] }
                return CurveLook(color: place == 0 ? hues[index] : unused.removeFirst(), dash: place % 5)
            }
        }
        guard fit(hues) else { return hues.indices.map { CurveLook(color: Figure.Curve.color(ofSeries: $0)) } }
        return hues.indices.map { index in
            CurveLook(hue: hues[index], place: hues[..<index].count { $0 == hues[index] })
        }
    }

    /// Whether the curves can keep these hues and still be told apart by dash pattern and shade. Up to `mostOfOneHue`
    /// curves may share a hue. If the figure has only one hue, the limit is 5, because the unused colours would
    /// distinguish the curves better.
    static func fit(_ hues: [Int]) -> Bool {
        let counts = hues.grouped { $0 }.map(\.count)
        let limit = counts.count == 1 ? 5 : mostOfOneHue
        return counts.allSatisfy { $0 <= limit }
    }
}
