// Makes the parts of a page that show a staleness study.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The configurations of all runs, under the names that the figures give them.
    var studiedConfigs: [StudiedConfig] {
        let named = groups.grouped(by: \.algorithm).flatMap { series in
            StudiedConfig.byWorkers(series.flatMap(\.runs)).map { config in
                var config = config
                config.nameInReport = series[0].algorithm
                return config
            }
        }
        return StudiedConfig.withTimesToTarget(named)
    }

    /// The answer of `relaxed staleness`, and what its words mean; empty for other records.
    var stalenessFindings: String {
        let tau = TauTable(verb == "staleness" ? studiedConfigs : [])
        let onTau = tau.atLargestN.map { $0 + "." } + tau.onUnusualWorkers
        let ofTau = Finding("How stale is a gradient?", text: onTau.joined(separator: " "), figures: [])
        let findings = (onTau.isEmpty ? [] : [ofTau]) + records.flatMap { StalenessFindings($0.runs).byQuestion }
        return findings.isEmpty ? "" : Self.answerSection(findings) + Self.wordsOfStudy
    }

    /// A table with a question and its answer on each line.
    static func answerSection(_ findings: [Finding]) -> String {
        "<section class=\"findings\">" + HTML.table(["question", "answer"], findings.map { [$0.question, $0.text] })
            + "</section>\n"
    }

    /// The paragraph that explains the terms of a study.
    static var wordsOfStudy: String {
        let sentences = [
            "The staleness tau is the number of updates that a gradient has missed, and N is the number of workers.",
            "In asgd, workers take turns to update the model. In hogwild, they write to it without waiting.",
            "A twin is a copy of a run with fresh gradients, and a control is a short extra run that leaves out one cost, such as sharing the model.",
            StalenessFindings.meaningOfGradientError, "± is a standard error.",
        ]
        return "<p class=\"words\">\(HTML.escaped(sentences.joined(separator: " ")))</p>\n"
    }

    /// The main tables of a study; empty for other records. `subject` follows their titles.
    func studySection(of subject: String = "") -> String {
        studyTables.map { Self.section($0.title + subject, $0.table.pageTable) }.joined()
    }

    /// The tables on the trials and the runs of a study.
    func studyDetails(of subject: String = "") -> String {
        StudyDetails(studiedConfigs).ofRuns.map { Self.section($0.title + subject, $0.table.pageTable) }.joined()
    }

    private static func section(_ title: String, _ table: PaperTable) -> String {
        "<section><h2>\(HTML.escaped(title))</h2><div class=\"wide\">" + HTML.table(table.head, table.rows)
            + "</div><p>\(HTML.escaped(table.caption))</p></section>\n"
    }

    /// The table of the runs. A study has its own tables instead, because its values rest on further runs.
    func runsSection(targetLoss: Double?) -> String {
        if groups.isEmpty { return "" }
        let ofRuns = "<section><h2>Runs</h2>\n" + runsTable(targetLoss) + "</section>\n"
        return groups.flatMap(\.runs).areOfStudy && targetLoss == nil ? studyDetails() : ofRuns
    }
}
