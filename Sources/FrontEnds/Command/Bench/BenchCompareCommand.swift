// `relaxed bench compare` says which rows of a benchmark have become slower. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Experiments
import Platform
import Reporting

struct BenchCompareCommand: VerbCommand {
    static let verb = Verb.benchCompare
    static let configuration = described(
        "Compare the times in two records of a benchmark.", usage: "OLD NEW [OPTIONS]",
        more: """
            The exit code is 1 if a row, or the median of all rows, is slower by more than --threshold and by more \
            than its noise. If noise could hide that, the verdict is inconclusive and the exit code 0. The noise is \
            estimated from the rounds of each run, from adjacent rows, and from the change of memcpy and of the latency \
            between cores. `relaxed report OLD NEW` draws both runs and their ratio.
            """)

    @Argument(help: "The --json file of bench codecs, collectives or mailboxes.") var old: String
    @Argument(help: "A later record of the same benchmark.") var new: String
    @OptionGroup var arguments: VerbArguments<Self>

    /// The number of rows in the default output.
    private static let mostRows = 20
    /// The number of notes in the default output on changes other than times, such as errors and message sizes.
    private static let mostOtherChanges = 4

    func run() throws {
        let output = try OutputPlan(given, inputs: [old, new])
        let threshold = given.threshold ?? BenchComparison.usualThreshold
        let comparison = try BenchComparison(
            old: StoredRecord(opening: old), new: StoredRecord(opening: new), threshold: threshold)
        output.note(comparison.differences.map { "the runs differ in their \($0)" })
        let text = text(comparison, threshold: threshold, isDetailed: output.isDetailed)
        output.show(console.emphasizing(comparison.answer.wrapped(), in: text))
        let record: JSONObject = [
            "old": old, "new": new, "threshold": threshold, "rows": comparison.rows, "onlyOld": comparison.onlyOld,
            "onlyNew": comparison.onlyNew, "medianTimeRatio": comparison.medianTimeRatio,
            "medianNoiseRatio": comparison.medianNoiseRatio, "copyTimeRatio": comparison.copyTimeRatio,
            "latencyRatio": comparison.latencyRatio, "differences": comparison.differences,
            "verdict": comparison.conclusion, "reason": comparison.reason,
            "shiftNoiseRatio": comparison.shiftNoiseRatio, "changes": comparison.changes,
            "warnings": comparison.warnings,
        ]
        try output.writeJSON(record)
        try output.writeCSV(comparison.rows)
        if comparison.conclusion == .slower { throw ExitCode(1) }
    }

    private func text(_ comparison: BenchComparison, threshold: Double, isDetailed: Bool) -> String {
        let rows = comparison.rows
        let unclear = comparison.count(.unclear)
        func ratio(_ value: Double) -> String { Quantity.number(value, digits: 3) }
        let limit = Quantity.plain(100 * threshold) + "%"
        let showsAllRows = isDetailed || rows.count <= Self.mostRows
        var notes = [
            "median of all rows: new / old \(ratio(comparison.medianTimeRatio)); "
                + "noise explains up to \(Self.factor(comparison.shiftNoiseRatio))"
        ]
        if unclear > 0 {
            notes.append(
                "unclear: \(Quantity.plural(unclear, "row")) may have changed by more than \(limit)")
        }
        let drifts = [("memcpy", comparison.copyTimeRatio), ("latency between cores", comparison.latencyRatio)]
            .compactMap { name, value in value.map { "\(name) \(ratio($0))" } }
        if !drifts.isEmpty { notes.append("the machine itself, new / old: " + drifts.joined(separator: ", ")) }
        if comparison.onlyOld + comparison.onlyNew > 0 {
            notes.append(
                "not compared: \(Quantity.plural(comparison.onlyOld, "row")) only in the old record, "
                    + "\(comparison.onlyNew) only in the new one")
        }
        let changes = comparison.changes.prefix(isDetailed ? .max : Self.mostOtherChanges)
        notes += changes.map(\.printable)
        if changes.count < comparison.changes.count {
            notes.append(
                "\(Options.output.details) shows \(comparison.changes.count - changes.count) more such changes")
        }
        if !showsAllRows { notes.append("these are the largest changes; \(Options.output.details) shows all rows") }
        let table = Self.table(showsAllRows ? rows : Self.largestChanges(rows), isDetailed: isDetailed)
        let head = [comparison.answer] + comparison.warnings.map { "warning: " + $0.printable }
        return head.map { $0.wrapped() + "\n" }.joined() + table.rendered(width: nil)
            + notes.joined(separator: "\n").wrapped()
            + "\n"
    }

    /// The `mostRows` rows that matter most. Slower rows come first, then faster ones, then the rest. Within each
    /// group, larger changes come first.
    private static func largestChanges(_ rows: [BenchComparison.Row]) -> [BenchComparison.Row] {
        func order(_ row: BenchComparison.Row) -> (Int, Double) {
            let severity = if row.verdict == .slower { 2 } else if row.verdict == .faster { 1 } else { 0 }
            return (severity, max(row.timeRatio, 1 / row.timeRatio))
        }
        return Array(rows.sorted { order($0) > order($1) }.prefix(mostRows))
    }

    /// A noise ratio as text of at most four characters.
    private static func factor(_ noise: Double) -> String { noise < 999.5 ? Quantity.number(noise, digits: 3) : ">999" }

    /// The table of `rows`. If long names do not fit into 80 columns, it drops the columns of the old and new times.
    private static func table(_ rows: [BenchComparison.Row], isDetailed: Bool) -> TextTable {
        var fields: [TableField<BenchComparison.Row>] = [
            .text("row") { $0.subject.name.shortened(to: isDetailed ? .max : 42) },
            .number("size") { Quantity.bytes($0.subject.bytes) },
            .number("old") { Quantity.seconds($0.oldSeconds) }, .number("new") { Quantity.seconds($0.newSeconds) },
            .number("new / old") { Quantity.number($0.timeRatio, digits: 3) },
            .number("noise") { factor($0.noiseRatio) },
            .text("verdict") { $0.verdict.rawValue },
        ]
        let hasLongName = rows.contains { $0.subject.name.count > 24 }
        let oldAndNewColumns = 2...3
        if !isDetailed && hasLongName { fields.removeSubrange(oldAndNewColumns) }
        return TextTable(rows, fields)
    }
}

extension String {
    /// Shortens the text to `width` by replacing its middle with dots. Both ends are kept, because row names differ
    /// there. The last 18 characters and the two dots take 20 columns.
    fileprivate func shortened(to width: Int) -> String {
        count <= width ? self : "\(prefix(width - 20))..\(suffix(18))"
    }
}
