// Formats a survey for the terminal and as an HTML page. Both begin with the findings.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The survey's facts; nil unless the report consists of exactly one survey record.
    var survey: SurveyFacts? { records.count == 1 ? records[0].content.survey : nil }

    /// The machine and the measurement, in a line each.
    private var surveyHead: [String] {
        guard let survey else { return [] }
        let content = records[0].content
        let machine = content.machine.map {
            "\($0.processor): \(Quantity.plural($0.onlineCPUs, "CPU")), "
                + "\(Quantity.plural(survey.nodes, "NUMA node")), \(Quantity.bytes($0.memoryBytes)), \($0.kernel)"
        }
        let data = groups.first.map { $0.runs[0].train }
            .map { ", training on \(baseName($0.name)) (\(Quantity.grouped($0.rows)) rows)" }
        let workers = " with up to \(Quantity.plural(survey.workers, "worker"))"
        let day = content.startedAt.map { " on \($0.prefix(10))" } ?? ""
        return [machine, "Measured\(day) in \(Quantity.seconds(survey.seconds))" + workers + (data ?? "")].compactMap(
            \.self)
    }

    /// The machine, the warnings and the findings, for the terminal.
    package var surveyText: String {
        let answers = findings.enumerated().map { "\($0 + 1). \($1.text)" }
        return [surveyHead, warnings.map { "warning: " + $0 }, answers].filter { !$0.isEmpty }
            .map { $0.map { $0.printable.wrapped() + "\n" }.joined() }.joined(separator: "\n")
    }

    /// The HTML page of a survey. If gnuplot is missing, the page has no figures, and `hint` tells the user to add them
    /// later with `command`.
    package func surveyPage(command: String) throws -> (html: String, hint: String?) {
        do {
            return (try page(theme: nil, targetLoss: nil, title: nil), nil)
        } catch is InputError {
            let lack = "gnuplot is not installed, so the page has no figures. Where it is, this adds them: "
            // The page must not name the user's files.
            let inPage = lack + "relaxed report survey.html --out figures.html"
            let body =
                surveyOpening + "<p>\(HTML.escaped(inPage))</p>\n" + surveyAnswers + mainTables
                + surveyTables(targetLoss: nil)
                + origin + surveyEnding
            return (Self.document(title: surveyTitle, theme: nil, body), lack + command)
        }
    }

    var surveyTitle: String { "Survey of " + (records[0].content.machine?.processor ?? "a machine") }

    private var surveyOpening: String {
        "<p>" + surveyHead.map(HTML.escaped).joined(separator: "<br>") + "</p>\n" + warningList
    }

    private var surveyAnswers: String { Self.answerSection(findings) + (groups.isEmpty ? "" : Self.wordsOfStudy) }

    private static let ofNetwork = ", for the neural network"

    private var mainTables: String { studySection() + (network?.studySection(of: Self.ofNetwork) ?? "") }

    /// The request to send the page, and the record that makes it complete.
    private var surveyEnding: String {
        let request = [
            "<b>Please send this page to the RelaxedSGD project:</b> open an issue in its repository, and attach this file.",
            "It holds the whole record, so <code>relaxed report</code> can read it alone.",
            "That record describes this machine, and has the size, a checksum and the losses of the data.",
            "It has no cell, label, column name or path.",
        ]
        let warning = "<b>Do not publish this page:</b> an earlier version wrote its record, which may quote your data."
        let sentences = survey?.isShareable == true ? request : [warning]
        return "<p>\(sentences.joined(separator: " "))</p>\n" + EmbeddedRecord.element(records[0].source)
    }

    /// The body of the page: the figures of tau, the findings with their figures, then everything else in collapsed
    /// sections.
    func surveyBody(targetLoss: Double?) throws -> String {
        let findings = findings
        let sections = try findings.map { try $0.figures.map { try Self.section([$0]) }.joined() }
        let body = surveyOpening + sections.prefix(1).joined() + surveyAnswers + sections.dropFirst().joined()
        let shown = Set(findings.flatMap(\.figures).map(\.name))
        let most = groups.map(\.workers).max()
        let largest = only { $0.settings.workers == most }
        // Leave out the codecs' size sweeps, because a survey measures codecs at only one size.
        let sweeps = benches.filter { !["bench-encode", "bench-decode"].contains($0.name) }
        let others = [largest.figure(.loss, against: .seconds)] + sweeps
        let folded = try others.filter { !shown.contains($0.name) && !$0.isEmpty && !$0.isSinglePoint }
            .map { try Self.section([$0]) }.joined()
        return body + mainTables
            + "<details class=\"rest\"><summary>More figures, all tables, and the commands</summary><div>\n"
            + folded + surveyTables(targetLoss: targetLoss) + origin + "</div></details>\n" + surveyEnding
    }

    private func surveyTables(targetLoss: Double?) -> String {
        let collectives = benchRows.filter { $0.algorithm != nil }
        let sizes = collectives.map(\.bytes).distinct
        func time(of algorithm: String, bytes: Double) -> String {
            collectives.first { $0.algorithm == algorithm && $0.bytes == bytes }?.time.map(Quantity.seconds) ?? "-"
        }
        let times = collectives.compactMap(\.algorithm).distinct.map { name in
            [name] + sizes.map { time(of: name, bytes: $0) }
        }
        let codecs = benchRows.filter { $0.algorithm == nil }.map { row in
            let numbers = [
                row.encodedBytes.map { row.bytes / $0 }, row.relativeSquaredError,
                row.encodeBytesPerSecond.map { $0 / 1e9 }, row.decodeBytesPerSecond.map { $0 / 1e9 },
                row.breakEvenBytesPerSecond.map { 8 * $0 / 1e9 },
            ]
            return [row.givenCodec ?? row.codec ?? ""]
                + numbers.map { $0.map { Quantity.number($0, digits: 3) } ?? "-" }
        }
        let commands = (survey?.parts ?? []).map {
            [$0.command, Quantity.seconds($0.seconds)]
        }
        func section(_ title: String, _ head: [String], _ rows: [[String]]) -> String {
            rows.isEmpty ? "" : "<section><h2>\(title)</h2>\n\(HTML.table(head, rows))</section>\n"
        }
        return runsSection(targetLoss: targetLoss) + (network?.studyDetails(of: Self.ofNetwork) ?? "")
            + section("Median time of AllReduce", ["algorithm"] + sizes.map { collectives[0].size($0) }, times)
            + section(
                "Codecs, for each worker while all work",
                ["codec", "ratio", "error", "encode GB/s", "decode GB/s", "pays below Gbit/s"], codecs)
            + section("The parts of the survey", ["command", "time"], commands)
    }
}
