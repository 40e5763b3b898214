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
    private func study(_ line: String, isDetailed: Bool = true) throws -> String {
        let outcome = try workspace.relaxed(
            "staleness \(line) \(virtual) --json record \(isDetailed ? "--details" : "")")
        return outcome.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func entries(_ key: String) throws -> [StoredRun] {
        let record = try JSONSerialization.jsonObject(with: Data(workspace.text("record").utf8)) as? [String: Any]
        return (record?[key] as? [[String: Any]] ?? []).map(StoredRun.init)
    }

    /// A delay of 7 is stable for step sizes below 2 sin(pi / 30) = 0.209.
    @Test(arguments: ["asgd --workers 1,8", "delayed-sgd:law=constant:7"])
    func `a cost is found although it is tiny beside the fall of the loss`(algorithm: String) throws {
        let line =
            "line --objective squared --no-intercept --epochs 2 --repeats 16 --algorithm \(algorithm) --step-size"
        #expect(try study("\(line) 0.19").contains("Staleness raises the loss"))
        #expect(try entries("costs")[0]["staleness.ratio", as: Double.self] ?? 0 > 1.2)
        _ = try study("\(line) 0.01")
        #expect(try entries("costs")[0]["staleness.ratioHigh", as: Double.self] ?? 9 < 1.01)
    }

    @Test(arguments: [("1", "Staleness is the cause"), ("3", "training fails without staleness, too")])
    func `a divergence is blamed on staleness only below the limit of plain SGD`(step: String, text: String) throws {
        let line = "line --objective squared --no-intercept --epochs 2 --algorithm asgd --workers 1,8 --step-size"
        #expect(try study("\(line) \(step)", isDetailed: false).contains(text))
    }

    @Test(arguments: [2, 4]) func `the order of a sorted file is not charged to staleness`(workers: Int) throws {
        let line =
            "sorted --order sequential --partition consecutive --epochs 2 --step-size 0.1 --algorithm asgd --workers 1,\(workers)"
        #expect(try study(line).contains("The order of the rows lowers the loss"))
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

    @Test(arguments: [
        ("", [2, 4]), ("--repeats 2", [2, 4]), ("--step-size 0.01,0.02", [2, 4, 2, 4]), ("--repeats 0", []),
    ])
    func `twins run at every N, unless they are switched off`(options: String, counts: [Int]) throws {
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

    @Test func `workers that a column defines are compared with one worker on all rows`() throws {
        try workspace.write("groups.csv", "g,x,y\n" + (0..<60).map { "\($0 % 3),\($0 % 7),\($0 % 2)\n" }.joined())
        _ = try study("groups.csv --label y --algorithm asgd --partition by:g --epochs 1 --repeats 2")
        #expect(try entries("costs").map { $0["pairs"] ?? 0 } == [2] && entries("speedUps").count == 1)
        #expect(try entries("study")[0]["pricePercent", as: Double.self] != nil)
    }

    @Test func `an algorithm that is listed twice does not double its repeats`() throws {
        _ = try study("data --algorithm asgd,asgd --workers 4 --epochs 1 --repeats 2")
        #expect(try entries("costs").map { $0["pairs"] ?? 0 } == [2])
    }

    @Test func `seeds share the repeats`() throws {
        _ = try study("data --algorithm asgd --workers 4 --epochs 1 --seeds 3 --repeats 6")
        #expect(try entries("runs").map { ($0.json["pairs"] as? [Any])?.count } == [2, 2, 2])
    }

    @Test func `the figure of the cost has the numbers of the record`() throws {
        _ = try study("data --algorithm asgd --workers 2,8 --epochs 1 --step-size 0.02,0.2 --repeats 3")
        let outcome = try workspace.relaxed("report record --figure staleness-cost --out cost.csv")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let drawn = try workspace.text("cost.csv").split(separator: "\n").dropFirst()
            .compactMap { Double($0.split(separator: ",").dropLast(2).last ?? "") }
        let costs = try entries("costs").map { 100 * (($0["staleness.ratio"] ?? 0.0) - 1) }
        #expect(drawn.count == 4 && zip(drawn.sorted(), costs.sorted()).allSatisfy { abs($0 - $1) < 1e-9 })
    }

    @Test func `a sweep has an answer for each of its values, and the details have all prices`() throws {
        let line =
            "data --algorithm asgd --workers 8 --epochs 2 --repeats 2 --step-size 0.05 --sweep l2=0.007,0.008,0.009"
        let short = try study(line, isDetailed: false)
        #expect(
            short.ranges(of: "Against the best single worker").count == 3 && !short.contains("excess loss"), "\(short)")
        #expect(
            try study(line).matches(of: /With 8 workers, asgd, l2 (\S+) ends/).map(\.1) == ["0.007", "0.008", "0.009"])
    }

    /// With `--tune`, one worker must get the step size of its own search, whether or not the table has it.
    @Test(arguments: ["asgd --workers 16", "asgd --workers 1,16", "delayed-sgd:law=constant:15"])
    func `a tuned run is compared with a tuned single worker`(algorithm: String) throws {
        let line = "line --objective squared --no-intercept --epochs 1 --tune step-size --algorithm"
        _ = try study("\(line) " + (algorithm.hasPrefix("asgd") ? "asgd --workers 1" : "delayed-sgd:law=constant:0"))
        let alone = try #require(try entries("runs")[0].lastPoint["loss"] as? Double)
        _ = try study("\(line) \(algorithm) --repeats 2")
        let repeats = try #require(try entries("runs").last?.json["pairs"] as? [[String: Any]]).map(StoredRun.init)
        #expect(abs((repeats[0]["baseline.loss"] ?? 0.0) / alone - 1) < 1e-5)
        #expect(abs((repeats[0]["twin.loss"] ?? 0.0) / alone - 1) > 1e-4)
    }

    @Test func `with a target, the table has the updates that each run needed`() throws {
        let text = try study(
            "line --objective squared --no-intercept --algorithm asgd --workers 1,4 --step-size 0.01 --target-loss 0.1")
        let updates = try entries("runs").map { $0["updatesToTarget"] ?? 0 }
        #expect(try entries("study").map { $0["updatesToTarget"] ?? 0 } == updates && updates[0] > 0)
        #expect(text.contains("stopped after") && updates.allSatisfy { text.contains(" \($0) ") })
    }

    @Test(arguments: [
        ("hidden", "hidden=4;4,4", "--workers 4"), ("momentum", "momentum=0,0.5", "--workers 4"),
        ("workers", "l2=0,0.1", "--workers 2,4"),
    ])
    func `the price can be drawn against anything that is swept`(setting: String, sweep: String, workers: String) throws
    {
        _ = try study("data --algorithm asgd \(workers) --sweep \(sweep) --epochs 1 --step-size 0.05 --repeats 2")
        let outcome = try workspace.relaxed("report record --figure price-by-\(setting) --out price.csv")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let drawn = try workspace.text("price.csv").split(separator: "\n").dropFirst()
            .compactMap { Double($0.split(separator: ",").dropLast(2).last ?? "") }
        let prices = try entries("study").map { $0["pricePercent"] ?? 0.0 }
        #expect(drawn.count == prices.count && zip(drawn.sorted(), prices.sorted()).allSatisfy { abs($0 - $1) < 1e-9 })
        for file in ["tables.md", "page.html"] {
            _ = try workspace.relaxed("report record --out \(file)")
            #expect(try workspace.text(file).contains("excess loss over one worker on equally many rows"))
        }
    }

    @Test func `only the details have the gradient error`() throws {
        let line = "data --algorithm asgd --workers 1,4 --epochs 1"
        #expect(
            try !study(line, isDetailed: false).contains("Gradient error") && study(line).contains("Gradient error"))
    }

    @Test(arguments: ["staleness --repeats 0", "train"])
    func `workers that outnumber the rows get a note`(verb: String) throws {
        let line = "\(verb) data --algorithm asgd --epochs 1 \(virtual) --workers"
        #expect(
            try [192, 193].map { try workspace.relaxed("\(line) \($0)").errors.contains("outnumber") } == [false, true])
    }

    @Test func `the age of a neighbour's model is on no axis and in no column of tau`() throws {
        let job = "train data --workers 4 --epochs 1 --batch-size 1 --step-size 0.01 \(virtual)"
        let output = try workspace.relaxed("\(job) --algorithm push-sum,local-sgd --faults loss:0.25 --json record")
            .output
        #expect(output.contains("push-sum: neighbour age"))
        let runs = try StoredRun.all(in: workspace.text("record"))
        #expect(runs.map { $0.text("staleness.counts") } == ["neighbour-age", "staleness"])
        _ = try workspace.relaxed("report record --figure staleness --out tau.csv")
        let table = try workspace.text("tau.csv")
        #expect(table.contains("local-sgd") && !table.contains("push-sum"))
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
        try workspace.write("shares.csv", "tau,count\n0,0.9\n1,0.1\n")
        try expectRefusal("staleness --log shares.csv", in: workspace, ["column of shares"])
        try expectRefusal("staleness data --algorithm ssp --workers 1 --repeats 4", in: workspace, ["--repeats"])
        try expectRefusal(
            "staleness data --algorithm ssp --workers 1 --epochs 1 --budget 9s", in: workspace, ["--budget"])
    }
}
