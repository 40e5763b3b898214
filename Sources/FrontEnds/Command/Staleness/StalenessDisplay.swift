// Prints the results of `relaxed staleness`. The main thread uses this code.

import CommandOptions
import Measurement
import Reporting

/// Shows the report of a study, and with `--details` all that lies behind it.
struct StalenessDisplay {
    private let running: RunningOutput?
    private let isDetailed: Bool
    private let writesRecord: Bool

    init(_ output: OutputPlan) {
        running = output.makeTableOutput()
        isDetailed = output.isDetailed
        writesRecord = output.given.json != nil
    }

    /// Shows the report after all runs.
    func end(_ records: [RunRecord]) {
        guard let running, !records.isEmpty else { return }
        let report = StudyReport(records)
        running.show(console.emphasizing(report.answer, in: report.text))
        if isDetailed {
            let details = StudyDetails(report)
            let rest = details.tables + details.runs + StagesTable.text() + report.repetition
            running.show(console.emphasizing(report.answer, in: rest))
        } else {
            let saving = writesRecord ? "" : "; \(Options.output.json) saves all results"
            running.show("\(Options.output.details) explains and extends these tables\(saving)\n")
        }
    }
}
