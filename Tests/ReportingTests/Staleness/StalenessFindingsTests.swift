import Foundation
import Measurement
import Platform
import Testing

@testable import Reporting

/// The sentences on the time and the loss of a staleness study.
@Suite struct StalenessFindingsTests {
    /// A run whose loss falls from 2 to `loss`.
    private func run(_ algorithm: String, workers: Int, loss: Double = 1, error: Double? = nil) throws -> RunRecord {
        try knownRun {
            $0.settings.algorithm = algorithm
            $0.settings.workers = workers
            $0.varied = nil
            $0.staleness.takesTurns = false
            $0.staleness.parts?.interruption.meanUpdates = 0
            $0.status = .completed
            $0.points[0].loss = 2
            $0.points[$0.keptPoint].loss = loss
            $0.gradientError = error.map { RunRecord.GradientError(value: $0, samples: 100) }
        }
    }

    /// A run of 4 workers. The times of the controls are in nanoseconds, and that of the run may follow.
    private func hogwild(_ times: [Double], remedy: Double? = nil, inCommon: Double = 1, hot: [(String?, Double)] = [])
        throws -> RunRecord
    {
        var run = try run("hogwild", workers: 4)
        let seconds = times.map { $0 * 1e-9 }
        run.controls = RunRecord.Controls(
            aloneSeconds: seconds[0], privateSeconds: seconds[1], measuringSeconds: seconds[2],
            sharedSeconds: seconds[3], runSeconds: seconds[seconds.count - 1])
        run.controls?.remedy = remedy.map { .init(algorithm: "hogwild:layout=frequent", updatesPerSecond: $0) }
        let lines = RunRecord.CacheLines(
            perRow: 9, inCommon: inCommon, sampledRows: 50,
            hottest: hot.map { .init(features: $0, hasIntercept: $0 == nil, shareOfRows: $1) })
        for figure in lines.figures { run.add(figure) }
        return run
    }

