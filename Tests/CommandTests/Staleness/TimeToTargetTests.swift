import Experiments
import Foundation
import Testing

@testable import Reporting

/// Tests the rows that N workers need, and their speed-up in time to the target.
@Suite struct TimeToTargetTests {
    private struct File: Decodable {
        let study: [StudyRow]
        let rivals: [StudyRow]?
    }

    private let workspace = try! Workspace()
    private let virtual = "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps --budget 1000s"

    init() throws { try workspace.write("data", sampleRows(1_024)) }

    /// The output in one line, and the lines of the table.
    private func study(_ line: String, clock: String? = nil) throws -> (text: String, rows: [StudyRow]) {
        let outcome = try workspace.relaxed("staleness \(line) \(clock ?? virtual) --json record")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let text = outcome.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return (text, try decode(File.self, workspace.text("record")).study)
    }

    private func runs() throws -> [StoredRun] { try StoredRun.all(in: workspace.text("record")) }

    /// With a step size that is this small, a delay changes next to nothing.
    @Test(arguments: [1, 2]) func `harmless delays need the same rows`(seed: Int) throws {
        let (text, rows) = try study(
            "data --algorithm asgd --workers 1,4 --epochs 4 --step-size 0.02 --repeats 2 --seed \(seed)")
        #expect(rows[0].rowsNeeded == 1 && rows[0].sooner == 1)
        #expect(abs((rows[1].rowsNeeded ?? 0) - 1) < 0.1 && abs((rows[1].sooner ?? 0) - 4) < 0.4)
        #expect(text.contains("4 workers of asgd reach the target first"))
        #expect(try runs().allSatisfy { $0.json["tuning"] == nil } && rows[0].toleratedTau == nil)
    }

    @Test func `sooner is the speed-up over the rows needed, and delays cost rows`() throws {
        let (text, rows) = try study("data --algorithm asgd --workers 1,4,256 --epochs 4 --repeats 2")
        for row in rows {
            let expected = try #require(row.speedUp) / #require(row.rowsNeeded)
            #expect(abs(try #require(row.sooner) / expected - 1) < 1e-9)
            let error = try #require(row.soonerStandardError)
            let printed = String(format: "%.0f", expected)
            #expect((error > 0) == (row.workers > 1) && (expected < 10 || text.contains(" \(printed)")), "\(text)")
        }
        #expect(try #require(rows[2].rowsNeededLow) > 2 && #require(rows[1].rowsNeeded) < 1.5)
        #expect(!text.contains("times as fast"))
    }

    @Test(arguments: [
        ("backup-workers --workers 1,8 --repeats 0", 7.0), ("backup-workers:take=2 --workers 8 --repeats 2", 2),
        ("local-sgd:participants=0.5 --workers 1,8 --repeats 2", 4),
    ]) func `the speed-up counts only the gradients that a step takes`(options: String, taken: Double) throws {
        // Without repeats, a budget is refused.
        let clock = virtual.replacing(" --budget 1000s", with: "")
        let line = "data --algorithm \(options) --batch-size 1 --epochs 2 --step-size 0.02"
        let rows = try study(line, clock: clock).rows
        #expect(try abs(#require(rows.last?.speedUp) / taken - 1) < 0.01)
    }

    /// Each row pulls one weight towards 1.1 or 0.9. A delay of tau is stable below a step size of about 1.6 / tau.
    @Test func `workers that miss the target get a bound, and are not called sooner`() throws {
        try workspace.write("line", String(repeating: "1.1 1:1\n0.9 1:1\n-1 2:1\n", count: 64))
        let options = "--objective squared --no-intercept --algorithm asgd --workers 1,64 --epochs 2 --step-size 0.5"
        // The exit code says that the 64 workers diverged.
        let text = try workspace.relaxed("staleness line \(options) --repeats 2 \(virtual) --json record").output
        let rows = try decode(File.self, workspace.text("record")).study
        #expect(rows[1].rowsNeeded == nil && rows[1].sooner == nil && rows[1].rowsNeededAtLeast ?? 0 > 1)
        #expect(text.contains(" over ") && text.contains("undecided whether 64 workers of asgd reach"), "\(text)")
        #expect(text.ranges(of: "64 workers of asgd reach").count == 1, "\(text)")
    }

