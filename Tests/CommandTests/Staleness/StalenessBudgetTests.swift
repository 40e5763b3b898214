import Foundation
import Testing

/// How `--budget` shortens a study. No machine can make these runs within a millisecond.
@Suite struct StalenessBudgetTests {
    private let workspace = try! Workspace()
    private let study = "staleness data --algorithm asgd --workers 1,2 --step-size 0.1"

    init() throws { try workspace.write("data", sampleRows(3_000)) }

    @Test func `a small budget shortens the default length, and says so`() throws {
        let outcome = try workspace.relaxed("\(study) --budget 1ms --json record")
        #expect(outcome.errors.contains("to fit --budget, each run trains for at most"))
        #expect(try StoredRun.all(in: workspace.text("record")).map { $0["settings.epochs"] } == [1, 1])
    }

    @Test func `runs that cannot make a whole epoch train on equally many rows`() throws {
        try workspace.write("data", sampleRows(8_192))
        let line = "staleness data --workers 1,2 --step-size 0.1 --budget 1ms --json record"
        #expect(try workspace.relaxed(line).output.ranges(of: "1/4 of an epoch").count == 2)
        let samples = try StoredRun.all(in: workspace.text("record")).map { $0["samples"] ?? 0 }
        #expect(samples.count == 4 && samples.allSatisfy { (2_048...2_052).contains($0) }, "\(samples)")
    }

    @Test func `the user's epochs and pairs are not shortened`() throws {
        let runs = try workspace.runs("\(study) --budget 1ms --epochs 3 --pairs 3")
        #expect(runs.map { $0["settings.epochs"] } == [3, 3] && runs.allSatisfy { $0.text("status") == "completed" })
        #expect((runs[1].json["pairs"] as? [Any])?.count == 3)
    }

    /// If the machine pauses during the timing trial, the study announces a long time, in which all pairs may fit.
    @Test func `fewer pairs are announced`() throws {
        let (short, long) = (try pairs(within: "1ms"), try pairs(within: "100000s"))
        #expect(long.count > 2 && !long.areAnnounced && short.areAnnounced == (short.count < long.count))
    }

    private func pairs(within budget: String) throws -> (count: Int, areAnnounced: Bool) {
        let outcome = try workspace.relaxed("\(study) --budget \(budget) --epochs 1 --json record")
        let pairs = try #require(try StoredRun.all(in: workspace.text("record"))[1].json["pairs"] as? [Any])
        return (pairs.count, outcome.errors.contains("--budget left time for fewer repeats than planned"))
    }

    @Test func `a resumed study says that it makes no more pairs`() throws {
        let line = "\(study) --epochs 1 --json record"
        _ = try workspace.relaxed("\(line) --pairs 2")
        let note = "resumed runs keep their repeats"
        #expect(try !workspace.relaxed("\(line) --pairs 2 --resume").errors.contains(note))
        #expect(try workspace.relaxed("\(line) --pairs 3 --resume").errors.contains(note))
    }

    @Test func `a resumed study keeps its length`() throws {
        _ = try workspace.relaxed("\(study) --budget 1ms --json record")
        let before = try StoredRun.all(in: workspace.text("record")).map { try $0.results() }
        let outcome = try workspace.relaxed("\(study) --json record --resume")
        try #require(outcome.code == 0, "\(outcome.errors)")
        #expect(try StoredRun.all(in: workspace.text("record")).map { try $0.results() } == before)
    }
}
