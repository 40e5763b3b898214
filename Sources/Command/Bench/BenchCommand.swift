// `relaxed bench` groups the microbenchmarks. Each measured part of the project has a verb of its own. The main thread
// runs them.

import ArgumentParser
import Benchmarks
import CommandOptions
import Platform
import Reporting
import Training

struct BenchCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure codecs, collectives or mailboxes over a sweep of sizes, and compare runs.",
        subcommands: [
            BenchCodecsCommand.self, BenchCollectivesCommand.self, BenchMailboxesCommand.self, BenchCompareCommand.self,
        ])
}

/// One line of a benchmark's results.
protocol BenchRow: JSONRecord, SendableMetatype {
    /// The number of wrong results; nil if they were not checked.
    var wrong: Int? { get }
}

extension BenchRow {
    static var wrongField: TableField<Self> { .number("#wrong") { $0.wrong.map { "\($0)" } ?? "-" } }
}

/// A result line of a benchmark that can compare placements of its workers (`--placement distances`).
protocol PlacedBenchRow: BenchRow {
    /// The cores on which the ranks ran; nil unless distances are compared.
    var compared: Placement? { get }
}

extension PlacedBenchRow {
    var distance: String? { compared?.rule.description }
    static var distanceField: TableField<Self> { .text("distance", width: 14) { $0.distance ?? "-" } }
}

extension Array where Element: BenchRow {
    /// At most `most` evenly spaced indices, including the first and the last. `most` must be at least 2.
    func evenlySpacedIndices(atMost most: Int) -> [Int] {
        let step = Double(count - 1) / Double(most - 1)
        return count <= most ? [Int](indices) : (0..<most).map { Int((Double($0) * step).rounded()) }
    }
}

/// A result with its standing in a contest.
struct Judged<Row: JSONRecord & SendableMetatype>: JSONRecord {
    let row: Row
    let standing: Contest.Standing?

    var json: JSONObject { standing.map { row.json.merging($0.json) } ?? row.json }
}

extension Judged: BenchRow where Row: BenchRow {
    var wrong: Int? { row.wrong }
}

extension Contest {
    /// `rows` has the result of each entry.
    func judging<Row>(_ rows: [Row]) -> [Judged<Row>] { zip(rows, standings).map(Judged.init) }
}

extension OutputPlan {
    /// Writes the warnings and the results of a benchmark, and ends its output. Throws exit code 1 if a result is
    /// wrong, or the signal's exit code if the harness was stopped.
    func finish(
        _ rows: [some BenchRow], _ record: JSONObject, _ environment: RunEnvironment, _ running: RunningOutput?,
        answer: [String], warnings own: [String] = [], _ harness: BenchHarness
    ) throws {
        let all = harness.warnings + own
        let calls = console.parts.sharesOfCalls
        running?.show(
            lines: calls.sorted { $0.key < $1.key }.map {
                "\($0): \(Quantity.percent($1)) of its time is the call into your program, with the copies of vectors"
            } + all)
        let options = given.texts(without: (Options.output.options + Options.files.options).map(\.facts))
        let added: JSONObject = [
            "options": options, "rows": rows, "warnings": all.isEmpty ? nil : all,
            "answer": answer.isEmpty ? nil : answer, "shareOfCalls": calls.isEmpty ? nil : calls,
        ]
        try writeJSON(record.merging(added), environment)
        try writeCSV(rows)
        running?.end()
        try Interruption.endOfRuns([], stop: harness.stop)
        if rows.contains(where: { ($0.wrong ?? 0) > 0 }) { throw ExitCode(1) }
    }
}

extension Samples {
    /// `seconds` in microseconds, as text for a table.
    static func microseconds(_ seconds: Double?) -> String { seconds.map { Quantity.number(1e6 * $0) } ?? "-" }
}

extension RunningOutput {
    func show(lines: [String]) { show(lines.map { $0.printable.wrapped() + "\n" }.joined()) }
}
