// Plots values against the number of workers on a terminal. This code remains only for programs that were written
// against earlier versions.

import Writers

/// A plot of one or more curves over worker counts. The worker counts are evenly spaced.
@_documentation(visibility: internal)
public struct TerminalPlot: Sendable {
    private let workers: [Int]
    private let curves: [(name: String, values: [Int: Double])]

    private static let signs: [Character] = ["●", "▲", "■", "◆", "○", "△", "□", "◇"]

    /// Each curve has a name, and its values by worker count.
    public init(_ curves: [(name: String, values: [Int: Double])]) {
        self.curves = curves
        workers = Set(curves.flatMap(\.values.keys)).sorted()
    }

    /// The plot. Its first lines name the curves, and its last line has the worker counts. Empty if there are fewer
    /// than two worker counts, or if no value is above 0.
    public func rendered(_ title: String, width: Int = Terminal.shortWidth, height: Int = 6) -> String {
        let most = curves.flatMap(\.values.values).filter(\.isFinite).max() ?? 0
        guard workers.count > 1, most > 0 else { return "" }
        let top = Quantity.number(most, digits: 3)
        let margin = top.count + 2
        let slot = min(max(2 * curves.count + 2, 10), max(1, (width - margin) / workers.count))
        var rows = [[Character]](repeating: [Character](repeating: " ", count: slot * workers.count), count: height)
        for (index, curve) in curves.enumerated() {
            for (place, count) in workers.enumerated() {
                guard let value = curve.values[count], value.isFinite else { continue }
                let row = Int((max(0, value) / most * Double(height - 1)).rounded())
                rows[height - 1 - row][place * slot + min(1 + 2 * index, slot - 1)] = Self.sign(index)
            }
        }
        let names = curves.enumerated().map { "\(Self.sign($0.offset)) \($0.element.name)" }
        var lines = [title]
        for name in names {
            if lines[lines.count - 1].terminalWidth + 3 + name.terminalWidth > width { lines.append("") }
            lines[lines.count - 1] += "   " + name
        }
        for (row, cells) in rows.enumerated() {
            let label = if row == 0 { top } else if row == height - 1 { "0" } else { "" }
            lines.append(label.padded(to: margin - 2, .right) + " │" + String(cells))
        }
        let labels = workers.map { " \($0)" }
        lines.append("N".padded(to: margin) + labels.map { $0.padded(to: slot) }.joined())
        return lines.map { $0.trimmedAtEnd + "\n" }.joined()
    }

    private static func sign(_ index: Int) -> Character {
        index < signs.count ? signs[index] : Character(UnicodeScalar(UInt8(97 + (index - signs.count) % 26)))
    }
}
