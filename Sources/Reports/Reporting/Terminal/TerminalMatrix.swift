// Prints a table with shades that shows which workers delayed which.

/// A table with a row and a column for each worker. Cell (i, j) shows how many updates worker j made, on average,
/// between the read and the write of an update by worker i.
///
/// If there are more workers than fit, each row and each column stands for a group of consecutive workers. A cell then
/// has the sum over the group's columns, averaged over the updates of the group's rows.
package struct TerminalMatrix: Sendable {
    private let counts: [[UInt64]]
    /// The number of updates by each worker.
    private let updates: [UInt64]

    /// `counts[i][j]` is the total number of updates by worker j that the updates of worker i have missed. `updates[i]`
    /// is the number of updates by worker i.
    package init(_ counts: [[UInt64]], updates: [UInt64]) {
        precondition(counts.count == updates.count, "\(counts.count) rows for \(updates.count) workers")
        self.counts = counts
        self.updates = updates
    }

    /// The table. Default width: the terminal's, but at most 90 columns.
    package func rendered(width: Int = Terminal.drawingWidth, maximumRows: Int = 16) -> String {
        let count = counts.count
        guard count > 0 else { return "" }
        // The names of the rows get 12 characters. A column needs up to 7, and 2 spaces before them.
        let mostGroups = max(1, min(maximumRows, (width - 12) / 9))
        let groupSize = (count + mostGroups - 1) / mostGroups
        let groups = stride(from: 0, to: count, by: groupSize).map { $0..<min($0 + groupSize, count) }
        let means = groups.map { rows in groups.map { columns in mean(rows: rows, columns: columns) } }
        let most = means.flatMap { $0 }.max() ?? 0
        func name(_ group: Range<Int>) -> String {
            group.count == 1 ? "\(group.lowerBound)" : "\(group.lowerBound)-\(group.upperBound - 1)"
        }
        var table = TextTable([.text("delayed by")] + groups.map { .number(name($0)) })
        for (row, group) in groups.enumerated() {
            table.append(
                [name(group)] + means[row].map { "\(Quantity.number($0, digits: 3)) \(Self.shade($0, of: most))" })
        }
        return table.rendered(width: nil)
    }

    /// The updates by the workers `columns` that an update by one of the workers `rows` has missed, on average.
    private func mean(rows: Range<Int>, columns: Range<Int>) -> Double {
        let rowUpdates = rows.reduce(0.0) { $0 + Double(updates[$1]) }
        var missed = 0.0
        for i in rows {
            for j in columns { missed += Double(counts[i][j]) }
        }
        return rowUpdates > 0 ? missed / rowUpdates : 0
    }

    private static func shade(_ value: Double, of most: Double) -> String {
        guard value > 0, most > 0 else { return " " }
        return ["░", "▒", "▓", "█"][min(3, Int(4 * value / most))]
    }
}
