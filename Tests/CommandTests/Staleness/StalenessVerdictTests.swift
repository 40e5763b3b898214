import Foundation
import Testing

/// What `relaxed staleness` prints about studies whose truth is known.
@Suite struct StalenessVerdictTests {
    private let workspace = try! Workspace()
    private let virtual = "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps"

    init() throws {
        try workspace.write("data", sampleRows(192))
        try workspace.write(
            "sorted", String(repeating: "-1 1:1\n", count: 96) + String(repeating: "1 1:1\n", count: 96))
        // Each row pulls the same weight towards 1.1 or 0.9, so the loss falls from 0.5 to about 0.005.
        try workspace.write("line", String(repeating: "1.1 1:1\n0.9 1:1\n", count: 96))
    }

    /// The output in one line.
    private func study(_ line: String) throws -> String {
        let outcome = try workspace.relaxed("staleness \(line) \(virtual) --json record")
        return outcome.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func entries(_ key: String) throws -> [StoredRun] {
        let record = try JSONSerialization.jsonObject(with: Data(workspace.text("record").utf8)) as? [String: Any]
        return (record?[key] as? [[String: Any]] ?? []).map(StoredRun.init)
    }

    /// A delay of 7 is stable for step sizes below 2 sin(pi / 30) = 0.209.
    @Test(arguments: ["asgd --workers 1,8", "delayed-sgd:law=constant:7"])
    func `a cost is found although it is tiny beside the fall of the loss`(algorithm: String) throws {
        let line = "line --objective squared --no-intercept --epochs 2 --pairs 16 --algorithm \(algorithm) --step-size"
        #expect(try study("\(line) 0.19").contains("Staleness raised the training loss"))
        #expect(try entries("costs")[0]["staleness.ratio", as: Double.self] ?? 0 > 1.2)
        _ = try study("\(line) 0.01")
        #expect(try entries("costs")[0]["staleness.ratioHigh", as: Double.self] ?? 9 < 1.01)
    }

    @Test(arguments: [("1", "Staleness made asgd at N = 8 diverge"), ("3", "training fails without staleness, too")])
    func `a divergence is blamed on staleness only below the limit of plain SGD`(step: String, text: String) throws {
        let line = "line --objective squared --no-intercept --epochs 2 --algorithm asgd --workers 1,8 --step-size"
        #expect(try study("\(line) \(step)").contains(text))
    }

    @Test(arguments: [2, 4]) func `the order of a sorted file is not charged to staleness`(workers: Int) throws {
        let line =
            "sorted --order sequential --partition consecutive --epochs 2 --step-size 0.1 --algorithm asgd --workers 1,\(workers)"
        #expect(try study(line).contains("the order of the rows lowered the training loss"))
        let cost = try entries("costs")[0]
        #expect(cost["order.ratio", as: Double.self] ?? 1 < 0.8 && abs((cost["staleness.ratio"] ?? 0.0) - 1) < 0.05)
    }

    @Test(arguments: [("constant:0:10", 7.1), ("constant:0:2", 7.5)])
    func `a straggler does not slow the baseline`(straggler: String, speedUp: Double) throws {
        let text = try study("data --algorithm asgd --workers 1,8 --epochs 4 --straggler \(straggler)")
        #expect(text.contains("over one undisturbed worker"))
        #expect(abs((try entries("speedUps")[1]["inRowsPerSecond"] ?? 0.0) - speedUp) < 0.15)
    }

    @Test func `the speed-up counts rows, whatever an update is`() throws {
        _ = try study("data --algorithm asgd,gradient-aggregation --batch-size 4 --workers 1,4 --epochs 2")
        let speedUps = try entries("speedUps").map { $0["inRowsPerSecond"] ?? 0.0 }
        #expect(speedUps.map { $0.rounded() } == [1, 4, 1, 4])
        #expect(try entries("costs").map { $0.text("algorithm") } == ["asgd"])
    }

    @Test(arguments: [("", [4]), ("--pairs 2", [2, 4]), ("--step-size 0.01,0.02", [2, 4, 2, 4]), ("--pairs 0", [])])
    func `twins run at the largest N, unless all are needed`(options: String, counts: [Int]) throws {
        _ = try study("data --algorithm asgd --workers 1,2,4 --epochs 1 \(options)")
        #expect(try entries("costs").map { $0["workers"] ?? 0 } == counts)
    }

    @Test(arguments: ["--partition sorted", "--optimizer adam", "--batch-size 5 --l2 0.01", "--order flip-flop"])
    func `a twin follows the options of its run`(options: String) throws {
        _ = try study("data --algorithm asgd --workers 2 --epochs 2 --step-size 0.001 \(options)")
        #expect(abs((try entries("costs")[0]["staleness.ratio"] ?? 0.0) - 1) < 1e-3)
    }

    @Test(arguments: ["shuffle-once", "shuffled"]) func `fresh gradients have no error in any order`(order: String)
        throws
    {
        let run = try workspace.runs(
            "staleness data --algorithm delayed-sgd:law=constant:0 --epochs 1 --order \(order)")[0]
        #expect(run["gradientError.value", as: Double.self] == 0)
    }

    @Test func `workers that a column defines have twins, but no single worker`() throws {
        try workspace.write("groups.csv", "g,x,y\n" + (0..<60).map { "\($0 % 3),\($0 % 7),\($0 % 2)\n" }.joined())
        _ = try study("groups.csv --label y --algorithm asgd --partition by:g --epochs 1 --pairs 2")
        #expect(try entries("costs").map { $0["pairs"] ?? 0 } == [2] && entries("speedUps").isEmpty)
    }

    @Test func `an algorithm that is listed twice does not double its pairs`() throws {
        _ = try study("data --algorithm asgd,asgd --workers 4 --epochs 1 --pairs 2")
        #expect(try entries("costs").map { $0["pairs"] ?? 0 } == [2])
    }

    @Test func `seeds share the pairs`() throws {
        _ = try study("data --algorithm asgd --workers 4 --epochs 1 --seeds 3 --pairs 6")
        #expect(try entries("runs").map { ($0.json["pairs"] as? [Any])?.count } == [2, 2, 2])
    }

    @Test func `the figure of the cost has the numbers of the record`() throws {
        _ = try study("data --algorithm asgd --workers 2,8 --epochs 1 --step-size 0.02,0.2 --pairs 3")
        let outcome = try workspace.relaxed("report record --figure staleness-cost --out cost.csv")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let drawn = try workspace.text("cost.csv").split(separator: "\n").dropFirst()
            .compactMap { Double($0.split(separator: ",").dropLast(2).last ?? "") }
        let costs = try entries("costs").map { 100 * (($0["staleness.ratio"] ?? 0.0) - 1) }
        #expect(drawn.count == 4 && zip(drawn.sorted(), costs.sorted()).allSatisfy { abs($0 - $1) < 1e-9 })
    }

    @Test func `a long sweep names its highest costs, and its record keeps all`() throws {
        let steps = (7...19).map { "\(Double($0) / 100)" }.joined(separator: ",")
        let text = try study(
            "line --objective squared --no-intercept --algorithm asgd --workers 8 --epochs 1 --pairs 2 --step-size \(steps)"
        )
        let named = text.matches(of: /Staleness \w+ the training loss of asgd, step-size (\S+)/).map { "\($0.1)" }
        let costs = try entries("costs").sorted { $0["staleness.ratio"] ?? 0.0 > $1["staleness.ratio"] ?? 0.0 }
        #expect(costs.count == 13 && text.contains("--details shows all findings"))
        #expect(named.map { "asgd, step-size \($0)" } == costs.prefix(2).map { $0["algorithm"] ?? "" })
    }

    @Test(arguments: ["staleness", "train"]) func `delays in another unit are labelled`(verb: String) throws {
        let line =
            "\(verb) data --algorithm asgd,ad-psgd --workers 4 --epochs 1 --batch-size 1 \(virtual) --json record"
        #expect(try workspace.relaxed(line).output.ranges(of: "its tau counts").count == 1)
        _ = try workspace.relaxed("report record --figure staleness --out tau.csv")
        let labelled = try workspace.text("tau.csv").split(separator: "\n").filter { $0.contains("(in ") }
        #expect(!labelled.isEmpty && labelled.allSatisfy { $0.hasPrefix("\"ad-psgd") })
    }

    @Test(arguments: [
        "tau,count\n0,90\n1,9\n11,1\n", "worker,delay,frequency\n0,0,45\n1,0,45\n0,1,9\n1,11,1\n1,70,0\n",
    ])
    func `a histogram in a log is weighted by its counts`(log: String) throws {
        try workspace.write("log.csv", log)
        let run = try workspace.runs("staleness --log log.csv")[0]
        #expect(run["staleness.mean"] == 0.2 && run["staleness.count"] == 100)
    }

    @Test func `options and files that would mislead are refused`() throws {
        try workspace.write("shares.csv", "tau,share\n0,0.9\n1,0.1\n")
        try expectRefusal("staleness --log shares.csv", in: workspace, ["column count"])
        try expectRefusal("staleness data --algorithm ssp --workers 2 --pairs 4", in: workspace, ["--pairs"])
        try expectRefusal(
            "staleness data --algorithm ssp --workers 2 --epochs 1 --budget 9s", in: workspace, ["--budget"])
    }
}
