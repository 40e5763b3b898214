import Foundation
import Measurement
import Platform
import Testing

@testable import Reporting

/// The sentences on the time and the loss of a staleness study.
@Suite struct StalenessFindingsTests {
    /// A run of 4 workers. Each round has the times of its four controls, in nanoseconds.
    private func hogwild(
        _ rounds: [[Double]], run seconds: Double? = nil, _ change: (inout RunRecord.Controls) -> Void = { _ in }
    )
        throws -> RunRecord
    {
        var run = try studiedRun("hogwild", workers: 4)
        var controls = RunRecord.Controls(
            rounds: rounds.map { $0.map { $0 * 1e-9 } }.map {
                .init(aloneSeconds: $0[0], privateSeconds: $0[1], measuringSeconds: $0[2], sharedSeconds: $0[3])
            }, runSeconds: (seconds ?? rounds[0][3]) * 1e-9)
        change(&controls)
        run.controls = controls
        return run
    }

    private func remedy(_ gains: [Double], losses: [Double]? = nil) -> RunRecord.Controls.Remedy {
        .init(algorithm: "hogwild:layout=frequent", updatesPerSecond: 1e6, gains: gains, losses: losses)
    }

    @Test func `each part of the time is what a control adds, with its error over the rounds of all seeds`() throws {
        let findings = StalenessFindings(try [hogwild([[10, 20, 60, 100]]), hogwild([[30, 91, 120, 300]])])
        #expect(
            findings.sentences == [
                "Time of hogwild at N = 4: 50% ± 10 sharing the model, 25% ± 15 measuring tau, "
                    + "15% ± 5 memory, shared cores and start-up, 10% ± 0 computing."
            ])
        #expect(
            cells(findings.controlsTable)[1].replacing(".0", with: "") == "hogwild|20 ns|55.5 ns|90 ns|200 ns|200 ns")
    }

    @Test(arguments: [
        ([0.88, 0.9, 0.92], [0.99, 0.99, 1], "Cause: the intercept. A control without this sharing saved 90% ± 1 "),
        (
            [0.03, 0.04, 0.05], [0.7, 0.8, 0.9],
            "Cause: frequent features. A control without this sharing saved 80% ± 6 "
        ),
        ([0.03, 0.04, 0.05], [0.2, 0.2, 0.2], "No main cause was found."),
        ([-0.5, 1, 1.3], [0, 0, 0], "No main cause was found."),
    ]) func `a cause is named only if removing it clearly saved most of the time`(
        intercept: [Double], frequent: [Double], text: String
    ) throws {
        let run = try hogwild([[10, 10, 10, 100]]) {
            $0.suspects = [
                .init(name: "the intercept", savedShares: intercept),
                .init(name: "frequent features", savedShares: frequent),
            ]
        }
        #expect(StalenessFindings([run]).sentences[1].hasPrefix(text))
    }

    @Test func `counted cache lines alone name no cause`() throws {
        var run = try hogwild([[10, 10, 10, 100]])
        let hot = RunRecord.CacheLines(
            perRow: 9, inCommon: 1, sampledRows: 50, hottest: [.init(features: nil, hasIntercept: true, shareOfRows: 1)]
        )
        for figure in hot.figures { run.add(figure) }
        let findings = StalenessFindings([run])
        #expect(findings.sentences == ["Time of hogwild at N = 4: 90% sharing the model, 10% computing."])
        #expect(findings.controlsTable.contains("100% of the rows write"))
    }

    @Test func `omitted controls are named with the memory that they need`() throws {
        var run = try studiedRun("hogwild", workers: 64)
        let round = RunRecord.Controls.Round(
            aloneSeconds: 1, privateSeconds: nil, measuringSeconds: nil, sharedSeconds: 4)
        run.controls = RunRecord.Controls(rounds: [round], runSeconds: 4)
        run.controls?.omittedModelsBytes = 1 << 30
        #expect(
            StalenessFindings([run]).sentences == [
                "Time of hogwild at N = 64: 75% sharing the model and the machine, 25% computing. "
                    + "Controls with private models were left out: they need 1.00 GiB."
            ])
    }

    @Test func `a busy machine gets no cause, and its gradient error says so`() throws {
        var run = try hogwild([[10, 10, 10, 100]]) { $0.remedy = remedy([2, 2, 2]) }
        run.gradientError = RunRecord.GradientError(value: 0.25, samples: 9, standardError: 0.04)
        run.staleness.parts?.interruption.meanUpdates = 3
        #expect(
            StalenessFindings([run]).sentences == [
                "The machine was too busy to explain the run time of hogwild.",
                "Gradient error while workers lacked cores: 0.25 ± 0.04 for hogwild.",
            ])
    }

    @Test(arguments: [("asgd", 4), ("hogwild", 2)])
    func `a busy machine in any other run of the study leaves no cause either`(algorithm: String, workers: Int) throws {
        let studied = try hogwild([[10, 10, 10, 100]])
        var other = try studiedRun(algorithm, workers: workers)
        #expect(StalenessFindings([other, studied]).sentences[0].hasPrefix("Time of"))
        other.staleness.parts?.interruption.meanUpdates = 3
        #expect(
            StalenessFindings([other, studied]).sentences == [
                "The machine was too busy to explain the run time of hogwild."
            ])
    }

    @Test(arguments: [
        (130.0, "80% sharing the model, 20% computing."),
        (500, "80% not explained by the controls, 16% sharing the model."),
    ])
    func `what only the run pays is not blamed on sharing`(run: Double, parts: String) throws {
        let sentences = StalenessFindings([try hogwild([[20, 20, 20, 100]], run: run)]).sentences
        #expect(sentences == ["Time of hogwild at N = 4: " + parts])
    }

    @Test func `any numbers in a record can be shown`() throws {
        var run = try hogwild([[1e308, -1, 0, 1e-300], [0, 0, 0, 1e308]]) { $0.remedy = remedy([1e308, 1e-308]) }
        run.repeats = [repeated(1e308, twin: 0), repeated(0, twin: 1e308), repeated(-1, twin: 1)]
        #expect(StalenessFindings([run]).sentences.count >= 2)
        #expect(RunRecord.CacheLines(perRow: 1e308, inCommon: 0, sampledRows: nil, hottest: []).text.contains("1e+308"))
    }

    @Test func `the gradient error of several seeds has their standard error`() throws {
        let runs = try [0.22, 0.28].map { try studiedRun("asgd", workers: 8, error: $0) }
        #expect(StalenessFindings(runs).sentences == ["Gradient error: 0.25 ± 0.03 for asgd."])
    }

    @Test func `outside a study, nothing is said about the loss`() throws {
        let runs = try [studiedRun("ssp", workers: 1), studiedRun("ssp", workers: 8, loss: 1.9)]
        #expect(StalenessFindings(runs).sentences.isEmpty)
    }

    @Test func `the record, the page and the survey have the same findings, and names stay text`() throws {
        let runs = [
            try hogwild([[10, 10, 10, 100]]) {
                $0.remedy = remedy([2, 2, 2])
                $0.suspects = [.init(name: "item <b>", savedShares: [1, 1])]
            }
        ]
        let sentences = StalenessFindings(runs).sentences
        let text = try JSONOutput.text(
            of: HeadedRecord(environment: RunEnvironment(seed: nil), body: RunRecords(runs, isList: true)))
        let json = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        #expect(json?["findings"] as? [String] == sentences && sentences.count == 2)
        let report = try ReportFigures([StoredRecord(Array(text.utf8), name: "study.json")])
        #expect(report.findings.map(\.text).contains(sentences.joined(separator: " ")))
        let page = try report.page(theme: nil, targetLoss: nil, title: nil)
        #expect(page.contains(sentences[0]) && page.contains("item &lt;b&gt;") && !page.contains("item <b>"))
    }
}
