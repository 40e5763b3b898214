import Foundation
import Measurement
import Testing

@testable import Reporting

/// The summary of several runs.
@Suite struct RunSummaryTests {
    @Test func `several runs have a sample standard deviation and a standard error, one run has neither`() {
        let figure = RunSummary.Figure([2, 4, 4, 4, 5, 5, 7, 9])
        #expect(figure.mean == 5 && abs((figure.standardDeviation ?? 0) - (32.0 / 7).squareRoot()) < 1e-15)
        #expect(abs((figure.standardError ?? 0) - 2 / 7.0.squareRoot()) < 1e-15)
        // The deviation must be exactly 0, although the sum of these numbers has a rounding error.
        #expect(RunSummary.Figure([0.1, 0.1, 0.1]).standardDeviation == 0)
        #expect(RunSummary.Figure([3]) == RunSummary.Figure([3]) && RunSummary.Figure([3]).standardDeviation == nil)
    }

    @Test func `runs with several seeds print a line each, then mean and deviation, or a single line`() throws {
        let runs = [record(losses: [0.7, 0.2], seconds: 1, seed: 1), record(losses: [0.7, 0.4], seconds: 3, seed: 2)]
        let summary = try #require(RunSummary(of: runs))
        var table = SeedsTable(first: runs[0])
        #expect(
            table.header + table.line(runs[0]) + table.line(runs[1]) + table.lines(summary) == """
                seed     loss  accuracy  seconds  updates/s  mean tau  ended
                ----  -------  --------  -------  ---------  --------  ---------
                1     0.20000   0.80000    1.000     2.00 k     2.000  completed
                2     0.40000   0.60000    3.000        667     2.000  completed
                mean  0.30000   0.70000    2.000     1.33 k     2.000
                ±     0.10000   0.10000    1.000        667         0
                sd    0.14142   0.14142    1.414        943         0

                """)
        var short = SeedsTable(first: runs[0], algorithms: ["sgd", "hogwild"])
        let line = short.lines(summary)
        #expect(
            line.split(separator: " ").joined(separator: " ").hasPrefix("sgd 1 2 0.30000 ± 0.10000 0.70000 ± 0.10000"))
    }

    @Test func `the summary counts how runs ended, and leaves out interrupted runs`() throws {
        let runs = [
            record(), record(seed: 2, status: .targetReached), record(seed: 3), record(seed: 4, status: .interrupted),
        ]
        let summary = try #require(RunSummary(of: runs))
        #expect(summary.seeds == [1, 2, 3] && summary.endings == ["completed": 2, "targetReached": 1])
        var table = SeedsTable(first: runs[0], algorithms: ["sgd"])
        let line = table.lines(summary)
        #expect(line.hasSuffix("2 completed, 1 target reached, 1 interrupted\n"))
        #expect(RunSummary(of: [runs[3]]) == nil)
    }

    @Test func `one run is written as its record, several as a list with their summary`() throws {
        func object(_ records: RunRecords) throws -> [String: Any] {
            try JSONSerialization.jsonObject(with: Data(JSONOutput.text(of: records).utf8)) as? [String: Any] ?? [:]
        }
        #expect(try object(RunRecords([record()], isList: false))["points"] != nil)
        let list = try object(RunRecords([record()], isList: true))
        #expect(Array(list.keys) == ["runs"])
        let summary = try #require(RunSummary(of: [record(), record(seed: 2)]))
        let seeds = try object(RunRecords([record(), record(seed: 2)], summary: [summary], isList: true))
        #expect((seeds["runs"] as? [Any])?.count == 2 && (seeds["summary"] as? [Any])?.count == 1)
    }

    @Test func `a record that is written and read again keeps the figures of its algorithm`() throws {
        var run = record()
        run.state([])
        run.add(AlgorithmFigure("layout", ["rates": [1, 2.5]]))
        run.add(AlgorithmFigure("mass", 2.0))
        let text = try JSONOutput.text(of: HeadedRecord(environment: RunEnvironment(seed: 1), body: run))
        let read = try JSONDecoder().decode(RunRecord.self, from: Data(text.utf8))
        let (layout, mass): ([String: [Double]]?, Double?) = (read.figures["layout"], read.figures["mass"])
        #expect(layout == ["rates": [1, 2.5]] && mass == 2 && read.figures == run.figures)
        #expect(try JSONOutput.text(of: read) == JSONOutput.text(of: run))
    }

    @Test func `a figure that only some seeds have gets no mean`() throws {
        var runs = try knownSeeds()
        let (whole, first) = (try #require(RunSummary(of: runs)), try #require(runs[0].points[2].accuracy))
        #expect(abs((whole.accuracy?.mean ?? 0) - (first + 0.008)) < 1e-12)
        runs[1].points[2].accuracy = nil
        let partial = try #require(RunSummary(of: runs))
        #expect(partial.accuracy == nil && partial.loss == whole.loss)
    }

    @Test func `the share of lost updates is the mean of the seeds that measured it`() throws {
        var runs = try knownSeeds()
        for (seed, rate) in [0.02, nil, 0.06].enumerated() { runs[seed].staleness.lostUpdateRate = rate }
        let groups = try figures(files: [("runs.json", file(runs))]).groups
        let lost = try #require(groups.first?.mean(\.staleness.lostUpdateRate))
        #expect(groups.count == 1 && abs(lost.mean - 0.04) < 1e-12)
        #expect(abs((lost.standardError ?? 0) - 0.02) < 1e-12)
        var table = StalenessTable(first: runs[0], workers: [2])
        #expect(table.line(runs).hasSuffix(" 4.0% (2 of 3)\n"))
    }
}
