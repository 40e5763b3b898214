import Foundation
import Testing

/// How `--budget` shortens a study. The tests' clock advances by a millisecond whenever it is read.
@Suite struct StalenessBudgetTests {
    private let workspace = try! Workspace()
    private let study = "staleness data --algorithm asgd --workers 1,2 --step-size 0.1"

    init() throws { try workspace.write("data", sampleRows(3_000)) }

    @Test func `a small budget shortens the default length, and says so`() throws {
        let outcome = try workspace.relaxed("\(study) --budget 1ms --json record")
        #expect(outcome.errors.contains("to fit --budget, runs of asgd are shortened"))
        #expect(try StoredRun.all(in: workspace.text("record")).map { $0["settings.epochs"] } == [1, 1])
    }

    @Test(arguments: ["asgd", "hogwild", "local-sgd", "dsgd"]) func `a line is as long as the details say`(
        algorithm: String
    ) throws {
        try workspace.write("data", sampleRows(8_192))
        let line = "staleness data --algorithm \(algorithm) --workers 1,2 --step-size 0.1 --budget 1ms --json record"
        let text = try workspace.relaxed(line + " --details").output.split(whereSeparator: \.isWhitespace).joined(
            separator: " ")
        let parts = text.matches(of: #/cut to 1/(\d+) of an epoch/#).compactMap { Int($0.1) }
        let runs = try StoredRun.all(in: workspace.text("record"))
        try #require(parts.count == 2, "\(text)")
        #expect(zip(runs, parts).allSatisfy { (0...4).contains(($0["samples"] ?? 0) - 8_192 / $1) })
        #expect(runs[1]["speedUp.inRowsPerSecond", as: Double.self] != nil && !text.contains("excess loss:"))
        _ = try workspace.relaxed("report record --out table.md")
        #expect(try workspace.text("table.md").contains("cut to 1/\(parts[1]) of an epoch | 2"))
    }

    @Test func `a length in steps is not called an epoch`() throws {
        let output = try workspace.relaxed(
            "staleness data --algorithm dsgd --workers 1,2 --steps 5 --repeats 0 --details"
        ).output
        #expect(output.contains("5 steps") && !output.contains("epoch"), "\(output)")
    }

    @Test func `a line without time to tune is compared with nothing`() throws {
        let outcome = try workspace.relaxed(
            "staleness data --algorithm asgd --workers 1,2 --epochs 1 --budget 1ms --details")
        #expect(outcome.output.ranges(of: "untuned").count == 2 && !outcome.output.contains("excess loss:"))
    }

    @Test func `the user's epochs and repeats are not shortened`() throws {
        let runs = try workspace.runs("\(study) --budget 1ms --epochs 3 --repeats 3")
        #expect(runs.map { $0["settings.epochs"] } == [3, 3] && runs.allSatisfy { $0.text("status") == "completed" })
        #expect((runs[1].json["pairs"] as? [Any])?.count == 3)
    }

    @Test func `missing repeats are announced, and a resumed study adds them`() throws {
        for (options, count) in [("--budget 1ms", 0), ("--repeats 2", 2), ("", 8)] {
            let outcome = try workspace.relaxed("\(study) \(options) --epochs 1 --json record --resume")
            let run = try StoredRun.all(in: workspace.text("record"))[1]
            #expect(((run.json["pairs"] as? [Any])?.count ?? 0) == count)
            for text in [outcome.errors, try workspace.text("record")] {
                #expect(text.contains("--budget left time for fewer trials and repeats than planned") == (count == 0))
            }
        }
    }

    @Test func `a resumed study keeps its length`() throws {
        _ = try workspace.relaxed("\(study) --budget 1ms --json record")
        let before = try StoredRun.all(in: workspace.text("record")).map { try $0.results() }
        let outcome = try workspace.relaxed("\(study) --json record --resume")
        try #require(outcome.code == 0, "\(outcome.errors)")
        #expect(try StoredRun.all(in: workspace.text("record")).map { try $0.results() } == before)
    }

    @Test(arguments: ["wall", "virtual"]) func `the budget shortens runs on a modelled clock`(clock: String) throws {
        let line = "\(study) --clock \(clock) --latency 1us --compute 1us --batch-size 8 --budget 1ms --json record"
        #expect(try workspace.relaxed(line).errors.contains("runs of asgd are shortened"))
        let rows = try StoredRun.all(in: workspace.text("record")).map { $0["samples"] ?? 0 }
        #expect(rows.count == 2 && rows.allSatisfy { $0 < 3_000 }, "\(rows)")
    }

    @Test(arguments: [(4_000_000, true), (1_000, false)])
    func `a note gives the memory of control runs that need far more than training`(features: Int, isSaid: Bool) throws
    {
        try workspace.write("wide", (0..<512).map { "\($0 % 2) \($0 + 1):1 \(features):1\n" }.joined())
        let line = "staleness wide --algorithm hogwild --workers 8 --epochs 1 --step-size 0.1 --repeats 0 --details"
        let errors = try workspace.relaxed(line).errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        let amounts = errors.firstMatch(of: #/at N = 8 need up to ([\d.]+) MiB .* training needs ([\d.]+) MiB/#)
        #expect((amounts != nil) == isSaid, "\(errors)")
        // A model has 15.3 MiB. The controls may hold four more, besides that of the finished run.
        guard let all = amounts.flatMap({ Double($0.1) }), let training = amounts.flatMap({ Double($0.2) }) else {
            return
        }
        let added: Double = all - training
        #expect((78.8...79.8).contains(added))
    }
}
