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
/// The distance of two cores is the time that a cache line takes between them. The host of a virtual machine can change
/// it during a benchmark. The usual distance is the one at which most rounds ran.
protocol PlacedBenchRow: BenchRow {
    /// The cores on which the ranks ran; nil unless distances are compared.
    var compared: Placement? { get }
    /// The median time while the cores had another distance than usual; nil if they never had.
    var otherDistanceSeconds: Double? { get }
    /// Whether the times are from the usual distance, so that they can be compared with other rows.
    var isComparable: Bool { get }
}

extension PlacedBenchRow {
    var distance: String? { compared?.rule.description }
    var distanceKeys: JSONObject {
        [
            "distance": distance, "cpus": compared?.cpuList, "otherDistanceSeconds": otherDistanceSeconds,
            "isAtUsualDistance": isComparable ? nil : false,
        ]
    }
    static var distanceField: TableField<Self> { .text("distance", width: 14) { $0.distance ?? "-" } }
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
    /// Pairs each row with its standing. `rows` must be in the order of the contest's entries.
    func judging<Row>(_ rows: [Row]) -> [Judged<Row>] { zip(rows, standings).map(Judged.init) }
}

extension Samples {
    /// `seconds` in microseconds, as text for a table.
    static func microseconds(_ seconds: Double?) -> String { seconds.map { Quantity.number(1e6 * $0) } ?? "-" }
}
