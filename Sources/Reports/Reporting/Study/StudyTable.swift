// Shows some columns of a staleness study, with a row for each algorithm and N.

import Measurement
import Platform

/// A table of a staleness study, for a terminal, a page or a paper.
struct StudyTable {
    let configs: [StudiedConfig]
    private let columns: [StudyColumn]
    /// What the legend says after the meanings of the columns.
    private let remarks: [String]

    /// The table has N, and those of `columns` in which some configuration has a value. Configurations without any
    /// value are left out, unless `keepsEmptyRows`.
    init(_ configs: [StudiedConfig], _ columns: [StudyColumn], remarks: [String?] = [], keepsEmptyRows: Bool = false) {
        let filled = columns.filter { column in configs.contains { column.cell($0) != nil } }
        self.configs = configs.filter { config in keepsEmptyRows || filled.contains { $0.cell(config) != nil } }
        self.columns = [.workers] + filled
        self.remarks = remarks.compactMap(\.self)
    }

    /// The final losses, and what N workers pay in loss.
    init(excessLossesOf configs: [StudiedConfig]) {
        let first = configs[0].record
        let counts = configs.map(\.repeatCount).filter { $0 > 1 }.sorted()
        let range = (counts.prefix(1) + counts.suffix(1)).map { "\($0)" }.distinct.joined(separator: " to ")
        let errors = counts.isEmpty ? nil : "± is the standard error of \(range) repeats"
        self.init(
            configs, [.loss(like: first)] + StudyColumn.ofExcessLoss(like: first),
            remarks: [errors] + Self.remarks(onExcessLossesOf: configs))
    }

    /// The main tables for a page or a paper, with their titles. They have the columns of the terminal's tables, and
    /// legends that need no other text.
    static func main(of configs: [StudiedConfig]) -> [(title: String, table: StudyTable)] {
        let races = RaceVerdict.all(of: configs)
        let ofTime = races.isEmpty ? StudyColumn.ofSpeed(configs) + [.stoppedAfter] : StudyColumn.ofGains
        let target = races.count == 1 ? races[0].onTarget : "Each problem has its own target."
        let onBaseline = races.isEmpty ? nil : "All columns compare with the best single worker. \(target)"
        let onGains = [meaningOfErrors, onBaseline] + StudyColumn.remarks(onGainsOf: configs)
        let all = [
            ("Staleness", StudyTable(tauOf: configs)),
            ("What the workers gain", StudyTable(configs, ofTime, remarks: onGains + StudyDistance(configs).sentences)),
            ("The final loss", StudyTable(excessLossesOf: configs)),
        ]
        return all.filter { _, table in !table.configs.isEmpty }
    }

    private static let meaningOfErrors = "± is a standard error"

    /// The columns of the printed table of tau.
    init(tauOf configs: [StudiedConfig]) {
        // The first column is N, which every table has.
        let ofTau = StudyColumn.ofTau.dropFirst().map { StudyColumn(header: $0.header + " tau", cell: $0.cell) }
        let remarks = [
            "tau: the number of updates that a gradient has missed", Self.meaningOfErrors,
            configs.contains { $0.overlap != nil } ? StudyColumn.meaningOfOverlap : nil,
        ]
        self.init(configs, ofTau + StudyColumn.ofOverlap, remarks: remarks)
    }

    private static func remarks(onExcessLossesOf configs: [StudiedConfig]) -> [String?] {
        let outlasts = configs.contains(where: \.outlastsSingles)
        let onBaseline = outlasts ? "the excess loss compares with a longer run than the one shown for N = 1" : nil
        // If a stop rule has ended runs, the excess loss does not belong to the losses in the table.
        let repeats = configs.filter(\.hasStopped).flatMap(\.repeats).filter { !$0.stale.hasDiverged }
        let epochs = repeats.compactMap(\.stale.epochs)
        guard let least = epochs.min(), let most = epochs.max() else { return [onBaseline] }
        let range = [least, most].map { Quantity.shortest($0, digits: 2) }.distinct.joined(separator: " to ")
        return [
            "the excess loss is measured without the stop rule, after \(range) epoch\(range == "1" ? "" : "s")",
            onBaseline,
        ]
    }

    private func cells(of config: StudiedConfig) -> [String] { columns.map { $0.cell(config) ?? "-" } }

    private var legend: [String] {
        columns.compactMap { column in column.meaning.map { "\(column.header): \($0)" } } + remarks
    }

    /// The table for a terminal, followed by its legend.
    var text: String {
        if configs.isEmpty { return "" }
        let rows = NamedRows(
            columns.map(\.layout), configs.map { ($0.label, cells(of: $0)) }, room: Terminal.shortWidth)
        return rows.text + legend.map { $0.wrapped() + "\n" }.joined()
    }

    /// The table for a paper, whose caption has the warning on cores.
    var paperTable: PaperTable {
        paperTable(warning: configs.contains(where: \.lackedCores) ? " In some runs, workers lacked cores." : "")
    }

    /// The table for a page, which has its warnings at the top.
    var pageTable: PaperTable { paperTable(warning: "") }

    private func paperTable(warning: String) -> PaperTable {
        let rows = configs.map { config in
            let cut = config.runs.first?.defaults?.shortening?.text
            return [config.label + (cut.map { ", \($0)" } ?? "")] + cells(of: config)
        }
        let simulated = configs.contains { $0.record.isSimulated } ? " Times and tau are simulated." : ""
        let entries = (["N: workers"] + legend).map { $0.hasSuffix(".") ? $0 : $0 + "." }
        let caption = entries.joined(separator: " ") + simulated + warning
        return PaperTable(head: ["algorithm"] + columns.map(\.header), rows: rows, caption: caption, keyColumns: 2)
    }
}

extension RunRecord {
    /// Whether the run's times come from the virtual clock.
    var isSimulated: Bool { exchange?.clock == "virtual" }
}
