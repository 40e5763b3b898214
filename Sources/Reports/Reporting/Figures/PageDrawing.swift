// Puts gnuplot's drawings into an HTML page.

internal import SwitchModel
import Writers

/// Converts gnuplot's SVG files to elements of an HTML page.
enum PageDrawing {
    /// The SVG definitions of the point shapes. A page contains them once, and all its drawings refer to them.
    static let shapes = """
        <svg width="0" height="0" style="position:absolute" aria-hidden="true"><defs>\
        <path id="gpPt0" stroke-width="0.2" stroke="currentColor" d="M-1,0 h2 M0,-1 v2"/>\
        <path id="gpPt1" stroke-width="0.4" stroke="currentColor" d="M-1,-1 L1,1 M1,-1 L-1,1"/>\
        <path id="gpPt4" fill="currentColor" stroke="none" d="M-1,-1 h2 v2 h-2z"/>\
        <path id="gpPt8" fill="currentColor" stroke="none" d="M0,-1.33 L-1.33,0.67 L1.33,0.67z"/>\
        <path id="gpPt9" stroke-width="0.3" stroke="currentColor" fill="none" d="M0,1.33 L-1.33,-0.67 L1.33,-0.67z"/>\
        <path id="gpPt10" fill="currentColor" stroke="none" d="M0,1.33 L-1.33,-0.67 L1.33,-0.67z"/>\
        <path id="gpPt12" fill="currentColor" stroke="none" d="M0,-1.4 L1.4,0 L0,1.4 L-1.4,0z"/>\
        <circle id="gpPt6" r="1" fill="currentColor" stroke="none"/></defs></svg>
        """

    /// The `svg` element with the page's colours, without the definitions that `shapes` replaces.
    ///
    /// `plots` gives the legend entry of each plot. A plot with entry 3 gets the class `k3`, which the legend uses to
    /// hide it. `screens` is the class that says on which screens the drawing appears.
    static func element(_ drawing: String, title: String, screens: String, plots: [Int] = []) -> String {
        guard let start = drawing.firstRange(of: "<svg") else { return "" }
        var text = String(drawing[start.lowerBound...])
        for (opening, closing) in [("<title>", "</title>"), ("<desc>", "</desc>"), ("<defs>", "</defs>")] {
            if let first = text.firstRange(of: opening), let last = text.firstRange(of: closing) {
                text.removeSubrange(first.lowerBound..<last.upperBound)
            }
        }
        text = text.replacing(
            "<svg", with: "<svg class=\"\(screens)\" role=\"img\" aria-label=\"\(HTML.escaped(title))\"",
            maxReplacements: 1)
        var entries = plots.makeIterator()
        text = text.replacing(#/ id="gnuplot_plot_[^"]*"/#) { _ in entries.next().map { " class=\"k\($0)\"" } ?? "" }
        text = text.replacing(#/ id="gnuplot[^"]*"/#, with: "")
        // Half of gnuplot's output is empty groups.
        text = text.replacing(/<g [^>]*>\s*<\/g>\n?/, with: "")
        // Replace the colours of `FigurePalette.placeholder` by CSS variables. `rgb(1, 3, n)` is the colour of a matrix
        // with the opacity n / 255, and `rgb(1, 2, n)` is colour number n.
        text = text.replacing(/rgb\(\s*1,\s*3,\s*(\d+)\s*\)'/) {
            "var(--heat)' fill-opacity='\(Timeline.hundredths(Double($0.1)! / 255))'"
        }
        return text.replacing(/rgb\(\s*1,\s*2,\s*(\d+)\s*\)/) { "var(--c\($0.1))" }
    }
}
