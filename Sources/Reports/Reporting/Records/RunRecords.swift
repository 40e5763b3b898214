// Writes training runs as JSON: one record, or a list of records.

public import Measurement
public import Platform

/// The records of all runs of one command.
public struct RunRecords: Encodable, Sendable {
    /// One record for each training run.
    public let runs: [RunRecord]
    /// The means over the seeds, one entry per algorithm; nil if there is one seed.
    public let summary: [RunSummary]?
    /// For each run, the number of its line in the printed table, counted from 1. Nil if the runs are already in the
    /// order of that table.
    private(set) var tableLines: [Int]?
    package var verdict: RunVerdict?
    private let isList: Bool

    /// If `isList` is true, the JSON is an object with the list `runs`. Otherwise it is the record of the only run. A
    /// sweep that was interrupted after its first run is still a list.
    public init(_ runs: [RunRecord], summary: [RunSummary]? = nil, isList: Bool) {
        precondition(isList || runs.count == 1, "\(runs.count) runs need a list")
        self.runs = runs
        self.summary = summary
        self.isList = isList
    }

    /// Makes a list that is sorted by the number of workers. `table` has the runs in the order of the printed table, in
    /// which runs that differ only in their seeds share a line.
    package init(byWorkers table: [RunRecord], summary: [RunSummary]? = nil) {
        var lines: [Int] = []
        for (index, run) in table.enumerated() {
            let isFurtherSeed = index > 0 && run.identity?.series == table[index - 1].identity?.series
            lines.append((lines.last ?? 0) + (isFurtherSeed ? 0 : 1))
        }
        let order = table.indices.sorted { (table[$0].settings.workers, $0) < (table[$1].settings.workers, $1) }
        self.init(order.map { table[$0] }, summary: summary, isList: true)
        tableLines = order.map { lines[$0] }
    }

    public func encode(to encoder: any Encoder) throws {
        // The keys that describe a staleness study are left out if they are empty.
        let studyFindings = StalenessFindings(runs)
        let findings = studyFindings.sentences
        let bestSteps = studyFindings.bestSteps.map(ConfigBestSteps.init)
        let configs = StudiedConfig.all(of: runs)
        let studied = configs.filter { !$0.isAlternative }
        let alternatives = configs.filter(\.isAlternative).map(StudyRow.init)
        let costs = studied.compactMap(ConfigCost.init)
        let speedUps = studied.compactMap(ConfigSpeedUp.init)
        let list: JSONObject = [
            "runs": runs, "summary": summary, "tableLines": tableLines, "verdict": verdict,
            "findings": findings.isEmpty ? nil : findings, "costs": costs.isEmpty ? nil : costs,
            "speedUps": speedUps.isEmpty ? nil : speedUps, "study": runs.areOfStudy ? studied.map(StudyRow.init) : nil,
            "rivals": alternatives.isEmpty ? nil : alternatives,
            "bestSteps": bestSteps.isEmpty ? nil : bestSteps, "unfinished": runs.lazy.compactMap(\.unfinished).first,
        ]
        try isList ? list.encode(to: encoder) : runs[0].encode(to: encoder)
    }

    /// Writes `environment` and the records as one JSON object to `path`; `-` is standard output. Throws like
    /// `JSONOutput.write`.
    public func write(_ environment: RunEnvironment, to path: String, option: String = "\(Setting.json)") throws {
        try JSONOutput.write(HeadedRecord(environment: environment, body: self), to: path, option: option)
    }
}