    /// With `--order shuffled`, each of two workers would own one class of this file. The slow one adds next to nothing.
    @Test(arguments: 1...3) func `the order of the file does not change the rows needed`(seed: Int) throws {
        let stripes = String(repeating: "1 1:1\n", count: 8) + String(repeating: "-1 2:1\n", count: 8)
        try workspace.write("stripes", String(repeating: stripes, count: 64))
        let options = "--algorithm asgd --workers 1,2 --straggler constant:0:20 --step-size 0.05 --epochs 2 --repeats 1"
        let rows = try study("stripes \(options) --seed \(seed)").rows
        #expect(abs(try #require(rows[1].rowsNeeded) - 1) < 0.1)
    }

    @Test func `a search without time gives no verdict`() throws {
        let line = "data --algorithm asgd --workers 1,8 --epochs 1"
        let (text, rows) = try study(line, clock: "--clock virtual --compute 1ms --budget 1ms")
        #expect(rows[1].sooner == nil && text.contains("--budget left no time") && !text.contains("first"))
    }

    @Test func `all algorithms of a table have one baseline and one target`() throws {
        let (text, rows) = try study(
            "data --algorithm asgd,gradient-aggregation --workers 8 --epochs 2 --repeats 2 --details")
        #expect(rows.count == 2 && Set(rows.map(\.baseline)).count == 1 && Set(rows.map(\.targetLoss)).count == 1)
        #expect(text.contains("The best single worker (\(try #require(rows[0].baseline)))"))
        let ratios = rows.map { ($0.rowsToTarget ?? 0) / ($0.rowsNeeded ?? .nan) }
        #expect(abs(ratios[0] / ratios[1] - 1) < 1e-6)
    }

    @Test(arguments: ["", "--algorithm asgd,gradient-aggregation,dsgd,local-sgd"])
    func `single workers that make the same steps share their trials`(algorithms: String) throws {
        let rows = try study("data \(algorithms) --workers 1,2 --epochs 2 --batch-size 4 --repeats 1").rows
        let singles = rows.filter { $0.workers == 1 && $0.algorithm != "ad-psgd" }
        #expect(singles.allSatisfy { $0.rowsNeeded == 1 })
        // Each configuration of two workers has its own table, and so has the alternative.
        let tables = try runs().flatMap { $0["lossTables", as: [Any].self] ?? [] }
        #expect(tables.count == 1 + singles.count + (algorithms.isEmpty ? 1 : 0))
    }

    @Test func `the target lies 95 percent of the way to the best single worker`() throws {
        let rows = try study("data --algorithm asgd --workers 1,2 --epochs 2 --repeats 2").rows
        let trials = try #require(try runs()[0]["tuning.trials", as: [[String: Any]].self])
        let best = try #require(trials.compactMap { $0["objective"] as? Double }.min())
        let share = Double(sampleRows(1_024).split(separator: "\n").count { $0.hasPrefix("+") }) / 1_024
        let constant = -share * log(share) - (1 - share) * log(1 - share)
        #expect(
            abs(try #require(rows[0].targetLoss) - (constant - 0.95 * (constant - best))) < 0.02 * (constant - best))
        #expect(rows[0].targetRows == "training")
    }

    @Test func `the speed-up and the rows needed are drawn against a swept option as the table has them`() throws {
        let rows = try study("data --algorithm asgd --workers 4 --epochs 2 --repeats 2 --sweep l2=0.001,0.002").rows
        let report = try ReportFigures([StoredRecord(opening: workspace.folder.path + "/record")])
        func heights(_ result: String) throws -> [Double?] {
            try report.figure(named: result + "-by-l2", at: "--figure").curves[0].points.map(\.y)
        }
        #expect(try heights("speed-up") == rows.map(\.sooner) && heights("rows-needed") == rows.map(\.rowsNeeded))
    }

    @Test func `a given target is the target`() throws {
        let (text, rows) = try study("data --algorithm asgd --workers 1,2 --epochs 4 --repeats 2 --target-loss 0.6")
        #expect(rows.map(\.targetLoss) == [0.6, 0.6] && rows[1].sooner != nil)
        #expect(try runs().allSatisfy { $0.text("status") == "targetReached" })
        // The long runs stop later than the shortest run that reaches the target, which must not look like a second answer.
        let explained = try StudyDetails(StudyReport(RunRecords.runs(in: workspace.folder.path + "/record")))
            .firstTables
        #expect(
            explained.replacing("\n  ", with: " ").contains(
                "needs \(Quantity.fixed(rows[0].rowsToTarget ?? 0, decimals: 0)) rows")
                && !text.contains("stopped after"), "\(text)")
    }

