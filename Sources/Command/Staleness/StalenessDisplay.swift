// Prints the results of `relaxed staleness`. The main thread uses this code.

import CommandOptions
import Measurement
import Reporting

/// Fits the report of a study on a screen, or shows all of it with `--details`.
struct StalenessDisplay {
    private static let screenLines = 40
    /// The lines of a study with at most `mostCounts` worker counts, if its answer allows.
    private static let linesOfSmallStudy = 28
    private static let mostCounts = 4

    private let running: RunningOutput?
    private let isDetailed: Bool
    private let writesRecord: Bool

    /// The worker counts that the user has named. Each gets a line.
    private let namedCounts: [Int]

    init(_ output: OutputPlan, namedCounts: [Int]) {
        self.namedCounts = namedCounts
        running = output.running()
        isDetailed = output.isDetailed
        writesRecord = output.given.json != nil
    }

    /// Picks evenly spaced elements of `counts`, including the first and the last.
    static func spread(over counts: [Int]) -> [Int] {
        if counts.count <= mostCounts { return counts }
        let stride = Double(counts.count - 1) / Double(mostCounts - 1)
        return (0..<mostCounts).map { counts[Int((Double($0) * stride).rounded())] }
    }

    /// Call this after each run. Only `--details` shows single runs, because the table needs the repeats of all.
    func show(_ run: RunRecord) {
        guard isDetailed else { return }
        running?.show("\n\(run.variantName), N = \(run.settings.workers), seed \(run.settings.seed)\n")
        running?.show(TrainingTables.staleness(of: run))
    }

    /// Shows the report after all runs. `notes` is the number of screen lines that notes have already used.
    func end(_ records: [RunRecord], notes: Int) {
        guard let running, let first = records.first else { return }
        if isDetailed {
            let report = StudyReport(records)
            running.show("\n" + ComparisonTable(.shared, first: first).rendered(records) + "\n")
            running.show(report.table { _ in true } + report.details + StagesTable.text())
        } else {
            running.show(Self.screen(records, named: namedCounts, notes: notes, writesRecord: writesRecord))
        }
        running.end()
    }

    /// The output without `--details`.
    static func screen(_ records: [RunRecord], named: [Int], notes: Int, writesRecord: Bool) -> String {
        let report = StudyReport(records)
        let counts = Set(records.map(\.settings.workers)).sorted()
        let shown = Set(spread(over: counts) + named + report.bestWorkerCounts)
        let table = report.table(shown.contains)
        let used = notes + table.count(where: \.isNewline) + 1
        let wanted = counts.count <= mostCounts ? linesOfSmallStudy : screenLines
        let hidden = !shown.isSuperset(of: counts) ? "all \(counts.count) worker counts" : "all findings"
        let saving = writesRecord ? "" : "; \(Options.output.json) saves all results"
        return table + report.conclusions(in: screenLines - used, wantedRoom: wanted - used)
            + "\(Options.output.details) shows \(hidden)\(saving)\n"
    }
}
