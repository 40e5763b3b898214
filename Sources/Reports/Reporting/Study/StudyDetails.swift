// Puts together what `--details` adds to the output of a staleness study.

import Measurement
import Platform

/// The trials, the runs, the excess losses and the control runs of a study. It repeats no value of the default output
/// with other digits.
package struct StudyDetails {
    private let configs: [StudiedConfig]
    private var records: [RunRecord] { configs.flatMap(\.runs) }

    init(_ configs: [StudiedConfig]) { self.configs = configs }

    package init(_ report: StudyReport) { self.init(report.configs) }

    /// The tables on the trials and the runs, with their titles. None is empty.
    var ofRuns: [(title: String, table: StudyTable)] {
        guard let first = configs.first?.record else { return [] }
        // Without a time to the target, the default output already has the speeds.
        let speeds = RaceVerdict.all(of: configs).isEmpty ? [] : StudyColumn.ofSpeed(configs)
        let all = [
            ("The shortest runs that reach the target", StudyTable(configs, StudyColumn.ofTrials, remarks: onTrials)),
            ("More on speed and staleness", StudyTable(configs, speeds + StudyColumn.ofTauInDetail)),
            (StudyTable.titleOfLaws, StudyTable(lawsOf: configs)),
            ("The runs that trained a model", StudyTable(configs, StudyColumn.ofRuns, remarks: onRuns)),
            ("The models of these runs", StudyTable(configs, StudyColumn.ofScores(like: first))),
        ]
        return all.filter { !$1.configs.isEmpty }
    }

    /// All tables and their findings for a terminal, each after an empty line.
    package var tables: String {
        if configs.isEmpty { return "" }
        let findings = StalenessFindings(records)
        let onGradients = configs.contains { $0.gradientError != nil } ? [StalenessFindings.meaningOfGradientError] : []
        let explained = [
            ("What the first tables mean", [firstTables]),
            (
                "The final loss, and the excess loss of N workers where it was measured",
                [StudyTable(excessLossesOf: configs).text, Paragraphs.wrapped(findings.furtherSentences)]
            ),
            (
                "Where the time goes, and how wrong stale gradients are",
                [findings.controlsTable, Paragraphs.wrapped(findings.explanations + onGradients)]
            ),
        ]
        let sections = ofRuns.map { ($0.title, $0.table.text) } + explained.map { ($0, Paragraphs.joined($1)) }
        return sections.filter { !$1.isEmpty }.map { "\n\($0)\n\n\($1)" }.joined()
    }

    /// All that was recorded on the staleness of each run, after an empty line.
    package var runs: String {
        let legend = [
            "Each run",
            "A fitted law is a probability distribution that resembles the histogram; at a distance of 0.1, a tenth of "
                + "its mass would have to move. Concurrency is the part of tau that arises while a worker computes, "
                + "and interruption the part while it is paused. A read span is the updates made during one read.",
        ]
        return "\n" + Paragraphs.joined(legend.map { Paragraphs.wrapped([$0]) })
            + records.map { run in
                "\n\(run.variantName), N = \(run.settings.workers), seed \(run.settings.seed)\n"
                    + TrainingTables.staleness(of: run)
            }.joined()
    }

    /// The legends of the default output, and the remarks on its workers, seeds and timings.
    package var firstTables: String {
        let onGains = RaceVerdict.all(of: configs).flatMap { verdict in
            [verdict.onTarget, verdict.onSeeds] + StudyColumn.remarks(onGainsOf: verdict.configs) + verdict.hints
        }
        let sentences =
            [TauTable.title + "."] + TauTable(configs).explanations + onGains.compactMap(\.self)
            + StudyDistance(configs).sentences
        let shown = StudyReport(records).text
        return Paragraphs.wrapped(sentences.filter { !shown.contains(Paragraphs.wrapped([$0])) })
    }

    /// The remarks under the table of the trials.
    private var onTrials: [String] {
        let hasOwnTarget = configs.contains { $0.timeToTarget?.target.isGiven == false }
        let target =
            "The target lies 95% of the way from a model that has learnt nothing to the best loss of one worker."
        return hasOwnTarget ? [target] : []
    }

    /// The remarks under the table of the runs.
    private var onRuns: [String?] {
        let falls = records.contains { $0.settings.stepSize.hasSuffix("*linear") }
        let tuned = records.contains(where: \.isTuned) ? "the best one for this length of run; " : ""
        let lowered = StalenessRemarks.stepSizes(of: records).split(separator: "\n").map { String($0) }
        return [falls ? "step size: \(tuned)*linear means that it falls linearly to 0" : nil] + lowered
    }
}
