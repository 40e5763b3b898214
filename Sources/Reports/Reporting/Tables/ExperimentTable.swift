// Formats the one table that compares algorithms and the points of a sweep.

package import Measurement
import Platform
import Writers

/// A table with a line for each algorithm and swept value. It leaves out the least important columns until it fits.
package struct ExperimentTable {
    /// Runs that differ only in their seeds.
    package struct Row: Sendable {
        let label: String
        /// The value of each swept setting, by its name.
        let swept: [String: String]
        /// Whether a search has found the step size.
        let isTuned: Bool
        let summary: RunSummary

        /// There must be at least one run.
        package init(_ label: String, swept: [String: String], isTuned: Bool, runs: [RunRecord]) {
            self.label = label
            self.swept = swept
            self.isTuned = isTuned
            summary = RunSummary(ofAll: runs)
        }

        var runs: [RunRecord] { summary.runs }
        var hasDiverged: Bool { summary.divergedRuns > 0 }
        /// The mean loss; infinity if it is missing or NaN, so that the row sorts last.
        var loss: Double { summary[.loss(of: runs[0])].flatMap { $0.mean.isNaN ? nil : $0.mean } ?? .infinity }
    }

    /// If the table is too wide, the column with the highest `dropPriority` is dropped first. One with 0 always stays.
    private typealias Column = (dropPriority: Int, field: TableField<Row>)

    private let rows: [Row]
    private let swept: [String]
    private let showsExchange: Bool
    private let shared: SharedSettings
    /// The maximum number of lines in the short table of a sweep. If there are more, the table shows the runs that
    /// reached the target first on their network, or else those with the lowest loss.
    private static let mostRows = 22

    /// `swept` has the names of the swept settings. With `showsExchange`, the table shows the cost of an iteration
    /// instead of the rate of updates. There must be at least one row.
    package init(_ rows: [Row], swept: [String], showsExchange: Bool) {
        self.rows = rows
        self.swept = swept
        self.showsExchange = showsExchange
        shared = SharedSettings(of: rows.map(\.label))
    }

    /// The table, and lines on what its rows have in common. A short table fits 80 columns, unless its names are too
    /// long. A detailed one has all columns and rows.
    package func rendered(isDetailed: Bool) -> String {
        let isLongSweep = !swept.isEmpty && rows.count > Self.mostRows
        let shown = isLongSweep && !isDetailed ? bestRows : rows
        let columns = columns(of: shown, isDetailed: isDetailed)
        let table = TextTable(shown, columns.map(\.field))
        return head
            + table.rendered(width: isDetailed ? Terminal.width : Terminal.shortWidth)
            + footer(hiddenRows: rows.count - shown.count).printable.wrapped() + "\n"
            + stepSizes(of: shown, unlessAmong: columns).wrapped()
            + TrainingTables.denseShares(of: shown.map { (name(of: $0), $0.runs[0]) }).wrapped()
    }

    /// The `mostRows` best rows, in their original order.
    private var bestRows: [Row] {
        let sortKeys = rows.enumerated().map { index, row in
            (row.summary[.secondsToTarget]?.mean ?? .infinity, row.loss, index)
        }
        let bestFirst = rows.indices.sorted { sortKeys[$0] < sortKeys[$1] }
        let byNetwork = bestFirst.grouped { RunNetwork(of: rows[$0].runs[0]) }
        // Take the best row of each network, then the second best of each, and so on.
        let interleaved = byNetwork.flatMap { $0.enumerated() }.sorted { $0.offset < $1.offset }
        return interleaved.prefix(Self.mostRows).map(\.element).sorted().map { rows[$0] }
    }

    /// The columns of the short table, with all rows. The caption has the lines below it.
    var paperTable: PaperTable {
        let columns = columns(of: rows, isDetailed: false)
        let lines = [commonFacts(hiddenRows: 0).joined(separator: "; "), stepSizes(of: rows, unlessAmong: columns)]
        return PaperTable(
            head: columns.map(\.field.column.header), rows: rows.map { row in columns.map { $0.field.cell(row) } },
            caption: lines.flatMap { $0.split(separator: "\n") }.map { String($0).asTitle + ". " }.joined())
    }

    /// The columns that have a value. A short table drops the least important ones until it fits.
    private func columns(of shown: [Row], isDetailed: Bool) -> [Column] {
        var columns = (settingColumns + metricColumns).filter { column in
            column.dropPriority == 0 || shown.contains { column.field.cell($0) != "-" }
        }
        if isDetailed { return columns }
        var widths = columns.map { column in
            (shown.map(column.field.cell) + [column.field.column.header]).map(\.printable.terminalWidth).max() ?? 0
        }
        let gap = 2
        func tableWidth() -> Int { widths.reduce(0, +) + gap * (widths.count - 1) }
        // Of columns with equal priority, the rightmost is dropped first.
        while tableWidth() > Terminal.shortWidth,
            let index = columns.indices.max(by: { (columns[$0].dropPriority, $0) < (columns[$1].dropPriority, $1) }),
            columns[index].dropPriority > 0
        {
            columns.remove(at: index)
            widths.remove(at: index)
        }
        return columns
    }

    /// A line with the step sizes, if they differ and have no column.
    private func stepSizes(of shown: [Row], unlessAmong columns: [Column]) -> String {
        guard showsSteps, !columns.contains(where: { $0.field.column.header == Self.stepHeader }) else { return "" }
        return TrainingTables.stepSizes(
            of: shown.map { (shared.removed(from: $0.label), $0.runs[0].settings.stepSize) })
    }

    private static let stepHeader = "step size"

    /// Whether the table needs a column of step sizes. It does if they were tuned, or if they differ in a way that no
    /// other column shows.
    private var showsSteps: Bool {
        let stepsDiffer = rows.contains { $0.runs[0].settings.stepSize != first.settings.stepSize }
        return isTuned || (stepsDiffer && !swept.contains(Setting.stepSize.name))
    }

    private var first: RunRecord { rows[0].runs[0] }
    private var isTuned: Bool { rows.contains(where: \.isTuned) }

    private func varies(_ value: (RunRecord) -> Int) -> Bool { rows.contains { value($0.runs[0]) != value(first) } }

    /// The lines above the table: the verdict, and any warnings about it.
    package var head: String {
        var lines = [RunWarnings.poorEnd(rows.flatMap(\.runs))].compactMap(\.self)
        lines += RunWarnings.lines(rows.map { (name(of: $0), RunWarnings.doubts(on: $0.runs)) })
        lines += RunWarnings.unfairDefaults(of: rows.map { $0.runs[0] })
        return answer + lines.map { $0.printable.wrapped() + "\n" }.joined()
    }

    /// The verdict, with which `head` begins; empty if there is none.
    package var answer: String {
        let networkSettings = RunNetwork.settings(differingAmong: rows.map { $0.runs[0] })
        let verdict = RunVerdict(rows.map { (name(of: $0, without: networkSettings), $0.summary) })
        return (verdict?.lines ?? []).map { $0.printable.wrapped() + "\n" }.joined()
    }

    /// The algorithm of a row, with its swept values.
    private func name(of row: Row, without omitted: Set<String> = []) -> String {
        let values = swept.filter { !omitted.contains($0) }.compactMap { name in
            row.swept[name].map { ", \(name) \($0)" }
        }
        return shared.removed(from: row.label) + values.joined()
    }

    /// The columns that say what was run.
    private var settingColumns: [Column] {
        var columns: [Column] = []
        if swept.isEmpty || rows.contains(where: { $0.label != rows[0].label }) {
            columns.append((0, .text("algorithm") { [shared] in shared.removed(from: $0.label) }))
        }
        for name in swept { columns.append((0, .number(name) { $0.swept[name] ?? "-" })) }
        if varies(\.settings.workers) && !swept.contains(Setting.workers.name) {
            // Without this column, lines with equal names could not be told apart.
            let isKey = swept.isEmpty && Set(rows.map(\.label)).count < rows.count
            columns.append((isKey ? 0 : 5, .number("workers") { "\($0.runs[0].settings.workers)" }))
        }
        if varies(\.settings.batchSize) && !swept.contains(Setting.batchSize.name) {
            columns.append((5, .number("batch") { Quantity.grouped($0.runs[0].settings.batchSize) }))
        }
        // A narrow table may drop the step sizes, because a line below it can list them. Tuned ones are dropped last,
        // and others first. A sweep always keeps them.
        let dropPriority = if !swept.isEmpty { 0 } else if isTuned { 1 } else { 11 }
        if showsSteps { columns.append((dropPriority, .number(Self.stepHeader) { $0.runs[0].settings.stepSize })) }
        return columns
    }

    /// The columns that show the results.
    private var metricColumns: [Column] {
        let isStale = rows.contains { ($0.summary[.maxStaleness]?.mean ?? 0) > 0 }
        var hidden: [RunColumn] = showsExchange ? [.updatesPerSecond] : [.secondsPerIteration, .bytesPerIteration]
        if !rows.contains(where: { $0.runs[0].hasTarget }) { hidden.append(.secondsToTarget) }
        if !isStale { hidden += showsExchange ? [.meanStaleness, .maxStaleness] : [.maxStaleness] }
        let metrics = RunColumn.all(for: first).filter { column in !hidden.contains { $0.key == column.key } }
        var columns: [Column] = metrics.map { column in
            // Without staleness, the mean tau is dropped before any other metric.
            let dropPriority = column.key == RunColumn.meanStaleness.key && !isStale ? 10 : column.dropPriority
            return (dropPriority, .number(column.header(for: first)) { $0.summary.text(of: column) })
        }
        // Only a sweep needs a column on how runs ended. Otherwise the remarks below the table say that.
        if !swept.isEmpty {
            let ended = TableField<Row>.number("ended") { row in
                let unusual = Set(row.runs.map(\.status)).subtracting([.completed, .diverged, .targetReached])
                return unusual.isEmpty ? "-" : unusual.map(TrainingTables.ending).sorted().joined(separator: ", ")
            }
            columns.append((4, ended))
        }
        return columns
    }

    /// The lines below the table. They say what all rows have in common, and what the table leaves out.
    private func footer(hiddenRows: Int) -> String {
        let all = commonFacts(hiddenRows: hiddenRows)
        return all.isEmpty ? "\(Setting.details) shows more" : all.joined(separator: "; ")
    }

    /// Names the codecs that neither a column nor a row's label shows.
    private var codecNotes: [String] {
        var codecs: [String] = []
        for row in rows where !swept.contains(Setting.codec.name) && row.runs[0].varied?[Setting.codec.name] == nil {
            guard let codec = row.runs[0].exchange?.codec, !row.label.contains(" " + codec) else { continue }
            let text = "\(row.label) sends \(codec)"
            if !codecs.contains(text) { codecs.append(text) }
        }
        return codecs
    }

    private func commonFacts(hiddenRows: Int) -> [String] {
        let seedCounts = Set(rows.map(\.runs.count)).sorted()
        let isTunedByTime = rows.contains { $0.isTuned && $0.runs[0].secondsToTarget != nil }
        let tunedLossName = rows.lazy.compactMap { $0.runs[0].tuning }.first?.lossName ?? "training loss"
        let diverged = rows.count(where: \.hasDiverged)
        let criterion = isTunedByTime ? "the time to the target" : "the " + tunedLossName
        let divergedNote = diverged > 0 ? " (\(diverged) diverged)" : ""
        let selection = "the best \(rows.count - hiddenRows) of \(rows.count) configurations"
        let parts: [String?] = [
            shared.settings.isEmpty ? nil : "all have " + shared.settings.map(\.description).joined(separator: ","),
            varies(\.settings.workers) ? nil : Quantity.plural(first.settings.workers, "worker"),
            varies(\.settings.batchSize) ? nil : "batch size \(Quantity.grouped(first.settings.batchSize))",
            seedCounts == [1] ? nil : "means of \(seedCounts.map { "\($0)" }.joined(separator: " or ")) seeds",
            isTuned ? "step sizes tuned by " + criterion : nil,
            hiddenRows == 0 ? nil : "\(selection)\(divergedNote), \(Setting.details) shows all",
        ]
        return parts.compactMap(\.self) + codecNotes
    }
}
