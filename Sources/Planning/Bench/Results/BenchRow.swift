// Defines what the result lines of all benchmarks have in common.

import Benchmarks
import Platform
import Reporting

/// One line of a benchmark's results.
protocol BenchRow: JSONRecord, SendableMetatype {
    /// The number of wrong results; nil if they were not checked.
    var wrong: Int? { get }
    /// The line as a Swift program gets it.
    var summary: BenchmarkResult.Row { get }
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
    var summary: BenchmarkResult.Row { row.summary }
}

extension Contest {
    /// `rows` has the result of each entry.
    func judging<Row>(_ rows: [Row]) -> [Judged<Row>] { zip(rows, standings).map(Judged.init) }
}

extension Samples {
    /// `seconds` in microseconds, as text for a table.
    static func microseconds(_ seconds: Double?) -> String { seconds.map { Quantity.number(1e6 * $0) } ?? "-" }
}
