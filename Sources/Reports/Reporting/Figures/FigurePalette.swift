// Defines the colours of figures. Colour-blind readers can distinguish them (Okabe, Ito 2008).

/// The background of a figure or page.
package enum FigureTheme: String, CaseIterable, Sendable {
    case light, dark
}

/// The colours of a theme, as `#rrggbb`.
struct FigurePalette: Sendable {
    let paper: String
    let ink: String
    let grid: String
    /// The colours of curves. With more curves, the colours repeat with other dash patterns.
    let curves: [String]
    /// The colours of a matrix for 0, half of the largest value, and the largest value.
    let heat: [String]

    static func of(_ theme: FigureTheme) -> FigurePalette {
        switch theme {
        case .light:
            FigurePalette(
                paper: "#ffffff", ink: "#222222", grid: "#d5d5d5",
                curves: ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#6b4c9a", "#7f7f7f"],
                heat: ["#f7fbff", "#6baed6", "#08306b"])
        case .dark:
            FigurePalette(
                paper: "#16181d", ink: "#e4e4e4", grid: "#3c4048",
                curves: ["#4ba3db", "#f0864a", "#35c79c", "#e3a0c4", "#f2bd4b", "#8ccbf0", "#a98bd6", "#aaaaaa"],
                heat: ["#1d222b", "#3f7fb0", "#9fd0f5"])
        }
    }

    /// Placeholder colours for drawings on an HTML page. `PageDrawing` replaces them by CSS variables: `--c0` for the
    /// background, `--c1` for text, `--c2` for the grid, then one for each curve colour. For a matrix, the last byte of
    /// a colour is the opacity of `--heat`.
    static let placeholder: FigurePalette = {
        func color(_ index: Int) -> String { "#0102" + (index < 16 ? "0" : "") + String(index, radix: 16) }
        let light = of(.light)
        return FigurePalette(
            paper: color(0), ink: color(1), grid: color(2), curves: light.curves.indices.map { color(3 + $0) },
            heat: ["#010300", "#010380", "#0103ff"])
    }()

    /// The CSS variables with the colours of this palette, in the order of `placeholder`.
    var style: String {
        ([paper, ink, grid] + curves).enumerated().map { "--c\($0): \($1)" }.joined(separator: "; ")
            + "; --heat: \(heat[2])"
    }
}
