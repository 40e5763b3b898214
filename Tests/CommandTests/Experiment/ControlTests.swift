import Foundation
import Testing

/// Tests that irrelevant changes do not alter the result of a comparison.
@Suite struct ControlTests {
    private let workspace: Workspace
    private let virtual = "--clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(600))
        try workspace.write("table.csv", tableRows(120))
    }

    private func losses(_ line: String) throws -> [Double] {
        try workspace.runs("train \(line) \(virtual)").map { $0.lastPoint["objective"] as? Double ?? .infinity }
    }

    @Test(arguments: ["asgd,ssp:bound=100000", "gradient-aggregation,dsgd:topology=complete"])
    func `twins tie`(pair: String) throws {
        let line =
            "train data --algorithm \(pair) --workers 3 --batch-size 20 --epochs 1 --seeds 2 --tune step-size \(virtual)"
        #expect(try workspace.relaxed(line + " --json r.json").output.contains(/a\s+tie\s+with/))
        #expect(Set(try StoredRun.all(in: workspace.text("r.json")).map { $0.text("settings.stepSize") }).count == 1)
    }

    @Test(arguments: ["dsgd", "asgd"]) func `evaluations do not move a target`(algorithm: String) throws {
        let line =
            "train data --algorithm \(algorithm) --workers 2 --batch-size 2 --step-size 0.1 --target-loss 0.68 \(virtual)"
        let times: [Double] = try ["", " --evaluate-every 1"].map {
            try #require(try workspace.runs(line + $0)[0]["secondsToTarget"])
        }
        #expect(times[0] < 0.12 && abs(times[0] - times[1]) <= max(0.05 * times[1], 0.0011), "\(times)")
    }

    @Test func `a time limit does not make the speed-up 1`() throws {
        let runs = try workspace.runs(
            "staleness data --algorithm asgd --workers 1,3 --batch-size 4 --step-size 0.05 --max-seconds 0.1 \(virtual)"
        )
        #expect((2.3...3.7).contains(runs[1]["speedUp.inTimeToLoss"] ?? 0))
    }

    @Test func `defaults descend on heavy tails, and a run that ascends says so`() throws {
        let words = (1...400).map {
            "\(Double(4000 / $0) * Double($0 % 3 - 1)) \(1 + $0 % 3):\(4000 / $0) \(4 + $0 % 7):\(1 + 900 / $0)\n"
        }
        let plays = (0..<900).map { "\($0 / 30),\($0 % 30),\(1 + 3000 / (1 + $0 / 30) / (1 + $0 % 30))\n" }
        try workspace.write("words", words.joined())
        try workspace.write("plays.csv", "user,item,rating\n" + plays.joined())
        for line in [
            "words --objective squared --workers 1",
            "words --objective squared --algorithm asgd --workers 5 \(virtual)", "plays.csv --factors 4 --workers 1",
        ] {
            let points: [[String: Any]] = try #require(try workspace.runs("train \(line)")[0]["points"])
            #expect(
                points.last?["objective"] as? Double ?? .infinity < points[0]["objective"] as? Double ?? 0, "\(line)")
        }
        let said = try ["0.1", "100"].map {
            try workspace.relaxed("train data --workers 1 --step-size \($0)").output.contains("first loss")
        }
        #expect(said == [false, true])
    }

    /// With N workers and one row each, the mean gradient of every layer has at most rank N.
    @Test func `low-rank keeps a gradient of that rank`() throws {
        let all = try losses(
            "table.csv --label price --hidden 12,9 --workers 2 --batch-size 1 --steps 10 --step-size 0.03 --allow-bias "
                + "--algorithm gradient-aggregation,csgd:codec=low-rank:rank=2,csgd:codec=low-rank:rank=1")
        #expect(abs(all[1] / all[0] - 1) < 2e-4 && abs(all[2] / all[0] - 1) > 2e-3, "\(all)")
    }

    @Test(arguments: [2, 5, 8]) func `all-gather takes N - 1 messages in a row`(workers: Int) throws {
        let line =
            "data --algorithm csgd --codec fp16 --allow-bias --workers \(workers) --steps 3 --step-size 1 --latency 1s --bandwidth 8bps"
        let run = try workspace.runs("train \(line) --collective all-gather \(virtual)")[0]
        let message = try #require(run.lastPoint["bytesSent"] as? Double) / Double(3 * workers * (workers - 1))
        #expect(
            (42...80).contains(message)
                && abs((run["seconds"] ?? 0) - 3 * (0.001 + Double(workers - 1) * (1 + message))) < 1e-6)
        #expect(try abs(losses("\(line) --collective all-gather")[0] - losses(line)[0]) < 1e-4)
    }

    @Test func `memoryless times lack the constant of exponential ones`() throws {
        let seconds: [Double] = try ["memoryless", "exponential"].compactMap {
            try workspace.runs(
                "train data --algorithm asgd --workers 1 --batch-size 1 --epochs 1 --straggler \($0):2 \(virtual)")[0][
                    "seconds"]
        }
        #expect(abs(seconds[0] - 1.2) < 0.15 && abs(seconds[1] - seconds[0] - 0.6) < 0.01, "\(seconds)")
    }

    @Test func `negative momentum shortens the steps, and choco-sgd descends with random-k`() throws {
        let line = "data --algorithm gradient-aggregation --workers 2 --batch-size 4"
        #expect(
            try abs(losses("\(line) --step-size 0.15 --momentum=-0.5")[0] - losses("\(line) --step-size 0.1")[0]) < 1e-3
        )
        #expect(
            try losses(
                "data --algorithm choco-sgd --codec random-k:fraction=0.1 --workers 4 --batch-size 4 --step-size 0.3")[
                    0] < 0.65)
    }
}
