// Shows the speed-ups of a staleness study beside what staleness cost. Any thread may use this code.

package import Measurement
import Platform

/// A table with a line for each algorithm. It has a column of speed-ups for each N, and a column of costs for each N
/// with pairs.
package struct SpeedUpTable {
    private let series: [StudiedSeries]

    /// `records` must have their speed-ups. Only the worker counts `shown` get columns.
    package init(_ records: [RunRecord], showing shown: Set<Int>) {
        series = StudiedSeries.all(of: records).filter { shown.contains($0.workers) || $0.workers == 1 }
    }

    /// The table after an empty line, with its legend. Empty if there is nothing to compare.
    package var text: String {
        let timed = Set(series.filter { $0.speedUp != nil }.map(\.workers))
        let speedCounts = timed == [1] ? [] : timed.sorted()
        let costCounts = Set(series.filter { !$0.pairs.isEmpty }.map(\.workers)).sorted()
        if speedCounts.isEmpty && costCounts.isEmpty { return "" }
        var table = TextTable(
            [.text(speedCounts.isEmpty ? "algorithm" : "speed-up at N")] + speedCounts.map { .number(header($0)) }
                + costCounts.map { .number($0 == 1 ? "cost" : "cost at N = \(header($0))") })
        for own in series.grouped(by: \.name) {
            let byCount = Dictionary(uniqueKeysWithValues: own.map { ($0.workers, $0) })
            let speeds = speedCounts.map { byCount[$0]?.speedUp.map { Quantity.estimate($0.value, $0.standardError) } }
            let costs = costCounts.map { byCount[$0].flatMap(CostVerdict.init)?.cell }
            table.append([own[0].name] + (speeds + costs).map { $0 ?? "-" })
        }
        let rendered = table.rendered(width: Terminal.shortWidth)
        let legend = [
            speedCounts.isEmpty ? nil : "speed-up: rows per second over \(baseline)",
            costCounts.isEmpty ? nil : "cost: loss minus that of a twin with the same rows and no staleness",
            rendered.contains("±") ? errors : nil,
        ]
        return "\n" + rendered
            + legend.compactMap(\.self).joined(separator: "; ").wrapped() + "\n" + timesToLoss
    }

    private func header(_ workers: Int) -> String {
        let tookTurns = series.contains { $0.workers == workers && $0.runs.contains(where: \.workersTookTurns) }
        return "\(workers)" + (tookTurns ? StalenessRemarks.turnsMark : "")
    }

    private var baseline: String {
        let singles = series.filter { $0.workers == 1 }.flatMap(\.runs)
        guard series.contains(where: { $0.runs[0].identity?[.straggler] != nil }) else { return "one worker" }
        return singles.allSatisfy { $0.undisturbedRowsPerSecond != nil }
            ? "one undisturbed worker" : "one worker, which \(Setting.straggler) slows, too"
    }

    private var errors: String? {
        let counts = series.map { $0.pairs.isEmpty ? $0.runs.count : $0.pairs.count }.filter { $0 > 1 }
        guard let least = counts.min(), let most = counts.max() else { return nil }
        return "± standard error of \(least == most ? "" : "\(least) to ")\(most) repeats"
    }

    /// The time to a loss varies much more than the speed, so it is shown only as a range over the seeds.
    private var timesToLoss: String {
        series.grouped(by: \.name).map { own in
            let ranges = own.compactMap { one -> String? in
                guard let gains = one.speedUpsToLoss, let least = gains.min(), let most = gains.max() else {
                    return nil
                }
                return
                    "\(Quantity.number(least, digits: 2)) to \(Quantity.number(most, digits: 2)) at N = \(one.workers)"
            }
            if ranges.isEmpty { return "" }
            let subject = "speed-up of \(own[0].name) to the loss of one worker, over \(own[0].runs.count) seeds"
            return "\(subject): \(ranges.joined(separator: ", "))".wrapped() + "\n"
        }.joined()
    }
}
