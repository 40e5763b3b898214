// Puts the output of a staleness study together: the distribution of tau, what the workers gain, and the answer.

package import Measurement
import Platform

/// The results of a staleness study, as the command, a Swift program and Python show them.
package struct StudyReport {
    /// The fewest seeds whose times to a loss within one run show how much these vary.
    package static let seedsForTimeToLoss = 3

    private let records: [RunRecord]
    /// Each algorithm with each N.
    let configs: [StudiedConfig]
    private let findings: StalenessFindings

    /// `records` must have their speed-ups.
    package init(_ records: [RunRecord]) {
        self.records = records
        configs = StudiedConfig.all(of: records)
        findings = StalenessFindings(records)
    }

    package var rows: [StudyRow] { configs.filter { !$0.isAlternative }.map(StudyRow.init) }
    /// The alternatives that the study has tried on the same cores.
    package var alternatives: [StudyRow] { configs.filter(\.isAlternative).map(StudyRow.init) }

    /// The rows and the texts of the study in a record. There are no rows if its runs are no study.
    package static func json(of record: StoredRecord) throws -> String {
        let stored = record.runs
        let report = StudyReport(stored.areOfStudy ? StalenessSpeedUps(stored).runs : [])
        let content: JSONObject = [
            "rows": report.rows, "rivals": report.alternatives, "text": report.text,
            "details": StudyDetails(report).tables,
        ]
        return try JSONOutput.text(of: content)
    }

    /// The default output. It begins with the answer, and gives up its hints and its empty lines to fit a small screen.
    /// If it cannot fit, it also ends with the answer.
    package var text: String {
        if records.isEmpty { return "" }
        let brief = sections(withHints: false)
        let screens = [Paragraphs.joined(sections(withHints: true)), Paragraphs.joined(brief), brief.joined()]
        // The command adds a line of its own, and often a note.
        let fitting = screens.first { $0.lineCount + 2 <= Terminal.smallHeight }
        return fitting ?? (screens[2].lineCount < Terminal.smallHeight ? screens[2] : screens[0] + repetition)
    }

    /// Which workers reach the target first; empty if the study cannot tell.
    package var answer: String {
        Paragraphs.wrapped(verdicts.map { $0.answer.joined(separator: " ") }.filter { !$0.isEmpty })
    }

    /// What a long output says at its end, after an empty line.
    package var repetition: String { "\n" + Paragraphs.wrapped(TauTable(configs).atLargestN) + answer }

    private var verdicts: [RaceVerdict] { RaceVerdict.all(of: configs) }

    private func sections(withHints: Bool) -> [String] {
        let keysWithVerdict = verdicts.map(\.configs[0].raceKey)
        let withoutVerdict = configs.filter { !keysWithVerdict.contains($0.raceKey) }
        var sections = [answer + warnings, tauSection]
        sections += verdicts.map { TimeToTargetSection($0).text(withHints: withHints) }
        sections.append(speedSection(of: withoutVerdict))
        sections.append(Paragraphs.wrapped(divergences + findings.onLoss + findings.omissions))
        return sections
    }

    /// The tables of a quick study, for the progress of a full one.
    package var preview: String {
        records.isEmpty ? "" : Paragraphs.joined([tauSection, speedSection(of: configs)])
    }

    /// Whether the study made only short untuned runs, which say nothing about the loss.
    private var isQuick: Bool { configs.contains { $0.race?.omission == RaceResult.onlySpeeds } }

    private var tauSection: String { TauSection(records: records, configs: configs).text }

    private func speedSection(of configs: [StudiedConfig]) -> String {
        SpeedSection(configs: configs, showsTimeToLoss: !isQuick).text
    }

    /// The reasons why the results cannot support a conclusion.
    private var warnings: String {
        let unfinished = records.lazy.compactMap(\.unfinished).first
        let reasons = [unfinished, StalenessRemarks.busyMachine(during: records)].compactMap(\.self)
        let onStudy = Paragraphs.wrapped(reasons.map { Note(warning: $0).description })
        return isQuick ? onStudy : onStudy + TrainingTables.warning(on: records.filter { !$0.isOnlyTimed })
    }

    /// A sentence on the configurations with diverged runs, unless the findings name them all.
    private var divergences: [String] {
        let inStepSweeps = findings.bestSteps.flatMap(\.configs).map(\.title)
        let allDiverged = configs.filter { $0.runs.contains { $0.status == .diverged } }
        let diverged = allDiverged.filter { !inStepSweeps.contains($0.title) }
        guard let first = diverged.first else { return [] }
        // The findings on the loss name only one diverged configuration.
        let isInFindings = diverged.count == 1 && first.divergedRuns > 0 && ExcessLossVerdict(first) != nil
        if isInFindings { return [] }
        return ["Runs diverged for \(diverged.titles(among: configs).joined(separator: "; "))."]
    }
}