    @Test func `an accuracy is refused as the target, and only stops runs that are not compared`() throws {
        let line = "data --algorithm asgd --workers 1,2 --epochs 4 --step-size 0.1 --target-accuracy 0.6"
        try expectRefusal("staleness \(line)", in: workspace, ["--target-accuracy", "--target-loss", "--repeats 0"])
        #expect(try study("\(line) --repeats 0", clock: "").text.contains("stopped after"))
    }

    @Test func `without a gain there is no sooner`() throws {
        try workspace.write("noise", String(repeating: "1 1:1\n-1 1:1\n", count: 100))
        let (text, rows) = try study("noise --algorithm asgd --workers 1,2 --epochs 1 --repeats 2")
        #expect(rows.allSatisfy { $0.sooner == nil } && text.contains("one worker hardly beats a constant"), "\(text)")
    }

    @Test func `no repeats turn the search off`() throws {
        let rows = try study("data --algorithm asgd --workers 1,2 --epochs 1 --repeats 0", clock: "").rows
        #expect(try rows.allSatisfy { $0.sooner == nil } && runs().allSatisfy { $0.json["race"] == nil })
    }

    @Test func `the tolerated tau is where the rows needed double`() throws {
        let first = try study("data --algorithm asgd --workers 1,2 --epochs 4 --repeats 2")
        let tau = try #require(first.rows[0].toleratedTau)
        #expect(first.text.contains("At batch size 1, simulated delays") && !first.text.contains("has that tau"))
        let counts = [Int(tau / 3), Int(3 * tau)].map { "\($0 + 1)" }.joined(separator: ",")
        let rows = try study("data --algorithm asgd --workers \(counts) --epochs 4 --repeats 2").rows
        #expect(try #require(rows[0].rowsNeeded) < 2 && #require(rows[1].rowsNeeded ?? rows[1].rowsNeededAtLeast) > 2)
    }