    @Test func `each part of the time is what a control adds, as a mean over the seeds`() throws {
        let seeds = try [
            hogwild([10, 20, 60, 100], remedy: 50e6, hot: [(nil, 1)]),
            hogwild([30, 80, 120, 300], remedy: 90e6, hot: [(nil, 1)]),
        ]
        let findings = StalenessFindings(seeds)
        #expect(
            findings.sentences == [
                "Time of hogwild at N = 4: 55% sharing the model, 20% measuring tau, 15% memory, shared cores and start-up, 10% computing.",
                "Cause: the intercept. Two rows have 1.0 cache lines in common; 100% of the rows write the line of the intercept.",
                "Remedy: hogwild:layout=frequent made 70.0 M updates/s in a trial, 3.5 times as fast.",
            ])
        #expect(cells(findings.details)[1].replacing(".0", with: "") == "hogwild|20 ns|50 ns|90 ns|200 ns|200 ns")
    }

    @Test(
        arguments: [
            (1.1, [(nil, 1), ("feature 3", 0.02)], "Cause: the intercept."),
            (4.1, [(nil, 1), ("feature 3", 0.6)], "Cause: frequent features."),
            (2.5, [(nil, 1), ("feature 3", 0.04)], "Cause: frequent features."),
            (1, [("feature 3", 1)], "Cause: frequent features."),
            (0.002, [("feature 3", 0.001)], "Cause: cache lines move between cores, although none is hot."),
        ] as [(Double, [(String?, Double)], String)])
    func `the cause follows the counted cache lines`(inCommon: Double, hot: [(String?, Double)], cause: String) throws {
        let run = try hogwild([10, 10, 10, 100], inCommon: inCommon, hot: hot)
        #expect(StalenessFindings([run]).sentences[1].hasPrefix(cause))
    }

    @Test func `the intercept is not blamed if workers that share nothing are as slow`() throws {
        let sentences = StalenessFindings([try hogwild([10, 130, 90, 100], hot: [(nil, 1)])]).sentences
        #expect(sentences[0] == "Time of hogwild at N = 4: 90% memory, shared cores and start-up, 10% computing.")
        #expect(sentences[1].hasPrefix("Sharing is not the limit: two rows") && sentences.count == 2)
    }

    @Test func `a busy machine gets no cause, and its gradient error says so`() throws {
        var run = try hogwild([10, 10, 10, 100], remedy: 90e6, hot: [(nil, 1)])
        run.gradientError = RunRecord.GradientError(value: 0.25, samples: 9)
        run.staleness.parts?.interruption.meanUpdates = 3
        #expect(
            StalenessFindings([run]).sentences == [
                "The machine was too busy to tell where the time of hogwild went.",
                "Gradient error while workers lacked cores: 0.25 for hogwild.",
            ])
    }

    @Test(arguments: [("asgd", 4), ("hogwild", 2)])
    func `a busy machine in any other run of the study leaves no cause either`(algorithm: String, workers: Int) throws {
        let studied = try hogwild([10, 10, 10, 100], remedy: 90e6, hot: [(nil, 1)])
        var other = try run(algorithm, workers: workers)
        #expect(StalenessFindings([other, studied]).sentences.contains { $0.hasPrefix("Cause:") })
        other.staleness.parts?.interruption.meanUpdates = 3
        #expect(
            StalenessFindings([other, studied]).sentences == [
                "The machine was too busy to tell where the time of hogwild went."
            ])
    }

    @Test(arguments: [(1.005, ", at no cost in loss."), (1.25, ", but ended at loss 1.25000 instead of 1.00000.")])
    func `a remedy does not hide its loss`(loss: Double, ending: String) throws {
        var run = try hogwild([10, 10, 10, 100])
        run.controls?.remedy = .init(algorithm: "hogwild:layout=per-core", updatesPerSecond: 80e6, loss: loss)
        #expect(StalenessFindings([run]).sentences[2].hasSuffix("2.0 times as fast" + ending))
    }

    @Test(arguments: [
        (130.0, "80% sharing the model, 20% computing."),
        (500, "80% not explained by the controls, 16% sharing the model."),
    ])
    func `what only the run pays is not blamed on sharing`(run: Double, parts: String) throws {
        let sentences = StalenessFindings([try hogwild([20, 20, 20, 100, run])]).sentences
        #expect(sentences[0] == "Time of hogwild at N = 4: " + parts)
        #expect(sentences[1].hasPrefix("Sharing is not the limit") == (run == 500))
    }

    @Test func `any numbers in a record can be shown`() throws {
        let run = try hogwild([1e308, -1, 0, 1e-300], remedy: 1e308, inCommon: 1e308, hot: [(nil, 1e308)])
        #expect(StalenessFindings([run]).sentences.count >= 2)
        #expect(RunRecord.CacheLines(perRow: 1e308, inCommon: 0, sampledRows: nil, hottest: []).text.contains("1e+308"))
    }

    @Test func `a trial that was not faster is no remedy`() throws {
        let run = try hogwild([10, 10, 10, 100], remedy: 41e6)
        #expect(
            StalenessFindings([run]).sentences[2]
                == "No remedy: hogwild:layout=frequent made 41.0 M updates/s in a trial.")
    }

    @Test(arguments: [
        (1.009, RunStatus.completed, " Staleness cost no loss."),
        (1.07, .completed, " Against one worker, asgd lowered the loss 7% less."),
        (2.5, .completed, " Against one worker, asgd did not lower the loss."),
        (2, .diverged, " Against one worker, asgd diverged."), (1.5, .timeLimit, " Staleness cost no loss in hogwild."),
    ]) func `the loss is compared with one worker of the same algorithm`(loss: Double, status: RunStatus, text: String)
        throws
    {
        var asgd = try run("asgd", workers: 8, loss: loss, error: 0.5)
        asgd.status = status
        let others = try [
            run("asgd", workers: 1), run("asgd", workers: 2, loss: 1.9, error: 9),
            run("hogwild", workers: 1, loss: 1.2),
            run("hogwild", workers: 8, loss: 1.2, error: 0.0123),
        ]
        #expect(
            StalenessFindings([asgd] + others).sentences == ["Gradient error: 0.5 for asgd, 0.012 for hogwild." + text])
    }

    @Test func `without one worker, nothing is said about the loss`() throws {
        #expect(
            try StalenessFindings([run("asgd", workers: 8, error: 0.5)]).sentences == ["Gradient error: 0.5 for asgd."])
        #expect(try StalenessFindings([run("asgd", workers: 8)]).text.isEmpty)
    }

    @Test func `the short form has the range of many gradient errors`() throws {
        let runs = try [("asgd", 0.5), ("ssp", 0.25), ("hogwild", 0.75)].map { try run($0, workers: 8, error: $1) }
        #expect(StalenessFindings(runs).shortText == "\nGradient error: 0.25 to 0.75.\n")
    }

    @Test func `the record, the page and the survey have the same findings, and names stay text`() throws {
        let runs = [try hogwild([10, 10, 10, 100], remedy: 90e6, hot: [("item <b>", 1)])]
        let sentences = StalenessFindings(runs).sentences
        let text = try JSONOutput.text(
            of: HeadedRecord(environment: RunEnvironment(seed: nil), body: RunRecords(runs, isList: true)))
        let json = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        #expect(json?["findings"] as? [String] == sentences && sentences.count == 3)
        let report = try ReportFigures([StoredRecord(Array(text.utf8), name: "study.json")])
        #expect(report.findings.map(\.text).contains(sentences.joined(separator: " ")))
        let page = try report.page(theme: nil, targetLoss: nil)
        #expect(page.contains(sentences[0]) && page.contains("item &lt;b&gt;") && !page.contains("item <b>"))
    }
}
