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
        running.show(report.text)
        if isDetailed {
            let details = StudyDetails(report)
            running.show(details.tables + details.runs + StagesTable.text())
        } else {
            let saving = writesRecord ? "" : "; \(Options.output.json) saves all results"
            running.show("\n\(Options.output.details) adds losses, step sizes and each run\(saving)\n")
        }
    }
}