    @Test func `each batch size has its own tolerated tau`() throws {
        let (text, rows) = try study("data --algorithm asgd --workers 1,32 --batch-size 1,8 --epochs 4 --repeats 1")
        let taus = try [1, 3].map { try #require(rows[$0].toleratedTau) }
        #expect(taus[0] > 3 * taus[1])
        #expect([1, 8].allSatisfy { text.contains("At batch size \($0), simulated delays") }, "\(text)")
    }

    @Test func `the test rows judge, and train repeats what the details give`() throws {
        try workspace.write("test", sampleRows(300))
        let (text, rows) = try study("data --test test --algorithm asgd --workers 1,16 --repeats 1 --details")
        let target = try #require(rows[0].targetLoss)
        for (row, run) in zip(rows, try runs()) {
            let length = Int(try #require(row.rowsToTarget).rounded())
            let step = try #require(run["race.own.stepSize", as: Double.self])
            #expect(
                row.targetRows == "test"
                    && text.contains(
                        " \(row.workers) \(Quantity.rounded(Double(length))) \(Quantity.shortest(step, digits: 4)) ")
            )
            let medians = try [length / 3, 3 * length].map { rows in
                let line =
                    "train data --test test --algorithm asgd --workers \(row.workers) --steps \(rows / row.workers)"
                return try workspace.runs(
                    "\(line) --step-size \(step)*linear --seeds 5 "
                        + virtual.replacing("--budget 1000s", with: "")
                ).compactMap { $0.lastPoint["loss"] as? Double }.sorted()[2]
            }
            #expect(medians[0] > target && medians[1] < target)
        }
    }

    @Test func `an alternative has a row, unless the algorithms are named`() throws {
        let (text, rows) = try study("data --workers 1,2,4 --epochs 1 --batch-size 2 --repeats 1")
        let alternative = try #require(try decode(File.self, workspace.text("record")).rivals?.first)
        #expect(try rows.prefix(4).map(\.algorithm) == ["asgd", "asgd", "asgd", "ad-psgd"] && runs().count == 6)
        #expect(alternative.workers == 4 && abs((alternative.speedUp ?? 0) - 4) < 0.01 && alternative.sooner != nil)
        #expect(alternative.meanTau == nil && alternative.loss == nil && text.contains("gradient-aggregation 4 4.00x"))
        #expect(alternative.baseline == "asgd" && rows[0].sooner == 1)
        _ = try study("data --workers 1,2,4,6 --epochs 1 --batch-size 2 --repeats 1 --resume")
        #expect(try decode(File.self, workspace.text("record")).rivals?.map(\.workers) == [6])
        #expect(try !study("data --algorithm asgd --workers 1,4 --epochs 1 --repeats 1").text.contains("synchronous"))
    }

    @Test(arguments: [("", 32), ("--step-size 0.1", 1), ("--batch-size 4", 4)])
    func `a dense network takes minibatches by default`(options: String, size: Int) throws {
        try workspace.write("table.csv", tableRows(128))
        _ = try study("table.csv --label price --hidden 4 --workers 1 --epochs 1 \(options)", clock: "")
        #expect(try runs().map { $0["settings.batchSize"] } == [size, size])
    }

    /// This network is so slow that nearly all workers wait, and tau stays small.
    @Test(arguments: [16, 128]) func `the step size suits the delays that occur`(workers: Int) throws {
        let line = "data --algorithm asgd --workers 1,\(workers) --epochs 1 --repeats 2"
        let rows = try study(line, clock: "--clock virtual --compute 10us").rows
        let steps = try runs().map { $0["tuning.stepSize"] ?? 0.0 }
        #expect(try #require(rows[1].meanTau) < 4 && steps[1] >= steps[0] / 2 && steps[0] > 0)
    }

    @Test func `unscaled features get a good model`() throws {
        try workspace.write("table.csv", tableRows(600))
        let data = "table.csv --label price --ignore class"
        let loss = try #require(try study("\(data) --algorithm asgd --workers 1 --repeats 0", clock: "").rows[0].loss)
        let first = try #require((try runs()[0].json["points"] as? [[String: Any]])?.first?["loss"] as? Double)
        #expect(loss < 0.01 * first)
    }

    @Test(arguments: 1...4) func `the mean tau, its p99 and its maximum cover the runs of all seeds`(seed: Int) throws {
        let options = "--algorithm asgd --workers 2 --epochs 1 --step-size 0.1 --repeats 3 --straggler lognormal:2"
        let row = try study("data \(options) --seed \(seed) --seeds 3").rows[0]
        let histogram = try runs().flatMap { $0["staleness.histogram", as: [[Double]].self] ?? [] }
        let count = histogram.reduce(0) { $0 + $1[1] }
        #expect(
            count == 3 * 1_024 && abs(histogram.reduce(0) { $0 + $1[0] * $1[1] } / count - (row.meanTau ?? -1)) < 1e-9)
        #expect(histogram.filter { $0[0] > Double(row.p99Tau ?? 0) }.reduce(0) { $0 + $1[1] } <= 0.01 * count)
        #expect(histogram.map { UInt64($0[0]) }.max() == row.maxTau)
    }
}
