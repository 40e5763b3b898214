import Foundation
import Measurement
import Reporting

/// A run with every key of a record. Different quantities have different values.
func knownRun(_ change: (inout RunRecord) -> Void = { _ in }) throws -> RunRecord {
    let tests = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    let json = try Data(contentsOf: tests.appendingPathComponent("Shared/Fixtures/known-run.json"))
    var run = try JSONDecoder().decode(RunRecord.self, from: json)
    change(&run)
    return run
}

/// Three seeds of `knownRun`. Each figure is that of the first seed plus 0, 3 and 9 times a unit of its own. So its
/// mean is 4 units higher, its standard deviation is sqrt(21) = 4.583 units, and its standard error sqrt(7) = 2.646 units.
func knownSeeds() throws -> [RunRecord] {
    try [0.0, 3, 9].map { k in
        try knownRun { run in
            run.settings.seed += UInt64(k)
            run.points[2].loss += 0.01 * k
            run.points[2].accuracy? += 0.002 * k
            run.points[2].r2? += 0.003 * k
            run.points[2].seconds += 0.05 * k
            run.seconds += 0.5 * k
            run.updatesPerSecond += 10 * k
            run.staleness.all.mean += 0.1 * k
            run.staleness.parts?.interruption.meanUpdates += 0.02 * k
            run.staleness.lostUpdateRate? += 0.001 * k
        }
    }
}

/// The lines of a text, without rules. A bar stands for the spaces between two columns.
func cells(_ text: String) -> [String] {
    text.split(separator: "\n").filter { !$0.hasPrefix("--") && !$0.hasPrefix("-  -") }.map { line in
        line.drop { $0 == " " }.split(separator: "  ").map { $0.drop { $0 == " " } }.joined(separator: "|")
    }
}

/// The figures that `report` makes from files with these names and texts.
func figures(files: [(name: String, text: String)]) throws -> ReportFigures {
    let folder = FileManager.default.temporaryDirectory.appendingPathComponent("figures-\(UUID())")
    defer { try? FileManager.default.removeItem(at: folder) }
    return try ReportFigures(
        files.map { name, text in
            let file = folder.appendingPathComponent(name)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(text.utf8).write(to: file)
            return try StoredRecord(readingFrom: file.path)
        })
}

/// The text of a record with these runs.
func file(_ runs: [RunRecord]) throws -> String {
    try JSONOutput.text(of: ["schema": 1, "runs": runs] as JSONObject)
}
