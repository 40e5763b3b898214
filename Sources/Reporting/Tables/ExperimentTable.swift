// Formats the one table that compares algorithms and the points of a sweep. Any thread may use it.

package import Measurement
import Platform

/// A table with a line for each algorithm and swept value. It leaves out the least important columns until it fits.
package struct ExperimentTable {
    /// Runs that differ only in their seeds.
    package struct Row: Sendable {
        let label: String
        let swept: [String: String]
        /// At least one. Interrupted runs only count if there are no others.
        let runs: [RunRecord]

        package init(_ label: String, swept: [String: String], runs: [RunRecord]) {
            let whole = runs.filter { $0.status != .interrupted }
            (self.label, self.swept, self.runs) = (label, swept, whole.isEmpty ? runs : whole)
        }

        /// A diverged run keeps an earlier model, whose loss would look like a result.
        var hasDiverged: Bool { runs.contains { $0.status == .diverged } }
        var loss: Double { hasDiverged ? .infinity : mean(\.kept.loss)?.mean ?? .infinity }

        /// Nil unless every run has the figure.
        func mean(_ value: (RunRecord) -> Double?) -> Estimate? {
            let values = runs.compactMap(value)
            return values.count == runs.count ? Estimate(values) : nil
        }

        func text(_ value: (RunRecord) -> Double?, _ format: (Double) -> String) -> String {
            mean(value).map { format($0.mean) } ?? "-"
        }

        /// The mean, with its standard error unless that is too small for `format` to show.
        func estimate(_ value: (RunRecord) -> Double?, _ format: (Double) -> String) -> String {
            guard let mean = mean(value), let error = mean.standardError, format(error) != format(0),
                abs(mean.mean) < 1e6
            else { return text(value, format) }
            return Quantity.mean(mean.mean, standardError: error, digits: 1)
        }
    }

    /// A column. Those with the highest `rank` are left out first, and those with 0 never.
    private typealias Column = (rank: Int, field: TableField<Row>)

    private let rows: [Row]
    private let swept: [String]
    private let showsExchange: Bool
    private let shared: SharedSettings
    /// A short table of a sweep has at most this many lines: those with the lowest loss.
    private static let mostRows = 24

    /// `swept` has the names of the axes. With `showsExchange`, the table has the cost of an iteration instead of the
    /// rate of updates. There must be at least one row.
    package init(_ rows: [Row], swept: [String], showsExchange: Bool) {
        (self.rows, self.swept, self.showsExchange) = (rows, swept, showsExchange)
        shared = SharedSettings(of: rows.map(\.label))
    }

    /// The table, and lines on what its rows have in common. A short table fits 80 columns, unless its names are too
    /// long. A detailed one has all columns and rows.
    package func rendered(isDetailed: Bool) -> String {
        var shown = rows
        if !isDetailed && !swept.isEmpty && rows.count > Self.mostRows {
            let losses = rows.map(\.loss)
            shown = rows.indices.sorted { (losses[$0], $0) < (losses[$1], $1) }.prefix(Self.mostRows).sorted()
                .map { rows[$0] }
        }
        var columns = (names + figures).filter { column in
            column.rank == 0 || shown.contains { column.field.cell($0) != "-" }
        }
        if !isDetailed {
            var widths = columns.map { column in
                (shown.map(column.field.cell) + [column.field.column.header]).map(\.printable.terminalWidth).max() ?? 0
            }
            while widths.reduce(-2, { $0 + $1 + 2 }) > Terminal.shortWidth,
                let index = columns.indices.max(by: { (columns[$0].rank, $0) < (columns[$1].rank, $1) }),
                columns[index].rank > 0
            {
                columns.remove(at: index)
                widths.remove(at: index)
            }
        }
        let table = TextTable(shown, columns.map(\.field))
        return best.printable.wrapped() + (best.isEmpty ? "" : "\n")
            + table.rendered(width: isDetailed ? Terminal.width : Terminal.shortWidth)
            + footer(hidden: rows.count - shown.count).printable.wrapped() + "\n"
    }

    private var first: RunRecord { rows[0].runs[0] }
    private var lossHeader: String { QualityFields(first.points[0], hasTest: first.test != nil).loss.column.header }
    private var isTuned: Bool { rows.contains { $0.runs[0].settings.options?["tune"] != nil } }

    private func differ(_ value: (RunRecord) -> Int) -> Bool { rows.contains { value($0.runs[0]) != value(first) } }

    /// The line that answers a sweep's question; empty without a sweep.
    private var best: String {
        guard !swept.isEmpty, let row = rows.min(by: { $0.loss < $1.loss }), row.loss.isFinite else { return "" }
        let values = swept.compactMap { name in row.swept[name].map { ", \(name) \($0)" } }.joined()
        return "lowest \(lossHeader): \(QualityFields.lossText(first.points[0])(row.loss)) with \(row.label)\(values)"
    }

    /// The columns that say what was run.
    private var names: [Column] {
        var columns: [Column] = []
        if swept.isEmpty || rows.contains(where: { $0.label != rows[0].label }) {
            columns.append((0, .text("algorithm") { [shared] in shared.removed(from: $0.label) }))
        }
        for name in swept { columns.append((0, .number(name) { $0.swept[name] ?? "-" })) }
        if differ(\.settings.workers) && !swept.contains(Setting.workers.name) {
            columns.append((5, .number("workers") { "\($0.runs[0].settings.workers)" }))
        }
        if differ(\.settings.batchSize) && !swept.contains(Setting.batchSize.name) {
            columns.append((5, .number("batch") { Quantity.grouped($0.runs[0].settings.batchSize) }))
        }
        if isTuned { columns.append((1, .number("step size") { $0.runs[0].settings.stepSize })) }
        return columns
    }

    private var figures: [Column] {
        let (lossText, isRMSE) = (QualityFields.lossText(first.points[0]), first.points[0].rmse != nil)
        let hasAccuracy = first.points[0].accuracy != nil
        let seconds: @Sendable (Double) -> String = { Quantity.fixed($0, decimals: 3) }
        var columns: [Column] = []
        func add(_ header: String, rank: Int, _ cell: @escaping @Sendable (Row) -> String) {
            columns.append((rank, .number(header, cell)))
        }
        if showsExchange {
            add("s/iteration", rank: 7) { $0.text({ $0.exchange?.secondsPerIteration }, Quantity.seconds) }
            add("bytes/iteration", rank: 6) { row in
                row.text({ $0.exchange?.bytesPerIteration }) { $0.isFinite ? Quantity.bytes(Int($0.rounded())) : "-" }
            }
        } else {
            add("updates/s", rank: 7) { $0.text(\.updatesPerSecond) { Quantity.count($0) } }
        }
        add("seconds", rank: 2) { $0.estimate(\.seconds, seconds) }
        if rows.contains(where: { $0.runs[0].hasTarget }) {
            add("to target", rank: 0) { row in
                let reached = row.runs.filter { $0.secondsToTarget != nil }
                if reached.isEmpty { return "-" }
                if reached.count == row.runs.count { return row.estimate(\.secondsToTarget, seconds) }
                return "\(reached.count) of \(row.runs.count)"
            }
        }
        add(lossHeader, rank: 0) { row in
            if row.hasDiverged { return "diverged" }
            return isRMSE ? lossText(row.loss) : row.estimate(\.kept.loss, lossText)
        }
        if rows.contains(where: { $0.runs[0].points[0].hasScore }) {
            add(hasAccuracy ? "accuracy" : "R2", rank: 3) { row in
                row.hasDiverged
                    ? "-" : row.estimate({ hasAccuracy ? $0.kept.accuracy : $0.kept.r2 }, TrainingTables.text)
            }
        }
        let isStale = rows.contains { $0.runs.contains { $0.staleness.countsTau && $0.staleness.all.max > 0 } }
        if isStale || !showsExchange {
            add("mean tau", rank: isStale ? 4 : 10) { row in
                if row.runs.count == 1 { return row.runs[0].staleness.meanText }
                return row.estimate({ $0.staleness.countsTau ? $0.staleness.all.mean : nil }) { Quantity.number($0) }
            }
        }
        if isStale {
            add("max tau", rank: 8) { row in
                row.runs.filter(\.staleness.countsTau).map(\.staleness.all.max).max().map { Quantity.grouped($0) }
                    ?? "-"
            }
        }
        add("merge delay", rank: 9) { row in
            row.text({ $0.staleness.counts == .mergeDelay ? $0.staleness.all.mean : nil }) { Quantity.number($0) }
        }
        // Without a sweep, the remarks below the table name the endings.
        if !swept.isEmpty {
            add("ended", rank: 4) { row in
                let others = Set(row.runs.map(\.status)).subtracting([.completed, .diverged, .targetReached])
                return others.isEmpty ? "-" : others.map(TrainingTables.ending).sorted().joined(separator: ", ")
            }
        }
        return columns
    }

    /// What all rows have in common, and what the table leaves out.
    private func footer(hidden: Int) -> String {
        let seeds = Set(rows.map(\.runs.count)).sorted()
        var codecs: [String] = []
        for row in rows where !swept.contains(Setting.codec.name) && !row.label.contains("codec=") {
            guard let codec = row.runs[0].exchange?.codec else { continue }
            let text = "\(row.label) sends \(codec)"
            if !codecs.contains(text) { codecs.append(text) }
        }
        let diverged = rows.count(where: \.hasDiverged)
        let parts: [String?] = [
            shared.settings.isEmpty ? nil : "all have " + shared.settings.joined(separator: ","),
            differ(\.settings.workers) ? nil : Quantity.plural(first.settings.workers, "worker"),
            differ(\.settings.batchSize) ? nil : "batch size \(Quantity.grouped(first.settings.batchSize))",
            seeds == [1] ? nil : "means of \(seeds.map { "\($0)" }.joined(separator: " or ")) seeds",
            isTuned ? "step sizes tuned by the training loss" : nil,
            hidden == 0
                ? nil
                : "the best \(rows.count - hidden) of \(rows.count) lines"
                    + (diverged > 0 ? " (\(diverged) diverged)" : "")
                    + ", \(Setting.details) shows all",
        ]
        let all = parts.compactMap(\.self) + codecs
        return all.isEmpty ? "\(Setting.details) shows more" : all.joined(separator: "; ")
    }
}

extension RunRecord {
    fileprivate var kept: TrainingPoint { points[keptPoint] }
}
