// Draws the empirical distribution function of whole numbers on a terminal.

internal import Glibc
import Platform
import Writers

/// A plot of the share of values that are at most x, against x.
///
/// The x axis is linear if the largest value is below about eight times the median. Otherwise it is logarithmic from 1
/// on, and its first column stands for 0.
package struct TerminalECDF: Sendable {
    private let counts: [(value: UInt64, count: UInt64)]
    private let valueHeader: String
    private let isLinear: Bool

    /// `counts` may have any order; zero counts are ignored. `valueHeader` is what the values count.
    package init(_ counts: [(value: UInt64, count: UInt64)], valueHeader: String) {
        let sorted = counts.filter { $0.count > 0 }.sorted { $0.value < $1.value }
        self.counts = sorted
        if let median = sorted.quantile(0.5, weight: { Double($0.count) }) {
            isLinear = sorted[sorted.count - 1].value / 8 < max(1, sorted[median].value)
        } else {
            isLinear = true
        }
        self.valueHeader = valueHeader
    }

    /// The plot with a title and an x axis. Default width: the terminal's, but at most 90 columns. Empty without
    /// values.
    package func rendered(width: Int = Terminal.drawingWidth, height: Int = 8) -> String {
        guard let largest = counts.last?.value else { return "" }
        // The labels of the y axis take 6 characters, and 2 stay free.
        let columns = max(8, width - 6 - 2)
        let shares = shares(upTo: (0..<columns).map { value(at: $0, of: columns, largest) })
        var lines = ["share of updates with this many \(valueHeader) or fewer"]
        for row in (0..<height).reversed() {
            // A label gives the share at the upper edge of its line.
            let label = if row == height - 1 { "100%" } else if 2 * (row + 1) == height { "50%" } else { "" }
            let bars = shares.map { share in
                // The height of the bar in this line, in eighths. Shares that round to 0 are not visible.
                let eighths = Int((share * Double(8 * height)).rounded()) - 8 * row
                if eighths >= 8 { return "█" }
                return eighths <= 0 ? " " : ["▁", "▂", "▃", "▄", "▅", "▆", "▇"][eighths - 1]
            }
            lines.append((label.padded(to: 5, .right) + " " + bars.joined()).trimmedAtEnd)
        }
        lines.append("      " + axis(columns, largest))
        return lines.joined(separator: "\n") + "\n"
    }

    /// The largest value that `column` stands for.
    private func value(at column: Int, of columns: Int, _ largest: UInt64) -> UInt64 {
        if column == columns - 1 { return largest }
        let place = Double(column) / Double(columns - 1)
        if isLinear { return UInt64(place * Double(largest)) }
        return column == 0 ? 0 : UInt64(pow(Double(largest), place))
    }

    /// The share of the values up to each of the increasing `limits`.
    private func shares(upTo limits: [UInt64]) -> [Double] {
        let total = counts.reduce(0.0) { $0 + Double($1.count) }
        var next = 0
        var sum = 0.0
        return limits.map { limit in
            while next < counts.count && counts[next].value <= limit {
                sum += Double(counts[next].count)
                next += 1
            }
            return sum / total
        }
    }

    /// The labels of the x axis: 0, the largest value, and up to three values between them, as far as they fit.
    private func axis(_ columns: Int, _ largest: UInt64) -> String {
        var line = [Character](repeating: " ", count: columns)
        /// Writes a label, unless it would come within two spaces of another.
        func put(_ text: String, endingAt end: Int) {
            let start = max(0, end - text.count + 1)
            guard end < columns, line[max(0, start - 2)...end].allSatisfy({ $0 == " " }) else { return }
            for (offset, character) in text.enumerated() { line[start + offset] = character }
        }
        put(Quantity.grouped(largest), endingAt: columns - 1)
        put("0", endingAt: 0)
        var previous: UInt64 = 0
        for quarter in 1..<4 {
            let value =
                isLinear
                ? UInt64((Double(largest) * Double(quarter) / 4).rounded())
                : self.value(at: columns * quarter / 4, of: columns, largest)
            if value == previous { continue }
            previous = value
            // The first column whose share includes the value.
            let column = (0..<columns).first { self.value(at: $0, of: columns, largest) >= value } ?? columns - 1
            put(Quantity.grouped(value), endingAt: column)
        }
        return String(line).trimmedAtEnd
    }
}
